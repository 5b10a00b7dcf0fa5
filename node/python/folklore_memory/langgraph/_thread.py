"""Reads and writes one thread through the daemon's `threads/*` routes."""

import logging
import threading
from collections import OrderedDict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field
from typing import Literal
from weakref import WeakValueDictionary

from langgraph.checkpoint.serde.base import CipherProtocol

from .._errors import ConflictError, NotFoundError, StateError, TakenOverError
from .._memory import Memory
from .._types import Json
from ._chunks import ChunkCache
from ._codec import Decoder, encode
from ._entries import Address, CheckpointEntry, Entry, Saved, key_of

# Half of the daemon's limit.
MAX_REQUEST_BYTES = 4 << 20
MAX_PAGE_CHECKPOINTS = 256
MAX_CACHED_THREADS = 1024
MAX_CACHED_BYTES = 64 << 20

logger = logging.getLogger("folklore_memory")


@dataclass(frozen=True)
class Query:
    """Selects checkpoints, newest first."""

    # `None` is every namespace.
    namespace: str | None = None
    id: str | None = None
    before: str | None = None
    # Select the checkpoint, then its parent, and so on.
    ancestors: bool = False
    # Ask the bank's members first.
    refresh: bool = True
    # Whether the values will be needed. If not, they are fetched only when they are loaded.
    with_values: bool = True
    # Leave out a checkpoint that is erased before its chunks are fetched, instead of raising `NotFoundError`.
    skips_erased: bool = False
    # Later pages are larger, and are requested as the caller iterates.
    first_page: int = 16


@dataclass(frozen=True)
class Reading:
    generation: int
    # The ids of the namespace's latest checkpoint, and of those without a child.
    latest: str | None
    tips: list[str]
    has_state_log: bool
    checkpoints: Iterator[Saved]
    # What damage to its file has cost the thread.
    lost: Literal["history", "latest"] | None


@dataclass(frozen=True)
class Fence:
    """The condition of a write. By default there is none."""

    generation: int | None = None
    # The latest checkpoint that each of these namespaces must have.
    latest: Mapping[str, str | None] = field(default_factory=dict)


