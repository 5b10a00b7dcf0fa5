"""Keeps a thread's history in step with its state log in the daemon."""

import base64
import hashlib
import threading
from collections import OrderedDict
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from weakref import WeakValueDictionary

from langgraph.checkpoint.serde.base import CipherProtocol

from .._errors import BadRequestError, ConflictError, StateError, TakenOverError
from .._memory import Memory
from .._types import Json
from ._entries import MAX_THREAD_BYTES, Address, Entry, StoredCheckpoint, StoredWrite, pack, seal, unpack, unseal
from ._history import History

KEY_PREFIX = "langgraph-"
# The daemon's limit.
MAX_ENTRY_BYTES = 16 << 20
MAX_CACHED_THREADS = 1024
MAX_CACHED_BYTES = 64 << 20


def key_of(thread_id: str) -> str:
    """Lists of runs show the key, and a thread's id may name a person."""
    return KEY_PREFIX + hashlib.sha256(thread_id.encode()).hexdigest()[:32]


class ThreadLog:
    """Every write names the version that it follows, so of two agents only one can continue."""

    def __init__(self, memory: Memory, cipher: CipherProtocol | None, key: str) -> None:
        self.mutex = threading.Lock()
        self.thread_id: str | None = None
        self._memory = memory
        self._cipher = cipher
        self._key = key
        self._is_taken_over = False
        # Checkpoints that another agent may have continued. A graph that has not read one since must not build on it,
        # although some other read in this process has brought the version up to date.
        self._overtaken: set[Address] = set()
        self._unload()

    def refresh(self) -> History:
        found = self._request("read", version=self._version)
        self._is_taken_over = False
        if found["from_start"]:
            self._unload()
        with self._unloading_on_error("read"):
            for data in found["entries"]:
                self._apply(base64.b64decode(data))
            self._note_position(found)
        if found["entries"]:
            self._overtaken = {it.parent for it in self.history.checkpoints.values() if it.parent}
        return self.history

    def allow_fork(self, address: Address) -> None:
        self._overtaken.discard(address)

    @contextmanager
    def writing(self, bases: Iterable[Address] = ()) -> Iterator[History]:
        """Surrounds a change that builds on the checkpoints `bases`, and its `append` or `replace`."""
        if not self._is_loaded and not self._is_taken_over:
            self.refresh()
        if self._is_taken_over or not self._overtaken.isdisjoint(bases):
            raise self._taken_over()
        with self._unloading_on_error("save"):
            yield self.history

    def append(self, checkpoints: list[StoredCheckpoint], writes: list[StoredWrite]) -> None:
        thread_id = str(self.thread_id)
        self.history.add(checkpoints, writes)
        packed = pack(Entry(thread_id, self.history.table.chunks[self._saved_chunks :], checkpoints, writes))
        sealed = seal(packed, self._cipher)
        self.size_bytes += len(packed)
        if len(sealed) <= MAX_ENTRY_BYTES and self.size_bytes <= MAX_THREAD_BYTES:
            try:
                self._write(sealed, replace=False)
                return
            except BadRequestError as error:
                if "log is full" not in str(error):
                    raise
        self.replace(self.history.snapshot(thread_id))

    def replace(self, snapshot: Entry) -> None:
        packed = pack(snapshot)
        sealed = seal(packed, self._cipher)
        if len(sealed) > MAX_ENTRY_BYTES or len(packed) > MAX_THREAD_BYTES:
            raise ValueError(
                f"it would exceed {MAX_ENTRY_BYTES >> 20} MiB, or {MAX_THREAD_BYTES >> 20} MiB before compression: "
                "drop its history with prune(), or keep large values outside the state"
            )
        self.history = History()
        self.history.apply(snapshot)
        self.size_bytes = len(packed)
        self._write(sealed, replace=True)

    def delete(self) -> None:
        self._unload()
        self._request("delete")
        self._is_taken_over = False
        self._overtaken.clear()

    def _apply(self, sealed: bytes) -> None:
        packed = unseal(sealed, self._cipher, MAX_THREAD_BYTES - self.size_bytes)
        entry = unpack(packed)
        if key_of(entry.thread_id) != self._key:
            raise ValueError("an entry belongs to another thread")
        self.thread_id = entry.thread_id
        self.size_bytes += len(packed)
        self.history.apply(entry)

    def _write(self, sealed: bytes, *, replace: bool) -> None:
        data = base64.b64encode(sealed).decode()
        try:
            self._note_position(self._request("write", version=self._version, data=data, replace=replace))
        except (ConflictError, TakenOverError) as error:
            self._is_taken_over = True
            raise self._taken_over() from error

    def _note_position(self, response: Json) -> None:
        self._version: str | None = response["version"]
        self._saved_chunks = len(self.history.table.chunks)
        self._is_loaded = True

    def _unload(self) -> None:
        self.history = History()
        self.size_bytes = 0
        self._version = None
        self._is_loaded = False

    @contextmanager
    def _unloading_on_error(self, verb: str) -> Iterator[None]:
        """After an error, the history in memory may differ from the stored one."""
        try:
            yield
        except BaseException as error:
            self._unload()
            if isinstance(error, ValueError):
                raise StateError(f"cannot {verb} thread {self.thread_id or self._key!r}: {error}") from error
            raise

    def _taken_over(self) -> TakenOverError:
        return TakenOverError(
            f"another agent has continued or deleted thread {self.thread_id!r}, so this step was not saved: "
            "stop, or invoke the graph again to go on from the latest checkpoint"
        )

    def _request(self, operation: str, **fields: object) -> Json:
        return self._memory.request(f"state/{operation}", {"bank": self._memory.bank, "key": self._key, **fields})


class ThreadLogs:
    """A cache of the recently used logs."""

    def __init__(self, memory: Memory, cipher: CipherProtocol | None) -> None:
        self._memory = memory
        self._cipher = cipher
        self._mutex = threading.Lock()
        self._recent: OrderedDict[str, ThreadLog] = OrderedDict()
        # Includes evicted logs that are still in use. Two objects for one thread would fence each other off.
        self._alive: WeakValueDictionary[str, ThreadLog] = WeakValueDictionary()

    @contextmanager
    def locked(self, thread_id: object) -> Iterator[ThreadLog]:
        log = self._get(key_of(str(thread_id)))
        with log.mutex:
            log.thread_id = str(thread_id)
            yield log

    def thread_ids(self) -> Iterator[str]:
        """The threads that the daemon stores."""
        for state in self._memory.request("state/list", {"bank": self._memory.bank})["states"]:
            if not state["key"].startswith(KEY_PREFIX):
                continue
            log = self._get(state["key"])
            with log.mutex:
                if log.thread_id is None:
                    log.refresh()
            if log.thread_id is not None:
                yield log.thread_id

    def _get(self, key: str) -> ThreadLog:
        with self._mutex:
            log = self._alive.get(key) or ThreadLog(self._memory, self._cipher, key)
            self._recent.pop(key, None)
            cached_bytes = sum(other.size_bytes for other in self._recent.values())
            while self._recent and (len(self._recent) >= MAX_CACHED_THREADS or cached_bytes > MAX_CACHED_BYTES):
                _, evicted = self._recent.popitem(last=False)
                cached_bytes -= evicted.size_bytes
            self._alive[key] = log
            self._recent[key] = log
            return log
