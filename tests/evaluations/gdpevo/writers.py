"""Keeps and counts the daemons' conversations with the writer."""

import hashlib
import json
from contextlib import suppress
from pathlib import Path

from ..common.chat import Chat, Json, text_of
from ..common.jobs import write_whole
from ..common.writer import is_model_check, is_screening
from .agent import json_object_in

WRITER_CALLS = "calls"


def ask_writer(model: Chat, request: Json, folder: Path) -> Json:
    messages = request["messages"]
    if is_model_check(request):
        return {"role": "assistant", "content": "OK"}
    prompt = next(text_of(message) for message in messages if message["role"] == "user")
    conversation = hashlib.sha256(prompt.encode()).hexdigest()[:12]
    reply = model(request)
    write_whole(folder / f"{conversation}.json", json.dumps([*messages, reply], indent=1))
    return reply


def count_calls(folder: Path) -> dict[str, int]:
    """A draft that a second call rewrites counts once. Site B's screening of the lessons is not counted."""
    counts = {"drafts": 0, "calls": 0, "second_calls": 0}
    for path in folder.glob("*.json"):
        messages = json.loads(path.read_text())
        if is_screening({"messages": messages}):
            continue
        replies = [text_of(message) for message in messages if message["role"] == "assistant"]
        counts["drafts"] += max(map(_count_drafts, replies))
        counts["calls"] += len(replies)
        counts["second_calls"] += len(replies) - 1
    return counts


def _count_drafts(reply: str) -> int:
    with suppress(ValueError):
        match json.loads(json_object_in(reply), strict=False):
            case {"operations": [*operations]}:
                return sum(isinstance(item, dict) and item.get("action") != "confirm" for item in operations)
            case {"lessons": [*lessons]}:
                return len(lessons)
    return 0
