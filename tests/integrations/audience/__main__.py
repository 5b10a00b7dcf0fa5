"""Checks that query-only members get answers without their ticket's issuer, and times finding a moved holder."""

import argparse
import signal
import statistics
import sys
import tempfile
import time
from contextlib import ExitStack
from functools import partial
from pathlib import Path

from .daemon import Daemon, seconds_until

BANK = "commons"
TASK = "Cool the kiln"
REST_SECONDS = 20
MOVE_TARGET_SECONDS = 30


class Lab:
    def __init__(self, program: Path, scratch: Path, cleanup: ExitStack) -> None:
        self.program = program
        self.scratch = scratch
        self.cleanup = cleanup

    def start(self, name: str, *flags: str) -> Daemon:
        return Daemon(self.program, self.scratch / name, self.cleanup, *flags)


def create_bank(owner: Daemon, public: bool) -> None:
    owner.call("bank/create", name=BANK, public=public)
    owner.call("teach", bank=BANK, kind="strategy", title=TASK, task=TASK, content="Keep the kiln shut overnight.")


def ticket_of(issuer: Daemon) -> str:
    return str(issuer.call("bank/invite", bank=BANK)["ticket"])


def is_answered(member: Daemon) -> bool:
    """One recall with the default deadline. A hit from the cache alone does not count."""
    answer = member.call("recall", task=TASK)
    return bool(answer["hits"] and (answer.get("peers") or {}).get("answered") and not answer.get("unanswered"))


def has_lesson(holder: Daemon) -> bool:
    return bool(holder.call("list", bank=BANK)["lessons"])


def serve_members(lab: Lab, options: argparse.Namespace, public: bool) -> bool:
    """Half of the members join before the issuer is killed, and half after."""
    issuer = lab.start("issuer")
    create_bank(issuer, public)
    holders = [lab.start(f"holder{number}") for number in range(1, options.holders)]
    for holder in holders:
        holder.call("bank/join", ticket=ticket_of(issuer))
        seconds_until("a holder has the lesson", partial(has_lesson, holder))
    ticket = ticket_of(issuer)
    members = []
    at_once = 0
    for number in range(options.members):
        if number == options.members // 2:
            issuer.kill()
        member = lab.start(f"member{number}")
        member.call("bank/join", ticket=ticket, query_only=True)
        at_once += is_answered(member)
        members.append(member)
    time.sleep(REST_SECONDS)
    answered = sum(map(is_answered, members))
    links = [holder.link_count() for holder in holders]
    mean = statistics.mean(member.link_count() for member in members)
    print(f"  answered: {at_once} of {len(members)} right after joining, {answered} at the end")
    print(f"  links: {min(links)} to {max(links)} at a holder, {mean:.1f} at a member")
    return answered == len(members)


def move_holder(lab: Lab, options: argparse.Namespace, public: bool) -> bool:
    """The only holder returns at another port. The time runs from then to the member's next answer."""
    seed = lab.start("seed", "--dht")
    holder = lab.start("holder", "--peer", seed.address())
    member = lab.start("member", "--peer", seed.address())
    create_bank(holder, public)
    member.call("bank/join", ticket=ticket_of(holder), query_only=True)
    seconds_until("the first answer", partial(is_answered, member))
    longest = 0.0
    for away in options.away:
        time.sleep(2)
        before = holder.address()
        holder.kill()
        time.sleep(away)
        holder.start()
        assert holder.address() != before, "the holder got its old port: run this again"
        seconds = seconds_until("the holder is found", partial(is_answered, member))
        print(f"  away for {away:.0f} s: found after {seconds:.1f} s", flush=True)
        longest = max(longest, seconds)
    return longest <= MOVE_TARGET_SECONDS


TRIALS = {"serve": serve_members, "move": move_holder}


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="python3 -m tests.integrations.audience", description=__doc__)
    parser.add_argument("program", type=Path)
    parser.add_argument("--only", choices=TRIALS)
    parser.add_argument("--members", type=int, default=150, help="default: 150")
    parser.add_argument("--holders", type=int, default=8, help="with the issuer (default: 8)")
    parser.add_argument("--away", type=float, nargs="+", default=[0, 10, 45, 90], help="seconds of each move")
    options = parser.parse_args()
    if options.members < 1 or options.holders <= 1:
        parser.error("this needs a member, and a holder besides the issuer")
    return options


def main() -> None:
    options = parse_options()
    for stop in (signal.SIGHUP, signal.SIGTERM):
        signal.signal(stop, lambda number, _: sys.exit(f"stopped by {signal.Signals(number).name}"))
    has_passed = True
    for name in [options.only] if options.only else TRIALS:
        for public in (True, False):
            print(f"{name}, {'public' if public else 'private'} bank", flush=True)
            with tempfile.TemporaryDirectory(prefix="folklore-audience-") as scratch, ExitStack() as cleanup:
                lab = Lab(options.program.resolve(), Path(scratch), cleanup)
                has_passed &= TRIALS[name](lab, options, public)
    sys.exit(0 if has_passed else "a target was missed")


if __name__ == "__main__":
    main()
