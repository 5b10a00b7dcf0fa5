"""Prepares nodes on which a live agent does the tidy pass, and scores them afterwards. See README.md."""

import argparse
import json
import shlex
import shutil
import tempfile
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

from ..replay.team_replay import Json
from .delivery import Replay, import_notes, notes_by_text
from .labels import Team, load_teams
from .node import Node, create, running
from .scores import share

SHORT_ID_CHARS = 16
SHELL = """#!/bin/sh
# Runs one shell command in the checkout, with its own HOME and a running daemon.
cd {work} && exec env -i {variables} sh -c '
    folklore status >/dev/null 2>&1 || folklore up --detach --no-listen >/dev/null </dev/null
    exec bash -c "$0"' "$*"
"""


@dataclass
class Trial:
    """A node in `folder`, which holds no labels."""

    program: Path
    folder: Path

    def __post_init__(self) -> None:
        self.node = Node(self.program, self.folder)

    def lessons(self) -> dict[str, Json]:
        listed = json.loads(self.node.run("list", "--json", "--limit", "1000").stdout)
        if listed["total"] > len(listed["lessons"]):
            raise SystemExit("the node has more lessons than one page")
        ids = [entry["id"][:SHORT_ID_CHARS] for entry in listed["lessons"]]
        return {lesson: self.show(lesson)["lesson"] for lesson in ids}

    def show(self, lesson: str) -> Json:
        shown: Json = json.loads(self.node.run("show", "--json", lesson).stdout)
        return shown

    def hand_over(self, taught: list[str]) -> None:
        """Saves the state before the pass, and writes the agent's shell."""
        (self.folder / "before.json").write_text(json.dumps({"taught": taught, "lessons": self.lessons()}))
        variables = self.node.env | {
            "PATH": f"{self.program.parent}:{self.node.env['PATH']}",
            "FOLKLORE_DATA": str(self.folder / "data"),
            "LANG": "C.UTF-8",
        }
        assignments = shlex.join(f"{name}={value}" for name, value in variables.items())
        shell = self.folder / "sh"
        shell.write_text(SHELL.format(work=shlex.quote(str(self.node.work)), variables=assignments))
        shell.chmod(0o755)
        print(shell, json.loads(self.node.run("tidy", "--json").stdout)["backlog"], flush=True)

    def before(self) -> Json:
        saved: Json = json.loads((self.folder / "before.json").read_text())
        return saved

    def fate(self, lesson: str, current: dict[str, Json]) -> str:
        """The advice that has taken a lesson's place, or the reason for its removal."""
        while lesson not in current:
            reasons = [claim["reason"] for claim in self.show(lesson)["claims"] if claim.get("reason")]
            if not reasons[-1].startswith("superseded by "):
                return f"({reasons[-1]})"
            lesson = reasons[-1].split()[-1][:SHORT_ID_CHARS]
        return str(current[lesson]["content"])

    def changed(self) -> set[str]:
        """The lessons whose text is gone. Writes them beside their successors, to be checked for lost facts."""
        current = self.lessons()
        changes: dict[str, dict[str, str]] = {}
        for lesson, fields in self.before()["lessons"].items():
            if (after := self.fate(lesson, current)) != fields["content"]:
                changes.setdefault(after, {})[lesson] = fields["content"]
        pairs = [{"before": list(old.values()), "after": after} for after, old in changes.items()]
        (self.folder / "changes.json").write_text(json.dumps(pairs, indent=1, ensure_ascii=False))
        backlog = json.loads(self.node.run("tidy", "--json").stdout)["backlog"]["total"]
        print(f"{self.folder.name}: {len(current)} lessons, {len(pairs)} changed texts, {backlog} await a second pass")
        return {lesson for old in changes.values() for lesson in old}


def prepare(trial: Trial, part: str, team: Team | None, facts: list[Json]) -> None:
    if (trial.folder / "data").exists():
        raise SystemExit(f"{trial.folder} is prepared already")
    create(trial.node, team)
    with running(trial.node) as node:
        taught = []
        if team is None:
            taught = [node.teach(text, phrases)[0] for fact in facts for text, *phrases in fact["reports"]]
        elif part == "delivery":
            import_notes(node, team)
        else:
            taught = [node.teach(note.text, [f"marker{note.id}end"])[0] for note in team.notes]
            node.check_out(team.later)
        trial.hand_over(taught)


def score_stale(trial: Trial, team: Team, changed: set[str]) -> Iterator[str]:
    notes = [pair for pair in zip(team.notes, trial.before()["taught"], strict=True) if pair[0].label != "never"]
    flagged = {note.id for note, lesson in notes if lesson in changed}
    stale = {note.id for note, _ in notes if note.label != "holds"}
    right = len(flagged & stale)
    yield f"  outdated notes: precision {share(right, len(flagged))}, recall {share(right, len(stale))}"
    yield f"  missed {sorted(stale - flagged)}; changed although labelled sound {sorted(flagged - stale)}"


def score(trial: Trial, part: str, team: Team | None, facts: list[Json], feedback: str) -> Iterator[str]:
    trial.node.run("down")
    # Replayed conversations change a home, so they get a copy.
    with tempfile.TemporaryDirectory() as scratch:
        copy = shutil.copytree(trial.folder / "data", Path(scratch, "data"))
        trial.node.command = [str(trial.program), "--data", str(copy)]
        with running(trial.node) as node:
            changed = trial.changed()
            if team is None:
                given = [len(node.meet(fact["output"], fact["command"], failed=True)) for fact in facts]
                yield f"  of {len(trial.before()['taught'])} wordings; given at each fact's error: {given}"
            elif part == "delivery":
                replay = Replay(trial.program, team, lambda **_: None, feedback)
                yield from replay.measure("tidied", node, notes_by_text(team))
            else:
                yield from score_stale(trial, team, changed)


def main() -> None:
    parser = argparse.ArgumentParser("python -m tests.evaluations.mature.tidy", description=__doc__)
    parser.add_argument("step", choices=["prepare", "score"])
    parser.add_argument("part", choices=["delivery", "copies", "stale"])
    parser.add_argument("program", type=Path, help="a program that is named folklore")
    parser.add_argument("mirrors", type=Path)
    parser.add_argument("folder", type=Path, help="gets a folder for each node")
    parser.add_argument("--labels", type=Path, required=True)
    parser.add_argument("--feedback", choices=["none", "needed", "relevant"], default="none")
    options = parser.parse_args()
    part = options.part
    facts = json.loads((options.labels / "copies.json").read_text()) if part == "copies" else []
    for team in [None] if part == "copies" else load_teams(options.labels, part, options.mirrors):
        name = f"{part}-{team.name.split('/')[-1]}" if team else part
        trial = Trial(options.program.resolve(), options.folder.resolve() / name)
        if options.step == "prepare":
            prepare(trial, part, team, facts)
        else:
            print(*score(trial, part, team, facts, options.feedback), sep="\n")


if __name__ == "__main__":
    main()
