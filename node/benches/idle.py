#!/usr/bin/env python3
"""How often an idle daemon wakes up, for one or more programs side by side. Linux only.

A wake-up is a voluntary context switch of any of its threads. Each daemon has an empty home that was served once
before, and no peer or team.
"""

import argparse
import subprocess
import tempfile
import time
from collections import Counter
from contextlib import ExitStack
from pathlib import Path

from events import daemon

# Threads that only the start needs have ended by then.
SETTLE_SECONDS = 15


def switches(pid: int) -> Counter[str]:
    """The voluntary context switches so far, by the name of the thread without its number."""
    counts: Counter[str] = Counter()
    for thread in Path(f"/proc/{pid}/task").iterdir():
        try:
            status = dict(line.split(":", 1) for line in (thread / "status").read_text().splitlines())
        except (FileNotFoundError, ProcessLookupError):
            continue
        counts[status["Name"].strip().rstrip("-0123456789")] += int(status["voluntary_ctxt_switches"])
    return counts


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("programs", type=Path, nargs="+")
    parser.add_argument("--seconds", type=float, default=60)
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as scratch, ExitStack() as daemons:
        pids = []
        for number, program in enumerate(options.programs):
            home = Path(scratch) / str(number)
            subprocess.run([program.resolve(), "--data", home, "init"], check=True, capture_output=True)
            with daemon(program.resolve(), home):
                pass
            pids.append(daemons.enter_context(daemon(program.resolve(), home)))
        time.sleep(SETTLE_SECONDS)
        before = [switches(pid) for pid in pids]
        time.sleep(options.seconds)
        for program, pid, earlier in zip(options.programs, pids, before, strict=True):
            woken = switches(pid) - earlier
            threads = ", ".join(f"{name} {count / options.seconds:.1f}" for name, count in woken.most_common())
            print(f"{program}: {woken.total() / options.seconds:.1f} wake-ups a second ({threads})")


if __name__ == "__main__":
    main()
