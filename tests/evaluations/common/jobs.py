"""Runs jobs side by side, and keeps each result in a folder so that a repeated command resumes."""

import logging
import queue
import threading
from collections.abc import Callable
from pathlib import Path

logger = logging.getLogger(__package__)

ROOT = Path(__file__).resolve().parents[3]


def side_by_side(jobs: list[Callable[[], None]]) -> None:
    """Finish all jobs, and then raise the first error. Unlike a thread pool's, these threads do not outlast Ctrl-C."""
    errors: queue.Queue[Exception] = queue.Queue()

    def run(job: Callable[[], None]) -> None:
        try:
            job()
        except Exception as error:
            if threading.main_thread().is_alive():  # After Ctrl-C, every job fails.
                logger.exception("a batch has stopped")
            errors.put(error)

    threads = [threading.Thread(target=run, args=(job,), daemon=True) for job in jobs]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    if not errors.empty():
        raise errors.get()


def unfinished(folder: Path, tasks: list[str]) -> list[str]:
    return [task for task in tasks if not (folder / f"{task}.json").exists()]


def write_whole(path: Path, text: str) -> None:
    """An interruption leaves no half of a file."""
    path.parent.mkdir(parents=True, exist_ok=True)
    draft = path.with_suffix(".draft")
    draft.write_text(text)
    draft.replace(path)


def write_script(path: Path, text: str) -> None:
    """Replace the file instead of rewriting it, because a shell may still be reading it."""
    draft = path.with_suffix(".draft")
    draft.write_text(text)
    draft.chmod(0o755)
    draft.replace(path)
