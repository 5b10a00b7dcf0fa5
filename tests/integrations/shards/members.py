"""Members that keep asking, and compare each answer with that of the node that holds everything."""

import threading
import time
from collections import Counter
from dataclasses import dataclass
from itertools import cycle

from .machine import Machine

PAUSE_SECONDS = 0.1


@dataclass(frozen=True)
class Answer:
    first_hit: str | None
    shard: str | None
    """The name of the first hit's bank."""
    lacking: list[str]
    """The banks that it names as silent or behind, in its note too."""
    seconds: float


def ask(machine: Machine, query: str, bank: str | None = None) -> Answer:
    """Recalls as Reasoning Memory does."""
    began = time.perf_counter()
    response = machine.call("search", task=query, k=3, kinds=["procedure"], min_score=0, bank=bank)
    seconds = time.perf_counter() - began
    names = [bank["bank_name"] for bank in response.get("unanswered", [])]
    lacking = [name for name in names if name in (response.get("note") or "")]
    first = next(iter(response["hits"]), None)
    return Answer(first and first["lesson"]["id"], first and first["bank_name"], lacking, seconds)


class Member(threading.Thread):
    def __init__(self, machine: Machine, bank: str | None, expected: dict[str, Answer]) -> None:
        super().__init__(daemon=True)
        self.machine = machine
        self.bank = bank
        self.expected = expected
        self.counts: Counter[str] = Counter()
        self.faults: list[str] = []
        self.stopping = threading.Event()

    def run(self) -> None:
        for query, expected in cycle(self.expected.items()):
            if self.stopping.wait(PAUSE_SECONDS):
                return
            try:
                self._judge(query, ask(self.machine, query, self.bank), expected)
            except (AssertionError, OSError) as error:
                self.faults.append(str(error))

    def _judge(self, query: str, answer: Answer, expected: Answer) -> None:
        """Another first hit is excused only by a note about the very shard that has the right one."""
        if answer.first_hit == expected.first_hit:
            self.counts["right, with a note" if answer.lacking else "right"] += 1
        elif expected.shard in answer.lacking:
            self.counts["lacks the hit, and says so"] += 1
        else:
            self.faults.append(f"{query}: {answer} instead of {expected}")
