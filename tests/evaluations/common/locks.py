"""Locks between commands that run side by side. The system releases those of a process that dies."""

import fcntl
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path

POLL_S = 0.2


@contextmanager
def lock_any(paths: Sequence[Path]) -> Iterator[None]:
    """Hold the first of these files that is free, and wait if none is. Threads exclude each other too."""
    while True:
        for path in paths:
            path.parent.mkdir(parents=True, exist_ok=True)
            with path.open("w") as file:
                try:
                    fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
                except BlockingIOError:
                    continue
                yield
                return
        time.sleep(POLL_S)
