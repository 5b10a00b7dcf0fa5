"""The build cache of .ci/run, on a tiny workspace with the real cargo."""

import os
import re
import shutil
import signal
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

import pytest

from .process import ROOT

pytestmark = pytest.mark.skipif(os.name != "posix", reason="needs Unix")

WORDS = "app/src/words.rs"
FILES = {
    ".gitignore": "/target\n/Cargo.lock\nnode_modules\n",
    "Cargo.toml": '[workspace]\nresolver = "2"\nmembers = ["app", "base"]\n',
    "base/Cargo.toml": '[package]\nname = "base"\nversion = "0.1.0"\nedition = "2021"\n',
    "base/src/lib.rs": 'pub const NAME: &str = "base";\n',
    "app/Cargo.toml": '[package]\nname = "app"\nversion = "0.1.0"\nedition = "2021"\n'
    '[dependencies]\nbase = { path = "../base" }\n',
    "app/src/main.rs": 'mod words;\nfn main() { println!("says {} {}", base::NAME, words::WORD); }\n',
    WORDS: 'pub const WORD: &str = "one";\n',
}
CARGO_RUN = "cargo run --offline --color=never"


@dataclass
class Result:
    status: int
    output: str

    @property
    def compiled(self) -> set[str]:
        return set(re.findall(r"Compiling (\w+)", self.output))

    @property
    def word(self) -> str:
        assert self.status == 0, self.output
        return self.output.split("says base ")[1].strip()


