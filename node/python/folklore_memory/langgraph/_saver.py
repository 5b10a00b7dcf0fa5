"""LangGraph's checkpointer interface."""

import asyncio
import itertools
from collections.abc import AsyncIterator, Iterable, Iterator, Mapping, Sequence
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

from .._errors import ConflictError, StateError
from .._memory import Memory
from ._entries import Address, StoredCheckpoint, StoredWrite, Value
from ._history import History
from ._log import ThreadLog, ThreadLogs
from ._serde import deserialize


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
        self._logs = ThreadLogs(memory or Memory(), cipher)

    def get_tuple(self, config: RunnableConfig) -> CheckpointTuple | None:
        thread_id = _thread_id(config)
        with self._logs.locked(thread_id) as log:
            stored = _find(log.refresh(), config)
            if stored is None:
                return None
            log.allow_fork(stored.address)
            return self._to_tuple(thread_id, log.history, stored)

    def list(
        self,
        config: RunnableConfig | None,
        *,
        filter: dict[str, Any] | None = None,
        before: RunnableConfig | None = None,
        limit: int | None = None,
    ) -> Iterator[CheckpointTuple]:
        """Thread by thread, newest first. Without a thread id, covers the threads that the daemon stores."""
        wanted = (config or {}).get("configurable", {})
        thread_ids = [wanted["thread_id"]] if "thread_id" in wanted else self._logs.thread_ids()
        before_id = get_checkpoint_id(before) if before else None
        threads = (self._list_thread(thread_id, wanted, filter or {}, before_id) for thread_id in thread_ids)
        return itertools.islice(itertools.chain.from_iterable(threads), limit)

    def put(
        self,
        config: RunnableConfig,
        checkpoint: Checkpoint,
        metadata: CheckpointMetadata,
        new_versions: ChannelVersions,
    ) -> RunnableConfig:
        address = Address(_namespace(config), checkpoint["id"])
        parent_id = get_checkpoint_id(config)
        # A subgraph's first checkpoint builds on those of the graphs around it.
        bases = {address.namespace: parent_id} if parent_id else metadata.get("parents", {})
        body = self.serde.dumps_typed({**checkpoint, "channel_values": {}})
        full_metadata = self.serde.dumps_typed(get_checkpoint_metadata(config, metadata))
        values = {name: self.serde.dumps_typed(value) for name, value in checkpoint["channel_values"].items()}
        with (
            self._logs.locked(_thread_id(config)) as log,
            log.writing(itertools.starmap(Address, bases.items())) as history,
        ):
            channels = {name: history.store(value) for name, value in values.items()}
            stored = StoredCheckpoint(address, parent_id, history.store(body), history.store(full_metadata), channels)
            log.append([stored], [])
        return _to_config(_thread_id(config), address)

    def put_writes(
        self, config: RunnableConfig, writes: Sequence[tuple[str, Any]], task_id: str, task_path: str = ""
    ) -> None:
        address = Address(_namespace(config), config["configurable"]["checkpoint_id"])
        values = [(channel, self.serde.dumps_typed(value)) for channel, value in writes]
        with self._logs.locked(_thread_id(config)) as log, log.writing([address]) as history:
            stored = []
            for index, (channel, value) in enumerate(values):
                position = WRITES_IDX_MAP.get(channel, index)
                stored.append(StoredWrite(address, task_path, task_id, position, channel, history.store(value)))
            log.append([], stored)
        # Report a type that is not allowed now, rather than during a failover. The task's result is already safe.
        for _, value in values:
            deserialize(self.serde, value)

    def get_delta_channel_history(
        self, *, config: RunnableConfig, channels: Sequence[str]
    ) -> Mapping[str, DeltaChannelHistory]:
        """The inherited method would ask the daemon for each ancestor."""
        with self._logs.locked(_thread_id(config)) as log:
            stored = _find(log.refresh(), config)
            ancestors = tuple(log.history.ancestors(stored)) if stored else ()
            return {channel: self._channel_history(log.history, ancestors, channel) for channel in channels}

    def delete_thread(self, thread_id: str) -> None:
        with self._logs.locked(thread_id) as log:
            log.delete()

    def delete_for_runs(self, run_ids: Sequence[str]) -> None:
        """Covers the threads that the daemon stores."""
        wanted = set(map(str, run_ids))
        for thread_id in self._logs.thread_ids():
            with self._logs.locked(thread_id) as log:
                history = log.refresh()
                dropped = {
                    address
                    for address, stored in history.checkpoints.items()
                    if str(self._load(history, stored.metadata).get("run_id")) in wanted
                }
                if dropped and dropped & self._needed_by(history, history.checkpoints.keys() - dropped):
                    raise StateError(f"a DeltaChannel of thread {thread_id!r} still needs these runs: use prune()")
                _drop(log, dropped)

    def copy_thread(self, source_thread_id: str, target_thread_id: str) -> None:
        with self._logs.locked(source_thread_id) as source:
            snapshot = source.refresh().snapshot(str(target_thread_id))
        if not snapshot.checkpoints:
            return
        with self._logs.locked(target_thread_id) as target:
            if target.refresh().checkpoints:
                raise ConflictError(f"thread {target_thread_id!r} exists: delete it first, or copy to another")
            with target.writing():
                target.replace(snapshot)

    def prune(self, thread_ids: Sequence[str], *, strategy: str = "keep_latest") -> None:
        """`keep_latest` also keeps the ancestors from which a `DeltaChannel` is rebuilt."""
        if strategy not in ("keep_latest", "delete"):
            raise ValueError(f"the strategy is 'keep_latest' or 'delete', not {strategy!r}")
        for thread_id in thread_ids:
            with self._logs.locked(thread_id) as log:
                if strategy == "delete":
                    log.delete()
                else:
                    history = log.refresh()
                    _drop(log, history.checkpoints.keys() - self._needed_by(history, history.latest.values()))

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

    def _list_thread(
        self, thread_id: str, wanted: dict[str, Any], filter: dict[str, Any], before_id: str | None
    ) -> Iterator[CheckpointTuple]:
        with self._logs.locked(thread_id) as log:
            history = log.refresh()
            checkpoints = history.before(before_id)
        for stored in reversed(checkpoints):
            if wanted.get("checkpoint_ns") not in (None, stored.address.namespace):
                continue
            if wanted.get("checkpoint_id") not in (None, "", stored.address.id):
                continue
            # The caller may write between two items, so the lock is not held across `yield`.
            with log.mutex:
                metadata = self._load(history, stored.metadata)
                if any(metadata.get(name) != value for name, value in filter.items()):
                    continue
                found = self._to_tuple(thread_id, history, stored)
            yield found

    def _channel_history(
        self, history: History, ancestors: Iterable[StoredCheckpoint], channel: str
    ) -> DeltaChannelHistory:
        found = DeltaChannelHistory(writes=[])
        for ancestor in ancestors:
            writes = (write for write in history.writes(ancestor.address) if write.channel == channel)
            found["writes"][:0] = [self._to_pending(history, write) for write in writes]
            if channel in ancestor.channels:
                found["seed"] = self._load(history, ancestor.channels[channel])
                break
        return found

    def _needed_by(self, history: History, addresses: Iterable[Address]) -> set[Address]:
        """The checkpoints, and their ancestors back to the last snapshot of each `DeltaChannel`."""
        needed = set()
        for address in addresses:
            needed.add(address)
            stored = history.checkpoints[address]
            delta_channels = self._load(history, stored.metadata).get("counters_since_delta_snapshot", ())
            missing = set(delta_channels).difference(stored.channels)
            for ancestor in history.ancestors(stored):
                if not missing:
                    break
                needed.add(ancestor.address)
                missing.difference_update(ancestor.channels)
        return needed

    def _to_tuple(self, thread_id: str, history: History, stored: StoredCheckpoint) -> CheckpointTuple:
        checkpoint = self._load(history, stored.body)
        checkpoint["channel_values"] = {name: self._load(history, value) for name, value in stored.channels.items()}
        return CheckpointTuple(
            config=_to_config(thread_id, stored.address),
            checkpoint=checkpoint,
            metadata=self._load(history, stored.metadata),
            parent_config=_to_config(thread_id, stored.parent) if stored.parent else None,
            pending_writes=[self._to_pending(history, write) for write in history.writes(stored.address)],
        )

    def _to_pending(self, history: History, write: StoredWrite) -> PendingWrite:
        return write.task_id, write.channel, self._load(history, write.value)

    def _load(self, history: History, value: Value) -> Any:
        return deserialize(self.serde, history.load(value))


def _drop(log: ThreadLog, dropped: set[Address]) -> None:
    if dropped:
        with log.writing() as history:
            log.replace(history.snapshot(str(log.thread_id), without=dropped))


def _find(history: History, config: RunnableConfig) -> StoredCheckpoint | None:
    namespace = _namespace(config)
    checkpoint_id = get_checkpoint_id(config)
    address = Address(namespace, checkpoint_id) if checkpoint_id else history.latest.get(namespace)
    return history.checkpoints.get(address) if address else None


def _thread_id(config: RunnableConfig) -> str:
    return str(config["configurable"]["thread_id"])


def _namespace(config: RunnableConfig) -> str:
    return config["configurable"].get("checkpoint_ns") or ""


def _to_config(thread_id: str, address: Address) -> RunnableConfig:
    return {"configurable": {"thread_id": thread_id, "checkpoint_ns": address.namespace, "checkpoint_id": address.id}}
