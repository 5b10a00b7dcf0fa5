"""Tells the turns of a thread apart, so that one which another has overtaken is stopped, also within one process."""

import secrets
import threading
from collections.abc import Callable
from concurrent.futures import Future, wait
from weakref import WeakKeyDictionary, WeakValueDictionary

from langchain_core.runnables import RunnableConfig
from langgraph.runtime import Runtime

from ._entries import Address, CheckpointEntry, Entry, Saved
from ._thread import Fence, Reading, Thread

ROOT_NAMESPACE = ""
# How long a task's writes wait for their step's checkpoint, with which they can then share a request and a disk sync.
LINGER_SECONDS = 0.005

# LangGraph's keys in a config, for the running graph and for the task in which a subgraph runs.
_RUNTIME = "__pregel_runtime"
_TASK_ID = "__pregel_task_id"


class Turn:
    """One invocation of a graph with its subgraphs. It may write while its last read or write is still the latest."""

    def __init__(self, control: object = None) -> None:
        # Keeps the object alive by whose id the turn is found.
        self.control = control
        self.writer = secrets.token_hex(8)
        self.known_writers: frozenset[str] = frozenset()
        # LangGraph saves a checkpoint only after the writes to a `DeltaChannel`, so these must not wait for it.
        self.has_delta_channel = False
        self._generation: int | None = None
        self._latest: dict[str, str | None] = {}
        self._queue: list[tuple[Entry, Future[None]]] = []
        self._queue_mutex = threading.Lock()
        # One request at a time, since each one's fence depends on the one before.
        self._send_mutex = threading.Lock()

    @property
    def has_read(self) -> bool:
        return self._generation is not None

    def observe(self, namespace: str, reading: Reading) -> None:
        """Only the first read counts. A later one must not excuse the turn from what a rival has written since."""
        if self._generation is None:
            self._generation = reading.generation
        self._latest.setdefault(namespace, reading.latest)

    def observe_writes(self, saved: Saved) -> None:
        with self._queue_mutex:
            self.known_writers |= {batch.header.writer for batch in saved.batches} - {self.writer}

    def save(self, thread: Thread, entry: Entry, *, linger: bool = False) -> None:
        """Returns once the entry is on disk. Whoever sends a request takes all waiting entries along."""
        saved: Future[None] = Future()
        with self._queue_mutex:
            self._queue.append((entry, saved))
        if linger and not self.has_delta_channel:
            wait([saved], LINGER_SECONDS)
        if not saved.done():
            with self._send_mutex:
                if not saved.done():
                    self._send_queue(thread)
        saved.result()

    def _send_queue(self, thread: Thread) -> None:
        with self._queue_mutex:
            queue, self._queue = self._queue, []
        try:
            self._send(thread, [entry for entry, _ in queue])
        except BaseException as error:
            for _, saved in queue:
                saved.set_exception(error)
        else:
            for _, saved in queue:
                saved.set_result(None)

    def _send(self, thread: Thread, entries: list[Entry]) -> None:
        # A rival that begins a new turn leaves a running subgraph's namespace alone, so the root's is checked too.
        namespaces = {ROOT_NAMESPACE, *(entry.header.address.namespace for entry in entries)}
        latest = {namespace: self._latest[namespace] for namespace in namespaces if namespace in self._latest}
        self._generation = thread.write(entries, Fence(self._generation, latest))
        for entry in entries:
            if isinstance(entry, CheckpointEntry):
                self._latest[entry.header.address.namespace] = entry.header.address.id


class Turns:
    """Finds the turn to which a call of the checkpointer belongs.

    LangGraph does not name it. But each invocation has a `Runtime`, whose `stream_writer` lives as long as the
    invocation, and whose `control` its subgraphs inherit.
    """

    def __init__(self) -> None:
        self._mutex = threading.Lock()
        self._by_stream_writer: WeakKeyDictionary[Callable[..., None], dict[Thread, Turn]] = WeakKeyDictionary()
        self._by_control: WeakValueDictionary[tuple[int, str], Turn] = WeakValueDictionary()
        # Outside an invocation, as in `update_state`, a turn lasts from a read to the checkpoint that builds on it.
        self._last_reads: WeakKeyDictionary[Thread, tuple[Address, Turn]] = WeakKeyDictionary()

    def of_invocation(self, thread: Thread, config: RunnableConfig) -> Turn | None:
        """Begins the turn at an invocation's first call. `None` outside an invocation."""
        runtime = config["configurable"].get(_RUNTIME)
        if not isinstance(runtime, Runtime):
            return None
        control_key = (id(runtime.control), thread.key)
        with self._mutex:
            turns = self._by_stream_writer.setdefault(runtime.stream_writer, {})
            if thread not in turns:
                outer = self._by_control.get(control_key) if _TASK_ID in config["configurable"] else None
                turns[thread] = outer or Turn(runtime.control)
                self._by_control[control_key] = turns[thread]
                self._last_reads.pop(thread, None)
            return turns[thread]

    def begin_update(self, thread: Thread, base: Address) -> Turn:
        turn = Turn()
        with self._mutex:
            self._last_reads[thread] = (base, turn)
        return turn

    def of_update(self, thread: Thread, base: Address | None) -> Turn | None:
        with self._mutex:
            address, turn = self._last_reads.get(thread, (None, None))
        return turn if address == base else None

    def end_update(self, thread: Thread) -> None:
        with self._mutex:
            self._last_reads.pop(thread, None)
