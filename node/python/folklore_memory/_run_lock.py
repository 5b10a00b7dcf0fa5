"""Tells a crashed run from one that is still in progress, which the daemon cannot do.

Each open run has an empty file that its process keeps locked. An unlocked file marks a run to resume.
"""

import fcntl
import hashlib
import json
import logging
import os
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import BinaryIO
from urllib.parse import quote, unquote

logger = logging.getLogger("folklore_memory")


class RunLock:
    def __init__(self, path: Path) -> None:
        self._path = path
        self._file: BinaryIO | None = None

    @property
    def name(self) -> str:
        """The run's name."""
        return unquote(self._path.name.partition(".")[2])

    def acquire(self, opened: Path, mode: int) -> None:
        """Lock the file `opened`, or raise `OSError`."""
        self._file = os.fdopen(os.open(opened, mode, 0o600), "wb")
        try:
            fcntl.flock(self._file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except OSError:
            self.release()
            raise

    def release(self) -> None:
        """Leave the run for another process to resume."""
        if self._file:
            self._file.close()

    def remove(self) -> None:
        with suppress(OSError):
            self._path.unlink()
        self.release()


class RunLocks:
    """The locks of all runs with the same `identity`, such as task, agent and bank."""

    def __init__(self, *identity: str | None) -> None:
        state = os.environ.get("XDG_STATE_HOME") or os.path.expanduser("~/.local/state")
        self._directory = Path(state, "folklore", "runs")
        self._prefix = hashlib.sha256(json.dumps(identity).encode()).hexdigest()[:16]

    def create(self, name: str) -> RunLock:
        path = self._directory / f"{self._prefix}.{quote(name, safe='')}"
        lock = RunLock(path)
        # The file is locked before it gets its name, or it would look abandoned for a moment.
        hidden = path.with_name(f".{path.name}")
        try:
            self._directory.mkdir(mode=0o700, parents=True, exist_ok=True)
            lock.acquire(hidden, os.O_WRONLY | os.O_CREAT)
            hidden.replace(path)
        except OSError as error:
            logger.info("run %s can be resumed only by name or with take_over: %s", name, error)
        return lock

    def abandoned(self) -> Iterator[RunLock]:
        """Acquire the locks that no process holds, one at a time."""
        paths: list[Path] = []
        with suppress(OSError):
            paths = sorted(self._directory.glob(f"{self._prefix}.*"))
        for path in paths:
            lock = RunLock(path)
            try:
                lock.acquire(path, os.O_WRONLY)
            except OSError:
                continue
            yield lock
