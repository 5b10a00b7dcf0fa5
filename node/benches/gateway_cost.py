#!/usr/bin/env python3
"""The CPU time and the added latency of a request, for Folklore, LiteLLM's two paths and nginx. Linux only.

Folklore is a new fleet's site whose agent has a playbook of five lessons. Its time includes the daemon and the end of
each run, whereas the others only forward. All take turns against one scripted model, so that they meet the same noise.
Exits with 1 if a request lacked the playbook, or if LiteLLM's Rust path left one to Python.
"""

import argparse
import os
import random
import tempfile
import time
from collections import defaultdict
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from pathlib import Path
from statistics import median

from back_office import BackOfficeModel, Load, Request, converse, playbook
from events import cpu_seconds, daemon
from gateway import gateway, upstream
from local_api import call
from other_proxies import litellm, nginx
from routing_desk import PLAYBOOK_RUNS, await_writer, init_site

SHORT = (300, 300)
LONG = (10_000, 50_000)
LOADS = [
    Load("5 requests, results of 300 bytes", runs=20, requests_of_run=5, result_bytes=SHORT),
    Load("the same, streamed", runs=6, requests_of_run=5, result_bytes=SHORT, is_streamed=True),
    Load("5 requests, results of 10 to 50 kB", runs=8, requests_of_run=5, result_bytes=LONG),
    Load("15 requests, results of 10 to 50 kB", runs=3, requests_of_run=15, result_bytes=LONG),
]
KEY = f"sk-{os.urandom(16).hex()}"
DIRECT = "no proxy"
RUST = "LiteLLM, Rust"
# Lets the work that follows a reply count too, such as the daemon's delayed sync.
SETTLE_SECONDS = 0.7


@dataclass
class Round:
    cpu_ms: float
    # The median of the requests after a run's first, none of which gets a new lesson.
    step_ms: float


@dataclass
class Target:
    name: str
    address: str
    pids: list[int]
    is_folklore: bool = False

    def run(self, load: Load) -> list[Request]:
        return converse(self.address, load, KEY, ends_run=self.is_folklore)

    def measure(self, load: Load) -> Round:
        briefed = BackOfficeModel.briefed_requests
        before = sum(map(cpu_seconds, self.pids))
        runs = [self.run(load) for _ in range(load.runs)]
        if self.pids:
            time.sleep(SETTLE_SECONDS)
        requests = [request for run in runs for request in run]
        cpu_ms = 1000 * (sum(map(cpu_seconds, self.pids)) - before) / len(requests)
        if self.is_folklore and BackOfficeModel.briefed_requests - briefed < len(requests):
            raise SystemExit(f"{self.name}: a request lacked the playbook")
        if self.name == RUST and any(request.served_by != "rust" for request in requests):
            raise SystemExit(f"{self.name}: Python served a request")
        return Round(cpu_ms, median(request.milliseconds for run in runs for request in run[1:]))


@contextmanager
def site(name: str, program: Path, model: str) -> Iterator[Target]:
    with tempfile.TemporaryDirectory() as scratch:
        home = Path(scratch, "home")
        init_site(program, home, model)
        with daemon(program, home) as daemon_pid, gateway(program, home, model) as (address, pid):
            target = Target(name, address, [daemon_pid, pid], is_folklore=True)
            BackOfficeModel.operations = playbook()
            for _ in range(PLAYBOOK_RUNS):
                target.run(LOADS[0])
            call(home, "jobs/retry", {"id": "attempts"})
            await_writer(home)
            BackOfficeModel.operations = []
            yield target


def take_turns(targets: list[Target], load: Load, rounds: int) -> dict[str, list[Round]]:
    """All targets get the same texts in a round. An unmeasured round warms them up."""
    for target in targets:
        target.run(load)
    results = defaultdict(list)
    for number in range(rounds):
        for target in targets:
            random.seed(f"{load.name} {number}")
            results[target.name].append(target.measure(load))
    return results


def print_table(title: str, rows: dict[str, dict[str, float]]) -> None:
    names = list(next(iter(rows.values())))
    print(f"\n| {title} | {' | '.join(names)} |\n|{' --- |' * (1 + len(names))}")
    for load, cells in rows.items():
        print(f"| {load} | {' | '.join(f'{cells[name]:.2f}' for name in names)} |")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("programs", type=Path, nargs="+")
    parser.add_argument("--litellm", type=Path, help="the `litellm` program of litellm[proxy]")
    parser.add_argument("--nginx", type=Path)
    parser.add_argument("--rounds", type=int, default=3, help="[default: 3]")
    options = parser.parse_args()
    cpu: dict[str, dict[str, float]] = {}
    latency: dict[str, dict[str, float]] = {}
    with tempfile.TemporaryDirectory() as scratch, upstream(BackOfficeModel) as model, ExitStack() as stack:
        targets = [Target(DIRECT, model, [])]
        for program in options.programs:
            name = str(program) if len(options.programs) > 1 else "Folklore"
            targets.append(stack.enter_context(site(name, program, model)))
        if options.litellm:
            for name in RUST, "LiteLLM, Python":
                proxy = litellm(options.litellm, model, KEY, Path(scratch), is_rust=name == RUST)
                targets.append(Target(name, *stack.enter_context(proxy)))
        if options.nginx:
            targets.append(Target("nginx", *stack.enter_context(nginx(options.nginx, model, Path(scratch)))))
        for load in LOADS:
            results = take_turns(targets, load, options.rounds)
            direct_ms = median(it.step_ms for it in results.pop(DIRECT))
            cpu[load.name] = {name: median(it.cpu_ms for it in rounds) for name, rounds in results.items()}
            latency[load.name] = {
                name: median(it.step_ms for it in rounds) - direct_ms for name, rounds in results.items()
            }
    print_table("CPU time for a request, ms", cpu)
    print_table("added latency of a step, ms", latency)


if __name__ == "__main__":
    main()
