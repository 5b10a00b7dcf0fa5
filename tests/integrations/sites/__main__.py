"""Daemons in three sites must give the same advice after partitions and crashes, and fail a LangGraph agent over."""

import argparse
import importlib.util
import json
import os
import shutil
import signal
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path

from ..fleet.network import Network
from .audit import Audit, Figure, queries
from .daemon import BANK, Daemon, settle
from .failover import fail_over_twice
from .workload import Workload

SITES = "abc"
RELEASED_ONE_IN = 5
CRASHES_PER_ROUND = 3
TIME_LIMIT_SECONDS = 1200
TOOLS = ["ip", "nft", "sysctl"]


def amend(workload: Workload, is_first_round: bool) -> None:
    """Some writers are killed as soon as they have acknowledged a write."""
    crash_points = workload.random.sample(range(len(workload.topics)), CRASHES_PER_ROUND)
    is_crash_due = False
    for number, topic in enumerate(workload.topics):
        is_crash_due |= number in crash_points
        writer = workload.amend(topic, is_first_round)
        if writer and is_crash_due:
            writer.crash()
            is_crash_due = False


def amend_while_apart(network: Network, nodes: list[Daemon], workload: Workload) -> None:
    network.partition("a", ["b", "c"])
    network.partition("b", ["c"])
    amend(workload, is_first_round=True)
    workload.pin()
    for site in SITES:
        settle(f"site {site} has its own amendments", [node for node in nodes if node.site == site])
    assert len({node.root() for node in nodes}) == len(SITES), "the sites are not apart"
    workload.owner.kill()
    amend(workload, is_first_round=False)

    members = [node for node in nodes if node is not workload.owner]
    network.heal()
    workload.random.choice(members).crash()
    settle("the sites heal without the owner", members)
    workload.owner.start()


def audit_fleet(
    workload: Workload, nodes: list[Daemon], released: list[Daemon], readers: list[Daemon], log: Path
) -> Audit:
    audit = Audit(workload)
    for node in nodes:
        audit.check_store(node, "released node" if node in released else "node")
    current = [node for node in nodes if node not in released]
    with ThreadPoolExecutor(os.cpu_count()) as pool, log.open("w") as file:
        for query in queries(workload):
            answers = list(pool.map(query.ask, current + readers))
            audit.check_answers(query, answers[: len(current)], answers[len(current) :])
            nodes_by_answer: dict[str, list[str]] = {}
            for node, answer in zip(current + readers, answers, strict=True):
                nodes_by_answer.setdefault(answer, []).append(node.name)
            print(json.dumps({"kind": query.kind(), "project": query.project, "answers": nodes_by_answer}), file=file)
    return audit


def run(options: argparse.Namespace, network: Network, scratch: Path) -> list[Figure]:
    for site in SITES:
        network.add_host(site)
    released_numbers = range(1, options.nodes, RELEASED_ONE_IN) if options.released else range(0)

    def daemon(number: int) -> Daemon:
        program = options.released if number in released_numbers else options.program
        return Daemon(network, SITES[number % len(SITES)], number, program.resolve(), scratch)

    nodes = [daemon(number) for number in range(options.nodes)]
    released = [nodes[number] for number in released_numbers]
    owner, *members = nodes
    owner.start()
    owner.call("bank/create", name=BANK)
    owner.call("bank/use", bank=BANK)
    for member in members:
        member.join(owner)
    settle(f"{len(nodes)} nodes have joined, {len(released)} of them released", nodes)
    if options.only_failover:
        return fail_over_twice(network, nodes, released)

    workload = Workload(owner, members, released, options.seed)
    workload.teach()
    settle(f"all have {len(workload.topics)} lessons", nodes)
    # These query-only members cache the first version of each lesson.
    readers = [daemon(options.nodes + 1 + number) for number in range(len(SITES))]
    for reader in readers:
        reader.join(owner, query_only=True)
        reader.call("sync", wait=True)
        for query in queries(workload):
            query.ask(reader)
    settle("the query-only members have joined", nodes)
    amend_while_apart(network, nodes, workload)
    readers.append(daemon(options.nodes + 1 + len(SITES)))
    readers[-1].join(owner, query_only=True)
    fresh = daemon(options.nodes)
    fresh.join(owner)
    nodes.append(fresh)
    settle("the owner and a fresh node have the same records as the others", nodes)
    for reader in readers:
        reader.call("sync", wait=True)
    audit = audit_fleet(workload, nodes, released, readers, scratch / "answers.jsonl")
    for reader in readers:
        reader.kill()
    print(f"{len(audit.texts)} texts were taught", flush=True)
    return audit.figures() + fail_over_twice(network, nodes, released)


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="python -m tests.integrations.sites", description=__doc__)
    parser.add_argument("program", type=Path)
    parser.add_argument("--nodes", type=int, default=30, help="at least 6 (default: 30)")
    parser.add_argument("--released", type=Path, help="a release from 0.1.0 on, which every fifth node runs")
    parser.add_argument("--seed", type=int, default=1, help="chooses the texts, their writers and the crashes")
    parser.add_argument("--only-failover", action="store_true", help="skip the lessons")
    options = parser.parse_args()
    if not importlib.util.find_spec("langgraph"):
        parser.error("the agent needs LangGraph: use target/venv/bin/python, which `tests/run --setup` installs")
    if options.nodes < 2 * len(SITES):
        parser.error("each of the three sites needs two nodes")
    if os.geteuid() != 0 or not all(map(shutil.which, TOOLS)):
        parser.error("run this as root, with iproute2, nftables and procps installed")
    return options


def main() -> None:
    options = parse_options()
    for stop in (signal.SIGALRM, signal.SIGHUP, signal.SIGTERM):
        signal.signal(stop, lambda number, _: sys.exit(f"stopped by {signal.Signals(number).name}"))
    signal.alarm(TIME_LIMIT_SECONDS)
    began = time.monotonic()
    scratch = Path(tempfile.mkdtemp(prefix="folklore-sites-"))
    print(f"homes, logs and answers.jsonl are in {scratch}, and are kept after a failure", flush=True)
    with ExitStack() as cleanup:
        figures = run(options, Network(cleanup, scratch / "hosts"), scratch)
    print(f"\nthe run took {time.monotonic() - began:.0f} s")
    print(*figures, sep="\n")
    if not all(figure.passed() for figure in figures):
        sys.exit("failed")
    shutil.rmtree(scratch)
    print("passed")


if __name__ == "__main__":
    main()
