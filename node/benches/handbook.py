#!/usr/bin/env python3
"""How long a project's handbook and a rule's history take, as the rules get more versions. Linux only."""

import argparse
import random
import statistics
import subprocess
import tempfile
import time
from pathlib import Path

from busy import sentence
from corrections import Client, wait_until_idle
from events import PROJECT, Json, cpu_seconds, daemon, import_lines

LINES = 8
REPEATS = 5


def text(rule: int, version: int) -> str:
    """A list in which each version rewrites one line."""
    seeds = (f"{rule} {line} {(version + line) // LINES}" for line in range(LINES))
    return "\n".join(f"- {sentence(random.Random(seed))}." for seed in seeds)


def rewrite(program: Path, home: Path, client: Client, ids: list[str], version: int) -> list[str]:
    """Writes the tag and the claim of each replacement itself, because `edit` would search for copies each time."""
    lessons = []
    for rule, old in enumerate(ids):
        tags = [f"project:{PROJECT}", "from-runs"] + ([f"supersedes:{old[:48]}"] if old else [])
        title = f"Rule {rule}"
        lessons.append(
            {"kind": "strategy", "title": title, "task": title, "content": text(rule, version), "tags": tags}
        )
    import_lines(program, home, lessons)
    listed = client.request("list/recent", {"limit": len(ids)})["lessons"]
    by_title = {lesson["title"]: lesson["id"] for lesson in listed}
    new_ids = [by_title[lesson["title"]] for lesson in lessons]
    for old, new in zip(ids, new_ids, strict=True):
        if old:
            client.request("withdraw", {"id": old, "reason": f"superseded by {new}"})
    return new_ids


def measure(client: Client, route: str, body: Json) -> str:
    """The first request, and the median of the later ones, in milliseconds."""
    wall_ms, cpu_ms = [], []
    for _ in range(1 + REPEATS):
        began, used = time.perf_counter(), cpu_seconds(client.pid)
        client.request(route, body)
        wall_ms.append(1000 * (time.perf_counter() - began))
        cpu_ms.append(1000 * (cpu_seconds(client.pid) - used))
    later = f"{statistics.median(wall_ms[1:]):.0f} ms ({statistics.median(cpu_ms[1:]):.0f} of CPU)"
    return f"{route}: first {wall_ms[0]:.0f} ms ({cpu_ms[0]:.0f} of CPU), later {later}"


def report(program: Path, home: Path, rule: str) -> None:
    with daemon(program, home) as pid:
        wait_until_idle(pid)
        client = Client(home, pid)
        print(measure(client, "handbook", {"project": PROJECT}))
        print(measure(client, "show/history", {"id": rule}))
        handbook = client.request("handbook", {"project": PROJECT})
        print(f"with {handbook['total_rules']} rules and {handbook['total_changes']} changes\n", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", type=Path)
    parser.add_argument("--rules", type=int, default=200, help="[default: 200]")
    parser.add_argument("--versions", type=int, nargs="+", default=[5, 50], help="[default: 5 50]")
    options = parser.parse_args()
    program = options.program.resolve()
    ids = [""] * options.rules
    written = 0
    with tempfile.TemporaryDirectory() as scratch:
        home = Path(scratch) / "home"
        subprocess.run([program, "--data", home, "init"], check=True, capture_output=True)
        for versions in sorted(options.versions):
            with daemon(program, home) as pid:
                client = Client(home, pid)
                for version in range(written, versions):
                    ids = rewrite(program, home, client, ids, version)
            written = versions
            report(program, home, ids[0])


if __name__ == "__main__":
    main()
