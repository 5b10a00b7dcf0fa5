"""Measures joining a large team and syncing one lesson.

The host is `git http-backend` on loopback. Bytes are those of HTTP requests and responses, without TLS.

Usage: python3 -m tests.integrations.team.measure PROGRAM [LESSONS [CI_JOBS]]

With `--year` after the program, it measures joining after a year of small pushes instead.
"""

import json
import random
import shutil
import statistics
import sys
import tempfile
import time
from collections.abc import Callable
from contextlib import ExitStack
from pathlib import Path

from . import bundles
from .machine import Machine
from .servers import READER, GitServer

REPOSITORY = "acme/shop.git"
WORDS = (Path(__file__).parents[3] / "node/privacy/src/sanitize/common_words.txt").read_text().split()
ROUNDS = 5
MEMBERS = 20
PUSHES = 20_000
# The pushes since the latest consolidation. The next is due at 500 small files.
UNMERGED = 495
rng = random.Random(1)


def text(words: int) -> str:
    return " ".join(rng.choices(WORDS, k=words))


def seconds(work: Callable[[], object]) -> float:
    began = time.monotonic()
    work()
    return time.monotonic() - began


def import_lessons(machine: Machine, count: int) -> None:
    drafts = ({"kind": "strategy", "title": text(8), "content": text(60)} for _ in range(count))
    (machine.home / "lessons.jsonl").write_text("\n".join(map(json.dumps, drafts)))
    machine.folklore("import", str(machine.home / "lessons.jsonl"), "--bank", "shop")


def measure(program: Path, folder: Path, cleanup: ExitStack, lessons: int = 10_000, jobs: int = 0) -> None:
    server = GitServer(folder / "server")
    url = server.create(REPOSITORY)

    def machine(name: str) -> Machine:
        made = Machine(program, folder / name).clone(url)
        cleanup.callback(made.stop)
        return made

    def one_lesson() -> None:
        pushes, fetches = [], []
        for _ in range(ROUNDS):
            owner.folklore("team", "sync")
            member.folklore("team", "sync")
            before = server.bytes
            owner.teach(text(8), content=text(60))
            owner.folklore("team", "sync")
            pushes.append(server.bytes - before)
            member.folklore("team", "sync")
            fetches.append(server.bytes - before - pushes[-1])
        print(f"one lesson, median bytes: {statistics.median(pushes)} to push, {statistics.median(fetches)} to fetch")

    owner = machine("owner")
    owner.start_team()
    import_lessons(owner, lessons)
    owner.folklore("team", "sync")

    member, before = machine("member"), server.bytes
    took = seconds(lambda: member.folklore("team", "join", "--yes"))
    print(f"team join: {took:.1f} s and {server.bytes - before} bytes for {member.mailbox()['lessons']} lessons")
    peer, ticket = machine("peer"), owner.json("bank", "invite", "shop")["ticket"]
    steps = (("up", "--detach"), ("bank", "join", ticket), ("sync", "--wait", "--timeout", "100"))
    print(f"the same from a peer, by ticket: {seconds(lambda: [peer.folklore(*step) for step in steps]):.1f} s")
    peer.stop()
    one_lesson()

    for number in range(jobs):
        job = Machine(program, folder / f"job{number}").clone(url)
        try:
            job.folklore("team", "join", "--ci")
            job.teach(text(8), content=text(60))
            job.folklore("team", "sync")
        finally:
            job.stop()
        shutil.rmtree(job.home)
    if jobs:
        print(f"after {jobs} CI jobs, the repository has the refs {server.refs(REPOSITORY)}")
        one_lesson()


def measure_year(program: Path, folder: Path, cleanup: ExitStack) -> None:
    """Real members sign the lessons. Each is then committed on the host, as its own push would have left it."""
    server = GitServer(folder / "server")
    url = server.create(REPOSITORY)

    def machine(name: str) -> Machine:
        made = Machine(program, folder / name).clone(url)
        cleanup.callback(made.stop)
        return made

    def join(name: str, state: str) -> None:
        mailbox.git("gc", "--quiet", "--prune=now")
        newcomer = machine(name)
        files, before = len(mailbox.paths()), server.bytes
        took = seconds(lambda: newcomer.folklore("team", "join", "--yes"))
        lessons = newcomer.mailbox()["lessons"]
        print(
            f"{state}, {files} files: team join takes {took:.1f} s and {server.bytes - before} bytes, {lessons} lessons"
        )
        newcomer.stop()

    pushes = []
    for number in range(MEMBERS):
        member = machine(f"member{number}")
        if number == 0:
            member.start_team()
            mailbox = bundles.Mailbox(server, REPOSITORY, member.mailbox()["refs"][0])
        else:
            member.folklore("team", "join", "--yes")
        member.use_password(READER)
        import_lessons(member, PUSHES // MEMBERS)
        member.folklore("bundle", "write", str(member.home / "all"), "--bank", "shop")
        member.stop()
        pushes += bundles.split((member.home / "all").read_bytes())
    rng.shuffle(pushes)

    mailbox.push_each(pushes[:-UNMERGED])
    join("first", "never consolidated")
    mailbox.push_each(pushes[-UNMERGED:])
    join("second", "just before the next consolidation")


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as scratch, ExitStack() as stack:
        if sys.argv[2:] == ["--year"]:
            measure_year(Path(sys.argv[1]).resolve(), Path(scratch), stack)
        else:
            measure(Path(sys.argv[1]).resolve(), Path(scratch), stack, *map(int, sys.argv[2:]))
