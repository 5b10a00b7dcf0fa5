#!/usr/bin/env python3
"""The CPU time of short requests and of long runs, for one or more programs and for LiteLLM's proxy. Linux only.

Each program has the site of `gateway_load.py --rules 5 --playbook`. They take turns, so that all meet the same noise.
Exits with 1 if a request lacked a rule or a line of the playbook.
"""

import argparse
import tempfile
from collections import defaultdict
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from pathlib import Path

from events import cpu_seconds, daemon
from gateway import gateway, upstream
from gateway_load import WARM_UP_RUNS, Model, Proxy, RoutingModel, Workload, litellm
from local_api import await_reranker
from routing_desk import RoutingDesk, await_writer, init_site

RULES = 5
ROUNDS = 5


@dataclass(frozen=True)
class Batch:
    runs: int
    requests_of_run: int


SHORT = Batch(runs=60, requests_of_run=3)
MEDIUM = Batch(runs=10, requests_of_run=50)
LONG = Batch(runs=1, requests_of_run=500)


@dataclass
class Target:
    proxy: Proxy
    # LiteLLM has none.
    home: Path | None = None

    def cpu_ms(self, batch: Batch) -> float:
        """The mean for a request, with all the work that follows from the runs."""
        Model.tool_calls = batch.requests_of_run - 1
        before = sum(map(cpu_seconds, self.proxy.pids))
        requests = [request for run in self.proxy.play(batch.runs, agents=1) for request in run]
        if self.home:
            await_writer(self.home)
            if not all(request.is_briefed for request in requests):
                raise SystemExit(f"{self.proxy.name}: a request lacked its lessons")
        return 1000 * (sum(map(cpu_seconds, self.proxy.pids)) - before) / len(requests)


@contextmanager
def site(program: Path, model: str, desk: RoutingDesk, work: Workload) -> Iterator[Target]:
    with tempfile.TemporaryDirectory() as scratch:
        home = Path(scratch, "home")
        init_site(program, home, model)
        with daemon(program, home) as daemon_pid, gateway(program, home, model) as (address, pid):
            await_reranker(home)
            proxy = Proxy(str(program), address, [daemon_pid, pid], work, takes_grades=True)
            desk.teach(program, home, proxy.converse)
            yield Target(proxy, home)


def take_turns(targets: list[Target], batches: list[Batch]) -> dict[tuple[str, Batch], float]:
    """Prints each round, and returns the means."""
    means: dict[tuple[str, Batch], float] = defaultdict(float)
    for _ in range(ROUNDS):
        for batch in batches:
            times = {target.proxy.name: target.cpu_ms(batch) for target in targets}
            cells = ", ".join(f"{name} {ms:.2f} ms" for name, ms in times.items())
            print(f"{batch.runs} x {batch.requests_of_run} requests: {cells}", flush=True)
            for name, ms in times.items():
                means[name, batch] += ms / ROUNDS
    return means


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("data", type=Path, help="the folder with Banking77's train.csv and test.csv")
    parser.add_argument("programs", type=Path, nargs="+")
    parser.add_argument("--litellm", type=Path, required=True, help="the `litellm` program of litellm[proxy]")
    options = parser.parse_args()
    Model.tool_calls = SHORT.requests_of_run - 1
    desk = RoutingModel.desk = RoutingDesk(options.data, RULES, has_playbook=True)
    work = Workload(list(desk.expected), desk.system_prompt, desk.grade)
    with tempfile.TemporaryDirectory() as scratch, upstream(RoutingModel) as model, ExitStack() as stack:
        address, pid = stack.enter_context(litellm(options.litellm, model, Path(scratch)))
        peer = Target(Proxy("LiteLLM", address, [pid], work, takes_grades=False))
        sites = [stack.enter_context(site(program, model, desk, work)) for program in options.programs]
        for target in [peer, *sites]:
            target.proxy.play(WARM_UP_RUNS, agents=1)
        means = take_turns([peer, *sites], [SHORT]) | take_turns(sites, [MEDIUM, LONG])
    peer_ms = means[peer.proxy.name, SHORT]
    print(f"\nLiteLLM: {peer_ms:.2f} ms for a short request")
    for name in (target.proxy.name for target in sites):
        short, medium, long = (means[name, batch] for batch in (SHORT, MEDIUM, LONG))
        print(f"{name}: {short:.2f} ms for a short request, {short / peer_ms:.2f} times LiteLLM's")
        print(f"{name}: {long:.2f} ms for a step of 500, {medium:.2f} ms for one of 50: {long / medium:.2f} times")


if __name__ == "__main__":
    main()
