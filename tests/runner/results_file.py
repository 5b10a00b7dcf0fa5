"""Hands the results of one run to the next, which leaves out the same jobs and prints the total."""

import json
from collections.abc import Sequence
from dataclasses import asdict
from pathlib import Path

from .pool import Job
from .tally import Tally


def save(path: Path, jobs: Sequence[Job], tally: Tally) -> None:
    path.write_text(json.dumps({"jobs": [job.name for job in jobs], **asdict(tally)}), encoding="utf-8")


def resume(path: Path, jobs: Sequence[Job]) -> tuple[list[Job], Tally]:
    """Return the jobs that have yet to run, and the results of the others."""
    saved = json.loads(path.read_text(encoding="utf-8"))
    tally = Tally(
        passed=saved["passed"],
        failed=[(name, cause) for name, cause in saved["failed"]],
        skipped=[(name, reason) for name, reason in saved["skipped"]],
        times=[(seconds, name) for seconds, name in saved["times"]],
    )
    return [job for job in jobs if job.name not in saved["jobs"]], tally
