"""Loads a corpus into four shards with two copies each, and replaces every holder while members query. Linux only."""

import argparse
import random
import shutil
import statistics
import sys
import tempfile
import time
from contextlib import ExitStack, suppress
from dataclasses import replace
from functools import partial
from pathlib import Path

from . import corpus
from .machine import Machine, NotFoundError, wait_until
from .members import Answer, Member, ask

BANK = "corpus"
SHARDS = range(1, 5)
COPIES = 2
# A daemon builds its vector index some seconds after the last write.
IDLE_SECONDS = 12
IDLE_CPU_SHARE = 0.1


def part(shard: int) -> str:
    return f"{shard}/{len(SHARDS)}"


def name(shard: int) -> str:
    return f"{BANK}@{part(shard)}"


class Trial:
    def __init__(self, program: Path, scratch: Path, cleanup: ExitStack) -> None:
        self.program = program
        self.scratch = scratch
        self.cleanup = cleanup
        self.holders: dict[int, list[Machine]] = {shard: [] for shard in SHARDS}
        self.operated: list[Machine] = []
        """The machines of the sharded bank that run the program under test."""

    def machine(self, label: str, program: Path | None = None) -> Machine:
        machine = Machine(program or self.program, self.scratch / label)
        self.cleanup.callback(machine.kill)
        return machine

    def operate(self, label: str, *command: str | Path) -> tuple[Machine, str]:
        machine = self.machine(f"{label}-{len(self.operated)}")
        self.operated.append(machine)
        return machine, machine.type(*command)

    def all_holders(self) -> list[Machine]:
        return [holder for holders in self.holders.values() for holder in holders]

    def set_up(self, file: Path, size: int) -> str:
        """Every machine gets the ticket that the first one printed before any other existed."""
        creator, ticket = self.operate("holder", "bank", "create", BANK, "--shards", str(len(SHARDS)), "--import", file)
        self.holders[1].append(creator)
        for shard in SHARDS[1:]:
            self.add_holder(ticket, shard, "--import", file)
        for shard in SHARDS:
            self.add_holder(ticket, shard)
        stored = sum(holders[-1].bank(name(shard))["lessons"] for shard, holders in self.holders.items())
        assert stored == size, f"the shards have {stored} of {size} procedures"
        return ticket

    def add_holder(self, ticket: str, shard: int, *options: str | Path) -> None:
        holder, _ = self.operate("holder", "bank", "join", ticket, "--shard", part(shard), *options)
        self.holders[shard].append(holder)
        wait_until(f"{holder.home.name} has {name(shard)}", partial(is_copy, holder, self.holders[shard][0], shard))

    def lacking_copies(self) -> list[set[str]]:
        """The shards for which each holder raises an alert."""
        reports = (holder.call("health")["banks"] for holder in self.all_holders())
        return [{bank["name"] for bank in banks if bank.get("shard", {}).get("problem")} for banks in reports]

    def await_all_copies(self) -> None:
        wait_until("no holder misses a copy", lambda: not any(self.lacking_copies()))

    def replace_oldest_holder(self, shard: int) -> None:
        dead = self.holders[shard].pop(0)
        dead.kill()
        wait_until(
            f"every holder misses {dead.home.name}", lambda: all(name(shard) in it for it in self.lacking_copies())
        )
        shutil.rmtree(dead.home)
        self.add_holder(self.ticket(BANK), shard)
        self.await_all_copies()

    def ticket(self, bank: str) -> str:
        return str(self.all_holders()[-1].call("bank/invite", bank=bank)["ticket"])

    def released_member(self, program: Path) -> Machine:
        member = self.machine("released-member", program)
        member.type("up", "--detach")
        for ticket in self.ticket(BANK).split("+"):
            member.type("bank", "join", ticket, "--query-only")
        return member

    def check_released_holder(self, program: Path, expected: dict[str, Answer], members: list[Member]) -> None:
        """A released node copies the last shard, and then serves it alone."""
        shard = SHARDS[-1]
        holder = self.machine("released-holder", program)
        holder.type("up", "--detach")
        holder.type("bank", "join", self.ticket(name(shard)))
        wait_until("the released holder has its shard", partial(is_copy, holder, self.holders[shard][0], shard))
        node = holder.call("status")["node"]
        for member in members:
            wait_until(f"{member.machine.home.name} reaches it", partial(is_connected, member.machine, node))
        for other in self.holders[shard]:
            other.kill()
        query = next(query for query, answer in expected.items() if answer.shard == name(shard))
        for member in members:
            wait_until(f"it answers {member.machine.home.name}", partial(is_answered_by, member.machine, query, node))


def is_copy(holder: Machine, original: Machine, shard: int) -> bool:
    copy, source = holder.bank(name(shard)), original.bank(name(shard))
    return bool(copy["held_root"] == source["held_root"] and copy["lessons"] == source["lessons"])


def is_connected(machine: Machine, node: str) -> bool:
    return any(peer["id"] == node and peer["connected"] for peer in machine.call("peers")["peers"])


def is_answered_by(machine: Machine, query: str, node: str) -> bool:
    hits = machine.call("search", task=query, k=1, kinds=["procedure"], min_score=0)["hits"]
    return any(hit["source"] == node for hit in hits)


def is_whole(machine: Machine, bank: str | None) -> bool:
    return not ask(machine, corpus.query(0), bank).lacking


