"""Runs the commands of the test suites."""

import contextlib
import os
import subprocess
import sys
import time
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]


@dataclass
class Finished:
    status: int
    # The lines of stdout and stderr, each with the seconds from the start until it arrived.
    lines: list[tuple[float, str]]
    # Includes the children that it waited for, but no detached daemon. Windows does not report it.
    cpu_seconds: float = 0.0

    @property
    def output(self) -> str:
        return "".join(line for _, line in self.lines)


def run(command: Sequence[str | Path], cwd: Path = ROOT, **variables: str) -> Finished:
    began = time.monotonic()
    with subprocess.Popen(
        command,
        cwd=cwd,
        env=os.environ | variables,
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        encoding="utf-8",
        errors="replace",
    ) as process:
        lines = [(time.monotonic() - began, line) for line in process.stdout or ()]
        cpu_seconds = wait(process)
    return Finished(process.returncode, lines, cpu_seconds)


def wait(process: subprocess.Popen[str]) -> float:
    """Wait for the process to end, and return its CPU time."""
    if sys.platform == "win32":
        process.wait()
        return 0.0
    _, status, usage = os.wait4(process.pid, 0)
    process.returncode = os.waitstatus_to_exitcode(status)
    return usage.ru_utime + usage.ru_stime


def running(program: Path) -> dict[int, str]:
    """The command line of each process that runs the program. Without /proc, none is found."""
    found = {}
    for process in Path("/proc").glob("[0-9]*"):
        # It may have ended, or be another user's.
        with contextlib.suppress(OSError):
            if program.samefile(process / "exe"):
                found[int(process.name)] = (process / "cmdline").read_text(errors="replace").replace("\0", " ")
    return found


def succeeds(*command: str) -> bool:
    try:
        return subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True).returncode == 0
    except OSError:
        return False
