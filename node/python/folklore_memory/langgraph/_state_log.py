"""Decodes a state log, the form in which release 0.1.1 stores a thread."""

import base64
from collections.abc import Callable, Iterable
from typing import NamedTuple

from langgraph.checkpoint.serde.base import CipherProtocol
from pydantic import TypeAdapter

from ._chunks import MAX_VALUE_BYTES
from ._entries import (
    NO_WRITER,
    Address,
    CheckpointEntry,
    CheckpointHeader,
    Saved,
    Serialized,
    Slot,
    WritesEntry,
    WritesHeader,
    key_of,
)
from ._sealing import unpack, unseal

# Of all of a log's entries, before compression.
MAX_LOG_BYTES = 128 << 20
MIN_LEAF_BYTES = 64

# Bytes, or the numbers of the earlier chunks that it concatenates.
_Chunk = bytes | tuple[int, ...]


class _Value(NamedTuple):
    type: str
    root: int


class _Checkpoint(NamedTuple):
    address: Address
    parent_id: str | None
    body: _Value
    metadata: _Value
    channels: dict[str, _Value]


class _Write(NamedTuple):
    address: Address
    task_path: str
    task_id: str
    position: int
    channel: str
    value: _Value


class _Entry(NamedTuple):
    thread_id: str
    # Numbered on from those of the earlier entries.
    chunks: list[_Chunk]
    checkpoints: list[_Checkpoint]
    writes: list[_Write]


_ENTRY = TypeAdapter(_Entry)


class _ChunkTable:
    def __init__(self) -> None:
        self._chunks: list[_Chunk] = []
        self._expanded_bytes: list[int] = []

    def append(self, chunk: _Chunk) -> None:
        """Raises `ValueError` for a chunk that could not be expanded in bounded time and memory."""
        if isinstance(chunk, bytes):
            size = max(len(chunk), MIN_LEAF_BYTES)
        elif len(chunk) > 1 and all(map(self._has, chunk)):
            size = sum(self._expanded_bytes[child] for child in chunk)
        else:
            raise ValueError("a chunk refers to missing chunks")
        if size > MAX_VALUE_BYTES:
            raise ValueError(f"a value is larger than {MAX_VALUE_BYTES >> 20} MiB")
        self._chunks.append(chunk)
        self._expanded_bytes.append(size)

    def load(self, value: _Value) -> Serialized:
        if not self._has(value.root):
            raise ValueError("a value is missing")
        leaves = []
        pending = [value.root]
        while pending:
            chunk = self._chunks[pending.pop()]
            if isinstance(chunk, bytes):
                leaves.append(chunk)
            else:
                pending.extend(reversed(chunk))
        return value.type, b"".join(leaves)

    def loader(self, values: Iterable[_Value]) -> Callable[[], list[Serialized]]:
        return lambda: [self.load(value) for value in values]

    def _has(self, number: int) -> bool:
        return 0 <= number < len(self._chunks)


def decode(key: str, entries: list[str], cipher: CipherProtocol | None) -> list[Saved]:
    """The checkpoints in the entries of a `state/read`, oldest first. Raises `ValueError` for a malformed log."""
    table = _ChunkTable()
    checkpoints: dict[Address, CheckpointEntry] = {}
    batches: dict[Address, list[WritesEntry]] = {}
    size_bytes = 0
    for data in entries:
        packed = unseal(base64.b64decode(data), cipher, MAX_LOG_BYTES - size_bytes)
        size_bytes += len(packed)
        entry = unpack(packed, _ENTRY)
        if key_of(entry.thread_id) != key:
            raise ValueError("an entry belongs to another thread")
        for chunk in entry.chunks:
            table.append(chunk)
        for checkpoint in entry.checkpoints:
            checkpoints[checkpoint.address] = _checkpoint(entry.thread_id, checkpoint, table)
        for write in entry.writes:
            batches.setdefault(write.address, []).append(_batch(entry.thread_id, write, table))
    return [Saved(checkpoint, batches.get(address, [])) for address, checkpoint in checkpoints.items()]


def _checkpoint(thread_id: str, checkpoint: _Checkpoint, table: _ChunkTable) -> CheckpointEntry:
    header = CheckpointHeader(
        thread_id=thread_id,
        address=checkpoint.address,
        parent_id=checkpoint.parent_id,
        writer=NO_WRITER,
        known_writers=[],
        body=table.load(checkpoint.body),
        metadata=table.load(checkpoint.metadata),
        channels=list(checkpoint.channels),
    )
    return CheckpointEntry(header, table.loader(checkpoint.channels.values()))


def _batch(thread_id: str, write: _Write, table: _ChunkTable) -> WritesEntry:
    slots = [Slot(write.position, write.channel)]
    header = WritesHeader(thread_id, write.address, NO_WRITER, write.task_path, write.task_id, slots)
    return WritesEntry(header, table.loader([write.value]))
