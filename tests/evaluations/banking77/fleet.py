"""Real daemons and gateways, set up with `fleet init` and `fleet join`."""

import os
import time
import uuid
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from pathlib import Path

from ..common.chat import Json, text_of
from ..common.gateway import Gateway, open_gateway
from ..common.nodes import BANK, TIMEOUT_S, Node, SiteError, await_equal_banks
from .cpu import cpu_seconds
from .data import Task
from .prompts import is_right, messages, nearest_answer

SITES = 10


@dataclass(frozen=True)
class Setup:
    program: str
    daemons: int
    sites: int = SITES
    rerank_at_peers: bool = True


class Fleet:
    """The first site has a daemon of its own, and gets the test tasks. The other sites share the other daemons."""

    def __init__(self, nodes: list[Node], gateways: list[Gateway], sites: int, labels: list[str]) -> None:
        self._nodes = nodes
        self._gateways = gateways
        self._sites = sites
        self._labels = labels

    def train(self, number: int, task: Task) -> None:
        """Runs a task at the site whose turn it is, and grades it."""
        gateway = self._gateway_of(number % self._sites)
        run = uuid.uuid4().hex
        answer = text_of(gateway.chat(run, {"messages": messages(self._labels, task.text)}))
        if is_right(task, answer):
            gateway.grade(run, {"outcome": "success"})
        else:
            gateway.grade(run, {"outcome": "failure", "expected": task.label})

    def block_for(self, task: Task) -> str:
        """The text that the first site's gateway appends to a task. The run ends without an outcome."""
        gateway = self._gateways[0]
        run = uuid.uuid4().hex
        gateway.chat(run, {"messages": messages(self._labels, task.text)})
        gateway.grade(run, {})
        return gateway.added

    def settle(self) -> None:
        """Waits until the first site has received and embedded every example."""
        first, *others = self._nodes
        for other in others:
            await_equal_banks(first, other)
        previous = None
        deadline = time.monotonic() + TIMEOUT_S
        while not _is_embedded(state := self.reranking()):
            if state != previous:
                previous = state
                deadline = time.monotonic() + TIMEOUT_S
            if time.monotonic() > deadline:
                raise SiteError(f"the re-ranker of {first.home} makes no progress; HF_HUB_OFFLINE=1 skips its download")
            time.sleep(0.5)

    def examples(self) -> int:
        return int(self._nodes[0].cli("list", "--examples", "--limit", "1")["total"])

    def reranking(self) -> Json:
        """The first site's counters, which are empty while it has no re-ranker."""
        return self._nodes[0].memory.request("status").get("reranking") or {}

    def cpu_seconds(self) -> dict[str, float]:
        return cpu_seconds(self._nodes[0])

    def _gateway_of(self, site: int) -> Gateway:
        first, *others = self._gateways
        if site == 0 or not others:
            return first
        return others[site % len(others)]


@contextmanager
def open_fleet(setup: Setup, folder: Path, labels: list[str]) -> Iterator[Fleet]:
    """Creates the homes in `folder`, or starts them again."""
    nodes = [Node(setup.program, folder / f"home-{number}") for number in range(min(setup.daemons, setup.sites))]
    first, *others = nodes
    init = ("fleet", "init", "--name", BANK, "--customer-data", "no", "--examples", "on")
    with ExitStack() as running:
        for node in nodes:
            running.callback(node.cli, "down")
            running.enter_context(node.memory)
        first.cli(*init)
        for other in others:
            if not setup.rerank_at_peers:
                _turn_off_reranker(other.home)
            other.cli("fleet", "join", first.cli(*init)["ticket"])
        gateways = [running.enter_context(open_gateway(node, copy_nearest)) for node in nodes]
        yield Fleet(nodes, gateways, setup.sites, labels)


def copy_nearest(request: Json) -> Json:
    """Stands in for the model. Each failure gets its expected answer, so any agent leaves the same labels."""
    return {"role": "assistant", "content": nearest_answer(text_of(request["messages"][-1]))}


def _turn_off_reranker(home: Path) -> None:
    settings = home / "folklore.toml"
    if not settings.exists():
        home.mkdir(mode=0o700, exist_ok=True)
        settings.write_text("[recall]\nrerank = false\n", encoding="utf-8")


def _is_embedded(reranking: Json) -> bool:
    if not reranking:
        return os.environ.get("HF_HUB_OFFLINE") == "1"
    return not reranking["waiting"]
