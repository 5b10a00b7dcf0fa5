"""LangGraph's checkpointer interface."""

import asyncio
import builtins
import itertools
import logging
from collections.abc import AsyncIterator, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from typing import Any

from langchain_core.runnables import RunnableConfig
from langgraph.checkpoint.base import (
    WRITES_IDX_MAP,
    BaseCheckpointSaver,
    ChannelVersions,
    Checkpoint,
    CheckpointMetadata,
    CheckpointTuple,
    DeltaChannelHistory,
    PendingWrite,
    get_checkpoint_id,
    get_checkpoint_metadata,
)
from langgraph.checkpoint.serde.base import SerializerProtocol
from langgraph.checkpoint.serde.encrypted import EncryptedSerializer
from langgraph.checkpoint.serde.jsonplus import JsonPlusSerializer

from .._errors import ConflictError, NotFoundError, RefusedError, StateError, TakenOverError
from .._memory import Memory
from ._entries import (
    NO_WRITER,
    Address,
    CheckpointEntry,
    CheckpointHeader,
    Entry,
    Saved,
    Serialized,
    Slot,
    Write,
    WritesEntry,
    WritesHeader,
)
from ._listing import listed_threads, newest_first
from ._serde import deserialize
from ._thread import MAX_PAGE_CHECKPOINTS, Fence, Query, Reading, Thread, Threads
from ._turns import Turn, Turns
from ._upgrade import prepare_write, read

# The whole history, for a caller that may not need the values.
_EVERYTHING = Query(with_values=False, first_page=MAX_PAGE_CHECKPOINTS)
_DELTA_CHANNELS = "counters_since_delta_snapshot"
_LOST_LATEST = "its latest steps are lost"
_LOST_DELTAS = "a DeltaChannel may need the steps that are lost"

logger = logging.getLogger("folklore_memory")


