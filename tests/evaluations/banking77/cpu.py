"""The CPU time of a site's processes, on Linux."""

import os
from contextlib import suppress
from pathlib import Path

from ..common.nodes import Node


def cpu_seconds(node: Node) -> dict[str, float]:
    """The time that the `daemon` and its `gateway` have used. A process that /proc does not show is left out."""
    seconds = {}
    with suppress(FileNotFoundError):
        seconds["daemon"] = _process_seconds(node.memory.request("status")["pid"])
        for child in Path("/proc/thread-self/children").read_text().split():
            arguments = Path("/proc", child, "cmdline").read_bytes().split(b"\0")
            if b"gateway" in arguments and bytes(node.home) in arguments:
                seconds["gateway"] = _process_seconds(int(child))
    return seconds


def _process_seconds(pid: int) -> float:
    fields_after_name = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    user_ticks, system_ticks = map(int, fields_after_name[11:13])
    return (user_ticks + system_ticks) / os.sysconf("SC_CLK_TCK")
