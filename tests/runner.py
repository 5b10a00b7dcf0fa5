"""Runs the Rust, Python and dashboard tests. A test that this machine cannot run is skipped, with the reason.

The last line is "N passed, N failed, N skipped".
"""

import argparse
import functools
import io
import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any
from xml.etree import ElementTree

ROOT = Path(__file__).resolve().parents[1]
SUITES = ("rust", "python", "dashboard")
# Without the transformer, dependencies have the same features as in `cargo build`, so both share one build.
CARGO_TEST = ["cargo", "test", "--locked", "--workspace", "--exclude", "folklore-transformer"]
BROWSERS = (
    "chromium",
    "chromium-browser",
    "google-chrome",
    "/Applications/Google Chrome.app/Contents/MacOS/Google Chrome",
)
TEAM_TESTS = "tests/integrations/team/"
MANUAL = "manual tests run only by name"
DATA_SET = "needs the shared data set"
CAUSE_LINES = 30


def succeeds(*command: str) -> bool:
    try:
        return subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True).returncode == 0
    except OSError:
        return False


def can_unshare(kinds: str, script: str) -> bool:
    return any(succeeds("unshare", kinds + as_root, "sh", "-c", script) for as_root in ("", "r"))


# The reasons in `#[ignore = "..."]`, each with its check. A test with any other reason is run.
NEEDS: dict[str, Callable[[], bool]] = {
    MANUAL: lambda: False,
    DATA_SET: lambda: (ROOT / os.environ.get("FOLKLORE_SHARED_DATA", "../shared/data")).is_dir(),
    "needs strace": lambda: succeeds("strace", "-f", "-o", os.devnull, "true"),
    "needs permission to mount": lambda: succeeds("unshare", "-m", "mount", "-t", "tmpfs", "tmpfs", "/mnt"),
    "needs permission to create namespaces": lambda: can_unshare("-mn", "mount -t tmpfs x /mnt && ip link set lo up"),
    "needs mount and pid namespaces": lambda: can_unshare("-mpf", "mount -t proc -o subset=pid proc /proc"),
    "needs /proc": lambda: Path("/proc/self").exists(),
    "needs Unix": lambda: os.name == "posix",
    "needs Linux": lambda: sys.platform == "linux",
    "needs Windows": lambda: os.name == "nt",
}
ALLOWED_WHEN_STRICT = (MANUAL, "needs Windows")


@functools.cache
def is_met(need: str) -> bool:
    return need not in NEEDS or NEEDS[need]()


@dataclass
class Tally:
    passed: int = 0
    failed: list[tuple[str, str]] = field(default_factory=list)  # name and cause
    skipped: list[tuple[str, str]] = field(default_factory=list)  # name and reason

    def add(self, other: "Tally") -> None:
        self.passed += other.passed
        self.failed += other.failed
        self.skipped += other.skipped

    def require_failure(self, name: str, status: int, output: str) -> "Tally":
        """Count a runner that ended badly without naming a test, for example because it was killed."""
        if status != 0 and not self.failed:
            self.failed.append((f"{name} (exit status {status})", "\n".join(output.splitlines()[-CAUSE_LINES:])))
        return self


def run(command: Sequence[str | Path], cwd: Path = ROOT, echo: bool = True, **variables: str) -> tuple[int, str]:
    """Return the exit status, and stdout and stderr as one text."""
    lines = []
    with subprocess.Popen(
        command,
        cwd=cwd,
        env=os.environ | variables,
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        encoding="utf-8",
        errors="replace",
    ) as process:
        for line in process.stdout or ():
            lines.append(line)
            if echo:
                print(line, end="")
    return process.returncode, "".join(lines)


def build(with_tests: bool) -> list[dict[str, Any]]:
    """Build the program, and return cargo's messages about the executables."""
    command = [*CARGO_TEST, "--no-run"] if with_tests else ["cargo", "build", "--locked"]
    output = subprocess.check_output([*command, "--message-format=json-render-diagnostics"], cwd=ROOT)
    messages = map(json.loads, output.splitlines())
    return [message for message in messages if message.get("executable")]


