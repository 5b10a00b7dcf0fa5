#!/usr/bin/env python3
"""The daemon's CPU seconds for finding and erasing text as a bank's examples grow. Linux only."""

import argparse
import json
import random
import string
import subprocess
import tempfile
from pathlib import Path

from events import QUIET, cpu_seconds, daemon, import_lines

from examples import await_idle


def measure(program: Path, home: Path, size: int) -> list[str]:
    folklore = [str(program), "--data", str(home), "--json"]
    rng = random.Random(0)
    words = ["".join(rng.choices(string.ascii_lowercase, k=7)) for _ in range(3_000)]
    names = [f"ticket-{number}" for number in range(101)]

    def task() -> str:
        return " ".join(rng.choices(words, k=12))

    def run(*args: str, stdin: str = "") -> None:
        subprocess.check_output([*folklore, *args], input=stdin, text=True, env=QUIET)

    def cost(pid: int, *args: str) -> str:
        """Includes the background work that follows. An earlier release refuses some of the commands."""
        before = cpu_seconds(pid)
        if code := subprocess.run([*folklore, *args], capture_output=True, env=QUIET, check=False).returncode:
            return f"exit code {code}"
        await_idle(pid)
        return f"{cpu_seconds(pid) - before:.2f}"

    run("fleet", "init", "--customer-data=no", "--examples=on")
    run("down")
    with daemon(program, home) as pid:
        import_lines(program, home, ({"input": task(), "answer": rng.choice(words[:77])} for _ in range(size)))
        for name in names:
            run("begin", task(), "--name", name)
            run("step", f"{name}@1", stdin=json.dumps({"n": 1, "action": "respond: repairs"}))
            run("end", name, "--outcome", "success")
        await_idle(pid)
        return [
            cost(pid, "list", "--examples", words[-1]),
            cost(pid, "runs", "drop", "--words", words[-1], "--dry-run"),
            cost(pid, "runs", "drop", names[0]),
            cost(pid, "runs", "drop", *names[1:]),
        ]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("programs", type=Path, nargs="+")
    parser.add_argument("--examples", type=int, nargs="+", default=[5_000, 50_000], help="[default: 5000 50000]")
    options = parser.parse_args()
    QUIET["FOLKLORE_RECALL_RERANK"] = "false"
    print("| program | examples | search by word | preview by word | drop one run | drop 100 runs |")
    print("| --- " * 6 + "|")
    for program in options.programs:
        for size in options.examples:
            with tempfile.TemporaryDirectory() as scratch:
                costs = measure(program.resolve(), Path(scratch) / "home", size)
            print(f"| {program} | {size:,} | {' | '.join(costs)} |", flush=True)


if __name__ == "__main__":
    main()
