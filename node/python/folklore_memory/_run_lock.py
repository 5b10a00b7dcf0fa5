"""Tells a crashed run from one that is still in progress, which the daemon cannot do.

Each open run has a file that its process keeps locked. An unlocked file marks a run to resume.
"""

import hashlib
import json
import logging
import os
import sys
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import BinaryIO
from urllib.parse import quote, unquote

from ._daemon import user_directory

logger = logging.getLogger("folklore_memory")

if sys.platform == "win32":
    import msvcrt

    def _try_lock(file: BinaryIO) -> None:
        msvcrt.locking(file.fileno(), msvcrt.LK_NBLCK, 1)

else:
    import fcntl

    def _try_lock(file: BinaryIO) -> None:
        fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)


class RunLock:
    def __init__(self, path: Path) -> None:
        self._path = path
        self._file: BinaryIO | None = None

    @property
    def name(self) -> str:
        """The run's name."""
        return unquote(self._path.name.partition(".")[2])

    def create(self) -> None:
        """Create and lock the file, so that it never looks abandoned in between. Raises `OSError`."""
        if sys.platform == "win32":
            # An open file cannot be renamed, so the file stays empty until it is locked.
            self._lock(self._path, os.O_CREAT).write(b"1")
        else:
            hidden = self._path.with_name(f".{self._path.name}")
            self._lock(hidden, os.O_CREAT)
            hidden.replace(self._path)

    def adopt(self) -> bool:
        """Lock the file if no process holds it."""
        with suppress(OSError):
            if sys.platform != "win32" or self._path.stat().st_size > 0:
                self._lock(self._path, 0)
                return True
        return False

    def _lock(self, path: Path, flags: int) -> BinaryIO:
        self._file = os.fdopen(os.open(path, os.O_WRONLY | flags, 0o600), "wb", buffering=0)
        try:
            _try_lock(self._file)
        except OSError:
            self.release()
            raise
        return self._file

    def release(self) -> None:
        """Leave the run for another process to resume."""
        if self._file:
            self._file.close()

    def remove(self) -> None:
        if sys.platform == "win32":  # An open file cannot be deleted.
            self.release()
        with suppress(OSError):
            self._path.unlink()
        self.release()


class RunLocks:
    """The locks of all runs with the same `identity`, such as task, agent and bank."""

    def __init__(self, *identity: str | None) -> None:
        # On Windows, `folklore` in this directory is the default home.
        name = "folklore-client" if sys.platform == "win32" else "folklore"
        self._directory = user_directory("XDG_STATE_HOME", "~/.local/state") / name / "runs"
        self._prefix = hashlib.sha256(json.dumps(identity).encode()).hexdigest()[:16]

    def create(self, name: str) -> RunLock:
        lock = RunLock(self._directory / f"{self._prefix}.{quote(name, safe='')}")
        try:
            self._directory.mkdir(mode=0o700, parents=True, exist_ok=True)
            lock.create()
        except OSError as error:
            logger.info("run %s can be resumed only by name or with take_over: %s", name, error)
        return lock

    def abandoned(self) -> Iterator[RunLock]:
        """Acquire the locks that no process holds, one at a time."""
        paths: list[Path] = []
        with suppress(OSError):
            paths = sorted(self._directory.glob(f"{self._prefix}.*"))
        yield from filter(RunLock.adopt, map(RunLock, paths))
