"""Runs the jobs of all suites in one pool."""

import math
import os
import time
from collections import defaultdict
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor, as_completed
from dataclasses import dataclass
from pathlib import Path

from .tally import Tally

# Most tests wait for daemons for much of their time.
JOBS_PER_CORE = 3


@dataclass
class Job:
    """One process that runs some tests."""

    suite: str
    name: str
    # Returns the results and the output.
    run: Callable[[], tuple[Tally, str]]


def cores() -> int:
    """A container's CPU quota counts too."""
    count = len(os.sched_getaffinity(0)) if hasattr(os, "sched_getaffinity") else os.cpu_count() or 1
    try:
        quota, period = Path("/sys/fs/cgroup/cpu.max").read_text().split()
        return min(count, math.ceil(int(quota) / int(period)))
    except (OSError, ValueError):
        return count


def run_timed(job: Job) -> tuple[Tally, str, float]:
    began = time.monotonic()
    try:
        tally, output = job.run()
    except Exception as error:
        # A missing tool or an unreadable report must not hide the other jobs' results.
        tally, output = Tally(failed=[(job.name, repr(error))]), repr(error)
    return tally, output, time.monotonic() - began


def run_all(jobs: Sequence[Job], size: int) -> tuple[Tally, dict[str, float]]:
    """Start the jobs in order, `size` at a time. Also return the sum of the jobs' seconds for each suite."""
    total = Tally()
    suite_seconds: dict[str, float] = defaultdict(float)
    pool = ThreadPoolExecutor(size)
    try:
        started = {pool.submit(run_timed, job): job for job in jobs}
        for count, future in enumerate(as_completed(started), 1):
            job = started[future]
            tally, output, seconds = future.result()
            print(f"[{count}/{len(jobs)}] {'FAILED' if tally.failed else 'ok':6} {seconds:6.1f} s  {job.name}")
            if tally.failed:
                print(output)
            total.add(tally)
            suite_seconds[job.suite] += seconds
    finally:
        # After Ctrl-C, the waiting jobs must not start.
        pool.shutdown(cancel_futures=True)
    return total, suite_seconds
