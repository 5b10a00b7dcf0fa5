"""Carries chosen records from one daemon to another, as a peer may deliver any of them first."""

from tests.integrations.team.bundles import encode, entries

from daemons import Daemon

# A signed record, and its lesson's body or nothing.
Item = tuple[bytes, bytes]


def entries_of(daemon: Daemon) -> list[bytes]:
    file = daemon.home.with_suffix(".written")
    file.unlink(missing_ok=True)
    daemon.cli("bundle", "write", str(file))
    return entries(file.read_bytes())


def items_of(daemon: Daemon) -> list[Item]:
    """The default bank's records, in the order of their arrival."""
    parts = entries_of(daemon)[1:-1]
    return list(zip(parts[::2], parts[1::2], strict=True))


def deliver(daemon: Daemon, items: list[Item]) -> None:
    bank = entries_of(daemon)[0]
    file = daemon.home.with_suffix(".bundle")
    file.write_bytes(encode([bank, *(part for item in items for part in item), b""]))
    assert daemon.cli("bundle", "read", str(file))["stored"] == len(items)