class Thread:
    def __init__(self, memory: Memory, cipher: CipherProtocol | None, key: str) -> None:
        self.key = key
        self.cipher = cipher
        # Unknown for a thread that was found by its key.
        self.id: str | None = None
        self.may_have_state_log = True
        # The version of the thread's state log that is known to be imported.
        self.imported_version: str | None = None
        self.cached_bytes = 0
        self._memory = memory
        # Guards the cache. A write holds it until the daemon has the chunks that it added.
        self._mutex = threading.RLock()
        self._chunks = ChunkCache(cipher)

    def __str__(self) -> str:
        return repr(self.id or self.key)

    def read(self, query: Query) -> Reading:
        first, checkpoints = self._read_page(query, query.first_page, cursor=None)
        self.may_have_state_log = first["state_log"]
        if lost := first.get("lost"):
            logger.warning("thread %s has lost steps, because its file was damaged: run 'folklore doctor'", self)
        elif first["incomplete"]:
            logger.warning("thread %s may be out of date: a member of the bank did not answer in time", self)

        def pages() -> Iterator[Saved]:
            yield from checkpoints
            page = first
            limit = query.first_page
            while page["next"]:
                limit = min(4 * limit, MAX_PAGE_CHECKPOINTS)
                page, more = self._read_page(query, limit, page["next"])
                yield from more

        return Reading(first["generation"], first["latest"], first["tips"], first["state_log"], pages(), lost)

    def write(self, entries: Sequence[Entry], fence: Fence) -> int:
        """Returns the generation. Raises `TakenOverError`, and stores no entry, if the fence does not hold."""
        with self._mutex, self.reporting("save"):
            try:
                return self._write(entries, fence)
            except NotFoundError:
                # A prune or a deletion has erased a cached chunk. The cache is empty now.
                return self._write(entries, fence)

    def drop(self, addresses: Iterable[Address], generation: int) -> None:
        for part in _requests(("drop", address._asdict()) for address in addresses):
            self._send(part, Fence(generation))

    def delete(self) -> None:
        with self._mutex:
            self._forget_chunks()
            self.request("threads/delete")

    def damage_error(self, lost: str) -> StateError:
        return StateError(
            f"the file of thread {self} was damaged, and {lost}: "
            f"run 'folklore doctor' for the ways to mend {self.key}, or to go on with what is left"
        )

    def request(self, route: str, **fields: object) -> Json:
        return self._memory.request(route, {"bank": self._memory.bank, "key": self.key, **fields})

    @contextmanager
    def reporting(self, verb: str) -> Iterator[None]:
        """Turns the `ValueError` of a malformed or oversized entry into the public error."""
        try:
            yield
        except ValueError as error:
            raise StateError(f"cannot {verb} thread {self}: {error}") from error

    def _read_page(self, query: Query, limit: int, cursor: str | None) -> tuple[Json, Iterator[Saved]]:
        with self._mutex:
            held = self._chunks.subtrees() if query.with_values else []
        page = self.request(
            "threads/read",
            refresh=query.refresh and cursor is None,
            namespace=query.namespace,
            id=query.id,
            before=query.before,
            ancestors=query.ancestors,
            cursor=cursor,
            limit=limit,
            chunks=query.with_values,
            have=[chunk.id for chunk in held],
        )
        received: dict[str, Json] = {chunk["id"]: chunk for chunk in page["chunks"]}

        def fetch(ids: Sequence[str]) -> Json:
            if ids[0] not in received:
                have = [chunk.id for chunk in self._chunks.subtrees()]
                more = self.request("threads/chunks", ids=[id for id in ids if id not in received], have=have)
                received.update((chunk["id"], chunk) for chunk in more["chunks"])
            if ids[0] not in received:
                raise ValueError("a chunk is missing")
            return received[ids[0]]

        def load_tree(root_id: str) -> bytes:
            with self._mutex:
                data = self._chunks.load(root_id, fetch)
                self.cached_bytes = self._chunks.size_bytes
                return data

        def decoded(_held: object) -> Iterator[Saved]:
            """The daemon has left out the held chunks, so they must stay cached until the page is used."""
            decoder = Decoder(self.key, self.cipher, load_tree)
            for item in page["checkpoints"]:
                try:
                    yield decoder.decode(item)
                except NotFoundError:
                    if not query.skips_erased:
                        raise

        return page, decoded(held)

    def _write(self, entries: Sequence[Entry], fence: Fence) -> int:
        try:
            for part in _requests(self._encode(entries)):
                generation = self._send(part, fence)
                written = {checkpoint["namespace"]: checkpoint["id"] for checkpoint in part.get("checkpoints", [])}
                fence = Fence(generation, {name: written.get(name, id) for name, id in fence.latest.items()})
        except BaseException:
            self._forget_chunks()
            raise
        self.cached_bytes = self._chunks.size_bytes
        return generation

    def _encode(self, entries: Sequence[Entry]) -> Iterator[tuple[str, Json]]:
        """The items of a write, each with its field. Chunks come first, so that the entries share a request."""
        items = []
        for entry in entries:
            new_chunks: list[Json] = []
            item = encode(entry, self.cipher, self._chunks, new_chunks)
            items.append(("checkpoints" if isinstance(entry, CheckpointEntry) else "writes", item))
            yield from (("chunks", chunk) for chunk in new_chunks)
        yield from items

    def _send(self, part: Json, fence: Fence) -> int:
        expect = [{"namespace": namespace, "latest": id} for namespace, id in fence.latest.items()]
        try:
            return int(self.request("threads/write", generation=fence.generation, expect=expect, **part)["generation"])
        except ConflictError as error:
            raise TakenOverError(
                f"another agent has continued or deleted thread {self}, so this step was not saved: "
                "stop, or invoke the graph again to go on from the latest checkpoint"
            ) from error

    def _forget_chunks(self) -> None:
        self._chunks = ChunkCache(self.cipher)
        self.cached_bytes = 0


def _requests(items: Iterable[tuple[str, Json]]) -> Iterator[Json]:
    """Divides the items of a write among as few requests as their size allows."""
    part: Json = {}
    size_bytes = 0
    for name, item in items:
        item_bytes = len(repr(item))
        if part and size_bytes + item_bytes > MAX_REQUEST_BYTES:
            yield part
            part = {}
            size_bytes = 0
        part.setdefault(name, []).append(item)
        size_bytes += item_bytes
    if part:
        yield part


class Threads:
    """Keeps the recently used threads, for the sake of their cached chunks."""

    def __init__(self, memory: Memory, cipher: CipherProtocol | None) -> None:
        self._memory = memory
        self._cipher = cipher
        self._mutex = threading.Lock()
        # Each thread with its size when it was last used.
        self._recent: OrderedDict[Thread, int] = OrderedDict()
        self._recent_bytes = 0
        # Includes evicted threads that are still in use.
        self._alive: WeakValueDictionary[str, Thread] = WeakValueDictionary()

    @contextmanager
    def using(self, thread_id: object) -> Iterator[Thread]:
        with self.using_key(key_of(str(thread_id))) as thread:
            thread.id = str(thread_id)
            yield thread

    @contextmanager
    def using_key(self, key: str) -> Iterator[Thread]:
        with self._mutex:
            thread = self._alive.get(key) or Thread(self._memory, self._cipher, key)
            self._alive[key] = thread
        with thread.reporting("read"):
            yield thread
        self._keep(thread)

    def _keep(self, thread: Thread) -> None:
        with self._mutex:
            self._recent_bytes -= self._recent.pop(thread, 0)
            while self._recent and (len(self._recent) >= MAX_CACHED_THREADS or self._recent_bytes > MAX_CACHED_BYTES):
                _, evicted_bytes = self._recent.popitem(last=False)
                self._recent_bytes -= evicted_bytes
            self._recent[thread] = thread.cached_bytes
            self._recent_bytes += self._recent[thread]