def parse_libtest(output: str) -> Tally:
    """Read the output of one test binary, which may quote that of a test's subprocesses: the last result counts."""
    results = list(re.finditer(r"^test result: \w+\. (\d+) passed; (\d+) failed", output, re.M))
    if not results:
        return Tally(failed=[("no test result", "\n".join(output.splitlines()[-CAUSE_LINES:]))])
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


def run_test_binary(executable: str, package: Path, name_filter: str = "") -> Tally:
    def libtest(*args: str, echo: bool = False) -> tuple[int, str]:
        return run([executable, *args], package, echo, CARGO_MANIFEST_DIR=str(package))

    listed = re.findall(r"^(\S+): test$", libtest("--list", name_filter)[1], re.M)
    ignored = re.findall(r"^(\S+): test$", libtest("--list", "--ignored", name_filter)[1], re.M)
    # libtest gives the reason only when it passes over a test.
    passed_over = libtest("--exact", *ignored)[1] if ignored else ""
    needs = dict(re.findall(r"^test (\S+) (?:- should panic )?\.\.\. ignored, (.*)$", passed_over, re.M))
    needs |= {name: MANUAL for name in ignored if re.search("(^|::)manual_", name)}
    skipped = {name: need for name, need in needs.items() if not is_met(need)}
    # These are entry points that other tests start, not tests.
    left_out = [*skipped, *(name for name in ignored if re.search("(^|::)subprocess_", name))]
    chosen = listed if name_filter else []
    if name_filter and not chosen:
        return Tally()
    status, output = libtest("--include-ignored", "--exact", *chosen, *(f"--skip={n}" for n in left_out), echo=True)
    tally = parse_libtest(output).require_failure(executable, status, output)
    tally.skipped += skipped.items()
    return tally


def run_rust(executables: list[dict[str, Any]], name_filter: str) -> Tally:
    total = Tally()
    for message in executables:
        if message["profile"]["test"]:
            source = Path(message["target"]["src_path"]).relative_to(ROOT)
            print(f"\n== {source}")
            tally = run_test_binary(message["executable"], Path(message["manifest_path"]).parent, name_filter)
            tally.failed = [(f"{name} in {source}", cause) for name, cause in tally.failed]
            total.add(tally)
    if not name_filter:
        print("\n== doc tests")
        status, output = run([*CARGO_TEST, "--doc", "--no-fail-fast"])
        tally = Tally(passed=sum(map(int, re.findall(r"^test result: \w+\. (\d+) passed", output, re.M))))
        tally.failed += re.findall(r"^---- (.+?) stdout ----\n((?s:.*?))(?=^---- |^failures:)", output, re.M)
        total.add(tally.require_failure("doc tests", status, output))
    return total


def parse_junit(report: Path) -> Tally:
    tally = Tally()
    for case in ElementTree.parse(report).iter("testcase") if report.exists() else ():
        name = f"{case.get('classname')}::{case.get('name')}"
        if problems := case.findall("failure") + case.findall("error"):
            tally.failed.append((name, f"{problems[0].get('message')}\n{problems[0].text or ''}"))
        elif (skip := case.find("skipped")) is not None:
            tally.skipped.append((name, skip.get("message", "skipped by the test")))
        else:
            tally.passed += 1
    return tally


def run_python(report: Path, name_filter: str, selection: str) -> tuple[Tally, str]:
    """`selection` is one argument for pytest. Also return the output, which would otherwise mix with another run's."""
    command = [sys.executable, "-m", "pytest", "-q", "--tb=short", f"--junitxml={report}", "-k", name_filter, selection]
    # Without cached bytecode, every subprocess would compile the frameworks again.
    status, output = run(command, echo=False, PYTHONDONTWRITEBYTECODE="")
    no_match = status == 5 and name_filter
    return Tally() if no_match else parse_junit(report).require_failure("pytest", status, output), output


