"""Runs the Rust, Python and dashboard tests. A test that this machine cannot run is skipped, with the reason.

The last line is "N passed, N failed, N skipped".
"""

import argparse
import io
import os
import subprocess
import sys
import time
from collections.abc import Sequence
from functools import partial
from typing import Any

from . import junit, long_jobs, pool, rust
from .pool import Job, JobTime
from .process import ROOT
from .tally import SLOWEST_SHOWN, Tally, fail_skipped, slowest, summary

SUITES = ("rust", "python", "dashboard")


def build(suites: Sequence[str]) -> list[dict[str, Any]]:
    """Build what the suites need, and set FOLKLORE_PROGRAM for them."""
    executables = []
    if "rust" in suites or "FOLKLORE_PROGRAM" not in os.environ:
        executables = rust.build(with_tests="rust" in suites)
        programs = {it["target"]["name"]: it["executable"] for it in executables if not it["profile"]["test"]}
        os.environ.setdefault("FOLKLORE_PROGRAM", programs["folklore"])
    os.environ["FOLKLORE_PROGRAM"] = str(ROOT / os.environ["FOLKLORE_PROGRAM"])
    return executables


def plan(suites: Sequence[str], name_filter: str, executables: list[dict[str, Any]]) -> tuple[list[Job], Tally]:
    """Return the jobs, the long ones first, and the tests that are skipped."""
    jobs = []
    skipped = Tally()
    if "dashboard" in suites:
        jobs.append(Job("dashboard", "dashboard", partial(junit.run_dashboard, name_filter)))
    if "python" in suites:
        jobs += [Job("python", file, partial(junit.run_python, file, name_filter)) for file in junit.python_files()]
    if "rust" in suites and not name_filter:
        jobs.append(Job("rust", "doc tests", rust.run_doc_tests))
    for binary in rust.test_binaries(executables):
        its_jobs, its_skipped = binary.plan(name_filter)
        jobs += its_jobs
        skipped.add(its_skipped)
    if set(suites) == set(SUITES) and not name_filter:
        skipped.failed += long_jobs.check_names(jobs, [name for name, _ in skipped.skipped])
    return long_jobs.first(jobs), skipped


def print_cpu_times(times: Sequence[JobTime]) -> None:
    print("\n== jobs with the most CPU time")
    for job_time in sorted(times, key=lambda it: it.cpu_seconds, reverse=True)[:SLOWEST_SHOWN]:
        print(job_time)


def run_suites(suites: Sequence[str], name_filter: str, pool_size: int) -> Tally:
    began = time.monotonic()
    try:
        jobs, total = plan(suites, name_filter, build(suites))
    except subprocess.CalledProcessError as error:
        cause = error.output if isinstance(error.output, str) else "see the compiler's errors above"
        return Tally(failed=[("the build", f"{error}\n{cause}")])
    built = time.monotonic()
    tally, times = pool.run_all(jobs, pool_size)
    total.add(tally)

    print("\n== slowest tests", *slowest(total), sep="\n")
    print_cpu_times(times)
    print("\n== times")
    print(f"{built - began:7.0f} s  build")
    print(f"{time.monotonic() - built:7.0f} s  tests, {pool_size} jobs at a time")
    for suite in suites:
        seconds = sum(it.seconds for it in times if it.job.suite == suite)
        cpu_seconds = sum(it.cpu_seconds for it in times if it.job.suite == suite)
        print(f"{seconds:7.0f} s  sum of the {suite} jobs, with {cpu_seconds:.0f} s of CPU")
    return total


def main() -> int:
    parser = argparse.ArgumentParser(prog="tests/run", description=__doc__)
    parser.add_argument("suites", nargs="*", metavar="SUITE", help=f"{', '.join(SUITES)} (default: all)")
    parser.add_argument("--filter", default="", metavar="TEXT", help="run only tests whose name contains TEXT")
    parser.add_argument("--strict", action="store_true", help="fail the tests that this machine cannot run")
    parser.add_argument(
        "--jobs",
        type=int,
        default=pool.JOBS_PER_CORE * pool.cores(),
        metavar="N",
        help=f"run N test processes at a time (default: {pool.JOBS_PER_CORE} for each core)",
    )
    args = parser.parse_args()
    if args.jobs < 1:
        parser.error("--jobs must be at least 1")
    if unknown := set(args.suites) - set(SUITES):
        parser.error(f"no such suite: {', '.join(unknown)}")
    if isinstance(sys.stdout, io.TextIOWrapper):
        sys.stdout.reconfigure(errors="replace", line_buffering=True)
    if data := os.environ.get("FOLKLORE_SHARED_DATA"):
        # The tests run in their crates' directories.
        os.environ["FOLKLORE_SHARED_DATA"] = str(ROOT / data)
    # No daemon downloads a model or finds the user's. The test of the real model overrides both variables.
    os.environ.update(HF_HUB_OFFLINE="1", HF_HUB_CACHE=str(ROOT / "target/no-models"))

    tally = run_suites(args.suites or SUITES, args.filter, args.jobs)
    if args.strict:
        fail_skipped(tally)
    print("\n== summary", *summary(tally), sep="\n")
    return 0 if tally.passed and not tally.failed else 1


if __name__ == "__main__":
    sys.exit(main())
