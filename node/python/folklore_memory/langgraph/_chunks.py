"""Stores byte strings as hash trees of content-defined chunks.

Each checkpoint repeats nearly all of the one before it, so a thread would otherwise grow with the square of its length.
"""

import base64
import hashlib
from collections import deque
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from weakref import WeakValueDictionary

from langgraph.checkpoint.serde.base import CipherProtocol

from .._types import Json
from ._sealing import seal, unseal

MAX_VALUE_BYTES = 128 << 20
MIN_LEAF_BYTES = 1024
# Half of the daemon's limit, which leaves room for a cipher's overhead.
MAX_LEAF_BYTES = 16 << 10
MEAN_CHILDREN = 16
MAX_CHILDREN = 64
MAX_DEPTH = 32
RECENT_TREES = 8

# A rolling hash is too slow in Python. Instead each byte maps to one bit, and a leaf ends before this bit pattern.
_BIT_OF_BYTE = bytes(byte & 1 for byte in hashlib.shake_128().digest(256))
_BOUNDARY = bytes([1, 1, 0, 1, 0, 0, 1, 0, 0])

# Gives the first of these chunks as the daemon stores it. The others will be needed next.
Fetch = Callable[[Sequence[str]], Json]


@dataclass(eq=False)
class Chunk:
    id: str
    # The bytes of a leaf, or the chunks that it concatenates.
    content: "bytes | tuple[Chunk, ...]"
    # A short leaf counts as `MIN_LEAF_BYTES`, so that the size also bounds the time to expand a tree.
    size_bytes: int

    def leaves(self) -> Iterator[bytes]:
        pending = [self]
        while pending:
            content = pending.pop().content
            if isinstance(content, bytes):
                yield content
            else:
                pending.extend(reversed(content))


class ChunkCache:
    """The chunks of a thread's recently used trees, all of which the daemon is believed to store."""

    def __init__(self, cipher: CipherProtocol | None) -> None:
        self._cipher = cipher
        self._recent: deque[Chunk] = deque(maxlen=RECENT_TREES)
        self._by_id: WeakValueDictionary[str, Chunk] = WeakValueDictionary()
        # A cipher gives equal content another id each time, so ids cannot be used to find a duplicate.
        self._by_content: WeakValueDictionary[bytes | tuple[Chunk, ...], Chunk] = WeakValueDictionary()

    @property
    def size_bytes(self) -> int:
        """An estimate, since the trees share most of their chunks."""
        return max((root.size_bytes for root in self._recent), default=0)

    def subtrees(self) -> list[Chunk]:
        """The roots and inner chunks. The caller keeps them for as long as it relies on having them."""
        found = set(self._recent)
        pending = list(found)
        while pending:
            content = pending.pop().content
            if isinstance(content, tuple):
                inner = {child for child in content if isinstance(child.content, tuple)} - found
                found.update(inner)
                pending.extend(inner)
        return list(found)

    def store(self, data: bytes, new_chunks: list[Json]) -> str:
        """Returns the root's id, and appends the chunks that the daemon lacks to `new_chunks`, children first."""
        _check_size(len(data))
        level = [self._intern(leaf, new_chunks) for leaf in _leaves(data)]
        while len(level) > 1:
            level = [self._intern(group, new_chunks) if len(group) > 1 else group[0] for group in _groups(level)]
        self._recent.append(level[0])
        return level[0].id

    def load(self, root_id: str, fetch: Fetch) -> bytes:
        """Raises `ValueError` for a tree that is forged, or could not be expanded in bounded time and memory."""
        root = self._by_id.get(root_id) or self._resolve([root_id], fetch, depth=0)
        self._recent.append(root)
        return b"".join(root.leaves())

    def _resolve(self, ids: Sequence[str], fetch: Fetch, depth: int) -> Chunk:
        """Builds the first of `ids`."""
        stored = fetch(ids)
        refs = stored["refs"]
        data = base64.b64decode(stored["data"])
        if chunk_id(refs, data) != ids[0] or depth > MAX_DEPTH or len(refs) == 1:
            raise ValueError("a chunk is malformed")
        if not refs:
            return self._remember(ids[0], unseal(data, self._cipher, MAX_LEAF_BYTES))
        known = {ref: chunk for ref in refs if (chunk := self._by_id.get(ref))}
        size_bytes = 0
        for ref in refs:
            if ref not in known:
                known[ref] = self._resolve([other for other in refs if other not in known], fetch, depth + 1)
            size_bytes += known[ref].size_bytes
            _check_size(size_bytes - MIN_LEAF_BYTES)
        return self._remember(ids[0], tuple(known[ref] for ref in refs))

    def _intern(self, content: bytes | tuple[Chunk, ...], new_chunks: list[Json]) -> Chunk:
        if known := self._by_content.get(content):
            return known
        if isinstance(content, bytes):
            refs, data = [], seal(content, self._cipher)
        else:
            refs, data = [child.id for child in content], b""
        chunk = self._remember(chunk_id(refs, data), content)
        new_chunks.append({"id": chunk.id, "refs": refs, "data": base64.b64encode(data).decode()})
        return chunk

    def _remember(self, id: str, content: bytes | tuple[Chunk, ...]) -> Chunk:
        if isinstance(content, bytes):
            chunk = Chunk(id, content, max(len(content), MIN_LEAF_BYTES))
        else:
            chunk = Chunk(id, content, sum(child.size_bytes for child in content))
        self._by_id[id] = chunk
        self._by_content[content] = chunk
        return chunk


def chunk_id(refs: Sequence[str], data: bytes) -> str:
    return hashlib.sha256(len(refs).to_bytes(2, "big") + bytes.fromhex("".join(refs)) + data).hexdigest()[:32]


def _check_size(size_bytes: int) -> None:
    if size_bytes > MAX_VALUE_BYTES:
        raise ValueError(f"a state is larger than {MAX_VALUE_BYTES >> 20} MiB: keep large values outside it")


def _leaves(data: bytes) -> Iterator[bytes]:
    bits = data.translate(_BIT_OF_BYTE)
    start = 0
    while start < len(data):
        end = bits.find(_BOUNDARY, start + MIN_LEAF_BYTES, start + MAX_LEAF_BYTES)
        if end < 0:
            end = start + MAX_LEAF_BYTES
        yield data[start:end]
        start = end


def _groups(chunks: list[Chunk]) -> Iterator[tuple[Chunk, ...]]:
    """Groups end at certain ids, not positions, so an insertion changes only its own group."""
    group: list[Chunk] = []
    for chunk in chunks:
        group.append(chunk)
        if len(group) == MAX_CHILDREN or (len(group) > 1 and int(chunk.id[:2], 16) % MEAN_CHILDREN == 0):
            yield tuple(group)
            group = []
    if group:
        yield tuple(group)
