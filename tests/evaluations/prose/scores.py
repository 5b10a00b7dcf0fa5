"""Scores the lessons that were given for failures. Lessons and failures are named by the hash of their error."""

from collections import defaultdict
from collections.abc import Iterable
from dataclasses import dataclass
from statistics import mean


def split_of(error: str) -> str:
    return "test" if int(error, 16) % 2 else "tune"


@dataclass(frozen=True)
class Answer:
    expected: str | None  # None if the bank has no lesson for the failure
    given: frozenset[str]
    allowed: frozenset[str] = frozenset()  # lessons for other errors in the same output

    @property
    def is_missed(self) -> bool:
        return self.expected is not None and self.expected not in self.given

    @property
    def wrong(self) -> frozenset[str]:
        return self.given - self.allowed - {self.expected}


def share(flags: list[bool]) -> str:
    return f"{sum(flags)} of {len(flags)}" + (f" ({mean(flags):.1%})" if flags else "")


def summary(answers: Iterable[Answer]) -> str:
    by_error: dict[str | None, list[Answer]] = defaultdict(list)
    for answer in answers:
        by_error[answer.expected].append(answer)
    others, later = by_error.pop(None, []), [answer for group in by_error.values() for answer in group]
    per_error = mean([mean(not answer.is_missed for answer in group) for group in by_error.values()] or [0])
    return (
        f"found {share([not answer.is_missed for answer in later])}, {per_error:.1%} over {len(by_error)} errors; "
        f"with a wrong lesson {share([bool(answer.wrong) for answer in later])}; "
        f"other failures answered {share([bool(answer.wrong) for answer in others])}"
    )
