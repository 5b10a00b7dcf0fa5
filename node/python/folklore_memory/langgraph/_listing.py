"""Lists the checkpoints of all threads, newest first, without opening the threads that are older than the result."""

import heapq
import itertools
import math
import uuid
from collections.abc import Callable, Iterable, Iterator
from typing import NamedTuple

from langgraph.checkpoint.base import CheckpointTuple

from .._memory import Memory
from ._entries import KEY_PREFIX

# A version 6 UUID counts intervals of 100 ns since 1582.
_UUID_TICKS_PER_MS = 10_000
_UUID_TICKS_BEFORE_1970 = 122_192_928_000_000_000


class ListedThread(NamedTuple):
    key: str
    # None of its checkpoints is newer.
    updated_ms: float


def listed_threads(memory: Memory) -> Iterator[ListedThread]:
    """The threads that the daemon stores, most recently written first. State logs have no time, so they lead."""
    seen = set()
    logs = memory.request("state/list", {"bank": memory.bank})["states"]
    for thread in itertools.chain((ListedThread(log["key"], math.inf) for log in logs), _pages(memory)):
        if thread.key.startswith(KEY_PREFIX) and thread.key not in seen:
            seen.add(thread.key)
            yield thread


def _pages(memory: Memory) -> Iterator[ListedThread]:
    cursor = None
    while True:
        page = memory.request("threads/list", {"bank": memory.bank, "cursor": cursor})
        yield from (ListedThread(thread["key"], thread["updated_ms"]) for thread in page["threads"])
        if not (cursor := page["next"]):
            return


class _Head:
    """A thread's next checkpoint. The one with the highest id sorts first."""

    def __init__(self, checkpoint: CheckpointTuple, rest: Iterator[CheckpointTuple]) -> None:
        self.checkpoint = checkpoint
        self.rest = rest
        self.id: str = checkpoint.config["configurable"]["checkpoint_id"]

    def __lt__(self, other: "_Head") -> bool:
        return self.id > other.id

    def created_ms(self) -> float:
        """LangGraph's ids hold their time. Any other id waits until all threads are open."""
        try:
            parsed = uuid.UUID(self.id)
        except ValueError:
            return -math.inf
        if parsed.version != 6:
            return -math.inf
        ticks = (parsed.time_low << 28) | (parsed.time_mid << 12) | (parsed.time_hi_version & 0xFFF)
        return (ticks - _UUID_TICKS_BEFORE_1970) // _UUID_TICKS_PER_MS


def newest_first(
    threads: Iterable[ListedThread], history: Callable[[str], Iterator[CheckpointTuple]]
) -> Iterator[CheckpointTuple]:
    """Merges by id, as LangGraph's own savers do. `history` lists the checkpoints for a key."""
    heads: list[_Head] = []

    def advance(checkpoints: Iterator[CheckpointTuple]) -> None:
        if checkpoint := next(checkpoints, None):
            heapq.heappush(heads, _Head(checkpoint, checkpoints))

    def take_after(time_ms: float | None) -> Iterator[CheckpointTuple]:
        while heads and (time_ms is None or heads[0].created_ms() > time_ms):
            head = heapq.heappop(heads)
            yield head.checkpoint
            advance(head.rest)

    for thread in threads:
        yield from take_after(thread.updated_ms)
        advance(history(thread.key))
    yield from take_after(None)
