"""What became of the writer's drafts."""

import json
from pathlib import Path

from ..common.nodes import Node
from .writers import WRITER_CALLS, count_calls

LEARNING = "learning.json"
HOLE = "[REDACTED"
ONE_PAGE = ("--bank", "fleet", "--limit", "1000")


def survey_lessons(folder: Path, program: str) -> dict[str, int]:
    """Saves a finished arm's lessons for reading, and returns their counts."""
    sites = folder / "runs/folklore-1/sites"
    with Node(program, sites / "b/home").running() as b:
        listed = b.cli("list", "--sort", "project", *ONE_PAGE)["lessons"]
        entries = [entry for entry in listed if not entry["replaced_by"]]
        lessons = {entry["id"]: b.cli("show", entry["id"])["lesson"] for entry in entries}
    with Node(program, sites / "a/home").running() as a:
        waiting = [item for item in a.cli("review", *ONE_PAGE)["lessons"] if item["id"] not in lessons]

    texts = [f"## {entry['project']}\n\n{lessons[entry['id']]['content']}\n" for entry in entries]
    texts += [f"## Waits at site A: {item['reason']}\n\n{item['text']}\n" for item in waiting]
    (folder / "lessons.md").write_text("\n".join(texts))
    return count_calls(folder / WRITER_CALLS) | {
        "at_b": len(lessons),
        "waiting": len(waiting),
        "held": sum(bool(entry["held"]) for entry in entries),
        "with_hole": sum(HOLE in json.dumps(lesson) for lesson in lessons.values()),
    }
