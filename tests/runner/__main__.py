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
from pathlib import Path
from typing import Any

from . import junit, long_jobs, pool, quick, results_file, rust
from .pool import Job, JobTime
from .process import ROOT, running
from .tally import SLOWEST_SHOWN, Tally, fail_skipped, slowest, summary

SUITES = ("rust", "python", "dashboard")


def build(suites: Sequence[str], is_quick: bool) -> list[dict[str, Any]]:
    """Build what the suites need, and set FOLKLORE_PROGRAM for them."""
    executables = []
    builds_all = "rust" in suites and not is_quick
    if builds_all or "FOLKLORE_PROGRAM" not in os.environ:
        executables = rust.build(rust.BUILD_ALL_TESTS if builds_all else rust.BUILD_PROGRAM)
        programs = {it["target"]["name"]: it["executable"] for it in executables if not it["profile"]["test"]}
        os.environ.setdefault("FOLKLORE_PROGRAM", programs["folklore"])
    if is_quick:
        executables += rust.build(rust.BUILD_SYSTEM_TESTS)
    os.environ["FOLKLORE_PROGRAM"] = str(ROOT / os.environ["FOLKLORE_PROGRAM"])
    return executables


def plan(suites: Sequence[str], name_filter: str, executables: list[dict[str, Any]]) -> tuple[list[Job], Tally]:
    """Return the jobs, the long ones first, and the tests that are skipped."""
    jobs = []
    skipped = Tally()
    if "dashboard" in suites:
        jobs.append(Job("dashboard", "dashboard", partial(junit.run_dashboard, name_filter)))
    if "python" in suites:
        jobs += junit.plan_python(name_filter)
    if "rust" in suites and not name_filter:
        jobs.append(Job("rust", "doc tests", rust.run_doc_tests))
    for binary in rust.test_binaries(executables):
        its_jobs, its_skipped = binary.plan(name_filter)
        jobs += its_jobs
        skipped.add(its_skipped)
    if set(suites) == set(SUITES) and not name_filter:
        skipped.failed += long_jobs.check_names(jobs, [name for name, _ in skipped.skipped])
        skipped.failed += quick.check_names(jobs, skipped)
    return long_jobs.first(jobs), skipped


def plan_quick(executables: list[dict[str, Any]]) -> tuple[list[Job], Tally]:
    (system_tests,) = rust.test_binaries(executables)
    jobs, skipped = system_tests.plan("", only=quick.NAMES)
    skipped.failed += quick.check_names(jobs, skipped)
    return jobs, skipped


def print_cpu_times(times: Sequence[JobTime]) -> None:
    print("\n== jobs with the most CPU time")
    for job_time in sorted(times, key=lambda it: it.cpu_seconds, reverse=True)[:SLOWEST_SHOWN]:
        print(job_time)


def print_suite_times(suites: Sequence[str], times: Sequence[JobTime]) -> None:
    for suite in suites:
        seconds = sum(it.seconds for it in times if it.job.suite == suite)
        cpu_seconds = sum(it.cpu_seconds for it in times if it.job.suite == suite)
        print(f"{seconds:7.0f} s  sum of the {suite} jobs, with {cpu_seconds:.0f} s of CPU")


def run_jobs(jobs: Sequence[Job], pool_size: int) -> tuple[Tally, list[JobTime]]:
    # .ci/run takes this line to mean that the build has ended.
    print(f"== running {len(jobs)} jobs")
    program = Path(os.environ["FOLKLORE_PROGRAM"])
    earlier = running(program)
    results = pool.run_all(jobs, pool_size)
    # This is no failure, because the user may have started the process.
    for pid, command in running(program).items():
        if pid not in earlier:
            print(f"warning: process {pid} began during the tests and is still running: {command}")
    return results


def run_suites(args: argparse.Namespace) -> Tally:
    began = time.monotonic()
    suites = ["rust"] if args.quick else args.suites or list(SUITES)
    try:
        executables = build(suites, args.quick)
        jobs, total = plan_quick(executables) if args.quick else plan(suites, args.filter, executables)
    except subprocess.CalledProcessError as error:
        cause = error.output if isinstance(error.output, str) else "see the compiler's errors above"
        return Tally(failed=[("the build", f"{error}\n{cause}")])
    if args.after:
        jobs, earlier = results_file.resume(args.after, jobs)
        total.add(earlier)
    built = time.monotonic()
    tally, times = run_jobs(jobs, args.jobs)
    total.add(tally)
    if args.save:
        results_file.save(args.save, jobs, tally)

    if not args.quick:
        print("\n== slowest tests", *slowest(total), sep="\n")
        print_cpu_times(times)
    print("\n== times")
    print(f"{built - began:7.0f} s  build")
    print(f"{time.monotonic() - built:7.0f} s  tests, {args.jobs} jobs at a time")
    print_suite_times(suites, times)
    return total


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="tests/run", description=__doc__, allow_abbrev=False)
    parser.add_argument("suites", nargs="*", metavar="SUITE", help=f"{', '.join(SUITES)} (default: all)")
    parser.add_argument("--quick", action="store_true", help="run only the main system tests, on the demo's build")
    parser.add_argument("--filter", default="", metavar="TEXT", help="run only tests whose name contains TEXT")
    parser.add_argument("--strict", action="store_true", help="fail the tests that this machine cannot run")
    parser.add_argument(
        "--jobs",
        type=int,
        default=pool.JOBS_PER_CORE * pool.cores(),
        metavar="N",
        help=f"run N test processes at a time (default: {pool.JOBS_PER_CORE} for each core)",
    )
    parser.add_argument("--save", type=Path, metavar="FILE", help="with --quick: save the results for --after")
    parser.add_argument("--after", type=Path, metavar="FILE", help="run the other tests, and add the saved results")
    args = parser.parse_args()
    if (args.quick or args.after) and (args.suites or args.filter):
        parser.error("--quick and --after take neither a suite nor --filter")
    if args.save and (args.after or not args.quick):
        parser.error("--save needs --quick, without --after")
    if args.after and not args.after.is_file():
        parser.error(f"{args.after} is missing: write it with --quick --save")
    if args.jobs < 1:
        parser.error("--jobs must be at least 1")
    if unknown := set(args.suites) - set(SUITES):
        parser.error(f"no such suite: {', '.join(unknown)}")
    return args


def main() -> int:
    args = parse_arguments()
    if isinstance(sys.stdout, io.TextIOWrapper):
        sys.stdout.reconfigure(errors="replace", line_buffering=True)
    if data := os.environ.get("FOLKLORE_SHARED_DATA"):
        # The tests run in their crates' directories.
        os.environ["FOLKLORE_SHARED_DATA"] = str(ROOT / data)
    # No daemon downloads a model or finds the user's. The test of the real model overrides both variables.
    os.environ.update(HF_HUB_OFFLINE="1", HF_HUB_CACHE=str(ROOT / "target/no-models"))

    tally = run_suites(args)
    if args.strict:
        fail_skipped(tally)
    has_passed = tally.passed > 0 and not tally.failed
    if args.save and has_passed:
        print("The quick part has passed. The run with --after counts its tests.")
        return 0
    print("\n== summary")
    if args.quick:
        print(quick.LEFT_OUT)
    print(*summary(tally), sep="\n")
    return 0 if has_passed else 1


if __name__ == "__main__":
    sys.exit(main())
