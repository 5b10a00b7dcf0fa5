"""The format of the entries in a thread's state log: MessagePack, compressed, and encrypted if there is a cipher."""

import zlib
from typing import NamedTuple

import ormsgpack
from langgraph.checkpoint.serde.base import CipherProtocol
from pydantic import TypeAdapter, ValidationError

from ._chunks import Chunk

FORMAT = 1
# Of all of a thread's entries, before compression.
MAX_THREAD_BYTES = 128 << 20


class Address(NamedTuple):
    """Identifies a checkpoint in its thread."""

    namespace: str
    id: str


class Value(NamedTuple):
    """A serializer's output: its type tag, and the root chunk of its bytes."""

    type: str
    root: int


class StoredCheckpoint(NamedTuple):
    address: Address
    parent_id: str | None
    # The checkpoint without its channels' values.
    body: Value
    metadata: Value
    channels: dict[str, Value]

    @property
    def parent(self) -> Address | None:
        return Address(self.address.namespace, self.parent_id) if self.parent_id else None


class StoredWrite(NamedTuple):
    address: Address
    task_path: str
    task_id: str
    # Negative for an error, an interrupt or its answer.
    position: int
    channel: str
    value: Value


class Entry(NamedTuple):
    thread_id: str
    # Numbered on from those of the earlier entries.
    chunks: list[Chunk]
    checkpoints: list[StoredCheckpoint]
    writes: list[StoredWrite]


_ENTRY = TypeAdapter(Entry)
# The name of the cipher, if any, and the payload.
_ENVELOPE: TypeAdapter[tuple[str | None, bytes]] = TypeAdapter(tuple[str | None, bytes])


def pack(entry: Entry) -> bytes:
    return ormsgpack.packb(entry, default=tuple)


def unpack(packed: bytes) -> Entry:
    try:
        return _ENTRY.validate_python(ormsgpack.unpackb(packed))
    except ValidationError:
        # Its message would quote the state.
        raise ValueError("an entry is malformed") from None


def seal(packed: bytes, cipher: CipherProtocol | None) -> bytes:
    compressed = zlib.compress(packed)
    return bytes([FORMAT]) + ormsgpack.packb(cipher.encrypt(compressed) if cipher else (None, compressed))


def unseal(sealed: bytes, cipher: CipherProtocol | None, max_bytes: int) -> bytes:
    """Raises `ValueError` for anything but the output of `seal` with the same cipher."""
    if sealed[:1] != bytes([FORMAT]):
        raise ValueError("it has an unknown format: upgrade folklore-memory")
    inflater = zlib.decompressobj()
    try:
        cipher_name, payload = _ENVELOPE.validate_python(ormsgpack.unpackb(sealed[1:]))
        packed = inflater.decompress(_decrypt(cipher_name, payload, cipher), max_bytes + 1)
    except (ValidationError, zlib.error):
        raise ValueError("an entry is malformed") from None
    if len(packed) > max_bytes or not inflater.eof:
        raise ValueError("an entry is too large or incomplete")
    return packed


def _decrypt(cipher_name: str | None, payload: bytes, cipher: CipherProtocol | None) -> bytes:
    if cipher is None:
        if cipher_name is not None:
            raise ValueError("it is encrypted: pass its EncryptedSerializer as `serde`")
        return payload
    if cipher_name is None:
        # Otherwise a member without the key could write state that this process trusts.
        raise ValueError("it is not encrypted, and this checkpointer accepts only encrypted state")
    try:
        return cipher.decrypt(cipher_name, payload)
    except Exception as error:
        raise ValueError("it cannot be decrypted with this key") from error
