"""The quick part: some system tests, which need only the program and git."""

from collections.abc import Sequence
from pathlib import Path

from .pool import Job
from .rust import SYSTEM_TESTS
from .tally import Tally

LIST = Path(__file__).with_suffix(".txt")
NAMES = [line for line in LIST.read_text(encoding="utf-8").splitlines() if line and not line.startswith("#")]

LEFT_OUT = f"""\
This was the quick part, which tests/runner/{LIST.name} lists. It leaves out:
    the other system tests, including the manual's commands and the tests that need root
    each crate's own tests, and the simulator's scenarios
    the Python and TypeScript clients, the agent frameworks and the dashboard
`tests/run` runs them all."""


def check_names(jobs: Sequence[Job], skipped: Tally) -> list[tuple[str, str]]:
    """Return a failure for each listed name that is neither a job nor a skipped test."""
    known = {job.name.removeprefix(f"{SYSTEM_TESTS} ") for job in jobs} | {name for name, _ in skipped.skipped}
    remedy = f"no such system test: rename or remove its line in tests/runner/{LIST.name}"
    return [(name, remedy) for name in NAMES if name not in known]
