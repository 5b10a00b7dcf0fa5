"""What a benchmark gives the driver."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Protocol

from ..agent_benchmark.sites import Node
from .chat import Chat, Json

TRAINING = "training"
DEVELOPMENT = "development"
TEST = "test"
ARMS = {"none": "no memory", "file": "all lessons in a file", "folklore": "Folklore"}


@dataclass(frozen=True)
class Arm:
    """The memory of an agent: a file of notes, a node, or neither."""

    notes: str = ""
    node: Node | None = None

    def system_message(self, instructions: str) -> Json:
        if self.notes:
            instructions += f"\n\n# Your team's notes\n\n{self.notes}"
        return {"role": "system", "content": instructions}


@dataclass(frozen=True)
class Attempt:
    """`memory` is the text that Folklore added. No agent sees `correction`: it says what would have been right.

    `lessons` has the ids of the lessons in `memory`, if the agent worked in a graded run.
    """

    solved: bool
    messages: list[Json]
    memory: str = ""
    correction: str = ""
    lessons: list[str] = field(default_factory=list)


class Benchmark(Protocol):
    other_roles: tuple[str, ...]
    """The models that an attempt needs besides the `agent`. At a terminal, all batches of an arm share them."""

    has_second_round: bool
    """Whether site A repeats the training tasks with its lessons, and learns from those runs too."""

    def batches(self, split: str) -> list[list[str]]:
        """The tasks. At a terminal, one model does a whole batch."""

    def attempt(self, task: str, models: Mapping[str, Chat], arm: Arm) -> Attempt:
        """Do the task once, and grade it."""

    def record(self, node: Node, attempts: Mapping[str, Attempt]) -> Iterator[str]:
        """Give site A's runs to its node. Yields after each one, so that the node can learn from it."""


def deal(tasks: Sequence[str], batches: int) -> list[list[str]]:
    """Deal the tasks out like cards, so that neighbours, which are alike, go to different batches."""
    return [list(tasks[first::batches]) for first in range(min(batches, len(tasks)))]
