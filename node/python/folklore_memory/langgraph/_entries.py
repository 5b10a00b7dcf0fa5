"""A thread's checkpoints and pending writes, with their values still serialized."""

import hashlib
from collections.abc import Callable, Iterable
from typing import NamedTuple

KEY_PREFIX = "langgraph-"
# The writer of an entry that was not based on a read: a direct `put`, or an import.
NO_WRITER = ""

# A serializer's output: its type tag and its bytes.
Serialized = tuple[str, bytes]


def key_of(thread_id: str) -> str:
    """The daemon sees only the key, because a thread's id may name a person."""
    return KEY_PREFIX + hashlib.sha256(thread_id.encode()).hexdigest()[:32]


class Address(NamedTuple):
    """Identifies a checkpoint in its thread."""

    namespace: str
    id: str


class CheckpointHeader(NamedTuple):
    thread_id: str
    address: Address
    parent_id: str | None
    # Identifies the turn.
    writer: str
    # The other turns whose pending writes that turn had read.
    known_writers: list[str]
    # The checkpoint without its channels' values.
    body: Serialized
    metadata: Serialized
    channels: list[str]

    @property
    def parent(self) -> Address | None:
        return Address(self.address.namespace, self.parent_id) if self.parent_id else None


class Slot(NamedTuple):
    # Negative for an error, an interrupt or its answer.
    position: int
    channel: str


class WritesHeader(NamedTuple):
    thread_id: str
    address: Address
    writer: str
    task_path: str
    task_id: str
    slots: list[Slot]


class CheckpointEntry(NamedTuple):
    header: CheckpointHeader
    # Loads one value for each channel, which may take a request.
    values: Callable[[], list[Serialized]]
    # Whether it is to be stored behind its namespace's latest checkpoint.
    is_fork: bool = False


class WritesEntry(NamedTuple):
    header: WritesHeader
    # Loads one value for each slot, which may take a request.
    values: Callable[[], list[Serialized]]


Entry = CheckpointEntry | WritesEntry


class Write(NamedTuple):
    task_path: str
    task_id: str
    position: int
    channel: str
    value: Serialized


class Saved(NamedTuple):
    """A checkpoint, and every batch of writes that any turn has made on it, oldest first."""

    checkpoint: CheckpointEntry
    batches: list[WritesEntry]

    @property
    def header(self) -> CheckpointHeader:
        return self.checkpoint.header

    def channel_values(self) -> dict[str, Serialized]:
        return dict(zip(self.header.channels, self.checkpoint.values(), strict=True))

    def writes(self) -> list[Write]:
        return _resolve(self.batches)

    def writes_behind(self, child: CheckpointHeader) -> list[Write]:
        """The writes that led to `child`. A rival turn leaves its own on the same checkpoint, under equal task ids."""
        if child.writer == NO_WRITER:
            return self.writes()
        own = [batch for batch in self.batches if batch.header.writer == child.writer]
        known = [batch for batch in self.batches if batch.header.writer in (NO_WRITER, *child.known_writers)]
        return _resolve(own + known)


def _resolve(batches: Iterable[WritesEntry]) -> list[Write]:
    """The writes that stand, in the order in which LangGraph applies them."""
    writes: dict[tuple[str, int], Write] = {}
    for header, values in batches:
        for slot, value in zip(header.slots, values(), strict=True):
            key = (header.task_id, slot.position)
            # As in LangGraph's own savers, a task's first result stands, but its latest error or interrupt.
            if slot.position < 0 or key not in writes:
                writes[key] = Write(header.task_path, header.task_id, slot.position, slot.channel, value)
    return sorted(writes.values())
