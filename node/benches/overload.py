#!/usr/bin/env python3
"""What is lost when many agents call their hooks while every core is busy.

Each agent sends a prompt and some tool calls through `folklore hook`, gets past an error of its own, runs
`folklore teach` and ends its turn. Each program gets a new home with default settings.

Exits with 1 if the last program loses a step, a fix or a taught lesson, or if fewer than 99 % of its agents have the
project's rule after their third call, of which the prompt is the first.
"""

import argparse
import json
import multiprocessing
import os
import random
import re
import subprocess
import sys
import tempfile
import time
from collections import Counter
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from busy import failure, fix, name, spin, success

RULE = "Check the ledger twice before any payout."
BRIEFED_BY_CALL = 3
BRIEFED_SHARE = 0.99
# The processes that keep the cores busy also end by themselves, after this time.
LOAD_SECONDS = 600
# Clients kill a hook after this time.
HOOK_TIMEOUT_SECONDS = 5
# How long the daemon may take for what is still queued when the load ends.
RECOVERY_SECONDS = 60

Json = dict[str, Any]


@dataclass
class Agent:
    """One conversation, and what its agent saw."""

    number: int
    command: list[str]
    folder: Path
    calls: int = 0
    briefed_at: int | None = None
    has_taught: bool = False
    seconds: list[float] = field(default_factory=list)
    errors: list[str] = field(default_factory=list)

    def steps(self) -> list[Json]:
        before = [success(f"cat {name(part)}.c") for part in range(3)]
        return [*before, failure(self.number), success(fix(self.number)), success("./a.out"), success("git diff")]

    def converse(self, pause: float) -> None:
        rng = random.Random(self.number)
        time.sleep(rng.uniform(0, pause))
        for event in [{"hook_event_name": "UserPromptSubmit", "prompt": "Build the payout tool"}, *self.steps()]:
            self.hook(event)
            time.sleep(rng.uniform(0.5 * pause, 1.5 * pause))
        self.teach()
        self.hook({"hook_event_name": "Stop"})

    def hook(self, event: Json) -> None:
        self.calls += 1
        place = {"session_id": str(self.number), "cwd": str(self.folder), "tool_use_id": f"call-{self.calls}"}
        start = time.perf_counter()
        reply = self.run(["hook", "claude-code"], json.dumps(event | place), HOOK_TIMEOUT_SECONDS)
        self.seconds.append(time.perf_counter() - start)
        if self.briefed_at is None and RULE in reply:
            self.briefed_at = self.calls

    def teach(self) -> None:
        word = name(self.number)
        reply = self.run(["teach", "--when", f"cannot load {word}", f"Run `make {word}` first."], "", None)
        self.has_taught = reply.startswith("learned")

    def run(self, words: list[str], text: str, timeout: float | None) -> str:
        command = [*self.command, *words]
        try:
            done = subprocess.run(command, input=text, capture_output=True, text=True, cwd=self.folder, timeout=timeout)
        except subprocess.TimeoutExpired:
            self.errors.append(f"{words[0]}: killed by its client")
            return ""
        self.errors += [f"{words[0]}: {re.sub(r'[0-9]+', 'N', line)[:140]}" for line in done.stderr.splitlines()]
        return done.stdout


@contextmanager
def daemon(command: list[str], is_detached: bool) -> Iterator[None]:
    """A hook starts the daemon detached. Linux may then schedule it apart from the agents."""
    flags = ["--detach"] if is_detached else []
    with subprocess.Popen([*command, "up", "--no-listen", "--json", *flags], stdout=subprocess.PIPE) as process:
        try:
            if not (process.stdout and process.stdout.readline()):
                raise SystemExit("the daemon did not start")
            yield
        finally:
            subprocess.run([*command, "down"], capture_output=True)


@contextmanager
def busy_cores() -> Iterator[None]:
    until = time.time() + LOAD_SECONDS
    workers = [multiprocessing.Process(target=spin, args=(until,)) for _ in range(os.cpu_count() or 1)]
    try:
        for worker in workers:
            worker.start()
        yield
    finally:
        for worker in filter(multiprocessing.Process.is_alive, workers):
            worker.terminate()
            worker.join()


