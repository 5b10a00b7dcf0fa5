"""Formula: financial questions with a number for an answer."""

import json
import math
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from pathlib import Path

from ..agent_benchmark.sites import Node
from .benchmark import DEVELOPMENT, TEST, TRAINING, Arm, Attempt, deal
from .chat import Chat, text_of
from .questions import lessons_for, opening, record_failures

FILES = {TRAINING: "formula_train_subset_500", DEVELOPMENT: "formula_val_subset_300", TEST: "formula_test"}
# The test set has four questions on each formula, so no batch has a formula twice.
BATCHES = 4
PROJECT = "example.com/acme/finance"
INSTRUCTIONS = (
    "Answer the user's question on finance. End your reply with a line that has only the result: "
    "a plain decimal number without units, rounded to two places. Write 3 million as 3000000.0."
)


@dataclass(frozen=True)
class Question:
    """`formula` is the row's preamble, which names and defines the formula. No model sees it."""

    formula: str
    text: str
    target: str

    @property
    def correction(self) -> str:
        return f"The expected answer is {self.target}."


def parse_question(line: str) -> Question:
    row = json.loads(line)
    formula, text = row["context"].split("Question: ", 1)
    return Question(formula, text.rsplit(". Answer:", 1)[0].strip().strip('"'), row["target"])


def read_questions(sources: Path) -> dict[str, Question]:
    """By task: the training set, then the validation set, then the test set."""
    questions = {}
    for split, name in FILES.items():
        lines = (sources / f"ace/finance/data/{name}.jsonl").read_text().splitlines()
        for number, line in enumerate(lines):
            questions[f"{split}-{number:03}"] = parse_question(line)
    return questions


def last_number(text: str) -> float:
    """The number that is the last line. Anything else is NaN, which equals nothing."""
    try:
        return float(text.strip().rpartition("\n")[2].replace(",", ""))
    except ValueError:
        return math.nan


def is_correct(reply: str, target: str) -> bool:
    """The numbers must be equal, with no tolerance."""
    return last_number(reply) == last_number(target)


class Formula:
    other_roles: tuple[str, ...] = ()
    has_second_round: bool = True

    def __init__(self, sources: Path) -> None:
        self._questions = read_questions(sources)

    def batches(self, split: str) -> list[list[str]]:
        tasks = [task for task in self._questions if task.startswith(split)]
        tasks.sort(key=lambda task: self._questions[task].formula)
        return [sorted(batch) for batch in deal(tasks, BATCHES)]

    def attempt(self, task: str, models: Mapping[str, Chat], arm: Arm) -> Attempt:
        question = self._questions[task]
        lessons = lessons_for(question.text, arm, PROJECT)
        messages = opening(INSTRUCTIONS, question.text, arm, lessons)
        reply = models["agent"]({"messages": messages})
        solved = is_correct(text_of(reply), question.target)
        return Attempt(solved, [*messages, reply], lessons, question.correction)

    def record(self, node: Node, attempts: Mapping[str, Attempt]) -> Iterator[str]:
        return record_failures(node, PROJECT, attempts, lambda task: self._questions[task].text)
