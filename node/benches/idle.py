#!/usr/bin/env python3
"""How often the processes of a new fleet's site wake while nothing happens, for one or more programs. Linux only.

A wake-up is a voluntary context switch of any thread. Each program has one site without a gateway and one with it.
"""

import argparse
import tempfile
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

from events import daemon
from gateway import gateway, upstream
from gateway_load import Model
from local_api import await_reranker
from routing_desk import init_site

# Background tasks take some rounds after a start, the last of them after a minute.
SETTLE_SECONDS = 90
# An idle thread lasts longer than this, so each is seen before it ends.
SAMPLE_SECONDS = 1


class WakeUps:
    """Counts those of a process, including the threads that have ended."""

    def __init__(self, name: str, pid: int) -> None:
        self.name = name
        self.pid = pid
        self.by_thread: dict[str, int] = {}

    def total(self) -> int:
        for thread in Path(f"/proc/{self.pid}/task").iterdir():
            with suppress(FileNotFoundError, ProcessLookupError):
                fields = dict(line.split(":", 1) for line in (thread / "status").read_text().splitlines())
                self.by_thread[thread.name] = int(fields["voluntary_ctxt_switches"])
        return sum(self.by_thread.values())


@contextmanager
def sites(program: Path, model: str) -> Iterator[list[WakeUps]]:
    with tempfile.TemporaryDirectory() as scratch:
        lone_home = Path(scratch, "lone")
        served_home = Path(scratch, "served")
        for home in lone_home, served_home:
            init_site(program, home, model)
        with (
            daemon(program, lone_home, listens=True) as lone,
            daemon(program, served_home, listens=True) as served,
            gateway(program, served_home, model) as (_, gateway_pid),
        ):
            for home in lone_home, served_home:
                await_reranker(home)
            pids = {"daemon": lone, "daemon with a gateway": served, "gateway": gateway_pid}
            yield [WakeUps(f"{program}: {name}", pid) for name, pid in pids.items()]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("programs", type=Path, nargs="+")
    parser.add_argument("--seconds", type=int, default=240, help="of counting [default: 240]")
    options = parser.parse_args()
    with upstream(Model) as model, ExitStack() as stack:
        processes = [it for program in options.programs for it in stack.enter_context(sites(program, model))]
        time.sleep(SETTLE_SECONDS)
        start = time.monotonic()
        before = [process.total() for process in processes]
        while (seconds := time.monotonic() - start) < options.seconds:
            time.sleep(SAMPLE_SECONDS)
            after = [process.total() for process in processes]
        for process, first, last in zip(processes, before, after, strict=True):
            print(f"{process.name}: {(last - first) / seconds:.2f} wake-ups a second")


if __name__ == "__main__":
    main()
