"""A thread's checkpoints and pending writes, in memory and still serialized."""

from collections.abc import Iterable, Iterator

from ._chunks import ChunkTable
from ._entries import Address, Entry, StoredCheckpoint, StoredWrite, Value

Serialized = tuple[str, bytes]


class History:
    def __init__(self) -> None:
        self.table = ChunkTable()
        # In the order of writing. LangGraph's ids follow the clock, which may be behind at the next site.
        self.checkpoints: dict[Address, StoredCheckpoint] = {}
        # The newest checkpoint of each namespace.
        self.latest: dict[str, Address] = {}
        self._writes: dict[Address, dict[tuple[str, int], StoredWrite]] = {}

    def store(self, serialized: Serialized) -> Value:
        type_tag, data = serialized
        return Value(type_tag, self.table.add(bytes(data)))

    def load(self, value: Value) -> Serialized:
        return value.type, self.table.read(value.root)

    def apply(self, entry: Entry) -> None:
        for chunk in entry.chunks:
            self.table.append(chunk)
        self.add(entry.checkpoints, entry.writes)

    def add(self, checkpoints: list[StoredCheckpoint], writes: list[StoredWrite]) -> None:
        if not all(self.table.has(value.root) for value in _values(checkpoints, writes)):
            raise ValueError("a value is missing")
        for checkpoint in checkpoints:
            address = checkpoint.address
            if address not in self.checkpoints:
                self.latest[address.namespace] = address
            self.checkpoints[address] = checkpoint
        for write in writes:
            of_checkpoint = self._writes.setdefault(write.address, {})
            key = (write.task_id, write.position)
            # As in LangGraph's own savers, a task's first result stands, but its latest error or interrupt.
            if write.position < 0 or key not in of_checkpoint:
                of_checkpoint[key] = write

    def writes(self, address: Address) -> list[StoredWrite]:
        """In the order in which LangGraph applies them."""
        writes = self._writes.get(address, {}).values()
        return sorted(writes, key=lambda write: (write.task_path, write.task_id, write.position))

    def before(self, checkpoint_id: str | None) -> list[StoredCheckpoint]:
        """All checkpoints, or those before the given one, oldest first."""
        checkpoints = list(self.checkpoints.values())
        for position, checkpoint in enumerate(checkpoints):
            if checkpoint.address.id == checkpoint_id:
                return checkpoints[:position]
        return [it for it in checkpoints if not checkpoint_id or it.address.id < checkpoint_id]

    def ancestors(self, checkpoint: StoredCheckpoint) -> Iterator[StoredCheckpoint]:
        """Nearest first. Ends even if a peer has written a cycle."""
        seen = {checkpoint.address}
        while (parent := checkpoint.parent) and parent in self.checkpoints and parent not in seen:
            seen.add(parent)
            checkpoint = self.checkpoints[parent]
            yield checkpoint

    def snapshot(self, thread_id: str, without: Iterable[Address] = ()) -> Entry:
        """The whole history as one entry."""
        dropped = set(without)
        checkpoints = [it for it in self.checkpoints.values() if it.address not in dropped]
        writes = [write for address in self._writes if address not in dropped for write in self.writes(address)]
        chunks, numbers = self.table.extract(value.root for value in _values(checkpoints, writes))

        def renumber(value: Value) -> Value:
            return Value(value.type, numbers[value.root])

        entry = Entry(thread_id, chunks, [], [write._replace(value=renumber(write.value)) for write in writes])
        for old in checkpoints:
            channels = {name: renumber(value) for name, value in old.channels.items()}
            new = old._replace(body=renumber(old.body), metadata=renumber(old.metadata), channels=channels)
            entry.checkpoints.append(new)
        return entry


def _values(checkpoints: list[StoredCheckpoint], writes: list[StoredWrite]) -> Iterator[Value]:
    for checkpoint in checkpoints:
        yield from (checkpoint.body, checkpoint.metadata, *checkpoint.channels.values())
    yield from (write.value for write in writes)
