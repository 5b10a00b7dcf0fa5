"""The suites that write JUnit reports: pytest, and Playwright for the dashboard."""

import os
import re
import shutil
import sys
import tempfile
from functools import partial
from pathlib import Path
from xml.etree import ElementTree

from .long_jobs import divide
from .pool import Job
from .process import ROOT, Finished, run, succeeds
from .tally import Tally

BROWSERS = (
    # It opens no browser window for each test, and so takes much less CPU time.
    "chromium-headless-shell",
    "chromium",
    "chromium-browser",
    "google-chrome",
    "/Applications/Google Chrome.app/Contents/MacOS/Google Chrome",
)
PYTEST = (sys.executable, "-m", "tests.runner.pytest_main")
PYTEST_FOUND_NOTHING = 5
# Starting pytest takes most of a second, and importing an agent framework several.
FILES_PER_JOB = 4


def parse_junit(report: Path) -> Tally:
    tally = Tally()
    for case in ElementTree.parse(report).iter("testcase") if report.exists() else ():
        name = f"{case.get('classname')}::{case.get('name')}"
        tally.times.append((float(case.get("time", 0)), name))
        if problems := case.findall("failure") + case.findall("error"):
            tally.failed.append((name, f"{problems[0].get('message')}\n{problems[0].text or ''}"))
        elif (skip := case.find("skipped")) is not None:
            tally.skipped.append((name, skip.get("message", "skipped by the test")))
        else:
            tally.passed += 1
    return tally


def python_files() -> list[list[str]]:
    """The files that a plain `pytest` would collect, for each of its folders."""
    # The quick part runs on the system's Python, which may lack this module.
    import tomllib

    settings = tomllib.loads((ROOT / "pyproject.toml").read_text(encoding="utf-8"))
    files = []
    for folder in settings["tool"]["pytest"]["ini_options"]["testpaths"]:
        found = [*(ROOT / folder).rglob("test_*.py"), *(ROOT / folder).rglob("*_test.py")]
        if not found:
            sys.exit(f"tests/run: pyproject.toml lists {folder} in testpaths, but that is no folder with tests")
        files.append(sorted(path.relative_to(ROOT).as_posix() for path in found))
    return files


def plan_python(name_filter: str) -> list[Job]:
    """The files of a job are from one folder, so that no other folder's `conftest.py` affects them."""
    groups = [group for files in python_files() for group in divide(files, FILES_PER_JOB).items()]
    return [Job("python", name, partial(run_python, name, files, name_filter)) for name, files in groups]


def run_python(job_name: str, files: list[str], name_filter: str) -> tuple[Tally, Finished]:
    with tempfile.TemporaryDirectory() as folder:
        report = Path(folder, "report.xml")
        command = [*PYTEST, "-q", "--tb=short", f"--junitxml={report}", "-k", name_filter, *files]
        # Without cached bytecode, every subprocess would compile the frameworks again.
        finished = run(command, PYTHONDONTWRITEBYTECODE="")
        if finished.status == PYTEST_FOUND_NOTHING and name_filter:
            return Tally(), finished
        return parse_junit(report).require_failure(job_name, finished), finished


def run_dashboard(name_filter: str) -> tuple[Tally, Finished]:
    if not succeeds("node", "-e", "process.exit(+(parseInt(process.versions.node) < 26))"):
        return Tally(skipped=[("dashboard", "needs Node.js 26 or newer")]), Finished(0, [])
    candidates = [os.environ["CHROMIUM"]] if "CHROMIUM" in os.environ else BROWSERS
    browser = next(filter(None, map(shutil.which, candidates)), None)
    command = ["node", "node_modules/@playwright/test/cli.js", "test", "--project=tests"]
    command += [f"--grep={re.escape(name_filter)}", "--pass-with-no-tests"] if name_filter else []
    command += ["--reporter=list,junit"] if browser else ["--reporter=junit", "--list"]
    with tempfile.TemporaryDirectory() as folder:
        report = Path(folder, "report.xml")
        variables = {"CHROMIUM": browser or "none", "PLAYWRIGHT_JUNIT_OUTPUT_FILE": str(report)}
        finished = run(command, ROOT / "node/dashboard", **variables)
        tally = parse_junit(report).require_failure("Playwright", finished)
    if not browser:
        tally.skipped = [(name, "needs Chromium or Chrome; CHROMIUM may name it") for name, _ in tally.skipped]
    return tally, finished
