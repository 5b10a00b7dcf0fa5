"""Two real daemons with default settings, which share a bank over a link that can be cut."""

import json
import subprocess
import tempfile
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any

from folklore_memory import Memory

from .agent import Episode

BANK = "team"
TIMEOUT_S = 180


class SiteError(Exception):
    """A daemon did not do what the experiment depends on."""


class Node:
    def __init__(self, program: str, home: Path) -> None:
        self.home = home
        self.command = [program, "--data", str(home), "--json"]
        self.memory = Memory(home=home, bank=BANK, autostart=False, timeout=TIMEOUT_S)

    def cli(self, *arguments: str) -> Any:
        done = subprocess.run([*self.command, *arguments], capture_output=True, text=True, check=False)
        if done.returncode:
            raise SiteError(f"folklore {arguments[0]} failed: {done.stdout}{done.stderr}")
        return json.loads(done.stdout)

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

    def record(self, episode: Episode) -> list[str]:
        """Record what the agent saw and did, without an outcome label. Returns the ids of the extracted lessons."""
        with self.memory.run(episode.prompt, resume=False, recall=False) as run:
            for step in episode.steps:
                run.step(step.command, step.output, returncode=int(step.failed), recall=False)
            return run.end().lessons

    def recall(self, query: str, error: bool) -> str:
        return self.memory.context(query, error=error).text

    def prompt_block(self, lesson: str) -> str:
        return str(self.memory.request("context", {"bank": BANK, "query": "", "candidates": [lesson]})["text"])


@contextmanager
def two_sites(program: str, settings_of_a: str = "", folder: Path | None = None) -> Iterator[tuple[Node, Node]]:
    """Connected nodes in `folder`, or else in temporary homes. `settings_of_a` is site A's `folklore.toml`."""
    with ExitStack() as cleanup:
        directory = folder or cleanup.enter_context(tempfile.TemporaryDirectory())
        a, b = (Node(program, Path(directory, name)) for name in "ab")
        if settings_of_a:
            a.cli("init")
            Path(directory, "a", "folklore.toml").write_text(settings_of_a, encoding="utf-8")
        for node in (a, b):
            cleanup.enter_context(node.running())
        a.cli("bank", "create", BANK)
        b.cli("bank", "join", a.cli("bank", "invite", BANK)["ticket"])
        b.cli("sync", "--wait")
        yield a, b


@contextmanager
def partition(a: Node, b: Node) -> Iterator[None]:
    """Cut the link. Afterwards check that no lesson crossed it, heal it and wait until the banks are equal."""
    _set_blocked(a, b, True)
    yield
    if b.bank()["lessons"]:
        raise SiteError("lessons reached site B while the link was cut")
    _set_blocked(a, b, False)
    await_equal_banks(a, b)


def await_equal_banks(a: Node, b: Node) -> None:
    deadline = time.monotonic() + TIMEOUT_S
    while any(a.bank()[key] != b.bank()[key] for key in ("held_root", "lessons")):
        if time.monotonic() > deadline:
            raise SiteError(f"the sites did not converge within {TIMEOUT_S} s")
        time.sleep(0.2)


def _set_blocked(a: Node, b: Node, blocked: bool) -> None:
    for node, peer in ((a, b), (b, a)):
        node.memory.request("block", {"peer": peer.memory.request("status")["node"], "blocked": blocked})
