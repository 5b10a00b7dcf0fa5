"""Runs a command in a copy of this checkout that keeps cargo's builds from run to run: `cache.py COMMAND...`.

Cargo judges a build by paths and file times, and a clone has new ones. The copy has a fixed path, and a file in it is
rewritten, with the present time, only if its content differs. A unit of cargo's builds is kept only if it has the
checksum that was recorded at the end of a run. All else is deleted, so the command finds what a fresh clone has.

If the cache cannot be used, the command runs in the checkout. This file needs only Python 3.10, without packages.
"""

import contextlib
import fcntl
import filecmp
import os
import shutil
import signal
import stat
import subprocess
import sys
import time
import zlib
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import NoReturn

CHECKOUT = Path(__file__).resolve().parents[1]
MB = 1 << 20
DEFAULT_LIMIT_MB = 16_000
# A compiler that runs out of space deletes its output, so a disk that was full has some room again.
FULL_BELOW_MB = 256
# Cargo keeps each unit in a folder of its own, build/PACKAGE/HASH.
UNITS = "target/debug/build/*/*"
# If the output of any of these changes, no build is kept. Cargo would miss a new C compiler or a new clippy.toml.
TOOLCHAIN = ("rustc -vV", "cargo -V", "cc --version", "git ls-files *clippy.toml")
# These may be relative to the checkout.
PATH_VARIABLES = ("FOLKLORE_SHARED_DATA", "FOLKLORE_PROGRAM")


class UnusableCacheError(Exception):
    """The reason why the command must run in the checkout."""


def is_folder(path: Path) -> bool:
    return not path.is_symlink() and path.is_dir()


def walk(path: Path) -> Iterator[Path]:
    """The path and everything below it, without following links."""
    yield path
    if is_folder(path):
        for child in sorted(path.iterdir()):
            yield from walk(child)


def remove(path: Path) -> None:
    if is_folder(path):
        # A test may have left a read-only folder.
        path.chmod(0o700)
        for child in path.iterdir():
            remove(child)
        path.rmdir()
    else:
        path.unlink(missing_ok=True)


def remove_all_except(folder: Path, kept: set[Path]) -> None:
    parents = {parent for path in kept for parent in path.parents}

    def visit(path: Path) -> None:
        if path in parents and is_folder(path):
            for child in path.iterdir():
                visit(child)
        elif path not in kept:
            remove(path)

    visit(folder)


def size_mb(paths: Iterable[Path]) -> float:
    """The size of the paths and everything below them. Hard links count once."""
    statuses = (file.lstat() for path in paths for file in walk(path))
    return sum({status.st_ino: status.st_size for status in statuses}.values()) / MB


def git(*args: str) -> str:
    return os.fsdecode(subprocess.check_output(["git", *args], cwd=CHECKOUT))


def source_files() -> list[str]:
    """The checkout's files as they are now, committed or not, without those that git ignores."""
    names = git("ls-files", "-z", "--cached", "--others", "--exclude-standard").split("\0")
    return [name for name in names if (CHECKOUT / name).is_symlink() or (CHECKOUT / name).is_file()]


def is_same(source: Path, copy: Path) -> bool:
    if source.is_symlink():
        return copy.is_symlink() and source.readlink() == copy.readlink()
    if copy.is_symlink() or not copy.is_file():
        return False
    has_same_mode = source.stat().st_mode & stat.S_IXUSR == copy.stat().st_mode & stat.S_IXUSR
    return has_same_mode and filecmp.cmp(source, copy, shallow=False)


def toolchain() -> bytes:
    description = b""
    for command in TOOLCHAIN:
        # On a bare machine, the run installs the C compiler.
        with contextlib.suppress(FileNotFoundError):
            description += subprocess.run(command.split(), cwd=CHECKOUT, capture_output=True).stdout
    return description


def checksum(unit: Path, seed: bytes) -> str | None:
    """Covers the paths, modes, times and content of a unit's files. None if the unit must not be kept."""
    crc = zlib.crc32(seed)
    try:
        for path in walk(unit):
            status = path.lstat()
            # After the clock was set back, a changed source would look older than its build.
            if status.st_mtime_ns > time.time_ns():
                return None
            crc = zlib.crc32(f"{path!a} {status.st_mode} {status.st_size} {status.st_mtime_ns}".encode(), crc)
            if stat.S_ISREG(status.st_mode):
                with path.open("rb") as file:
                    while block := file.read(MB):
                        crc = zlib.crc32(block, crc)
    except OSError:
        return None
    return f"{unit.name}:{crc:08x}"


