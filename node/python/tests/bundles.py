"""Carries chosen records from one daemon to another, as a peer may deliver any of them first."""

import re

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


def revisions_in(items: list[Item]) -> list[bytes]:
    """The records that begin a revision: an extension of kind 8, whose payload has the part number 0."""
    return [record for record, _ in items if re.search(rb"(?s)extension claim v1\0{5}\x10.{1,3}?0100", record)]


def deliver(daemon: Daemon, items: list[Item]) -> None:
    bank = entries_of(daemon)[0]
    file = daemon.home.with_suffix(".bundle")
    file.write_bytes(encode([bank, *(part for item in items for part in item), b""]))
    assert daemon.cli("bundle", "read", str(file))["stored"] == len(items)
