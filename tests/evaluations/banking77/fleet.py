"""Real daemons and gateways, set up with `fleet init` and `fleet join`."""

import os
import time
import uuid
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

from ..agent_benchmark.sites import BANK, TIMEOUT_S, Node, SiteError, await_equal_banks
from ..transfer.chat import Json, text_of
from ..transfer.gateway import Gateway, open_gateway
from .data import Task
from .prompts import is_right, messages, nearest_answer

SITES = 10


class Fleet:
    """The first site has a daemon of its own, and gets the test tasks. The other sites share the other daemons."""

    def __init__(self, nodes: list[Node], gateways: list[Gateway], labels: list[str]) -> None:
        self._nodes = nodes
        self._gateways = gateways
        self._labels = labels

    def train(self, number: int, task: Task) -> None:
        """Runs a task at the site whose turn it is, and grades it."""
        gateway = self._gateway_of(number % SITES)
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

    def _gateway_of(self, site: int) -> Gateway:
        first, *others = self._gateways
        if site == 0 or not others:
            return first
        return others[site % len(others)]


@contextmanager
def open_fleet(program: str, folder: Path, daemons: int, labels: list[str]) -> Iterator[Fleet]:
    """Creates the homes in `folder`, or starts them again."""
    nodes = [Node(program, folder / f"home-{number}") for number in range(daemons)]
    first, *others = nodes
    init = ("fleet", "init", "--name", BANK, "--customer-data", "no", "--examples", "on")
    with ExitStack() as running:
        for node in nodes:
            running.callback(node.cli, "down")
            running.enter_context(node.memory)
        first.cli(*init)
        for other in others:
            other.cli("fleet", "join", first.cli(*init)["ticket"])
        gateways = [running.enter_context(open_gateway(node, copy_nearest)) for node in nodes]
        yield Fleet(nodes, gateways, labels)


def copy_nearest(request: Json) -> Json:
    """Stands in for the model. Each failure gets its expected answer, so the examples do not depend on the agent."""
    return {"role": "assistant", "content": nearest_answer(text_of(request["messages"][-1]))}


def _is_embedded(reranking: Json) -> bool:
    if not reranking:
        return os.environ.get("HF_HUB_OFFLINE") == "1"
    return not reranking["waiting"]
