"""Builds the Rust tests, and divides them into jobs."""

import json
import re
import subprocess
from collections.abc import Collection, Sequence
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Any

from .long_jobs import divide
from .needs import MANUAL, is_met
from .pool import Job
from .process import ROOT, Finished, run
from .tally import Tally, last_lines

# Without the transformer, dependencies have the same features as in `cargo build`, so both share one build.
CARGO_TEST = ["cargo", "test", "--locked", "--workspace", "--exclude", "folklore-transformer"]
BUILD_PROGRAM = ["cargo", "build", "--locked"]
BUILD_SYSTEM_TESTS = [*CARGO_TEST, "--no-run", "--test", "system"]
# This includes the program.
BUILD_ALL_TESTS = [*CARGO_TEST, "--no-run"]
# Tests in one process share tables and regular expressions that are slow to make.
TESTS_PER_JOB = 10
# These tests share nothing, and each takes seconds, so each is a job.
SYSTEM_TESTS = "tests/system/main.rs"


def build(command: Sequence[str]) -> list[dict[str, Any]]:
    """Run a build, and return cargo's messages about the executables."""
    output = subprocess.check_output([*command, "--message-format=json-render-diagnostics"], cwd=ROOT)
    messages = map(json.loads, output.splitlines())
    return [message for message in messages if message.get("executable")]


def parse_libtest(output: str) -> Tally:
    """Read the output of one test binary, which may quote that of a test's subprocesses: the last result counts."""
    results = list(re.finditer(r"^test result: \w+\. (\d+) passed; (\d+) failed", output, re.M))
    if not results:
        return Tally(failed=[("no test result", last_lines(output))])
    tally = Tally(passed=int(results[-1][1]))
    if failures := int(results[-1][2]):
        details, _, listed = output[: results[-1].start()].rpartition("\nfailures:\n")
        names = [name.strip() for name in listed.strip().splitlines()][:failures]
        headings = "|".join(map(re.escape, names))
        parts = re.split(rf"^---- ({headings}) stdout ----\n", details, flags=re.M)
        sections = dict(reversed(list(zip(parts[1::2], parts[2::2], strict=True))))
        for name in names:
            # What a test printed before it panicked would crowd out the cause.
            section = sections.get(name, "")
            tally.failed.append((name, section[max(section.find("\nthread '"), 0) :]))
    return tally


@dataclass
class TestBinary:
    executable: str
    package: Path
    source: str

    def libtest(self, *args: str) -> Finished:
        return run([self.executable, *args], self.package, CARGO_MANIFEST_DIR=str(self.package))

    def names(self, *args: str) -> list[str]:
        listed = self.libtest("--list", *args)
        if listed.status != 0:
            raise subprocess.CalledProcessError(listed.status, self.executable, listed.output)
        return re.findall(r"^(\S+): test$", listed.output, re.M)

    def plan(self, name_filter: str, only: Collection[str] | None = None) -> tuple[list[Job], Tally]:
        """Return the jobs for the tests that this machine can run, and the other tests as skipped."""
        wanted = [name for name in self.names(name_filter) if only is None or name in only]
        ignored = [name for name in self.names("--ignored") if name in wanted]
        # libtest gives the reason only when it passes over a test.
        passed_over = self.libtest("--exact", *ignored).output if ignored else ""
        needs = dict(re.findall(r"^test (\S+) (?:- should panic )?\.\.\. ignored, (.*)$", passed_over, re.M))
        needs |= {name: MANUAL for name in ignored if re.search("(^|::)manual_", name)}
        skipped = {name: need for name, need in needs.items() if not is_met(need)}
        # These are entry points that other tests start, not tests.
        entry_points = [name for name in ignored if re.search("(^|::)subprocess_", name)]
        chosen = [name for name in wanted if name not in skipped and name not in entry_points]

        size = 1 if self.source == SYSTEM_TESTS else TESTS_PER_JOB
        groups = divide(chosen, size, prefix=f"{self.source} ")
        jobs = [Job("rust", job_name, partial(self.run_tests, names)) for job_name, names in groups.items()]
        return jobs, Tally(skipped=list(skipped.items()))

    def run_tests(self, names: list[str]) -> tuple[Tally, Finished]:
        finished = self.libtest("--include-ignored", "--test-threads=1", "--exact", *names)
        tally = parse_libtest(finished.output).require_failure(self.executable, finished)
        if not tally.failed and tally.passed != len(names):
            tally.failed.append((f"only {tally.passed} of {len(names)} tests ran", last_lines(finished.output)))
        tally.failed = [(f"{name} in {self.source}", cause) for name, cause in tally.failed]
        # The tests run in turn, and the line of each is complete when it ends.
        began = 0.0
        for ended, line in finished.lines:
            if (test := re.match(r"test (\S+) ", line)) and test[1] in names:
                tally.times.append((ended - began, f"{test[1]} in {self.source}"))
                began = ended
        return tally, finished


def test_binaries(executables: list[dict[str, Any]]) -> list[TestBinary]:
    binaries = []
    for message in executables:
        if message["profile"]["test"]:
            source = Path(message["target"]["src_path"]).relative_to(ROOT).as_posix()
            binaries.append(TestBinary(message["executable"], Path(message["manifest_path"]).parent, source))
    # The smallest jobs come last, so that the pool stays full until its end.
    return sorted(binaries, key=lambda binary: (binary.source == SYSTEM_TESTS, binary.source))


def run_doc_tests() -> tuple[Tally, Finished]:
    finished = run([*CARGO_TEST, "--doc", "--no-fail-fast"])
    output = finished.output
    tally = Tally(passed=sum(map(int, re.findall(r"^test result: \w+\. (\d+) passed", output, re.M))))
    tally.failed += re.findall(r"^---- (.+?) stdout ----\n((?s:.*?))(?=^---- |^failures:)", output, re.M)
    return tally.require_failure("doc tests", finished), finished
