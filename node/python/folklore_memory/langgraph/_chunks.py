"""Deduplicates byte strings by content-defined chunking.

Each checkpoint repeats nearly all of the one before it, so a thread would otherwise grow with the square of its length.
"""

import hashlib
from collections.abc import Iterable, Iterator

# Bytes, or the numbers of the earlier chunks that it concatenates.
Chunk = bytes | tuple[int, ...]

MAX_VALUE_BYTES = 128 << 20
MIN_LEAF_BYTES = 64
MAX_LEAF_BYTES = 2048
MEAN_CHILDREN = 16
MAX_CHILDREN = 64

# A rolling hash is too slow in Python. Instead each byte maps to one bit, and a leaf ends before this bit pattern.
_BIT_OF_BYTE = bytes(byte & 1 for byte in hashlib.shake_128().digest(256))
_BOUNDARY = bytes([1, 1, 0, 1, 0, 0, 1, 0])


class ChunkTable:
    """Numbered chunks. A byte string is a tree of chunks, named by the number of its root."""

    def __init__(self) -> None:
        self.chunks: list[Chunk] = []
        self._numbers: dict[Chunk, int] = {}
        self._expanded_bytes: list[int] = []

    def add(self, data: bytes) -> int:
        level = [self._intern(leaf) for leaf in _leaves(data)] or [self._intern(b"")]
        while len(level) > 1:
            level = [self._intern(group) if len(group) > 1 else group[0] for group in _groups(level)]
        return level[0]

    def read(self, root: int) -> bytes:
        leaves = []
        pending = [root]
        while pending:
            chunk = self.chunks[pending.pop()]
            if isinstance(chunk, bytes):
                leaves.append(chunk)
            else:
                pending.extend(reversed(chunk))
        return b"".join(leaves)

    def append(self, chunk: Chunk) -> None:
        """Raises `ValueError` for a chunk that `read` could not expand in bounded time and memory."""
        if isinstance(chunk, bytes):
            size = max(len(chunk), MIN_LEAF_BYTES)
        elif len(chunk) > 1 and all(map(self.has, chunk)):
            size = sum(self._expanded_bytes[child] for child in chunk)
        else:
            raise ValueError("a chunk refers to missing chunks")
        if size > MAX_VALUE_BYTES:
            raise ValueError(f"a value is larger than {MAX_VALUE_BYTES >> 20} MiB")
        self._numbers[chunk] = len(self.chunks)
        self.chunks.append(chunk)
        self._expanded_bytes.append(size)

    def has(self, number: int) -> bool:
        return 0 <= number < len(self.chunks)

    def extract(self, roots: Iterable[int]) -> tuple[list[Chunk], dict[int, int]]:
        """The chunks that `roots` need, renumbered from 0, and the new number for each old one."""
        needed = set(roots)
        for number in reversed(range(len(self.chunks))):
            if number in needed and isinstance(children := self.chunks[number], tuple):
                needed.update(children)
        renumbered = {old: new for new, old in enumerate(sorted(needed))}
        kept: list[Chunk] = []
        for old in renumbered:
            chunk = self.chunks[old]
            kept.append(chunk if isinstance(chunk, bytes) else tuple(renumbered[child] for child in chunk))
        return kept, renumbered

    def _intern(self, chunk: Chunk) -> int:
        if chunk not in self._numbers:
            self.append(chunk)
        return self._numbers[chunk]


def _leaves(data: bytes) -> Iterator[bytes]:
    bits = data.translate(_BIT_OF_BYTE)
    start = 0
    while start < len(data):
        end = bits.find(_BOUNDARY, start + MIN_LEAF_BYTES, start + MAX_LEAF_BYTES)
        if end < 0:
            end = start + MAX_LEAF_BYTES
        yield data[start:end]
        start = end


def _groups(numbers: list[int]) -> Iterator[tuple[int, ...]]:
    """Groups end at numbers, not positions, so an insertion changes only its own group."""
    group: list[int] = []
    for number in numbers:
        group.append(number)
        if len(group) == MAX_CHILDREN or (len(group) > 1 and number % MEAN_CHILDREN == 0):
            yield tuple(group)
            group = []
    if group:
        yield tuple(group)