class Cache:
    """The cache's folder, locked for one run."""

    def __init__(self) -> None:
        parent = os.environ.get("CI_BUILD_CACHE") or os.environ.get("XDG_CACHE_HOME") or os.path.expanduser("~/.cache")
        # Always a folder of its own, because unknown files in it are deleted.
        self.folder = Path(parent).resolve() / "folklore-ci"
        self.copy = self.folder / "checkout"
        self.checksums = self.folder / "checksums"
        self.limit_mb = int(os.environ.get("CI_BUILD_CACHE_MB") or DEFAULT_LIMIT_MB)
        if self.folder.is_relative_to(CHECKOUT) or CHECKOUT.is_relative_to(self.folder):
            raise UnusableCacheError(f"{self.folder} overlaps the checkout")
        self.folder.mkdir(parents=True, exist_ok=True)
        self.lock = os.open(self.folder / "lock", os.O_RDWR | os.O_CREAT, 0o600)
        try:
            fcntl.flock(self.lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            # Waiting for a whole run would take longer than building.
            raise UnusableCacheError(f"another run is using {self.folder}") from None

    def units(self) -> dict[str, Path]:
        """The folder of each unit, by its checksum."""
        seed = toolchain()
        return {its_checksum: unit for unit in sorted(self.copy.glob(UNITS)) if (its_checksum := checksum(unit, seed))}

    def intact_builds(self) -> set[Path]:
        try:
            recorded = set(self.checksums.read_text(encoding="utf-8", errors="replace").split())
        except OSError:
            remove(self.checksums)
            return set()
        return {unit for its_checksum, unit in self.units().items() if its_checksum in recorded}

    def unchanged_sources(self, names: list[str]) -> set[Path]:
        unchanged = set()
        for name in names:
            if is_same(CHECKOUT / name, self.copy / name):
                unchanged.add(self.copy / name)
            elif (CHECKOUT / name).is_symlink():
                # Cargo sees only the time of a link's target, which may be old.
                return set()
        return unchanged

    def prepare(self) -> None:
        """Makes the copy equal to the checkout. If this is interrupted, the next run completes it."""
        began = time.monotonic()
        names = source_files()
        builds = self.intact_builds()
        remove_all_except(self.folder, {self.folder / "lock", self.checksums} | builds | self.unchanged_sources(names))
        builds_mb = size_mb(builds)
        if self.free_mb() + builds_mb < self.limit_mb:
            self.clear()
            raise UnusableCacheError(f"{self.folder} has no room for {self.limit_mb} MB (CI_BUILD_CACHE_MB)")

        changed = [name for name in names if not os.path.lexists(self.copy / name)]
        for name in changed:
            (self.copy / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(CHECKOUT / name, self.copy / name, follow_symlinks=False)
        (self.copy / ".git").write_bytes(os.fsencode("gitdir: " + git("rev-parse", "--absolute-git-dir")))
        (self.folder / "shared").symlink_to(CHECKOUT.parent / "shared")
        seconds = time.monotonic() - began
        say(f"running in {self.copy}: kept {builds_mb:.0f} MB of builds, copied {len(changed)} files, {seconds:.0f} s")

    def run(self, command: list[str]) -> int:
        paths = {name: str(CHECKOUT / os.environ[name]) for name in PATH_VARIABLES if os.environ.get(name)}
        child: subprocess.Popen[bytes] | None = None
        early_signals: list[int] = []

        def forward(received: int, _frame: object) -> None:
            if child is None:
                early_signals.append(received)
            else:
                child.send_signal(received)

        # The handlers come first, or a signal just after the start would leave the command running.
        signals = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)
        handlers = {
            number: signal.signal(number, forward) for number in signals if signal.getsignal(number) != signal.SIG_IGN
        }
        try:
            # The command inherits the lock, so a build that outlives this process still keeps other runs out.
            child = subprocess.Popen(command, cwd=self.copy, env=os.environ | paths, pass_fds=[self.lock])
            for received in early_signals:
                child.send_signal(received)
            status = child.wait()
        finally:
            for number, handler in handlers.items():
                signal.signal(number, handler)
        return status if status >= 0 else 128 - status

    def record(self) -> None:
        """Records the builds for the next run, or deletes them if the cache has outgrown its limit."""
        self.checksums.write_text("\n".join(self.units()), encoding="utf-8")
        if size_mb([self.folder]) > self.limit_mb:
            self.clear()

    def clear(self) -> None:
        remove_all_except(self.folder, {self.folder / "lock"})

    def free_mb(self) -> float:
        return shutil.disk_usage(self.folder).free / MB


def say(message: str) -> None:
    print(f"build cache: {message}", flush=True)


def run_in_cache(command: list[str]) -> int:
    if os.environ.get("CARGO_TARGET_DIR") or any(CHECKOUT.glob("target/*/build")):
        raise UnusableCacheError("the checkout has a target directory of its own")
    if not (CHECKOUT / ".git").exists():
        raise UnusableCacheError("this is not a git checkout")
    cache = Cache()
    cache.prepare()
    status = cache.run(command)
    # The command has run, so an error of the cache must not run it again. Nothing is printed below its summary.
    with contextlib.suppress(OSError):
        has_failed = 0 < status < 128
        if has_failed and cache.free_mb() < FULL_BELOW_MB:
            cache.clear()
            raise UnusableCacheError(f"the disk of {cache.folder} filled up")
        cache.record()
    return status


def run_in_checkout(command: list[str]) -> NoReturn:
    os.chdir(CHECKOUT)
    # Python ignores these signals, and the command would inherit that.
    for number in (signal.SIGPIPE, signal.SIGXFSZ):
        signal.signal(number, signal.SIG_DFL)
    os.execvp(command[0], command)


def main(command: list[str]) -> int:
    try:
        return run_in_cache(command)
    except (UnusableCacheError, OSError, subprocess.CalledProcessError) as error:
        say(f"not used: {error}")
        run_in_checkout(command)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
