"""Reads a site's whole playbook as agents get it: the block that a task begins with, and then each host's parts."""

import re

from ..common.chat import Json
from ..common.nodes import Node
from .runs import DONE, Player, Run

LIMIT = ("--limit", "1000")
HOST_TAG = "scope:host:"
HIDDEN_MARK = "#"
GENERATOR = re.compile(r"\bfunction\s*\*")
UNLIKE_TASK = {"role": "user", "content": "Please take care of the next item."}


def current_lessons(node: Node) -> list[Json]:
    """Of all the node's banks. Each lesson has the fields `held` and `call_name` of its entry in `list`."""
    lessons = []
    for bank in node.memory.request("status")["banks"]:
        for entry in node.cli("list", "--bank", bank["name"], *LIMIT)["lessons"]:
            if not entry["replaced_by"]:
                lesson = node.cli("show", entry["id"])["lesson"]
                lessons.append({**lesson, "held": entry["held"], "call_name": entry.get("call_name")})
    return lessons


def is_routine(lesson: Json) -> bool:
    return lesson["call_name"] is not None


def call_name(routine: Json) -> str:
    return str(routine["call_name"])


def routines_text(lessons: list[Json]) -> str:
    """Each routine's place and description as a comment, and then its code, which no agent sees."""
    sections = []
    for routine in sorted(filter(is_routine, lessons), key=call_name):
        heading = f"===== {call_name(routine)} ({', '.join(routine['tags'])}) ====="
        held = [f"HELD: {routine['held']}"] if routine["held"] else []
        comment = [f"// {line}" for line in (heading, *held, *routine["task"].splitlines())]
        sections.append("\n".join([*comment, routine["content"], ""]))
    return "\n".join(sections)


def whole_playbook(node: Node, player: Player, like: Run) -> str:
    """What the agent of that run gets with a task that resembles no other, and what it gets later on each host."""
    opening = [*(message for message in like.messages if message["role"] == "system"), UNLIKE_TASK]
    sections = [player.added_text("probe", opening, like.tools).strip()]
    for number, (host, parts) in enumerate(sorted(_parts_by_host(node).items())):
        if host.startswith(HIDDEN_MARK):
            # No task can name a host of which only a hash is known, so these are the stored texts.
            text = "\n".join(sorted(_stored_text(part) for part in parts if not part["held"]))
        else:
            text = _given_on(host, player, f"probe-{number}", opening, like.tools)
        if text:
            sections.append(f"===== host {host} =====\n{text}")
    return "\n\n".join(sections).strip() + "\n"


def _stored_text(part: Json) -> str:
    return f"{part['title']}\n{part['task' if is_routine(part) else 'content']}"


def _parts_by_host(node: Node) -> dict[str, list[Json]]:
    parts: dict[str, list[Json]] = {}
    for lesson in current_lessons(node):
        for tag in lesson["tags"]:
            if tag.startswith(HOST_TAG):
                parts.setdefault(tag.removeprefix(HOST_TAG), []).append(lesson)
    return parts


def _given_on(host: str, player: Player, run: str, opening: list[Json], tools: list[Json]) -> str:
    """Each host needs a run of its own, because a run's notes have a limit. A usual host's came at the start."""
    at_start = player.added_text(run, opening, tools)
    messages = [*opening, DONE, {"role": "user", "content": f"Go on at https://{host}/"}]
    return player.added_text(run, messages, tools).removeprefix(at_start).strip()
