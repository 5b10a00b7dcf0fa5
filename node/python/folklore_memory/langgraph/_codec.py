"""Converts entries to and from the form that the daemon stores.

An entry's data is a sealed pair of its header and its values. Each is inline if it is small, and otherwise the id of a
tree of chunks. The header repeats what the daemon is told, so that a member without the key cannot move an entry.
"""

import base64
from collections.abc import Callable
from typing import TypeVar

from langgraph.checkpoint.serde.base import CipherProtocol
from pydantic import TypeAdapter

from .._types import Json
from ._chunks import ChunkCache
from ._entries import (
    Address,
    CheckpointEntry,
    CheckpointHeader,
    Entry,
    Saved,
    Serialized,
    WritesEntry,
    WritesHeader,
    key_of,
)
from ._sealing import pack, seal, unpack, unseal

Header = TypeVar("Header", CheckpointHeader, WritesHeader)

MAX_INLINE_BYTES = 2048

_PARTS: TypeAdapter[tuple[bytes | str, bytes | str]] = TypeAdapter(tuple[bytes | str, bytes | str])
_VALUES = TypeAdapter(list[Serialized])
_CHECKPOINT_HEADER = TypeAdapter(CheckpointHeader)
_WRITES_HEADER = TypeAdapter(WritesHeader)


def encode(entry: Entry, cipher: CipherProtocol | None, chunks: ChunkCache, new_chunks: list[Json]) -> Json:
    """An item of a write's `checkpoints` or `writes`. Appends the chunks that it needs to `new_chunks`."""
    packed = (pack(entry.header), pack(entry.values()))
    parts = [part if len(part) <= MAX_INLINE_BYTES else chunks.store(part, new_chunks) for part in packed]
    address = entry.header.address
    item: Json = {
        "namespace": address.namespace,
        "refs": [part for part in parts if isinstance(part, str)],
        "data": base64.b64encode(seal(pack(parts), cipher)).decode(),
    }
    if isinstance(entry, CheckpointEntry):
        if entry.is_fork:
            item["fork"] = True
        return item | {"id": address.id, "parent": entry.header.parent_id}
    return item | {"checkpoint": address.id}


class Decoder:
    """Raises `ValueError` for anything but the output of `encode` for this thread, with the same cipher."""

    def __init__(self, key: str, cipher: CipherProtocol | None, load_tree: Callable[[str], bytes]) -> None:
        self._key = key
        self._cipher = cipher
        self._load_tree = load_tree

    def decode(self, item: Json) -> Saved:
        """Takes an item of a read's `checkpoints`."""
        address = Address(item["namespace"], item["id"])
        checkpoint = CheckpointEntry(*self._entry(item, address, _CHECKPOINT_HEADER))
        batches = [WritesEntry(*self._entry(batch, address, _WRITES_HEADER)) for batch in item["writes"]]
        if checkpoint.header.parent_id != item["parent"]:
            raise ValueError("an entry belongs to another checkpoint")
        return Saved(checkpoint, batches)

    def _entry(
        self, item: Json, address: Address, shape: TypeAdapter[Header]
    ) -> tuple[Header, Callable[[], list[Serialized]]]:
        packed = unseal(base64.b64decode(item["data"]), self._cipher, 3 * MAX_INLINE_BYTES)
        header_part, values_part = unpack(packed, _PARTS)
        header = unpack(self._load(header_part), shape)
        if key_of(header.thread_id) != self._key:
            raise ValueError("an entry belongs to another thread")
        if header.address != address:
            raise ValueError("an entry belongs to another checkpoint")
        return header, lambda: unpack(self._load(values_part), _VALUES)

    def _load(self, part: bytes | str) -> bytes:
        return part if isinstance(part, bytes) else self._load_tree(part)