def count_stored(command: list[str], agents: list[Agent]) -> tuple[int, int]:
    """The conversations that have all their steps in order, and those whose fix was learned."""
    complete = 0
    expected = {str(agent.number): [step["tool_input"]["command"] for step in agent.steps()] for agent in agents}
    for journal in (Path(command[-1]) / "hooks/runs").glob("*.jsonl"):
        entries = [json.loads(line) for line in journal.read_text().splitlines(keepends=True) if line.endswith("\n")]
        actions = [entry["step"]["action"] for entry in entries if isinstance(entry, dict) and "step" in entry]
        complete += actions == expected[entries[0]["snapshot"]["origin"]["session"]]
    lessons = subprocess.run([*command, "export", "--bank", "hooks-local"], capture_output=True, text=True).stdout
    return complete, sum(f"-l{name(agent.number)}" in lessons for agent in agents)


def await_recovery(command: list[str], agents: list[Agent]) -> tuple[int, int]:
    deadline = time.time() + RECOVERY_SECONDS
    while True:
        is_spool_empty = not any(Path(command[-1]).glob("hooks/spool*/[0-9]*"))
        stored = count_stored(command, agents)
        time.sleep(3)
        if time.time() > deadline or (is_spool_empty and count_stored(command, agents) == stored):
            return stored


def measure(program: Path, count: int, pause: float, is_detached: bool) -> bool:
    with tempfile.TemporaryDirectory() as scratch:
        home = Path(scratch).resolve() / "home"
        folder = home.with_name("project")
        (folder / ".git").mkdir(parents=True)
        command = [str(program), "--data", str(home)]
        agents = [Agent(number, command, folder) for number in range(count)]
        subprocess.run([*command, "init"], check=True, capture_output=True)
        with daemon(command, is_detached):
            subprocess.run([*command, "teach", RULE], check=True, capture_output=True, cwd=folder)
            start = time.time()
            with busy_cores(), ThreadPoolExecutor(count) as pool:
                list(pool.map(lambda agent: agent.converse(pause), agents))
            seconds = time.time() - start
            complete, fixes = await_recovery(command, agents)
            checks = json.loads(subprocess.run([*command, "doctor", "--json"], capture_output=True).stdout)["checks"]
    briefed = sum(agent.briefed_at is not None and agent.briefed_at <= BRIEFED_BY_CALL for agent in agents)
    taught = sum(agent.has_taught for agent in agents)
    times = sorted(call for agent in agents for call in agent.seconds)
    print(f"\n{program}: {count} agents, {len(times)} hook calls in {seconds:.0f} s\n")
    print(f"conversations with all steps in order: {complete}\nfixes learned: {fixes}\n`teach` succeeded: {taught}")
    print(f"briefed by call {BRIEFED_BY_CALL}: {briefed}")
    print(f"briefed at call: {Counter(agent.briefed_at for agent in agents).most_common()}")
    print(f"a hook's time: p50 {times[len(times) // 2]:.2f} s, p99 {times[len(times) * 99 // 100]:.2f} s")
    for message, number in Counter(error for agent in agents for error in agent.errors).most_common():
        print(f"{number:6} times {message}")
    for check in checks:
        if not check["ok"]:
            print(f"doctor: {check['name']}: {check['detail']}")
    return complete == fixes == taught == count and briefed >= BRIEFED_SHARE * count


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("programs", type=Path, nargs="+", help="baselines first")
    parser.add_argument("--agents", type=int, default=200, help="[default: 200]")
    parser.add_argument("--pause", type=float, default=2, help="mean seconds between an agent's calls [default: 2]")
    parser.add_argument("--foreground", action="store_true", help="run the daemon in the agents' session")
    options = parser.parse_args()
    passed = [measure(it.resolve(), options.agents, options.pause, not options.foreground) for it in options.programs]
    return int(not passed[-1])


if __name__ == "__main__":
    sys.exit(main())
