"""Recorded runs, and their replay through a gateway."""

import json
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from pathlib import Path

from ..common.chat import Json, text_of
from ..common.gateway import Gateway, open_gateway
from ..common.nodes import Node
from ..common.report import CHARS_PER_TOKEN
from .scripts import STOPPED, Rounds, replay_script, with_script_tool

# On a busy machine, the default wait would let a request go on without its lessons.
GATEWAY_OPTIONS = ("--wait-ms", "30000")
DONE = {"role": "assistant", "content": "Done."}


@dataclass
class Run:
    task: str
    tools: list[Json]
    messages: list[Json]
    """As the agent sent them, without memory."""
    passed: bool = True
    score: float = 1.0
    reason: str = ""
    """What the checker found wrong."""
    sizes: list[int] = field(default_factory=list)
    """The tokens of each request, memory included."""
    added: dict[str, str] = field(default_factory=dict)
    """The text that the gateway added, by the index of the message."""
    scripts: dict[str, Rounds] = field(default_factory=dict)
    """The inner calls of each call of the script tool, by its id."""

    def offered_scripts(self) -> "Run":
        """This run, as that of an agent that has the script tool."""
        return replace(self, tools=with_script_tool(self.tools))

    def stopped_scripts(self) -> list[str]:
        """Why each script that did not return has stopped."""
        texts = [text_of(message) for message in self.messages if message.get("tool_call_id") in self.scripts]
        return [match[1] for text in texts if (match := STOPPED.match(text))]

    def grade(self) -> Json:
        if self.passed:
            return {"outcome": "success"}
        return {"outcome": "failure", "correction": self.reason}


def run_name(task_set: str, number: int) -> str:
    return f"{task_set}-{number:03}"


def read_runs(folder: Path, task_set: str, tasks: Sequence[int] = ()) -> dict[str, Run]:
    """The runs of these tasks, or else of all, by their names and in order."""
    paths = [folder / f"{run_name(task_set, number)}.json" for number in tasks]
    paths = paths or sorted(folder.glob(f"{task_set}-[0-9]*.json"))
    if not paths:
        raise FileNotFoundError(f"{folder} has no runs such as {run_name(task_set, 0)}.json")
    return {path.stem: Run(**json.loads(path.read_text())) for path in paths}


def request_tokens(request: Json) -> int:
    return len(json.dumps([request["messages"], request["tools"]])) // CHARS_PER_TOKEN


class Player:
    """Plays both the agent and its model, on the two sides of a gateway."""

    def __init__(self, gateway: Gateway, replies: list[Json]) -> None:
        self._gateway = gateway
        self._replies = replies

    def play(self, name: str, run: Run, *, graded: bool) -> None:
        """Scripts run again with their recorded results, because a site learns their calls only from its route."""
        messages: list[Json] = []
        calls: dict[str, Json] = {}
        for message in run.messages:
            if message["role"] == "assistant":
                self._replies.append(message)
                self._gateway.chat(name, {"messages": messages, "tools": run.tools})
                calls = {call["id"]: call for call in message.get("tool_calls") or []}
            if (call_id := message.get("tool_call_id")) in run.scripts:
                text = replay_script(self._gateway.url, run.tools, calls[call_id], run.scripts[call_id])
                messages.append({**message, "content": text or message["content"]})
            else:
                messages.append(message)
        self._gateway.grade(name, run.grade() if graded else {})

    def added_text(self, name: str, messages: list[Json], tools: list[Json]) -> str:
        """What the gateway adds to a request, which the model then answers with `DONE`."""
        self._replies.append(DONE)
        self._gateway.chat(name, {"messages": messages, "tools": tools})
        return self._gateway.added


@contextmanager
def open_player(node: Node) -> Iterator[Player]:
    replies: list[Json] = []
    with open_gateway(node, lambda _: replies.pop(), GATEWAY_OPTIONS) as gateway:
        yield Player(gateway, replies)
