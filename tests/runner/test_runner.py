"""The test runner, against a real libtest binary."""

import subprocess
import sys
import threading
from pathlib import Path

import pytest

from . import junit, long_jobs, needs, pool, quick, results_file, rust
from .pool import Job
from .process import Finished, run, running
from .tally import Tally, fail_skipped, slowest, summary

SOURCE = r"""
#[test] fn passes() {}
#[test] #[ignore = "needs the shared data set"] fn reads_data() { panic!("no data") }
#[test] #[ignore = "needs something new"] fn has_an_unknown_need() {}
#[test] #[ignore = "takes hours"] fn manual_soak() { panic!("too long") }
#[test] #[ignore = "started by another test"] fn subprocess_inner() { panic!("the real cause") }
#[test] #[ignore = "started by another test"] fn subprocess_fine() {}

fn again(name: &str) -> std::process::Command {
    let mut command = std::process::Command::new(std::env::current_exe().unwrap());
    command.args(["--ignored", "--nocapture", name]);
    command
}

#[test] fn reruns_itself() {
    (0..100).for_each(|n| println!("progress {n}"));
    let inner = again("subprocess_inner").output().unwrap();
    panic!("{}{}", String::from_utf8_lossy(&inner.stdout), String::from_utf8_lossy(&inner.stderr));
}

#[test] fn shares_its_stdout() { assert!(again("subprocess_fine").status().unwrap().success()) }
#[test] fn aborts() { if std::env::var_os("ABORT").is_some() { std::process::abort() } }
"""


@pytest.fixture(scope="module")
def executable(tmp_path_factory: pytest.TempPathFactory) -> str:
    path = tmp_path_factory.mktemp("libtest") / "example.exe"
    subprocess.run(["rustc", "--edition=2021", "--test", "-o", path, "-"], input=SOURCE, text=True, check=True)
    return str(path)


