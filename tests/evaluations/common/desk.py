"""A queue of calls for models at terminals, which gives no model two calls about one project.

Such a model remembers its earlier calls, unlike one behind an API. The queue is a folder, so several commands can share
it, and what each model has seen survives their restarts.
"""

import hashlib
import json
import secrets
import threading
import time
from collections import Counter
from contextlib import AbstractContextManager, suppress
from dataclasses import asdict, dataclass, field
from pathlib import Path

from .jobs import write_whole
from .locks import lock_any

POLL_S = 0.5
# A caller touches its call while it waits, so no model works for a command that was killed.
HEARTBEAT_TIMEOUT_S = 20
# The call of a model that is silent for this long goes to another.
LEASE_S = 420


@dataclass(frozen=True)
class Call:
    role: str
    project: str | None
    """None if a model may answer any number of such calls."""
    text: str
    keys: list[str] = field(default_factory=list)
    """If there are any, the reply must have a string for each of them, and nothing else."""
    posted_at: float = field(default_factory=time.time)

    @property
    def id(self) -> str:
        return hashlib.sha256(json.dumps([self.role, self.project, self.text]).encode()).hexdigest()[:16]


@dataclass
class Worker:
    """One model at a terminal."""

    role: str
    id: str = field(default_factory=lambda: secrets.token_hex(3))
    projects: list[str] = field(default_factory=list)
    call: str | None = None
    chars_shown: int = 0
    """Of the current call."""
    total_chars: int = 0
    active_at: float = 0
    is_dismissed: bool = False

    def may_take(self, call: Call) -> bool:
        return call.role == self.role and call.project not in self.projects


class Desk:
    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self._state = folder / "state"
        for part in ("calls", "open", "replies", "workers"):
            (self._state / part).mkdir(parents=True, exist_ok=True)

    def ask(self, call: Call, cancelled: threading.Event) -> str | None:
        """Waits for the reply, or returns None if cancelled. An equal call is answered only once."""
        with self._lock():
            write_whole(self._state / "calls" / call.id, json.dumps(asdict(call)))
        reply = self._state / "replies" / call.id
        heartbeat = self._state / "open" / call.id
        try:
            while not reply.exists():
                heartbeat.touch()
                if cancelled.wait(POLL_S):
                    return None
        finally:
            heartbeat.unlink(missing_ok=True)
        return reply.read_text()

    def assign(self, worker: Worker) -> bool:
        """Gives the worker a call, if it may take any. Projects with a backlog need most models, so they come first."""
        with self._lock():
            calls = [call for call in self.waiting() if worker.may_take(call)]
            if not calls:
                return False
            backlog = Counter(call.project for call in calls)
            call = min(calls, key=lambda call: (-backlog[call.project], call.posted_at))
            if call.project is not None:
                worker.projects.append(call.project)
            worker.call = call.id
            worker.chars_shown = 0
            worker.total_chars += len(call.text)
            self.save(worker)
            return True

    def answer(self, worker: Worker, call: Call, text: str) -> None:
        """The first reply counts, if an expired lease has given the call to two workers."""
        reply = self._state / "replies" / call.id
        with self._lock():
            if not reply.exists():
                write_whole(reply, text)
            worker.call = None
            self.save(worker)

    def waiting(self) -> list[Call]:
        """The calls that no model is answering."""
        taken = {worker.call for worker in self.active_workers()}
        calls = []
        for heartbeat in (self._state / "open").iterdir():
            if heartbeat.name in taken or (self._state / "replies" / heartbeat.name).exists():
                continue
            with suppress(FileNotFoundError):  # Its caller has just left.
                if time.time() - heartbeat.stat().st_mtime < HEARTBEAT_TIMEOUT_S:
                    calls.append(self.call(heartbeat.name))
        return calls

    def call(self, call_id: str) -> Call:
        return Call(**json.loads((self._state / "calls" / call_id).read_text()))

    def workers(self) -> list[Worker]:
        return [Worker(**json.loads(path.read_text())) for path in (self._state / "workers").glob("*.json")]

    def active_workers(self) -> list[Worker]:
        oldest = time.time() - LEASE_S
        return [worker for worker in self.workers() if not worker.is_dismissed and worker.active_at > oldest]

    def save(self, worker: Worker) -> None:
        worker.active_at = time.time()
        write_whole(self._state / "workers" / f"{worker.id}.json", json.dumps(asdict(worker)))

    def _lock(self) -> AbstractContextManager[None]:
        return lock_any([self._state / "lock"])
