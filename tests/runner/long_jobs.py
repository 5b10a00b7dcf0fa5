"""The jobs that start first, because the pool would wait for them at its end."""

from collections.abc import Collection, Sequence
from pathlib import Path

from .pool import Job

LIST = Path(__file__).with_suffix(".txt")
NAMES = [line for line in LIST.read_text(encoding="utf-8").splitlines() if line and not line.startswith("#")]


def is_long(name: str) -> bool:
    return name in NAMES


def divide(names: Sequence[str], size: int, prefix: str = "") -> dict[str, list[str]]:
    """Return the tests or files of each job, by the job's name. One that is listed has a job of its own."""
    groups = [[name] for name in names if is_long(prefix + name)]
    short = [name for name in names if not is_long(prefix + name)]
    groups += [short[start : start + size] for start in range(0, len(short), size)]
    return {prefix + first + (f" and {len(more)} more" if more else ""): [first, *more] for first, *more in groups}


def first(jobs: Sequence[Job]) -> list[Job]:
    """The listed jobs come in the list's order, and the others keep theirs."""
    return sorted(jobs, key=lambda job: NAMES.index(job.name) if is_long(job.name) else len(NAMES))


def check_names(jobs: Sequence[Job], skipped_tests: Collection[str]) -> list[tuple[str, str]]:
    """Return a failure for each listed name that is neither a job nor a skipped test."""
    known = {job.name for job in jobs}
    unknown = [name for name in NAMES if name not in known and name.rpartition(" ")[2] not in skipped_tests]
    return [(name, f"no such job: rename or remove its line in tests/runner/{LIST.name}") for name in unknown]