@pytest.fixture(autouse=True)
def _without_data(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("FOLKLORE_SHARED_DATA", str(tmp_path / "data"))
    monkeypatch.setenv("RUST_BACKTRACE", "0")
    needs.is_met.cache_clear()


def run_binary(executable: str, package: Path, name_filter: str = "") -> Tally:
    jobs, tally = rust.TestBinary(executable, package, "lib.rs").plan(name_filter)
    tally.add(pool.run_all(jobs, 2)[0])
    return tally


def test_the_summary_counts_each_test_once_and_shows_the_inner_cause(executable: str, tmp_path: Path) -> None:
    printed = "\n".join(summary(run_binary(executable, tmp_path)))
    assert "skipped 1: needs the shared data set\n    reads_data" in printed
    assert "the real cause" in printed.partition("FAILED reruns_itself")[2]
    assert printed.endswith("\n4 passed, 1 failed, 2 skipped")


def test_a_test_runs_once_its_need_is_met(executable: str, tmp_path: Path) -> None:
    (tmp_path / "data").mkdir()
    tally = run_binary(executable, tmp_path, "reads_")
    assert (tally.passed, [name for name, _ in tally.failed], tally.skipped) == (0, ["reads_data in lib.rs"], [])


def test_strict_mode_allows_only_manual_tests_to_be_skipped(executable: str, tmp_path: Path) -> None:
    tally = run_binary(executable, tmp_path)
    fail_skipped(tally)
    assert ("reads_data", "needs the shared data set") in tally.failed
    assert tally.skipped == [("manual_soak", needs.MANUAL)]


def test_strict_mode_does_without_a_data_set_that_nobody_named(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delenv("FOLKLORE_SHARED_DATA")
    tally = Tally(skipped=[("reads_data", needs.DATA_SET), ("traces", "needs strace")])
    fail_skipped(tally)
    assert (tally.skipped, tally.failed) == ([("reads_data", needs.DATA_SET)], [("traces", "needs strace")])


def test_a_binary_that_dies_is_a_failure(executable: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("ABORT", "1")
    tally = run_binary(executable, tmp_path, "aborts")
    assert (tally.passed, len(tally.failed)) == (0, 1)


@pytest.mark.parametrize("tests_per_job", [1, 2, 10])
def test_each_test_runs_and_is_timed_once_however_the_jobs_are_cut(
    executable: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, tests_per_job: int
) -> None:
    monkeypatch.setattr(rust, "TESTS_PER_JOB", tests_per_job)
    tally = run_binary(executable, tmp_path)
    assert (tally.passed, len(tally.failed)) == (4, 1)
    timed = sorted(line.split()[2] for line in slowest(tally))
    assert timed == ["aborts", "has_an_unknown_need", "passes", "reruns_itself", "shares_its_stdout"]


def test_a_job_that_does_not_run_all_its_tests_is_a_failure(executable: str, tmp_path: Path) -> None:
    tally, _ = rust.TestBinary(executable, tmp_path, "lib.rs").run_tests(["passes", "absent"])
    assert [name for name, _ in tally.failed] == ["only 1 of 2 tests ran in lib.rs"]


def test_suites_run_together_and_a_broken_job_hides_no_other() -> None:
    both_running = threading.Barrier(2, timeout=120)

    def meet() -> tuple[Tally, Finished]:
        both_running.wait()
        return Tally(passed=1), Finished(0, [])

    def break_down() -> tuple[Tally, Finished]:
        raise FileNotFoundError("node")

    jobs = [Job("dashboard", "broken", break_down), Job("python", "one", meet), Job("rust", "two", meet)]
    tally, times = pool.run_all(jobs, 2)
    assert (tally.passed, tally.failed) == (2, [("broken", "FileNotFoundError('node')")])
    assert sorted(it.job.suite for it in times) == ["dashboard", "python", "rust"]


@pytest.mark.skipif(sys.platform == "win32", reason="needs Unix")
def test_a_jobs_cpu_time_includes_its_children() -> None:
    spin = "import time\nwhile time.process_time() < 0.3: pass"
    parent = f"import subprocess, sys; subprocess.run([sys.executable, '-c', {spin!r}]); sys.exit(3)"
    finished = run([sys.executable, "-c", parent])
    assert finished.status == 3
    assert finished.cpu_seconds >= 0.3


def test_a_long_test_starts_first_in_a_job_of_its_own(
    executable: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(long_jobs, "NAMES", ["lib.rs renamed", "lib.rs reads_data", "lib.rs passes"])
    jobs, tally = rust.TestBinary(executable, tmp_path, "lib.rs").plan("")
    assert [job.name for job in long_jobs.first(jobs[::-1])] == ["lib.rs passes", "lib.rs aborts and 3 more"]
    unknown = long_jobs.check_names(jobs, [name for name, _ in tally.skipped])
    assert [name for name, _ in unknown] == ["lib.rs renamed"]


def test_the_quick_part_and_the_rest_run_each_test_once(executable: str, tmp_path: Path) -> None:
    binary = rust.TestBinary(executable, tmp_path, rust.SYSTEM_TESTS)
    first, _ = binary.plan("", only=["passes", "reruns_itself", "reads_data"])
    results_file.save(tmp_path / "saved", first, pool.run_all(first, 2)[0])

    jobs, total = binary.plan("")
    rest, earlier = results_file.resume(tmp_path / "saved", jobs)
    assert [job.name.split()[1] for job in rest] == ["aborts", "has_an_unknown_need", "shares_its_stdout"]
    total.add(earlier)
    total.add(pool.run_all(rest, 2)[0])
    assert list(summary(total))[-1] == "\n4 passed, 1 failed, 2 skipped"
    assert len(list(slowest(total))) == 5


def test_a_quick_test_that_no_longer_exists_is_a_failure(
    executable: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(quick, "NAMES", ["passes", "pass", "reads_data"])
    jobs, skipped = rust.TestBinary(executable, tmp_path, rust.SYSTEM_TESTS).plan("", only=quick.NAMES)
    assert skipped.skipped == [("reads_data", needs.DATA_SET)]
    assert [name for name, _ in quick.check_names(jobs, skipped)] == ["pass"]


@pytest.mark.skipif(sys.platform != "linux", reason="needs Linux")
def test_a_programs_processes_are_found_until_they_end() -> None:
    with subprocess.Popen(["/bin/cat"], stdin=subprocess.PIPE) as process:
        assert process.pid in running(Path("/bin/cat"))
    assert process.pid not in running(Path("/bin/cat"))


def test_the_python_jobs_include_nested_and_own_files() -> None:
    files = {file for folder in junit.python_files() for file in folder}
    assert {"tests/runner/test_runner.py", "tests/integrations/team/test_team.py"} <= files


def test_each_python_file_is_in_one_job_and_a_long_one_is_alone(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(long_jobs, "NAMES", ["a/2"])
    monkeypatch.setattr(junit, "FILES_PER_JOB", 2)
    monkeypatch.setattr(junit, "python_files", lambda: [["a/1", "a/2", "a/3", "a/4"], ["b/1"]])
    monkeypatch.setattr(junit, "run_python", lambda _name, files, _filter: files)
    ran: dict[str, object] = {job.name: job.run() for job in junit.plan_python("")}
    assert ran == {"a/2": ["a/2"], "a/1 and 1 more": ["a/1", "a/3"], "a/4": ["a/4"], "b/1": ["b/1"]}
