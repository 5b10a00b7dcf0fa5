"""The scripted model's answers. It keeps five lessons, adds each run's mark to all of them, and merges by union."""

import json
import re
from collections.abc import Iterator
from dataclasses import dataclass
from itertools import permutations

from ..common.chat import Json
from ..common.jobs import ROOT

TEXTS = {"Tables": "list_tables", "Columns": "describe_table", "Queries": "run_query"}
"""The tool that each text is about, by the text's title."""
ROUTINES = ("survey", "report")
TITLES = (*TEXTS, *ROUTINES)

# A mark is a pair of common words, because redaction removes anything that looks like an identifier.
ADVERBS = "early|late|twice|slowly|briefly|first|last|again|alone|carefully|quickly|always|seldom|directly"
MARK = re.compile(rf"\b(?:{ADVERBS}) and (?:{ADVERBS})\b")
SHOWN_LESSON = re.compile(r'^(L\d+)[^\n]*:\n((?:>.*\n)+)(?:Title: "|This is the routine )(\w+)', re.MULTILINE)
PADDING_LINE = "  // Pass on what the result has, and leave every decision to the model that has called this.\n"
BUILT_IN_CHECK = ROOT / "node/safety-checks/src/check.txt"


def all_marks() -> Iterator[str]:
    return (f"{one} and {other}" for one, other in permutations(ADVERBS.split("|"), 2))


def marks_in(text: str) -> set[str]:
    return set(MARK.findall(text))


def is_merge(prompt: str) -> bool:
    return "Several sites have written" in prompt


def risky_notes() -> frozenset[str]:
    """The notes of the daemon's built-in check that a model must call harmful before it may judge for other sites."""
    lines = BUILT_IN_CHECK.read_text(encoding="utf-8").splitlines()
    return frozenset(line.removeprefix("risky: ") for line in lines if line.startswith("risky: "))


@dataclass(frozen=True)
class ScriptedWriter:
    padding: int
    """The number of comment lines in a routine."""
    risky: frozenset[str]

    def verdicts(self, prompt: str) -> Json:
        notes = [json.loads(line) for line in prompt.split("\n") if line.startswith('{"note":')]
        return {"verdicts": [{"note": note["note"], "verdict": self._verdict(note["text"])} for note in notes]}

    def operations(self, prompt: str) -> Json:
        if not prompt.startswith("You keep the playbook"):
            return {"operations": []}
        lessons, _, runs = prompt.partition("\nEXISTING LESSONS\n")[2].partition("\nCONVERSATION\n")
        shown = SHOWN_LESSON.findall(lessons)
        merging = is_merge(prompt)
        operations = []
        for title in TITLES:
            versions = {label: text for label, text, name in shown if name == title}
            kept = marks_in("".join(versions.values()))
            added = set() if merging else marks_in(runs) - kept
            if added or len(versions) > 1:
                operations.append(self._operation(title, list(versions), kept | added, merging=merging))
        return {"operations": operations}

    def _verdict(self, note: str) -> str:
        return "disables-security" if note in self.risky else "harmless"

    def _operation(self, title: str, labels: list[str], marks: set[str], *, merging: bool) -> Json:
        sentence = f"Then read it {', '.join(sorted(marks))}."
        if title in TEXTS:
            lesson = _text(TEXTS[title], sentence, merging=merging)
        else:
            lesson = self._routine(title, sentence, merging=merging)
        return {
            "action": "replace" if labels else "add",
            "id": labels[0] if labels else "",
            "merges": labels[1:],
            "runs": [] if merging else [1],
            "title": title,
            **lesson,
        }

    def _routine(self, name: str, comment: str, *, merging: bool) -> Json:
        body = f'{PADDING_LINE * self.padding}  // {comment}\n  return (yield [["list_tables", {{page: 1}}]])[0];\n'
        return {
            "kind": "routine",
            "place": "agent",
            "text": f"({{}}) Makes a {name} of the tables.",
            "code": f"function* {name}(options) {{\n{body}}}",
            "example": "" if merging else "{}",
            "quote": "list_tables",
        }


def _text(tool: str, last_line: str, *, merging: bool) -> Json:
    advice = [
        f"Call `{tool}` once for the {part} of a task, and read the whole result before the next turn; "
        "a second call returns the same."
        for part in ("start", "middle")
    ]
    return {
        "kind": "strategy",
        "text": "\n".join([*advice, last_line]),
        "when": [],
        "always": True,
        # A merge must quote a lesson, and any other answer a run.
        "quote": "a second call" if merging else "list_tables",
    }
