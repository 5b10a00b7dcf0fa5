"""Reads the threads that an older client keeps in state logs, and copies such a log into its thread at the first write.

The log stays, for clients that are not upgraded yet. What they add is copied at the next read, as a fork if
the thread has gone on without them.
"""

import logging
from collections.abc import Iterator
from dataclasses import replace

from .._errors import RefusedError
from . import _state_log
from ._entries import NO_WRITER, Address, CheckpointEntry, CheckpointHeader, Entry, Saved, WritesEntry
from ._thread import MAX_PAGE_CHECKPOINTS, Fence, Query, Reading, Thread

# A checkpoint whose body is the version of the log that has been copied. LangGraph allows no "|" in a node's name.
MARKER = Address("|state-log", "imported")
_ANY_CHECKPOINT = Query(refresh=False, with_values=False, first_page=1)

logger = logging.getLogger("folklore_memory")


def read(thread: Thread, query: Query, *, will_write: bool = False) -> Reading:
    """Like `Thread.read`, with what the thread's state log has."""
    reading = thread.read(query)
    if not reading.has_state_log:
        return reading
    # An import could take the place of lost turns, and so hide their loss.
    if reading.lost != "latest" and (query.refresh or thread.imported_version is None):
        reading = _read_with_log(thread, query, reading, will_write)
    return replace(reading, checkpoints=(saved for saved in reading.checkpoints if saved.header.address != MARKER))


def prepare_write(thread: Thread) -> None:
    """For a write that does not follow a read with `will_write`."""
    if thread.may_have_state_log and thread.imported_version is None:
        read(thread, _ANY_CHECKPOINT, will_write=True)


def _read_with_log(thread: Thread, query: Query, reading: Reading, will_write: bool) -> Reading:
    thread.imported_version = thread.imported_version or _marked_version(thread)
    is_begun = bool(thread.imported_version or next(thread.read(_ANY_CHECKPOINT).checkpoints, None))
    try:
        log = thread.request("state/read", version=thread.imported_version)
        if log["entries"] and not log["from_start"]:
            log = thread.request("state/read")
        history = _state_log.decode(thread.key, log["entries"], thread.cipher)
        if not history:
            return reading
        if not is_begun and not will_write:
            # The reader may have no right to write, and a write that names the bank would share a local thread.
            return _select(history, query, reading)
        _copy(thread, history, log["version"])
    except RefusedError as error:
        if not is_begun:
            raise
        logger.warning("thread %s may lack steps that an older client has saved: %s", thread, error)
        return reading
    thread.imported_version = log["version"]
    return thread.read(replace(query, refresh=False))


def _marked_version(thread: Thread) -> str | None:
    marker = next(thread.read(Query(MARKER.namespace, refresh=False, first_page=1)).checkpoints, None)
    return marker.header.body[1].decode() if marker else None


def _copy(thread: Thread, history: list[Saved], version: str) -> None:
    reading = thread.read(Query(refresh=False, with_values=False, first_page=MAX_PAGE_CHECKPOINTS))
    if not reading.has_state_log:
        # The thread has just been deleted.
        return
    present = {saved.header.address: saved for saved in reading.checkpoints}
    continued = _continued_namespaces(present, history)
    entries: list[Entry] = []
    for saved in history:
        if copy := present.get(saved.header.address):
            entries.extend(batch for batch in saved.batches if not _has_batch(copy, batch))
        else:
            is_fork = saved.header.address.namespace in continued
            entries.extend([saved.checkpoint._replace(is_fork=is_fork), *saved.batches])
    body = ("version", version.encode())
    marker = CheckpointHeader(history[0].header.thread_id, MARKER, None, NO_WRITER, [], body, ("", b""), [])
    entries.append(CheckpointEntry(marker, list))
    thread.write(entries, Fence(reading.generation))
    if any(isinstance(entry, CheckpointEntry) and entry.is_fork for entry in entries):
        logger.warning(
            "an older client has continued thread %s without its newer turns: "
            "its steps are kept as a fork, which forks() lists; upgrade that client",
            thread,
        )


def _continued_namespaces(present: dict[Address, Saved], history: list[Saved]) -> set[str]:
    """The namespaces whose latest checkpoint did not come from the log. `present` is newest first."""
    logged = {saved.header.address for saved in history}
    latest = {address.namespace: saved.header for address, saved in reversed(present.items())}
    unlogged = [header for header in latest.values() if header.address not in logged]
    # The older client may have pruned all that was copied. Only a checkpoint's writer then shows that it is no copy.
    overlapping = {address.namespace for address in logged.intersection(present)}
    return {
        header.address.namespace
        for header in unlogged
        if header.writer != NO_WRITER or header.address.namespace in overlapping
    }


def _has_batch(saved: Saved, batch: WritesEntry) -> bool:
    return any(other.header == batch.header and other.values() == batch.values() for other in saved.batches)


def _select(history: list[Saved], query: Query, reading: Reading) -> Reading:
    """Answers the query from the log, as the daemon would from a copy."""
    own = [saved.header for saved in reversed(history) if saved.header.address.namespace == (query.namespace or "")]
    parents = {header.parent_id for header in own}
    tips = [header.address.id for header in own if header.address.id not in parents]
    latest = own[0].address.id if own else None
    return replace(reading, latest=latest, tips=tips, checkpoints=_matches(history, query, latest))


def _matches(history: list[Saved], query: Query, latest: str | None) -> Iterator[Saved]:
    ids = [saved.header.address.id for saved in history]
    if query.before in ids:
        history = history[: ids.index(query.before)]
    elif query.before:
        history = [saved for saved in history if saved.header.address.id < query.before]
    wanted_id = (query.id or latest) if query.ancestors else query.id
    for saved in reversed(history):
        header = saved.header
        if query.namespace in (None, header.address.namespace) and wanted_id in (None, header.address.id):
            yield saved
            if query.ancestors:
                if header.parent_id is None:
                    return
                wanted_id = header.parent_id
