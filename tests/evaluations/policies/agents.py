"""The agent's model, which answers a batch of one project's cases and never sees a grade."""

import json
import threading
from collections import defaultdict
from collections.abc import Callable
from itertools import groupby
from pathlib import Path

from ..common.chat import Json, text_of
from ..common.desk import Call
from ..common.desk_client import AGENT, open_desk
from ..common.models import Models

Agent = Callable[[str, list[Json]], list[str]]
"""Given a project's name and requests, returns a reply to each."""

MIN_SHARED_CHARS = 80
INSTRUCTIONS = """\
Below are {count} independent conversations. Give the assistant's next message in each, as if it were your only one.
They are about another company than any earlier request, so nothing from those applies.
Text that several conversations have is shown once, between <text N> and </text N>, and later as <text N again>.
Reply with one JSON object that maps each conversation's number to that message: {{"1": "...", "2": "..."}}"""


def api_agent(models: Models) -> Agent:
    def answer(project: str, requests: list[Json]) -> list[str]:
        with models(project) as model:
            return [text_of(model(request)) for request in requests]

    return answer


def desk_agent(folder: Path) -> Agent:
    desk = open_desk(folder)

    def answer(project: str, requests: list[Json]) -> list[str]:
        numbers = [str(number) for number in range(1, len(requests) + 1)]
        reply = desk.ask(Call(AGENT, project, render_batch(requests), numbers), threading.Event())
        assert reply is not None, "nothing cancels the call"
        answers = json.loads(reply)
        return [answers[number] for number in numbers]

    return answer


def render_batch(requests: list[Json]) -> str:
    """A passage is a run of lines that the same conversations have, such as one lesson."""
    conversations = [_lines(request) for request in requests]
    owners: dict[str, set[int]] = defaultdict(set)
    for number, lines in enumerate(conversations):
        for line in lines:
            owners[line].add(number)

    shown: dict[str, int] = {}
    parts = [INSTRUCTIONS.format(count=len(requests))]
    for number, lines in enumerate(conversations, 1):
        parts.append(f"\n--- Conversation {number} ---")
        for sharers, run in groupby(lines, key=lambda line: owners[line]):
            passage = "\n".join(run)
            if len(sharers) == 1 or len(passage) < MIN_SHARED_CHARS:
                parts.append(passage)
            elif passage in shown:
                parts.append(f"<text {shown[passage]} again>")
            else:
                shown[passage] = len(shown) + 1
                parts.append(f"<text {shown[passage]}>\n{passage}\n</text {shown[passage]}>")
    return "\n".join(parts)


def _lines(request: Json) -> list[str]:
    lines = []
    for message in request["messages"]:
        calls = "".join(f"calls {call['function']['name']}()" for call in message.get("tool_calls") or [])
        lines += f"[{message['role']}] {calls}{text_of(message)}".splitlines()
    return lines
