"""Asks a model for the next action of each request, through an API or through a folder of files."""

import hashlib
import logging
import re
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

from ..transfer.chat import Json, text_of
from ..transfer.driver import write_whole
from ..transfer.models import Models
from .dialogues import action_of, as_text

logger = logging.getLogger(__package__)

PART_CHARS = 60_000
ANSWERS = "answers.txt"
INSTRUCTIONS = """\
You are the assistant in {count} independent conversations. All have the system message and the tools below.
Read the {parts} files named part-NUMBER.txt in full, and choose the assistant's next action in each conversation.
Treat each conversation as if it were your only one.

Write {answers} in this folder, with one line for each conversation: its number, a space, and the name of one prepared
message or tool. Leave out a tool's arguments.

[system]
{system}

[tools]
{tools}
"""

Agents = Callable[[str, list[Json]], list[str] | None]
"""Given a label and some requests, returns a fresh model's action for each, or None while it has not answered."""


def api_agents(models: Models) -> Agents:
    def answer(label: str, requests: list[Json]) -> list[str]:
        with models(label) as chat:
            return [action_of(chat(request)) for request in requests]

    return answer


@dataclass(frozen=True)
class FolderAgents:
    """Gives each batch a folder that has no right answers, and whose name does not tell the arm."""

    root: Path

    def __call__(self, label: str, requests: list[Json]) -> list[str] | None:
        files = _files(requests)
        # Answers to an earlier version of the requests must not be taken.
        folder = self.root / hashlib.sha256(repr((label, files)).encode()).hexdigest()[:8]
        for name, text in files.items():
            write_whole(folder / name, text)
        answers = _read_answers(folder / ANSWERS)
        numbers = range(1, len(requests) + 1)
        missing = [number for number in numbers if number not in answers]
        if not missing:
            return [answers[number] for number in numbers]
        if answers:
            logger.info("%s: %s lacks the conversations %s", label, folder / ANSWERS, missing)
        else:
            logger.info("%s: give a fresh model %s (%d tokens)", label, folder, sum(map(len, files.values())) // 4)
        return None


def _files(requests: list[Json]) -> dict[str, str]:
    parts = [""]
    for number, request in enumerate(requests, 1):
        turns = "".join(f"[{message['role']}] {as_text(message)}\n" for message in request["messages"][1:])
        conversation = f"===== Conversation {number} =====\n{turns}\n"
        if parts[-1] and len(parts[-1]) + len(conversation) > PART_CHARS:
            parts.append("")
        parts[-1] += conversation
    (system,) = {text_of(request["messages"][0]) for request in requests}
    tools = ", ".join(tool["function"]["name"] for tool in requests[0]["tools"])
    readme = INSTRUCTIONS.format(count=len(requests), parts=len(parts), answers=ANSWERS, system=system, tools=tools)
    return {"README.txt": readme} | {f"part-{number:02}.txt": part for number, part in enumerate(parts, 1)}


def _read_answers(path: Path) -> dict[int, str]:
    if not path.exists():
        return {}
    lines = re.findall(r"^ *(\d+)[^\w\n]+(\w+)", path.read_text(encoding="utf-8-sig"), re.MULTILINE)
    return {int(number): action for number, action in lines}
