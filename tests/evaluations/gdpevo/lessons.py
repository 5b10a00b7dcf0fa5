"""What became of the writer's drafts."""

import json
from dataclasses import asdict, dataclass
from pathlib import Path

from ..agent_benchmark.sites import BANK, Node, SiteError
from ..transfer.chat import Json
from ..transfer.driver import write_whole
from .writers import count_calls

LEARNING = "learning.json"
WRITER_CALLS = "calls"
ARCHIVE = "stored"
HOLE = "[REDACTED"
ONE_PAGE = ("--bank", BANK, "--limit", "1000")


@dataclass(frozen=True)
class Lesson:
    project: str
    fields: Json
    is_by_writer: bool

    def as_markdown(self, state: str) -> str:
        details = f"- when: {' '.join(self.fields['applies_when'].split())}\n- task: {self.fields['task']}"
        return f"## {self.project} ({state})\n\n{self.fields['content']}\n\n{details}\n"


def archive_lessons(folder: Path, site: Node) -> None:
    """Keeps a copy of each new lesson, because a site no longer lists one that its writer has replaced."""
    for lesson_id, entry in _listed(site).items():
        path = folder / ARCHIVE / f"{lesson_id}.json"
        if not path.exists():
            shown = site.cli("show", lesson_id)
            sources = [claim["evidence"]["induced_by"] for claim in shown["claims"] if claim["claim"] == "taught"]
            lesson = Lesson(entry["project"] or "no project", shown["lesson"], "openai:writer" in sources)
            write_whole(path, json.dumps(asdict(lesson)))


def survey_lessons(folder: Path, a: Node, b: Node) -> dict[str, int]:
    """Saves the lessons for reading, and returns their counts."""
    at_b = _listed(b)
    if at_b.keys() != _listed(a).keys():
        raise SiteError("site B does not have the lessons of site A after the partition")
    archive_lessons(folder, a)
    stored = {path.stem: Lesson(**json.loads(path.read_text())) for path in (folder / ARCHIVE).glob("*.json")}
    by_writer = sum(lesson.is_by_writer for lesson in stored.values())
    waiting = [item for item in a.cli("review", *ONE_PAGE)["lessons"] if item["id"] not in stored]

    texts = sorted(lesson.as_markdown("at B" if key in at_b else "replaced") for key, lesson in stored.items())
    texts += [f"## Waits at site A: {item['reason']}\n\n{item['text']}\n" for item in waiting]
    (folder / "lessons.md").write_text("\n".join(texts))

    calls = count_calls(folder / WRITER_CALLS)
    return calls | {
        "at_b": len(at_b),
        "replaced": len(stored) - len(at_b),
        "extracted": len(stored) - by_writer,
        "waiting": len(waiting),
        "held": sum(bool(entry["held"]) for entry in at_b.values()),
        "left_out": calls["drafts"] - by_writer - len(waiting),
        "with_hole": sum(HOLE in json.dumps(stored[lesson_id].fields) for lesson_id in at_b),
        "failed_jobs": a.memory.request("jobs")["failed"],
    }


def _listed(site: Node) -> dict[str, Json]:
    entries = site.cli("list", "--sort", "oldest", *ONE_PAGE)["lessons"]
    return {entry["id"]: entry for entry in entries if not entry["replaced_by"]}
