"""Measures whether a failure's raw output finds a lesson in prose, with or without phrases. See README.md."""

import argparse
import json
import subprocess
import sys
import tempfile
import textwrap
import time
import urllib.request
import uuid
from collections import defaultdict
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from .failures import Failure, digest, identify, load
from .scores import Answer, split_of, summary

SPLITS = ("tune", "test")
VARIANTS = ("plain", "phrases")
OTHERS = 60  # failures without a lesson, for each team and split
ATTEMPTS = 20
RECALL_CHARS = 8000  # of the end of an output


@dataclass
class Lesson:
    text: str
    when: list[str]  # its trigger phrases


@dataclass
class Node:
    """A running daemon whose default bank holds one team's lessons."""

    command: list[str]
    folder: Path
    variant: str
    errors: dict[str, str] = field(default_factory=dict)  # by lesson id

    def post(self, route: str, body: dict[str, Any]) -> Any:
        api = json.loads((self.folder / "home/daemon.json").read_text())
        headers = {"Authorization": f"Bearer {api['token']}"}
        request = urllib.request.Request(f"http://{api['http']}/v1/{route}", json.dumps(body).encode(), headers)
        return json.load(urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=60))

    def teach(self, error: str, lesson: Lesson) -> list[str]:
        """Returns the phrases that the daemon ignored."""
        title = textwrap.shorten(lesson.text, 80, placeholder="…")
        phrases = {} if self.variant == "plain" else {"when": lesson.when}
        request = {"kind": "pitfall", "title": title, "content": lesson.text} | phrases
        taught = self.post("teach", request)
        if taught["merged_into"] or taught["id"] in self.errors:
            raise SystemExit(f"the lesson for {error} was taken for a copy of another")
        self.errors[taught["id"]] = error
        return list(taught.get("ignored_phrases", []))

    def hook(self, failure: Failure) -> frozenset[str]:
        """The failure is a new conversation's only event, so there is no briefing, earlier lesson or rating."""
        for attempt in range(1, ATTEMPTS + 1):
            event = json.dumps(failure.hook | {"session_id": str(uuid.uuid4()), "cwd": str(self.folder)})
            done = subprocess.run([*self.command, "hook", failure.client], input=event, capture_output=True, text=True)
            if not done.stderr and not done.returncode:
                context = json.loads(done.stdout or "{}").get("hookSpecificOutput", {}).get("additionalContext", "")
                return frozenset(error for lesson, error in self.errors.items() if f"[{lesson[:16]}" in context)
            print(f"retrying: {done.stderr.strip()}", file=sys.stderr)
            time.sleep(2 * attempt)  # The daemon takes the queued event first.
        raise SystemExit(f"no reply to a hook in {ATTEMPTS} attempts")

    def recall(self, failure: Failure) -> frozenset[str]:
        task = failure.output[-RECALL_CHARS:].encode(errors="replace").decode().strip()
        hits = self.post("recall", {"task": task})["hits"] if task else []
        return frozenset(self.errors[hit["lesson"]["id"]] for hit in hits)


@contextmanager
def running(binary: Path, variant: str) -> Iterator[Node]:
    with tempfile.TemporaryDirectory() as folder:
        command = [str(binary.resolve()), "--data", f"{folder}/home"]
        subprocess.run([*command, "init"], check=True, capture_output=True)
        daemon = subprocess.Popen([*command, "up", "--no-listen"], stdout=subprocess.DEVNULL, stderr=subprocess.STDOUT)
        try:
            while daemon.poll() is None and subprocess.run([*command, "status"], capture_output=True).returncode:
                time.sleep(0.1)
            yield Node(command, Path(folder), variant)
        finally:
            daemon.terminate()
            daemon.wait()


def lessons_of(team: str) -> dict[str, Lesson]:
    """The lessons of both splits, by error."""
    lines = (line for split in SPLITS for line in Path(__file__).with_name(f"{split}.jsonl").read_text().splitlines())
    return {it["error"]: Lesson(it["text"], it["when"]) for it in map(json.loads, lines) if it["team"] == team}


def queries(failures: list[Failure], lessons: dict[str, Lesson], split: str) -> list[Failure]:
    """Every later failure that has a lesson, and a fixed sample of the failures that have none."""
    failures = [failure for failure in failures if split_of(failure.error) == split]
    later = [failure for failure in failures if failure.is_later and failure.error in lessons]
    others = {digest(it.action + it.output): it for it in failures if lessons.keys().isdisjoint([it.error, *it.also])}
    return later + [others[key] for key in sorted(others)[:OTHERS]]


def ask(node: Node, failures: list[Failure], lessons: dict[str, Lesson]) -> Iterator[tuple[str, Failure, Answer]]:
    """Sends one failure at a time, because a phrase's earlier firings decide whether it still fires."""
    for way, send in (("hook", node.hook), ("recall", node.recall)):
        for failure in failures:
            expected = failure.error if failure.error in lessons else None
            yield way, failure, Answer(expected, send(failure), frozenset(failure.also))


def describe(failure: Failure, answer: Answer, lessons: dict[str, Lesson]) -> str:
    """Shows no lesson of the test split."""
    lines = [f"{'missed' if answer.is_missed else 'wrong'}: {failure.kind} {failure.error}"]
    lines += [f"  $ {failure.action[:300]!r}", f"  {failure.output[:900]!r}"]
    lines += [f"  expected: {lessons[failure.error]}"] if answer.is_missed else []
    lines += [f"  wrong: {lessons[it] if split_of(it) == 'tune' else '(test split)'}" for it in sorted(answer.wrong)]
    return "\n".join(lines)


def measure(options: argparse.Namespace, variant: str, teams: dict[str, list[Failure]]) -> None:
    answers: dict[tuple[str, str], list[Answer]] = defaultdict(list)
    ignored = 0
    for team, failures in teams.items():
        lessons = lessons_of(team)
        with running(options.binary, variant) as node:
            ignored += sum(len(node.teach(error, lesson)) for error, lesson in lessons.items())
            for split in [options.split] if options.split else SPLITS:
                for way, failure, answer in ask(node, queries(failures, lessons, split), lessons):
                    answers[split, way].append(answer)
                    if options.details and split == "tune" and (answer.is_missed or answer.wrong):
                        print(variant, team, way, describe(failure, answer, lessons))
    for (split, way), group in answers.items():
        print(f"{variant} {split} {way}: {summary(group)}")
    if ignored:
        print(f"{variant}: {ignored} phrases were ignored as too general")


def main() -> None:
    parser = argparse.ArgumentParser("python -m tests.evaluations.prose", description=__doc__)
    parser.add_argument("binary", type=Path)
    parser.add_argument("sources", type=Path, nargs="+", help="the teams' repositories, and the folder of django runs")
    parser.add_argument("--split", choices=SPLITS, help="run one split [default: both]")
    parser.add_argument("--variant", action="append", choices=VARIANTS, help="repeatable [default: all]")
    parser.add_argument("--details", action="store_true", help="list the misses and wrong lessons of the tuning split")
    parser.add_argument("--cache", type=Path, default=Path.home() / ".cache/folklore-prose", help="for parsed failures")
    options = parser.parse_args()
    teams = {}
    for source in options.sources:
        team = identify(source) or parser.error(f"{source} is not a source in tests/evaluations/replay/README.md")
        teams[team] = load(team, source, options.cache)
    for variant in options.variant or VARIANTS:
        measure(options, variant, teams)


if __name__ == "__main__":
    main()
