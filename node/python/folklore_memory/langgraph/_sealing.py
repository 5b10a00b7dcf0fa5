"""The envelope of everything that the checkpointer stores: compressed, and encrypted if there is a cipher."""

import zlib
from typing import TypeVar

import ormsgpack
from langgraph.checkpoint.serde.base import CipherProtocol
from pydantic import TypeAdapter, ValidationError

T = TypeVar("T")

FORMAT = 1

# The name of the cipher, if any, and the payload.
_ENVELOPE: TypeAdapter[tuple[str | None, bytes]] = TypeAdapter(tuple[str | None, bytes])


def pack(value: object) -> bytes:
    return ormsgpack.packb(value, default=tuple)


def unpack(packed: bytes, shape: TypeAdapter[T]) -> T:
    try:
        return shape.validate_python(ormsgpack.unpackb(packed))
    except ValidationError:
        # Its message would quote the state.
        raise ValueError("an entry is malformed") from None


def seal(packed: bytes, cipher: CipherProtocol | None) -> bytes:
    compressed = zlib.compress(packed)
    return bytes([FORMAT]) + pack(cipher.encrypt(compressed) if cipher else (None, compressed))


def unseal(sealed: bytes, cipher: CipherProtocol | None, max_bytes: int) -> bytes:
    """Raises `ValueError` for anything but the output of `seal` with the same cipher."""
    if sealed[:1] != bytes([FORMAT]):
        raise ValueError("it has an unknown format: upgrade folklore-memory")
    cipher_name, payload = unpack(sealed[1:], _ENVELOPE)
    inflater = zlib.decompressobj()
    try:
        packed = inflater.decompress(_decrypt(cipher_name, payload, cipher), max_bytes + 1)
    except zlib.error:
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
