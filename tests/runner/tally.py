"""The results of tests, and their summary."""

import os
from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass, field

from .needs import ALLOWED_WHEN_STRICT, DATA_SET
from .process import Finished

CAUSE_LINES = 30
SLOWEST_SHOWN = 20


@dataclass
class Tally:
    passed: int = 0
    failed: list[tuple[str, str]] = field(default_factory=list)  # name and cause
    skipped: list[tuple[str, str]] = field(default_factory=list)  # name and reason
    times: list[tuple[float, str]] = field(default_factory=list)  # seconds and name

    def add(self, other: "Tally") -> None:
        self.passed += other.passed
        self.failed += other.failed
        self.skipped += other.skipped
        self.times += other.times

    def require_failure(self, name: str, finished: Finished) -> "Tally":
        """Count a runner that ended badly without naming a test, for example because it was killed."""
        if finished.status != 0 and not self.failed:
            self.failed.append((f"{name} (exit status {finished.status})", last_lines(finished.output)))
        return self


def last_lines(output: str) -> str:
    return "\n".join(output.splitlines()[-CAUSE_LINES:])


def slowest(tally: Tally) -> Iterator[str]:
    for seconds, name in sorted(tally.times, reverse=True)[:SLOWEST_SHOWN]:
        yield f"{seconds:7.1f} s  {name[:200]}"


def summary(tally: Tally) -> Iterator[str]:
    for reason, count in Counter(reason for _, reason in tally.skipped).items():
        yield f"skipped {count}: {reason}"
        yield from (f"    {name}" for name, its_reason in tally.skipped if its_reason == reason)
    for name, cause in tally.failed:
        yield f"\nFAILED {name}"
        yield from [f"    {line[:400]}" for line in cause.splitlines() if line.strip()][:CAUSE_LINES]
    yield f"\n{tally.passed} passed, {len(tally.failed)} failed, {len(tally.skipped)} skipped"


def fail_skipped(tally: Tally) -> None:
    """The data set is not published, so it is required only where FOLKLORE_SHARED_DATA names it."""
    allowed = ALLOWED_WHEN_STRICT if os.environ.get("FOLKLORE_SHARED_DATA") else (*ALLOWED_WHEN_STRICT, DATA_SET)
    tally.failed += [skip for skip in tally.skipped if skip[1] not in allowed]
    tally.skipped = [skip for skip in tally.skipped if skip[1] in allowed]
