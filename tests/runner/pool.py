"""Runs the jobs of all suites in one pool."""

import math
import os
import time
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor, as_completed
from dataclasses import dataclass
from pathlib import Path

from .process import Finished
from .tally import Tally

# Most tests wait for daemons for much of their time.
JOBS_PER_CORE = 3


@dataclass
class Job:
    """One process that runs some tests."""

    suite: str
    name: str
    run: Callable[[], tuple[Tally, Finished]]


@dataclass
class JobTime:
    job: Job
    seconds: float
    cpu_seconds: float

    def __str__(self) -> str:
        return f"{self.seconds:6.1f} s {self.cpu_seconds:6.1f} s CPU  {self.job.name}"


def cores() -> int:
    """A container's CPU quota counts too."""
    count = len(os.sched_getaffinity(0)) if hasattr(os, "sched_getaffinity") else os.cpu_count() or 1
    try:
        quota, period = Path("/sys/fs/cgroup/cpu.max").read_text().split()
        return min(count, math.ceil(int(quota) / int(period)))
    except (OSError, ValueError):
        return count


def run_timed(job: Job) -> tuple[Tally, str, JobTime]:
    began = time.monotonic()
    try:
        tally, finished = job.run()
    except Exception as error:
        # A missing tool or an unreadable report must not hide the other jobs' results.
        return Tally(failed=[(job.name, repr(error))]), repr(error), JobTime(job, time.monotonic() - began, 0.0)
    return tally, finished.output, JobTime(job, time.monotonic() - began, finished.cpu_seconds)


def run_all(jobs: Sequence[Job], size: int) -> tuple[Tally, list[JobTime]]:
    """Start the jobs in order, `size` at a time."""
    total = Tally()
    times = []
    pool = ThreadPoolExecutor(size)
    try:
        started = [pool.submit(run_timed, job) for job in jobs]
        for count, future in enumerate(as_completed(started), 1):
            tally, output, job_time = future.result()
            print(f"[{count}/{len(jobs)}] {'FAILED' if tally.failed else 'ok':6} {job_time}")
            if tally.failed:
                print(output)
            total.add(tally)
            times.append(job_time)
    finally:
        # After Ctrl-C, the waiting jobs must not start.
        pool.shutdown(cancel_futures=True)
    return total, times
