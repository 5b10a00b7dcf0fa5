"""Carries chosen records from one daemon to another, as a peer may deliver any of them first."""

import io

import blake3
import zstandard

from daemons import Daemon

HEADER = b"folklore bundle 1\n"
CHECKSUM_BYTES = 32

# A signed record, and its lesson's body or nothing.
Item = tuple[bytes, bytes]


def entries_of(daemon: Daemon) -> list[bytes]:
    file = daemon.home.with_suffix(".written")
    file.unlink(missing_ok=True)
    daemon.cli("bundle", "write", str(file))
    frame = file.read_bytes().removeprefix(HEADER)[:-CHECKSUM_BYTES]
    content = io.BytesIO(zstandard.ZstdDecompressor().decompressobj().decompress(frame))
    entries = []
    while length := content.read(4):
        entries.append(content.read(int.from_bytes(length, "little")))
    return entries


def items_of(daemon: Daemon) -> list[Item]:
    """The default bank's records, in the order of their arrival."""
    entries = entries_of(daemon)[1:-1]
    return list(zip(entries[::2], entries[1::2], strict=True))


def deliver(daemon: Daemon, items: list[Item]) -> None:
    bank = entries_of(daemon)[0]
    entries = [bank, *(entry for item in items for entry in item), b""]
    data = HEADER + zstandard.compress(b"".join(len(entry).to_bytes(4, "little") + entry for entry in entries))
    file = daemon.home.with_suffix(".bundle")
    file.write_bytes(data + blake3.blake3(data).digest())
    assert daemon.cli("bundle", "read", str(file))["stored"] == len(items)
