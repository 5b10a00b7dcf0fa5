#!/usr/bin/env python3
"""What the daemon spends on the survey of `tidy`, in banks of several sizes and for one or more programs. Linux only.

All lessons belong to one project. Each program gets a copy of one home. Exits with 1 if two programs reply differently.
"""

import argparse
import random
import shutil
import statistics
import subprocess
import tempfile
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

from busy import sentence
from corrections import Client, wait_until_idle
from events import PROJECT, Json, cpu_seconds, daemon, fact, import_lines, prose

STOCK_SENTENCES = 300


def varied(number: int) -> Json:
    """One lesson in four is a fact with trigger phrases. The others are prose, and a third of those extend another."""
    if number % 4 == 0:
        return fact(number)
    lesson = prose(number) | {"tags": [f"project:{PROJECT}"]}
    if number % 4 == 3:
        lesson["content"] += f". {prose(number - 1)['content']}"
    return lesson


def repetitive(number: int) -> Json:
    """Four sentences from a fixed stock, so that a larger bank repeats each more often."""
    chosen = random.Random(number).sample(range(STOCK_SENTENCES), 4)
    return varied(number) | {"content": ". ".join(sentence(random.Random(-seed)) for seed in chosen)}


BANKS: dict[str, Callable[[int], Json]] = {"varied": varied, "repetitive": repetitive}


@dataclass
class Measurement:
    first_ms: float
    later_ms: float
    reply: Json


def fill(program: Path, home: Path, lessons: list[Json]) -> None:
    subprocess.run([program, "--data", home, "init"], check=True, capture_output=True)
    with daemon(program, home) as pid:
        import_lines(program, home, lessons)
        wait_until_idle(pid)


def measure(program: Path, home: Path, repeats: int) -> Measurement:
    with daemon(program, home) as pid:
        wait_until_idle(pid)
        client = Client(home, pid)
        cpu_ms = []
        for _ in range(1 + repeats):
            before = cpu_seconds(pid)
            reply = client.request("tidy", {"project": PROJECT})
            cpu_ms.append(1000 * (cpu_seconds(pid) - before))
    return Measurement(cpu_ms[0], statistics.median(cpu_ms[1:]), reply)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("programs", type=Path, nargs="+", help="the oldest first, because it makes the home")
    parser.add_argument("--lessons", type=int, nargs="+", default=[2_000, 20_000], help="[default: 2000 20000]")
    parser.add_argument("--repeats", type=int, default=3, help="[default: 3]")
    options = parser.parse_args()
    programs = [program.resolve() for program in options.programs]
    print("| bank | lessons | program | first after a start | later | nominated |")
    print("| --- | --- | --- | --- | --- | --- |")
    for bank, lesson in BANKS.items():
        for size in options.lessons:
            with tempfile.TemporaryDirectory() as scratch:
                original = Path(scratch) / "home"
                fill(programs[0], original, [lesson(number) for number in range(size)])
                replies = []
                for number, program in enumerate(programs):
                    home = Path(shutil.copytree(original, f"{original}-{number}"))
                    found = measure(program, home, options.repeats)
                    figures = f"{found.first_ms:.0f} ms | {found.later_ms:.0f} ms | {found.reply['backlog']['total']}"
                    print(f"| {bank} | {size} | {program.name} | {figures} |", flush=True)
                    replies.append(found.reply)
            if any(reply != replies[0] for reply in replies):
                raise SystemExit("the programs replied differently")


if __name__ == "__main__":
    main()