class Machine:
    """A cache, and a new clone at another path for each run."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.cache = folder / "cache/folklore-ci"
        self.copy = self.cache / "checkout"
        self.files = FILES | {".ci/cache.py": (ROOT / ".ci/cache.py").read_text(encoding="utf-8")}
        self.clones = 0
        self.env = {name: value for name, value in os.environ.items() if name != "CARGO_TARGET_DIR"}
        self.env |= {"CI_BUILD_CACHE": str(self.cache.parent), "CI_BUILD_CACHE_MB": "100", "CARGO_INCREMENTAL": "0"}

    def clone(self) -> Path:
        """Every file has the same old time, so only its content can show a change."""
        self.clones += 1
        clone = self.folder / f"run{self.clones}/clone"
        for name, text in self.files.items():
            (clone / name).parent.mkdir(parents=True, exist_ok=True)
            (clone / name).write_text(text, encoding="utf-8")
            os.utime(clone / name, (1e9, 1e9))
        subprocess.run("git init -q && git add .", shell=True, cwd=clone, check=True)
        return clone

    def start(self, script: str, clone: Path) -> subprocess.Popen[str]:
        return subprocess.Popen(
            [sys.executable, clone / ".ci/cache.py", "sh", "-c", script],
            env=self.env,
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
        )

    def run(self, script: str = CARGO_RUN, clone: Path | None = None) -> Result:
        process = self.start(script, clone or self.clone())
        output, _ = process.communicate()
        return Result(process.returncode, output)

    @contextmanager
    def paused_after(self, script: str) -> Iterator[subprocess.Popen[str]]:
        """A run whose command waits until the block ends."""
        with self.start(f"{script}; echo paused; read line", self.clone()) as process:
            assert process.stdout
            assert "paused\n" in process.stdout
            yield process
            assert process.stdin
            process.stdin.close()
            process.stdout.read()

    def say(self, word: str) -> None:
        self.files[WORDS] = FILES[WORDS].replace("one", word)

    def artefact(self, pattern: str) -> Path:
        (path,) = self.copy.glob(f"target/debug/{pattern}")
        return path


@pytest.fixture
def cold(tmp_path: Path) -> Machine:
    return Machine(tmp_path.resolve())


@pytest.fixture
def warm(cold: Machine) -> Machine:
    assert cold.run().compiled == {"app", "base"}
    return cold


def test_a_new_clone_runs_the_command_without_compiling(warm: Machine) -> None:
    result = warm.run()
    assert (result.word, result.compiled) == ("one", set())


def test_a_file_with_an_old_time_is_compiled_when_changed_and_when_changed_back(warm: Machine) -> None:
    for word in ("two", "one"):
        warm.say(word)
        result = warm.run()
        assert (result.word, result.compiled) == (word, {"app"})


def test_a_deleted_file_fails_the_build_once_and_the_other_builds_stay(warm: Machine) -> None:
    del warm.files[WORDS]
    result = warm.run()
    assert result.status == 101
    assert result.output.count("error[E0583]") == 1
    warm.say("one")
    assert warm.run().compiled == {"app"}


def test_a_link_to_an_unchanged_file_is_a_change(cold: Machine) -> None:
    cold.files["app/src/other.rs"] = FILES[WORDS].replace("one", "two")
    assert cold.run().word == "one"
    for compiled in ({"app", "base"}, set()):
        clone = cold.clone()
        (clone / WORDS).unlink()
        (clone / WORDS).symlink_to("other.rs")
        result = cold.run(clone=clone)
        assert (result.word, result.compiled) == ("two", compiled)


def zero_the_middle(path: Path) -> None:
    status = path.stat()
    with path.open("r+b") as file:
        file.seek(status.st_size // 4)
        file.write(bytes(status.st_size // 2))
    os.utime(path, ns=(status.st_atime_ns, status.st_mtime_ns))


def replace_with_file(folder: Path) -> None:
    shutil.rmtree(folder)
    folder.touch()


DAMAGE: dict[str, tuple[Callable[[Machine], object], set[str]]] = {
    "corrupt program": (lambda it: zero_the_middle(it.artefact("app")), {"app"}),
    "truncated library": (lambda it: os.truncate(it.artefact("build/base/*/out/libbase-*.rlib"), 10), {"app", "base"}),
    "corrupt source": (lambda it: zero_the_middle(it.copy / WORDS), {"app"}),
    "corrupt checksums": (lambda it: (it.cache / "checksums").write_bytes(b"\xff\0"), {"app", "base"}),
    "no folder": (lambda it: replace_with_file(it.copy), {"app", "base"}),
}


@pytest.mark.parametrize("name", DAMAGE)
def test_damage_only_costs_a_build(warm: Machine, name: str) -> None:
    damage, compiled = DAMAGE[name]
    damage(warm)
    result = warm.run()
    assert (result.word, result.compiled) == ("one", compiled)
    assert warm.run().compiled == set()


def test_builds_from_the_future_do_not_hide_a_change(cold: Machine) -> None:
    tomorrow = time.strftime("%Y%m%d%H%M", time.localtime(time.time() + 86400))
    assert cold.run(f"{CARGO_RUN} && find target -exec touch -t {tomorrow} {{}} +").word == "one"
    cold.say("two")
    assert cold.run().word == "two"


def test_another_c_compiler_compiles_everything_again(warm: Machine) -> None:
    compiler = warm.folder / "bin/cc"
    compiler.parent.mkdir()
    compiler.write_text(f'#!/bin/sh\n[ "$1" != --version ] || exec echo 99\nexec "{shutil.which("cc")}" "$@"\n')
    compiler.chmod(0o755)
    warm.env["PATH"] = f"{compiler.parent}:{warm.env['PATH']}"
    assert warm.run().compiled == {"app", "base"}


def test_a_second_run_builds_in_its_clone_without_waiting(warm: Machine) -> None:
    with warm.paused_after("true"):
        warm.say("two")
        result = warm.run()
        assert "another run is using" in result.output
        assert result.word == "two"
        assert (warm.copy / WORDS).read_text() == FILES[WORDS]


def test_a_killed_run_holds_the_lock_until_its_command_ends_and_loses_only_its_own_builds(warm: Machine) -> None:
    warm.say("two")
    with warm.paused_after(CARGO_RUN) as process:
        process.kill()
        process.wait()
        assert "another run is using" in warm.run("true").output
    warm.say("one")
    result = warm.run()
    assert (result.word, result.compiled) == ("one", {"app"})


def test_a_terminated_run_ends_its_command(cold: Machine) -> None:
    with cold.paused_after("true") as process:
        process.terminate()
        assert process.wait() == 128 + signal.SIGTERM


def test_a_cache_over_its_limit_is_emptied(warm: Machine) -> None:
    warm.env["CI_BUILD_CACHE_MB"] = "1"
    assert warm.run(f"{CARGO_RUN} && head -c 2000000 /dev/zero > target/debug/build/old").word == "one"
    assert [path.name for path in warm.cache.iterdir()] == ["lock"]


@pytest.mark.parametrize("obstacle", ["no room", "no folder", "own builds", "own target directory"])
def test_the_command_runs_once_in_the_clone_if_the_cache_does_not_apply(cold: Machine, obstacle: str) -> None:
    clone = cold.clone()
    if obstacle == "no room":
        cold.env["CI_BUILD_CACHE_MB"] = str(10**12)
    elif obstacle == "no folder":
        cold.cache.parent.touch()
    elif obstacle == "own builds":
        (clone / "target/debug/build").mkdir(parents=True)
    else:
        cold.env["CARGO_TARGET_DIR"] = str(cold.folder / "elsewhere")
    result = cold.run("pwd -P; exit 3", clone)
    assert (result.status, result.output.splitlines()[1:]) == (3, [str(clone)])


def test_a_failure_on_a_full_disk_is_repeated_in_the_clone(cold: Machine) -> None:
    cold.files[".ci/cache.py"] = re.sub(r"FULL_BELOW_MB = \d+", "FULL_BELOW_MB = 10**12", cold.files[".ci/cache.py"])
    result = cold.run("test -d .git")
    assert result.status == 0
    assert "filled up" in result.output
    assert not cold.copy.exists()


def test_leftovers_are_deleted(warm: Machine) -> None:
    leftovers = "target/tmp/a target/venv/b target/doc/c app/node_modules/d app/src/e"
    assert warm.run(f"mkdir -p {leftovers} && chmod 500 target/tmp").status == 0
    result = warm.run(f"for path in {leftovers}; do test ! -e $path || exit; done; {CARGO_RUN}")
    assert (result.word, result.compiled) == ("one", set())


def test_the_copy_has_the_modes_the_repository_and_the_data_of_each_clone(cold: Machine) -> None:
    cold.env["FOLKLORE_SHARED_DATA"] = "../named"
    for name, mode in (("first", 0o644), ("second", 0o755)):
        cold.files[f"{name}.txt"] = ""
        clone = cold.clone()
        (clone / WORDS).chmod(mode)
        (clone.parent / "shared/data" / name).mkdir(parents=True)
        (clone.parent / "named" / name).mkdir(parents=True)
        script = f'git ls-files {name}.txt; ls ../shared/data; ls "$FOLKLORE_SHARED_DATA"'
        assert cold.run(script, clone).output.splitlines()[1:] == [f"{name}.txt", name, name]
        assert (cold.copy / WORDS).stat().st_mode & 0o777 == mode