def are_idle(machines: list[Machine]) -> bool:
    before = [machine.cpu_seconds() for machine in machines]
    time.sleep(IDLE_SECONDS)
    used = (machine.cpu_seconds() - earlier for machine, earlier in zip(machines, before, strict=True))
    return max(used) < IDLE_CPU_SHARE * IDLE_SECONDS


def measure(label: str, machine: Machine, queries: list[str], bank: str | None = None) -> dict[str, Answer]:
    """The first pass warms the caches."""
    for query in queries:
        ask(machine, query, bank)
    answers = {query: ask(machine, query, bank) for query in queries}
    cuts = statistics.quantiles([1000 * answer.seconds for answer in answers.values()], n=100, method="inclusive")
    print(f"query time, {label}: p50 {cuts[49]:.1f} ms, p99 {cuts[98]:.1f} ms", flush=True)
    return answers


def print_memory(label: str, machine: Machine) -> None:
    heap, resident = machine.memory_mib()
    print(f"memory, {label}: {heap:.0f} MiB of heap, {resident:.0f} MiB resident", flush=True)


def ask_single_node(trial: Trial, file: Path, queries: list[str]) -> dict[str, Answer]:
    single = trial.machine("single")
    single.type("up", "--detach")
    single.type("import", file)
    wait_until("the single node is idle", partial(are_idle, [single]))
    answers = measure("single node", single, queries)
    print_memory("single node", single)
    single.kill()
    shutil.rmtree(single.home)
    return answers


def locate(trial: Trial, answer: Answer) -> Answer:
    """The single node's answer, with the shard that has its first hit."""
    for shard, (holder, *_) in trial.holders.items():
        with suppress(NotFoundError):
            if holder.call("show", id=answer.first_hit)["bank"] == holder.bank(name(shard))["id"]:
                return replace(answer, shard=name(shard))
    raise AssertionError(f"no shard has {answer.first_hit}")


def run(trial: Trial, arguments: argparse.Namespace) -> bool:
    file = trial.scratch / "corpus.jsonl"
    corpus.write(file, arguments.size)
    queries = [corpus.query(number) for number in random.Random(1).sample(range(arguments.size), arguments.queries)]
    of_single = ask_single_node(trial, file, queries)

    ticket = trial.set_up(file, arguments.size)
    trial.await_all_copies()
    expected = {query: locate(trial, answer) for query, answer in of_single.items()}
    joined = [trial.operate("member", "bank", "join", ticket, "--query-only")[0] for _ in range(arguments.members)]
    members = [Member(machine, BANK, expected) for machine in joined]
    if arguments.released:
        members.append(Member(trial.released_member(arguments.released), None, expected))
    for member in members:
        wait_until(f"{member.machine.home.name} reaches all shards", partial(is_whole, member.machine, member.bank))
    wait_until("the holders are idle", partial(are_idle, trial.all_holders()))
    answers = measure("member of the shards", joined[0], queries, BANK)
    same = sum(answers[query].first_hit == expected[query].first_hit for query in queries)
    print(f"first hit as on the single node: {same} of {len(queries)}")
    for shard, holders in trial.holders.items():
        for holder in holders:
            print_memory(f"{holder.home.name} of {name(shard)}", holder)

    for member in members:
        member.start()
    for shard in [*SHARDS] * COPIES:
        trial.replace_oldest_holder(shard)
        if arguments.released:
            # A released member hears of a new holder only from one of the same shard, at its next sync.
            node = trial.holders[shard][-1].call("status")["node"]
            wait_until("the released member reaches it", partial(is_connected, members[-1].machine, node))
    for member in members:
        wait_until(f"{member.machine.home.name} reaches all shards", partial(is_whole, member.machine, member.bank))
    if arguments.released:
        trial.check_released_holder(arguments.released, expected, members)
    for member in members:
        member.stopping.set()
        member.join()
        print(
            f"{member.machine.home.name}: {dict(member.counts)}, {len(member.faults)} faults",
            *member.faults[:3],
            sep="\n  ",
        )
    commands = max(machine.commands for machine in trial.operated)
    print(f"commands on each of {len(trial.operated)} machines: at most {commands}")
    return same == len(queries) and commands == 1 and all(it.counts["right"] and not it.faults for it in members)


def main() -> int:
    parser = argparse.ArgumentParser(prog="python3 -m tests.integrations.shards", description=__doc__)
    parser.add_argument("program", type=Path)
    parser.add_argument("--size", type=int, default=1_000_000, help="procedures (default: %(default)s)")
    parser.add_argument("--queries", type=int, default=200, help="different queries (default: %(default)s)")
    parser.add_argument("--members", type=int, default=2, help="query-only members (default: %(default)s)")
    parser.add_argument("--released", type=Path, help="a released program, which joins as a member and as a holder")
    parser.add_argument("--scratch", type=Path, help="the folder for the homes, which take 5 KB for each procedure")
    arguments = parser.parse_args()
    if not (2 <= arguments.queries <= arguments.size and arguments.members >= 1):
        parser.error("give at least one member, and between 2 and --size queries")
    with ExitStack() as cleanup:
        scratch = cleanup.enter_context(tempfile.TemporaryDirectory(dir=arguments.scratch, ignore_cleanup_errors=True))
        has_passed = run(Trial(arguments.program, Path(scratch).resolve(), cleanup), arguments)
    print("passed" if has_passed else "FAILED")
    return 0 if has_passed else 1


if __name__ == "__main__":
    sys.exit(main())
