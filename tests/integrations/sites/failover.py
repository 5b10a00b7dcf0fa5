"""Moves a LangGraph agent through all three sites. First its node is killed, and then its whole site."""

import json
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from ..fleet.clients import wait_until
from ..fleet.network import Network
from .audit import Figure
from .daemon import BANK, Daemon, settle

PACKAGE = Path(__file__).resolve().parents[3] / "node/python"
STEPS_PER_SITE = 4
# A step of an ordinary run would lose most of this label.
SHIPMENT = {"parcels": 3 * STEPS_PER_SITE, "label": "ana@example.com\u200b\r\n password=" + "x7Kq" * 5}


class Agent:
    """The process of `agent.py`."""

    def __init__(self, process: subprocess.Popen[str]) -> None:
        assert process.stdin
        assert process.stdout
        self._input = process.stdin
        self._output = process.stdout

    def read(self) -> Any:
        line = self._output.readline()
        assert line, "the agent has stopped"
        return json.loads(line)

    def finish_step(self) -> Any:
        number = self.read()
        print(file=self._input, flush=True)
        return number


@contextmanager
def agent_at(node: Daemon, graph_input: object = None) -> Iterator[Agent]:
    """The agent gets `kill -9` at the end of the block."""
    node.network.enter(node.site)
    command = [sys.executable, str(Path(__file__).with_name("agent.py")), str(node.home), BANK, json.dumps(graph_input)]
    env = {"PYTHONPATH": str(PACKAGE)}
    with subprocess.Popen(command, env=env, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process:
        try:
            yield Agent(process)
        finally:
            process.kill()


def wait_for_copy(writer: Daemon, survivors: list[Daemon]) -> None:
    [version] = writer.thread_versions().values()
    wait_until(
        f"another site has all steps of {writer.name}",
        lambda: any(version in node.thread_versions().values() for node in survivors if node.site != writer.site),
    )


def successor(nodes: list[Daemon], site: str) -> Daemon:
    """Prefers a node that has no copy yet, which must then fetch one."""
    return min((node for node in nodes if node.site == site), key=lambda node: len(node.thread_versions()))


def fail_over_twice(network: Network, nodes: list[Daemon], released: list[Daemon]) -> list[Figure]:
    repeated = Figure("steps of the LangGraph agent that were repeated or skipped")
    changed = Figure("final states that differ from that of an uninterrupted agent")
    outdated = Figure("returned nodes at which the finished thread runs again")
    current = [node for node in nodes if node not in released]
    finished: list[int] = []

    def work(node: Daemon, graph_input: object = None) -> Any:
        """Returns the final state, or the number of the step in which the agent was killed."""
        with agent_at(node, graph_input) as agent:
            for _ in range(STEPS_PER_SITE):
                finished.append(agent.finish_step())
                repeated.count(f"at {node.name}", finished[-1] == len(finished))
            return agent.read()

    first = successor(current, "a")
    work(first, SHIPMENT)
    wait_for_copy(first, current)
    first.kill()
    current.remove(first)

    second = successor(current, "b")
    work(second)
    wait_for_copy(second, current)
    lost = [node for node in nodes if node.site == "b"]
    # The others get no reset, as after a power cut.
    network.partition("b", ["a", "c"])
    for node in lost:
        node.kill()

    third = successor(current, "c")
    expected = SHIPMENT | {"packed": list(range(1, 3 * STEPS_PER_SITE + 1))}
    changed.count(f"at {third.name}", work(third) == expected)

    network.heal()
    for node in [first, *lost]:
        node.start()
    settle("the lost nodes are back", nodes)
    for node in (first, second):
        with agent_at(node) as agent:
            outdated.count(node.name, agent.read() == expected)
    return [repeated, changed, outdated]
