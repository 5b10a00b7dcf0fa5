"""STAR's conversations as chat messages. Only `dialogues/` is read: `tasks/` holds the flow charts to be learned."""

import json
import random
from collections.abc import Iterator
from dataclasses import dataclass
from itertools import islice
from pathlib import Path

from ..transfer.chat import Json, text_of, tool_result

CUSTOM = "custom"
TOOL_PREFIX = "query_"
SYSTEM = """\
You are a virtual assistant. At each turn, take one action: call one tool, or reply with only the name of one of the \
prepared messages below, which the application then fills in and sends. Earlier turns that begin with "custom:" were \
typed by a person. Never use that form yourself.

Prepared messages: {names}"""


class DataError(OSError):
    """The input or the folder of results does not suit the command."""


@dataclass(frozen=True)
class Dialogue:
    """The assistant has every second message. `point` is the index of the one that a model must predict."""

    name: str
    messages: list[Json]
    point: int

    @property
    def history(self) -> list[Json]:
        return self.messages[: self.point]

    @property
    def right_action(self) -> str:
        return action_of(self.messages[self.point])


@dataclass(frozen=True)
class Assistant:
    """One agent serves all of STAR's domains. It knows the names of its actions, but not their order."""

    system: str
    tools: list[Json]

    @classmethod
    def for_dialogues(cls, dialogues: list[Dialogue]) -> "Assistant":
        actions = sorted({action_of(reply) for dialogue in dialogues for reply in dialogue.messages[1::2]} - {CUSTOM})
        tools = [action for action in actions if action.startswith(TOOL_PREFIX)]
        return cls(
            SYSTEM.format(names=", ".join(action for action in actions if action not in tools)),
            [{"type": "function", "function": {"name": name, "parameters": {"type": "object"}}} for name in tools],
        )

    def request(self, history: list[Json], notes: str = "") -> Json:
        system = f"{self.system}\n\nFollow these lessons from earlier conversations:\n{notes}" if notes else self.system
        return {"messages": [{"role": "system", "content": system}, *history], "tools": self.tools}


def action_of(reply: Json) -> str:
    """A tool's name, or the first word of a text."""
    if calls := reply.get("tool_calls"):
        return str(calls[0]["function"]["name"])
    words = text_of(reply).split()
    return words[0].strip("`*\"'.:") if words else ""


def reply_with(action: str, call_id: str = "call", arguments: Json | None = None) -> Json:
    if not action.startswith(TOOL_PREFIX):
        return {"role": "assistant", "content": action}
    function = {"name": action, "arguments": json.dumps(arguments or {})}
    call = {"id": call_id, "type": "function", "function": function}
    return {"role": "assistant", "content": None, "tool_calls": [call]}


def as_text(message: Json) -> str:
    if calls := message.get("tool_calls"):
        return "{name} {arguments}".format(**calls[0]["function"])
    return text_of(message)


def read_dialogues(clone: Path, count: int, seed: int) -> list[Dialogue]:
    """Complete conversations about one task each, in a random order. A larger count extends the same list."""
    dialogues = list(islice(_usable(clone, random.Random(seed)), count))
    if len(dialogues) < count:
        raise DataError(f"{clone}/dialogues has {len(dialogues)} usable conversations, and {count} are needed")
    return dialogues


def _usable(clone: Path, generator: random.Random) -> Iterator[Dialogue]:
    paths = sorted(clone.glob("dialogues/*.json"))
    generator.shuffle(paths)
    for path in paths:
        record = json.loads(path.read_bytes())
        if record["CompletionLevel"] != "Complete" or record["Scenario"]["MultiTask"]:
            continue
        messages = _messages(record["Events"])
        if any((message["role"] == "assistant") != (index % 2 == 1) for index, message in enumerate(messages)):
            continue
        # The first reply is nearly always a greeting, and a typed reply has no action to grade.
        points = [index for index in range(3, len(messages), 2) if action_of(messages[index]) != CUSTOM]
        if points:
            yield Dialogue(path.stem, messages, generator.choice(points))


def _messages(events: list[Json]) -> list[Json]:
    messages: list[Json] = []
    for event in events:
        match event["Agent"], event["Action"]:
            case "User", "utter":
                messages.append({"role": "user", "content": event["Text"]})
            case "Wizard", "pick_suggestion":
                messages.append(reply_with(event["ActionLabel"]))
            case "Wizard", "utter":
                messages.append(reply_with(f"{CUSTOM}: {event['Text']}"))
            case "Wizard", "query":
                arguments = {key: value.strip('"') for entry in event["Constraints"] for key, value in entry.items()}
                messages.append(reply_with(TOOL_PREFIX + event["APIName"], f"call_{len(messages)}", arguments))
            case "KnowledgeBase", "return_item":
                item = {key: value for key, value in (event.get("Item") or {}).items() if key != "APIName"}
                messages.append(tool_result({"id": f"call_{len(messages) - 1}"}, json.dumps(item)))
    return messages
