#!/usr/bin/env python3
"""Hook latency on an idle machine, and while every core and the disk are busy. Exits with 1 if a lesson was not given.

Several conversations run at once against 10,000 lessons. In each, the agent meets a known error and applies its lesson,
gets past a new error, and ends its turn. A time is that of `folklore hook`, from its start to its exit.
"""

import argparse
import itertools
import json
import multiprocessing
import os
import random
import subprocess
import sys
import tempfile
import time
from collections import defaultdict
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

LESSONS = 10_000  # half of them about an error
BUILD = "cc main.c"
PAUSE_SECONDS = (0.1, 0.5)  # between an agent's calls
KNOWN_ERROR = "known error"
# The bytes that each writer syncs at a time: a linker's output, and a package manager's small files.
WRITERS = (64 << 20, 64 << 20, 4096, 4096)


def name(number: int) -> str:
    """Error signatures ignore digits."""
    return "".join(chr(ord("k") + int(digit)) for digit in f"{number:05}")


def error(number: int) -> str:
    return f"main.c:(.text+0x1d): undefined reference to `init_{name(number)}'"


def fix(number: int) -> str:
    return f"{BUILD} -l{name(number)}"


def success(command: str) -> dict[str, Any]:
    call = {"tool_name": "Bash", "tool_input": {"command": command}}
    return call | {"hook_event_name": "PostToolUse", "tool_response": ""}


def failure(number: int) -> dict[str, Any]:
    call = {"tool_name": "Bash", "tool_input": {"command": BUILD}}
    return call | {"hook_event_name": "PostToolUseFailure", "error": f"Exit code 1\n{error(number)}"}


def sentence(rng: random.Random) -> str:
    return " ".join(name(int(rng.paretovariate(0.3)) % 50_000) for _ in range(12))


def lesson(number: int) -> dict[str, str]:
    if number < LESSONS // 2:
        title, advice = f"Link with {name(number)}", f"Run `{fix(number)}`."
        return {"kind": "pitfall", "title": title, "task": error(number), "content": advice}
    task, title, *content = map(sentence, [random.Random(number)] * 6)
    return {"kind": "strategy", "title": title, "task": task, "content": ". ".join(content)}


def spin(until: float) -> None:
    while time.time() < until:
        sum(range(10_000))


def write(until: float, path: Path, size: int) -> None:
    block = os.urandom(size)
    while time.time() < until:
        with path.open("wb", buffering=0) as file:
            file.write(block)
            os.fsync(file.fileno())
        path.unlink()


@contextmanager
def load(folder: Path, seconds: float) -> Iterator[None]:
    """A process that computes for each core, and the writers. They also end by themselves."""
    until = time.time() + seconds
    workers = [multiprocessing.Process(target=spin, args=(until,)) for _ in range(os.cpu_count() or 1)]
    for number, size in enumerate(WRITERS):
        workers.append(multiprocessing.Process(target=write, args=(until, folder / f"load-{number}", size)))
    try:
        for worker in workers:
            worker.start()
        yield
    finally:
        for worker in filter(multiprocessing.Process.is_alive, workers):
            worker.terminate()
            worker.join()


@dataclass
class Phase:
    """Conversations until a deadline, and what was measured of them."""

    command: list[str]
    folder: Path
    numbers: Iterator[int]
    deadline: float
    milliseconds: dict[str, list[float]] = field(default_factory=lambda: defaultdict(list))
    answered: list[bool] = field(default_factory=list)

    def converse(self, number: int) -> None:
        known, new, rng = number % (LESSONS // 2), LESSONS + number, random.Random(-number)
        context = ""
        for label, event in [
            ("first prompt", {"hook_event_name": "UserPromptSubmit", "prompt": sentence(rng)}),
            ("successful call", success("ls")),
            (KNOWN_ERROR, failure(known)),
            ("call that rates a lesson", success(fix(known))),
            ("new error", failure(new)),
            ("request for a lesson", success(fix(new))),
            ("end of turn", {"hook_event_name": "Stop"}),
        ]:
            time.sleep(rng.uniform(*PAUSE_SECONDS))
            if time.time() > self.deadline:
                return
            text, start = json.dumps(event | {"session_id": str(number), "cwd": str(self.folder)}), time.perf_counter()
            done = subprocess.run([*self.command, "hook", "claude-code"], input=text, capture_output=True, text=True)
            self.milliseconds[label].append(1000 * (time.perf_counter() - start))
            context += json.loads(done.stdout or "{}").get("hookSpecificOutput", {}).get("additionalContext", "")
            if label == KNOWN_ERROR:
                self.answered.append(fix(known) in context)

    def agent(self, _: int) -> None:
        while time.time() < self.deadline:
            self.converse(next(self.numbers))

    def run(self, agents: int) -> "Phase":
        with ThreadPoolExecutor(agents) as pool:
            list(pool.map(self.agent, range(agents)))
        return self

    def quantile(self, label: str, share: float) -> float:
        times = sorted(self.milliseconds[label]) or [float("nan")]
        return times[int(share * len(times))]


@contextmanager
def daemon(command: list[str], folder: Path) -> Iterator[None]:
    lessons = folder / "lessons.jsonl"
    lessons.write_text("".join(json.dumps(lesson(number)) + "\n" for number in range(LESSONS)))
    subprocess.run([*command, "init"], check=True, capture_output=True)
    with subprocess.Popen([*command, "up", "--no-listen", "--json"], stdout=subprocess.PIPE) as process:
        try:
            if not (process.stdout and process.stdout.readline()):
                raise SystemExit("the daemon did not start")
            subprocess.run([*command, "import", lessons], check=True, stdout=subprocess.DEVNULL)
            stored = json.loads(subprocess.check_output([*command, "list", "--limit", "1", "--json"]))["total"]
            if stored != LESSONS:
                raise SystemExit(f"the bank has {stored} lessons instead of {LESSONS}")
            yield
        finally:
            process.terminate()


def report(idle: Phase, busy: Phase) -> Iterator[str]:
    yield "| event | idle p50 | idle p95 | busy p50 | busy p95 | ratio of p95 |\n| --- | --- | --- | --- | --- | --- |"
    for label in list(idle.milliseconds):
        times = [phase.quantile(label, share) for phase in (idle, busy) for share in (0.5, 0.95)]
        yield f"| {label} | {' | '.join(f'{it:.0f} ms' for it in times)} | {times[3] / times[1]:.1f} |"
    for title, phase in (("idle", idle), ("busy", busy)):
        yield f"\n{title}: {phase.answered.count(False)} of {len(phase.answered)} known errors unanswered"


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary", type=Path)
    parser.add_argument("--dir", type=Path, default=Path(), help="on the disk to measure [default: the current folder]")
    parser.add_argument("--seconds", type=float, default=60, help="of each phase [default: 60]")
    parser.add_argument("--agents", type=int, default=4, help="conversations at once [default: 4]")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory(dir=options.dir) as scratch:
        folder, numbers = Path(scratch).resolve(), itertools.count()
        command = [str(options.binary.resolve()), "--data", str(folder / "home")]
        (folder / ".git").mkdir()
        with daemon(command, folder):
            idle = Phase(command, folder, numbers, time.time() + options.seconds).run(options.agents)
            with load(folder, options.seconds):
                busy = Phase(command, folder, numbers, time.time() + options.seconds).run(options.agents)
    print(*report(idle, busy), sep="\n")
    return int(not (busy.answered and all(idle.answered + busy.answered)))


if __name__ == "__main__":
    sys.exit(main())
