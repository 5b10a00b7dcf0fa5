"""Tells the turns of a thread apart, so that one which another has overtaken is stopped, also within one process."""

import logging
import secrets
import threading
from collections.abc import Callable, Mapping
from concurrent.futures import Future, wait
from weakref import WeakKeyDictionary, WeakSet, WeakValueDictionary

from langchain_core.runnables import RunnableConfig
from langchain_core.runnables.config import var_child_runnable_config
from langgraph.runtime import Runtime

from ._entries import Address, CheckpointEntry, Entry, Saved
from ._thread import Fence, Reading, Thread

ROOT_NAMESPACE = ""
# How long a task's writes wait for their step's checkpoint, with which they can then share a request and a disk sync.
LINGER_SECONDS = 0.005

# LangGraph's keys in a config, for the running graph and for the task in which a subgraph runs.
_RUNTIME = "__pregel_runtime"
_TASK_ID = "__pregel_task_id"

logger = logging.getLogger("folklore_memory")


class _LiveTurns:
    """The turns that one saver has on one thread."""

    def __init__(self) -> None:
        # One request at a time, since each one's fence depends on the one before.
        self.send_mutex = threading.Lock()
        self._mutex = threading.Lock()
        self._turns: WeakSet[Turn] = WeakSet()

    def add(self, turn: "Turn") -> None:
        with self._mutex:
            self._turns.add(turn)

    def all(self) -> list["Turn"]:
        with self._mutex:
            return list(self._turns)


class Turn:
    """One invocation of a graph with its subgraphs, or one update. It may write until a rival has written."""

    def __init__(self, live: _LiveTurns, family: object = None, control: object = None) -> None:
        # Shared with the invocations that its nodes make on the same thread. `None` for an update.
        self.family = family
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
        self._live = live
        # For a namespace and its latest checkpoint, the one by which a turn that is no rival has replaced it.
        self._successors: dict[tuple[str, str | None], str] = {}
        live.add(self)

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
            with self._live.send_mutex:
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
        latest = {namespace: self._expected(namespace) for namespace in namespaces if namespace in self._latest}
        self._generation = thread.write(entries, Fence(self._generation, latest))
        written = dict(entry.header.address for entry in entries if isinstance(entry, CheckpointEntry))
        if any(latest.get(namespace) != self._latest.get(namespace) for namespace in written):
            logger.warning(
                "thread %s was updated or invoked while its graph ran: the branch that writes last is the latest, "
                "and forks() lists the other",
                thread,
            )
        self._latest.update(written)
        self._successors = {key: id for key, id in self._successors.items() if key[0] not in written}
        replaced = {(namespace, latest[namespace]): id for namespace, id in written.items() if namespace in latest}
        for turn in self._live.all():
            if turn is not self and not self._is_rival(turn):
                turn._successors.update(replaced)

    def _is_rival(self, other: "Turn") -> bool:
        """Two updates are rivals, and so are two separate invocations."""
        if self.family is None or other.family is None:
            return self.family is other.family
        return self.family is not other.family

    def _expected(self, namespace: str) -> str | None:
        """The namespace's latest checkpoint, unless a rival has written."""
        latest = self._latest[namespace]
        # The bound ends a cycle, which a checkpoint that is saved twice would make.
        for _ in self._successors:
            if (namespace, latest) not in self._successors:
                break
            latest = self._successors[namespace, latest]
        return latest


class Turns:
    """Finds the turn to which a call of the checkpointer belongs.

    LangGraph does not name it. But each invocation has a `Runtime`, whose `stream_writer` lives as long as the
    invocation, and whose `control` its subgraphs inherit.
    """

    def __init__(self) -> None:
        self._mutex = threading.Lock()
        self._by_stream_writer: WeakKeyDictionary[Callable[..., None], dict[Thread, Turn]] = WeakKeyDictionary()
        self._by_control: WeakValueDictionary[tuple[int, str], Turn] = WeakValueDictionary()
        # By thread key, the families of an invocation and of those in whose nodes it runs.
        self._families: WeakKeyDictionary[Callable[..., None], Mapping[str, object]] = WeakKeyDictionary()
        self._live: WeakKeyDictionary[Thread, _LiveTurns] = WeakKeyDictionary()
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
                families = {thread.key: outer.family if outer else object(), **self._calling_families()}
                self._families.setdefault(runtime.stream_writer, families)
                turns[thread] = outer or Turn(self._live_on(thread), families[thread.key], runtime.control)
                self._by_control[control_key] = turns[thread]
                self._last_reads.pop(thread, None)
            return turns[thread]

    def may_be_running(self, thread: Thread) -> bool:
        """An invocation that has ended counts until it is garbage collected."""
        with self._mutex:
            return any(turn.family is not None for turn in self._live_on(thread).all())

    def new_update(self, thread: Thread) -> Turn:
        """Must precede the update's read, so that it learns of all that a running graph writes afterwards."""
        with self._mutex:
            return Turn(self._live_on(thread))

    def begin_update(self, thread: Thread, base: Address, turn: Turn) -> None:
        with self._mutex:
            self._last_reads[thread] = (base, turn)

    def of_update(self, thread: Thread, base: Address | None) -> Turn | None:
        with self._mutex:
            address, turn = self._last_reads.get(thread, (None, None))
        return turn if address == base else None

    def end_update(self, thread: Thread) -> None:
        with self._mutex:
            self._last_reads.pop(thread, None)

    def _live_on(self, thread: Thread) -> _LiveTurns:
        return self._live.setdefault(thread, _LiveTurns())

    def _calling_families(self) -> Mapping[str, object]:
        """A config with a `thread_id` inherits nothing, but the calling node's config is still in the context."""
        runtime = (var_child_runnable_config.get() or {}).get("configurable", {}).get(_RUNTIME)
        return self._families.get(runtime.stream_writer, {}) if isinstance(runtime, Runtime) else {}