class FolkloreSaver(BaseCheckpointSaver[int]):
    """Saves a graph's threads in a Folklore daemon. Unlike the other adapters, it raises the daemon's errors.

    Args:
        memory: The client. If it names a bank, that bank's members can read and continue the threads.
        types: Your own classes that occur in the state. Only these and LangGraph's safe types are constructed.
        serde: Another serializer, which then decides what is constructed. An `EncryptedSerializer` encrypts everything.
    """

    def __init__(
        self, memory: Memory | None = None, *, types: Iterable[type] = (), serde: SerializerProtocol | None = None
    ) -> None:
        cipher = None
        if isinstance(serde, EncryptedSerializer):
            # Whole entries are encrypted, because encrypted values could not be deduplicated.
            cipher = serde.cipher
            serde = serde.serde
        serde = serde or JsonPlusSerializer(allowed_msgpack_modules=None)
        if isinstance(serde, JsonPlusSerializer):
            serde = serde.with_msgpack_allowlist(types)
        super().__init__(serde=serde)
        self._memory = memory or Memory()
        self._threads = Threads(self._memory, cipher)
        self._turns = Turns()

    def get_tuple(self, config: RunnableConfig) -> CheckpointTuple | None:
        with self._threads.using(_thread_id(config)) as thread:
            try:
                return self._get_tuple(thread, config)
            except NotFoundError:
                # A prune or a deletion has come between the requests for a large state.
                return self._get_tuple(thread, config)

    def list(
        self,
        config: RunnableConfig | None,
        *,
        filter: dict[str, Any] | None = None,
        before: RunnableConfig | None = None,
        limit: int | None = None,
    ) -> Iterator[CheckpointTuple]:
        """Newest first. Without a thread id, covers the threads that the daemon stores."""
        wanted = (config or {}).get("configurable", {})
        query = Query(
            namespace=wanted.get("checkpoint_ns"),
            id=wanted.get("checkpoint_id") or None,
            before=get_checkpoint_id(before) if before else None,
            with_values=not filter,
            skips_erased=True,
        )
        if limit and limit < query.first_page:
            query = replace(query, first_page=limit)
        if config and "thread_id" in wanted:
            return itertools.islice(self._list_thread(config, query, filter or {}), limit)
        return itertools.islice(self._list_all(query, filter or {}, is_limited=limit is not None), limit)

    def forks(self, config: RunnableConfig) -> builtins.list[RunnableConfig]:
        """The last checkpoint of each branch of the thread other than the latest, newest first and at most 99.

        A branch is left by rival turns at two sites, and by a replay or update of an earlier checkpoint.
        """
        namespace = _namespace(config)
        with self._threads.using(_thread_id(config)) as thread:
            reading = read(thread, Query(namespace, with_values=False, first_page=1))
        return [_to_config(_thread_id(config), Address(namespace, id)) for id in reading.tips if id != reading.latest]

    def put(
        self,
        config: RunnableConfig,
        checkpoint: Checkpoint,
        metadata: CheckpointMetadata,
        new_versions: ChannelVersions,
    ) -> RunnableConfig:
        header = CheckpointHeader(
            thread_id=_thread_id(config),
            address=Address(_namespace(config), checkpoint["id"]),
            parent_id=get_checkpoint_id(config) or None,
            writer=NO_WRITER,
            known_writers=[],
            body=self._dump({**checkpoint, "channel_values": {}}),
            metadata=self._dump(get_checkpoint_metadata(config, metadata)),
            channels=list(checkpoint["channel_values"]),
        )
        values = [self._dump(value) for value in checkpoint["channel_values"].values()]
        with self._threads.using(header.thread_id) as thread:
            prepare_write(thread)
            if turn := self._turns.of_invocation(thread, config):
                turn.has_delta_channel |= _DELTA_CHANNELS in metadata
                turn.save(thread, CheckpointEntry(_written_by(header, turn), lambda: values))
            elif turn := self._turns.of_update(thread, header.parent):
                turn.save(thread, CheckpointEntry(_written_by(header, turn), lambda: values))
                self._turns.end_update(thread)
            else:
                self._put_without_read(thread, CheckpointEntry(header, lambda: values))
                self._turns.end_update(thread)
        return _to_config(header.thread_id, header.address)

    def put_writes(
        self, config: RunnableConfig, writes: Sequence[tuple[str, Any]], task_id: str, task_path: str = ""
    ) -> None:
        address = Address(_namespace(config), config["configurable"]["checkpoint_id"])
        slots = [Slot(WRITES_IDX_MAP.get(channel, index), channel) for index, (channel, _) in enumerate(writes)]
        header = WritesHeader(_thread_id(config), address, NO_WRITER, task_path, task_id, slots)
        values = [self._dump(value) for _, value in writes]
        with self._threads.using(header.thread_id) as thread:
            prepare_write(thread)
            invocation = self._turns.of_invocation(thread, config)
            if turn := invocation or self._turns.of_update(thread, address):
                # No checkpoint follows an interrupt or an error.
                linger = invocation is not None and all(slot.position >= 0 for slot in slots)
                turn.save(thread, WritesEntry(header._replace(writer=turn.writer), lambda: values), linger=linger)
            else:
                thread.write([WritesEntry(header, lambda: values)], Fence())
        # Report a type that is not allowed now, rather than during a failover. The task's result is already safe.
        for value in values:
            self._load(value)

    def get_delta_channel_history(
        self, *, config: RunnableConfig, channels: Sequence[str]
    ) -> Mapping[str, DeltaChannelHistory]:
        """The inherited method would ask the daemon for each ancestor, and would mix the writes of rival turns."""
        found = {channel: DeltaChannelHistory(writes=[]) for channel in channels}
        unseeded = set(channels)
        with self._threads.using(_thread_id(config)) as thread:
            turn = self._turns.of_invocation(thread, config)
            query = Query(_namespace(config), get_checkpoint_id(config) or None, ancestors=True, refresh=not turn)
            reading = read(thread, query)
            if reading.lost:
                raise thread.damage_error(_LOST_DELTAS)
            for child, saved in itertools.pairwise(reading.checkpoints):
                for write in reversed(saved.writes_behind(child.header)):
                    if write.channel in unseeded:
                        found[write.channel]["writes"].append(self._to_pending(write))
                for channel in unseeded.intersection(saved.header.channels):
                    found[channel]["seed"] = self._load(saved.channel_values()[channel])
                    unseeded.remove(channel)
                if not unseeded:
                    break
        for history in found.values():
            history["writes"].reverse()
        return found

    def delete_thread(self, thread_id: str) -> None:
        with self._threads.using(thread_id) as thread:
            thread.delete()

    def delete_for_runs(self, run_ids: Sequence[str]) -> None:
        """Covers the threads that the daemon stores."""
        wanted = set(map(str, run_ids))
        for listed in tuple(listed_threads(self._memory)):
            with self._threads.using_key(listed.key) as thread:
                reading = read(thread, _EVERYTHING)
                headers = {saved.header.address: saved.header for saved in reading.checkpoints}
                dropped = {
                    address
                    for address, header in headers.items()
                    if str(self._load(header.metadata).get("run_id")) in wanted
                }
                if dropped and dropped & self._needed_by(headers, headers.keys() - dropped):
                    thread_id = headers[dropped.pop()].thread_id
                    raise StateError(f"a DeltaChannel of thread {thread_id!r} still needs these runs: use prune()")
                self._drop(thread, reading, headers, tuple(dropped))

    def copy_thread(self, source_thread_id: str, target_thread_id: str) -> None:
        thread_id = str(target_thread_id)
        with self._threads.using(source_thread_id) as source:
            history = tuple(read(source, _EVERYTHING).checkpoints)
        if not history:
            return
        entries: builtins.list[Entry] = []
        for checkpoint, batches in reversed(history):
            entries.append(checkpoint._replace(header=checkpoint.header._replace(thread_id=thread_id)))
            entries.extend(batch._replace(header=batch.header._replace(thread_id=thread_id)) for batch in batches)
        exists = ConflictError(f"thread {target_thread_id!r} exists: delete it first, or copy to another")
        with self._threads.using(thread_id) as target:
            reading = read(target, replace(_EVERYTHING, first_page=1))
            if next(reading.checkpoints, None):
                raise exists
            try:
                target.write(entries, Fence(reading.generation, {"": None}))
            except TakenOverError as error:
                raise exists from error

    def prune(self, thread_ids: Sequence[str], *, strategy: str = "keep_latest") -> None:
        """`keep_latest` also keeps the ancestors from which a `DeltaChannel` is rebuilt."""
        if strategy not in ("keep_latest", "delete"):
            raise ValueError(f"the strategy is 'keep_latest' or 'delete', not {strategy!r}")
        for thread_id in thread_ids:
            with self._threads.using(thread_id) as thread:
                if strategy == "delete":
                    thread.delete()
                    continue
                reading = read(thread, _EVERYTHING)
                headers = {saved.header.address: saved.header for saved in reading.checkpoints}
                latest = {address.namespace: address for address in reversed(headers)}
                kept = self._needed_by(headers, latest.values())
                self._drop(thread, reading, headers, [address for address in reversed(headers) if address not in kept])

    async def aget_tuple(self, config: RunnableConfig) -> CheckpointTuple | None:
        return await asyncio.to_thread(self.get_tuple, config)

    async def alist(
        self,
        config: RunnableConfig | None,
        *,
        filter: dict[str, Any] | None = None,
        before: RunnableConfig | None = None,
        limit: int | None = None,
    ) -> AsyncIterator[CheckpointTuple]:
        found = self.list(config, filter=filter, before=before, limit=limit)
        while checkpoint := await asyncio.to_thread(lambda: next(found, None)):
            yield checkpoint

    async def aforks(self, config: RunnableConfig) -> builtins.list[RunnableConfig]:
        return await asyncio.to_thread(self.forks, config)

    async def aput(
        self,
        config: RunnableConfig,
        checkpoint: Checkpoint,
        metadata: CheckpointMetadata,
        new_versions: ChannelVersions,
    ) -> RunnableConfig:
        return await asyncio.to_thread(self.put, config, checkpoint, metadata, new_versions)

    async def aput_writes(
        self, config: RunnableConfig, writes: Sequence[tuple[str, Any]], task_id: str, task_path: str = ""
    ) -> None:
        await asyncio.to_thread(self.put_writes, config, writes, task_id, task_path)

    async def aget_delta_channel_history(
        self, *, config: RunnableConfig, channels: Sequence[str]
    ) -> Mapping[str, DeltaChannelHistory]:
        return await asyncio.to_thread(self.get_delta_channel_history, config=config, channels=channels)

    async def adelete_thread(self, thread_id: str) -> None:
        await asyncio.to_thread(self.delete_thread, thread_id)

    async def adelete_for_runs(self, run_ids: Sequence[str]) -> None:
        await asyncio.to_thread(self.delete_for_runs, run_ids)

    async def acopy_thread(self, source_thread_id: str, target_thread_id: str) -> None:
        await asyncio.to_thread(self.copy_thread, source_thread_id, target_thread_id)

    async def aprune(self, thread_ids: Sequence[str], *, strategy: str = "keep_latest") -> None:
        await asyncio.to_thread(self.prune, thread_ids, strategy=strategy)

    def _get_tuple(self, thread: Thread, config: RunnableConfig) -> CheckpointTuple | None:
        namespace = _namespace(config)
        invocation = self._turns.of_invocation(thread, config)
        turn = invocation or self._turns.new_update(thread)
        # A turn asks the other members only at its first read.
        query = Query(namespace, get_checkpoint_id(config) or None, refresh=not turn.has_read, first_page=1)
        reading = read(thread, query, will_write=invocation is not None)
        saved = next(reading.checkpoints, None)
        if reading.lost == "latest" and not query.id and not turn.has_read:
            raise thread.damage_error(_LOST_LATEST)
        if reading.lost and query.id and not saved:
            raise thread.damage_error(f"checkpoint {query.id} is not among those that are left")
        turn.observe(namespace, reading)
        if saved and not invocation:
            self._turns.begin_update(thread, saved.header.address, turn)
        return self._to_tuple(saved, turn) if saved else None

    def _put_without_read(self, thread: Thread, entry: CheckpointEntry) -> None:
        if not self._turns.may_be_running(thread):
            thread.write([entry], Fence())
            return
        # The running graph has to know which checkpoint this one replaces as the latest.
        namespace = entry.header.address.namespace
        turn = self._turns.new_update(thread)
        turn.observe(namespace, read(thread, Query(namespace, refresh=False, with_values=False, first_page=1)))
        turn.save(thread, entry)

    def _drop(
        self, thread: Thread, reading: Reading, headers: Mapping[Address, CheckpointHeader], dropped: Sequence[Address]
    ) -> None:
        if not dropped:
            return
        # Judging by a damaged copy could erase, at every member, checkpoints that the whole thread needs.
        if reading.lost == "latest":
            raise thread.damage_error(_LOST_LATEST)
        if reading.lost and any(_DELTA_CHANNELS in self._load(header.metadata) for header in headers.values()):
            raise thread.damage_error(_LOST_DELTAS)
        prepare_write(thread)
        thread.drop(dropped, reading.generation)

    def _list_thread(self, config: RunnableConfig, query: Query, filter: dict[str, Any]) -> Iterator[CheckpointTuple]:
        with self._threads.using(_thread_id(config)) as thread:
            # During a replay, a subgraph finds its checkpoint with `list`.
            turn = self._turns.of_invocation(thread, config)
            reading = read(thread, query)
            if turn:
                turn.observe(query.namespace or "", reading)
            yield from self._filter(reading.checkpoints, filter, turn)

    def _list_all(self, query: Query, filter: dict[str, Any], *, is_limited: bool) -> Iterator[CheckpointTuple]:
        def history(key: str) -> Iterator[CheckpointTuple]:
            with self._threads.using_key(key) as thread:
                try:
                    reading = read(thread, replace(query, refresh=False))
                except RefusedError as error:
                    logger.warning("the list leaves out thread %s: %s", thread, error)
                    return
                yield from self._filter(reading.checkpoints, filter, None)

        threads = listed_threads(self._memory)
        # A thread that is written meanwhile moves to the first page, so a complete list takes all keys at once.
        yield from newest_first(threads if is_limited else tuple(threads), history)

    def _filter(self, history: Iterable[Saved], filter: dict[str, Any], turn: Turn | None) -> Iterator[CheckpointTuple]:
        for saved in history:
            metadata = self._load(saved.header.metadata) if filter else {}
            if all(metadata.get(name) == value for name, value in filter.items()):
                # The caller may delete or prune while it iterates.
                with suppress(NotFoundError):
                    yield self._to_tuple(saved, turn)

    def _needed_by(self, headers: Mapping[Address, CheckpointHeader], addresses: Iterable[Address]) -> set[Address]:
        """The checkpoints, and their ancestors back to the last snapshot of each `DeltaChannel`."""
        needed = set()
        for address in addresses:
            header = headers[address]
            missing = set(self._load(header.metadata).get(_DELTA_CHANNELS, ())).difference(header.channels)
            # Ends even if a peer has written a cycle.
            path = {address}
            while missing and (parent := header.parent) and parent in headers and parent not in path:
                path.add(parent)
                header = headers[parent]
                missing.difference_update(header.channels)
            needed |= path
        return needed

    def _to_tuple(self, saved: Saved, reader: Turn | None) -> CheckpointTuple:
        if reader:
            reader.observe_writes(saved)
        header = saved.header
        checkpoint = self._load(header.body)
        checkpoint["channel_values"] = {name: self._load(value) for name, value in saved.channel_values().items()}
        return CheckpointTuple(
            config=_to_config(header.thread_id, header.address),
            checkpoint=checkpoint,
            metadata=self._load(header.metadata),
            parent_config=_to_config(header.thread_id, header.parent) if header.parent else None,
            pending_writes=[self._to_pending(write) for write in saved.writes()],
        )

    def _to_pending(self, write: Write) -> PendingWrite:
        return write.task_id, write.channel, self._load(write.value)

    def _dump(self, value: object) -> Serialized:
        type_tag, data = self.serde.dumps_typed(value)
        return type_tag, bytes(data)

    def _load(self, value: Serialized) -> Any:
        return deserialize(self.serde, value)


def _written_by(header: CheckpointHeader, turn: Turn) -> CheckpointHeader:
    return header._replace(writer=turn.writer, known_writers=sorted(turn.known_writers))


def _thread_id(config: RunnableConfig) -> str:
    return str(config["configurable"]["thread_id"])


def _namespace(config: RunnableConfig) -> str:
    return config["configurable"].get("checkpoint_ns") or ""


def _to_config(thread_id: str, address: Address) -> RunnableConfig:
    return {"configurable": {"thread_id": thread_id, "checkpoint_ns": address.namespace, "checkpoint_id": address.id}}
