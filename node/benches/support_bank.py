"""A bank of real English for the benchmarks that need the re-ranker: one lesson for each question of Banking77."""

import csv
import random
import subprocess
from pathlib import Path

from events import PROJECT, Json, daemon, import_lines
from local_api import await_reranker

# A rule of the project, which every briefing has.
RULE = "Never promise a refund before the ledger shows it."
RULE_LESSON = {"kind": "strategy", "title": RULE, "content": RULE, "tags": [f"project:{PROJECT}", "project-fact"]}


def read_questions(path: Path) -> list[tuple[str, str]]:
    """Each question with its intent, in a fixed random order."""
    with path.open(newline="") as file:
        rows = [(" ".join(row["text"].split()), row["category"]) for row in csv.DictReader(file)]
    random.Random(0).shuffle(rows)
    return rows


def lessons(data: Path, count: int) -> list[Json]:
    made = []
    for number, (question, intent) in enumerate(read_questions(data / "train.csv")[:count]):
        subject = intent.replace("_", " ")
        content = f"Look up the account first. Then file the case under {subject}, with form {number}."
        made.append({"kind": "strategy", "title": f"Handle {subject}", "task": question, "content": content})
    return made


def tasks(data: Path) -> list[str]:
    """Questions that no lesson has."""
    return [question for question, _ in read_questions(data / "test.csv")]


def init_home(program: Path, home: Path, is_fleet: bool) -> None:
    subprocess.run([program, "--data", home, "init"], check=True, capture_output=True)
    if is_fleet:
        for words in ["fleet", "init"], ["down"]:
            subprocess.run([program, "--data", home, *words], check=True, input=b"", capture_output=True)


def make_home(program: Path, home: Path, data: Path, count: int, is_fleet: bool = False) -> None:
    """Fills a new home. One that exists is kept, so that several benchmarks can share its vectors."""
    if home.exists():
        return
    init_home(program, home, is_fleet)
    with daemon(program, home):
        import_lines(program, home, [RULE_LESSON, *lessons(data, count - 1)])
        await_reranker(home)
