"""Real daemons with default settings, which share a bank."""

import json
import subprocess
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from folklore_memory import Memory

BANK = "team"
TIMEOUT_S = 180


class SiteError(Exception):
    """A daemon did not do what the experiment depends on."""


class Node:
    def __init__(self, program: str, home: Path) -> None:
        self.home = home
        self.command = [program, "--data", str(home)]
        self.memory = Memory(home=home, bank=BANK, autostart=False, timeout=TIMEOUT_S)

    def cli(self, *arguments: str) -> Any:
        return json.loads(self.text("--json", *arguments))

    def text(self, *arguments: str) -> str:
        done = subprocess.run([*self.command, *arguments], capture_output=True, text=True, check=False)
        if done.returncode:
            raise SiteError(f"folklore {arguments[:2]} failed: {done.stdout}{done.stderr}")
        return done.stdout

    @contextmanager
    def running(self) -> Iterator["Node"]:
        self.cli("up", "--detach")
        try:
            with self.memory:
                yield self
        finally:
            self.cli("down")

    def bank(self) -> Any:
        return next(bank for bank in self.memory.request("status")["banks"] if bank["name"] == BANK)


@contextmanager
def two_sites(program: str, folder: Path) -> Iterator[tuple[Node, Node]]:
    """Connected nodes, whose homes are in `folder`."""
    with Node(program, folder / "a").running() as a, Node(program, folder / "b").running() as b:
        a.cli("bank", "create", BANK)
        b.cli("bank", "join", a.cli("bank", "invite", BANK)["ticket"])
        b.cli("sync", "--wait")
        yield a, b


def await_equal_banks(a: Node, b: Node) -> None:
    deadline = time.monotonic() + TIMEOUT_S
    while any(a.bank()[key] != b.bank()[key] for key in ("held_root", "lessons")):
        if time.monotonic() > deadline:
            raise SiteError(f"the sites did not converge within {TIMEOUT_S} s")
        time.sleep(0.2)
