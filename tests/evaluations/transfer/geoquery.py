"""GeoQuery: questions on a database of US geography, answered in SQL and graded by the rows that the query returns."""

import json
import re
import sqlite3
from collections.abc import Iterator, Mapping
from contextlib import closing
from dataclasses import dataclass
from pathlib import Path

from ..agent_benchmark.sites import Node
from .benchmark import DEVELOPMENT, TEST, TRAINING, Arm, Attempt, deal
from .chat import Chat, text_of
from .questions import lessons_for, opening, record_failures

QUESTIONS = "text2sql-data/data/geography.json"
DATABASE = "text2sql-data/data/geography-db.added-in-2020.sqlite"
SPLITS = {"train": TRAINING, "dev": DEVELOPMENT, "test": TEST}
BATCHES = 3
PROJECT = "example.com/acme/atlas"
SAMPLE_ROWS = 3
# SQLite's instructions, which unlike seconds give the same grade on every machine.
MAX_INSTRUCTIONS = 100_000_000
INSTRUCTIONS = (
    "Translate the user's question into one SQLite query that selects only what is asked for. "
    "Reply with the query alone. These are the tables, each with its first rows:"
)

Rows = frozenset[tuple[object, ...]]


@dataclass(frozen=True)
class Question:
    text: str
    query: str
    rows: Rows


class Database:
    def __init__(self, path: Path) -> None:
        self._uri = f"{path.resolve(strict=True).as_uri()}?mode=ro"

    def rows(self, query: str) -> Rows:
        """Order and repeated rows do not count. A query that fails, or runs too long, has no rows."""
        with closing(sqlite3.connect(self._uri, uri=True)) as connection:
            connection.setlimit(sqlite3.SQLITE_LIMIT_ATTACHED, 0)
            connection.set_progress_handler(lambda: 1, MAX_INSTRUCTIONS)
            try:
                return frozenset(connection.execute(query))
            except sqlite3.Error:
                return frozenset()

    def describe(self) -> str:
        lines = []
        with closing(sqlite3.connect(self._uri, uri=True)) as connection:
            for name, definition in connection.execute("SELECT name, sql FROM sqlite_master WHERE type = 'table'"):
                lines.append(" ".join(definition.split()))
                lines += [f"-- {row}" for row in connection.execute(f'SELECT * FROM "{name}" LIMIT {SAMPLE_ROWS}')]
        return "\n".join(lines)


def fill(template: str, variables: Mapping[str, str]) -> str:
    return re.sub(r"\w+", lambda word: variables.get(word[0], word[0]), template)


def read_questions(sources: Path, database: Database) -> dict[str, Question]:
    """Questions whose reference query returns no row are left out, because a wrong query would pass them too."""
    questions: dict[str, Question] = {}
    for entry in json.loads((sources / QUESTIONS).read_text()):
        for sentence in entry["sentences"]:
            query = fill(entry["sql"][0], sentence["variables"])
            if rows := database.rows(query):
                task = f"{SPLITS[sentence['question-split']]}-{len(questions):03}"
                questions[task] = Question(fill(sentence["text"], sentence["variables"]), query, rows)
    return questions


def without_fence(reply: str) -> str:
    return reply.strip().removeprefix("```sql").strip("`")


class GeoQuery:
    other_roles: tuple[str, ...] = ()
    has_second_round: bool = False

    def __init__(self, sources: Path) -> None:
        self._database = Database(sources / DATABASE)
        self._questions = read_questions(sources, self._database)
        self._instructions = f"{INSTRUCTIONS}\n\n{self._database.describe()}"

    def batches(self, split: str) -> list[list[str]]:
        return deal([task for task in self._questions if task.startswith(split)], BATCHES)

    def attempt(self, task: str, models: Mapping[str, Chat], arm: Arm) -> Attempt:
        question = self._questions[task]
        lessons = lessons_for(question.text, arm, PROJECT)
        messages = opening(self._instructions, question.text, arm, lessons)
        reply = models["agent"]({"messages": messages})
        solved = self._database.rows(without_fence(text_of(reply))) == question.rows
        return Attempt(solved, [*messages, reply], lessons, f"The expected query is: {question.query}")

    def record(self, node: Node, attempts: Mapping[str, Attempt]) -> Iterator[str]:
        return record_failures(node, PROJECT, attempts, lambda task: self._questions[task].text)