def run_dashboard(report: Path, name_filter: str) -> tuple[Tally, str]:
    """Also return the output, which would otherwise mix with pytest's."""
    if not succeeds("node", "-e", "process.exit(+(parseInt(process.versions.node) < 20))"):
        return Tally(skipped=[("dashboard", "needs Node.js 20 or newer")]), ""
    candidates = [os.environ["CHROMIUM"]] if "CHROMIUM" in os.environ else BROWSERS
    browser = next(filter(None, map(shutil.which, candidates)), None)
    command = ["node", "node_modules/@playwright/test/cli.js", "test", "--project=tests"]
    command += [f"--grep={re.escape(name_filter)}", "--pass-with-no-tests"] if name_filter else []
    command += ["--reporter=list,junit"] if browser else ["--reporter=junit", "--list"]
    status, output = run(
        command, ROOT / "node/dashboard", False, CHROMIUM=browser or "none", PLAYWRIGHT_JUNIT_OUTPUT_FILE=str(report)
    )
    tally = parse_junit(report).require_failure("Playwright", status, output)
    if not browser:
        tally.skipped = [(name, "needs Chromium or Chrome; CHROMIUM may name it") for name, _ in tally.skipped]
    return tally, output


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


def run_suites(suites: Sequence[str], name_filter: str) -> Tally:
    total = Tally()
    if "rust" in suites or "FOLKLORE_PROGRAM" not in os.environ:
        try:
            executables = build(with_tests="rust" in suites)
        except subprocess.CalledProcessError:
            return Tally(failed=[("the build", "see the compiler's errors above")])
        programs = {it["target"]["name"]: it["executable"] for it in executables if not it["profile"]["test"]}
        os.environ.setdefault("FOLKLORE_PROGRAM", programs["folklore"])
    os.environ["FOLKLORE_PROGRAM"] = str(ROOT / os.environ["FOLKLORE_PROGRAM"])
    if "rust" in suites:
        total.add(run_rust(executables, name_filter))
    # Each of these uses one core at most, or mostly waits, so two run at a time.
    with tempfile.TemporaryDirectory() as reports, ThreadPoolExecutor(2) as pool:
        runs = {}
        if "python" in suites:
            for name, selection in (("teams", TEAM_TESTS), ("others", f"--deselect={TEAM_TESTS}")):
                runs[f"pytest, {name}"] = pool.submit(run_python, Path(reports, f"{name}.xml"), name_filter, selection)
        if "dashboard" in suites:
            runs["dashboard"] = pool.submit(run_dashboard, Path(reports, "dashboard.xml"), name_filter)
        for name, finished in runs.items():
            print(f"\n== {name}")
            tally, output = finished.result()
            print(output)
            total.add(tally)
    return total


def main() -> int:
    parser = argparse.ArgumentParser(prog="tests/run", description=__doc__)
    parser.add_argument("suites", nargs="*", metavar="SUITE", help=f"{', '.join(SUITES)} (default: all)")
    parser.add_argument("--filter", default="", metavar="TEXT", help="run only tests whose name contains TEXT")
    parser.add_argument("--strict", action="store_true", help="fail the tests that this machine cannot run")
    args = parser.parse_args()
    if unknown := set(args.suites) - set(SUITES):
        parser.error(f"no such suite: {', '.join(unknown)}")
    if isinstance(sys.stdout, io.TextIOWrapper):
        sys.stdout.reconfigure(errors="replace", line_buffering=True)
    if data := os.environ.get("FOLKLORE_SHARED_DATA"):
        # The tests run in their crates' directories.
        os.environ["FOLKLORE_SHARED_DATA"] = str(ROOT / data)

    tally = run_suites(args.suites or SUITES, args.filter)
    if args.strict:
        fail_skipped(tally)
    print("\n== summary", *summary(tally), sep="\n")
    return 0 if tally.passed and not tally.failed else 1


if __name__ == "__main__":
    sys.exit(main())
