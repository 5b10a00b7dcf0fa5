#!/usr/bin/env python3
"""The LangGraph checkpointer beside `SqliteSaver`: a step, a first read, and a node with many threads. Linux only.

Run it with `target/venv/bin/python`. Each daemon has one peer on loopback, which copies its threads. The two sides of
each comparison take turns, so that a change in the machine's load affects both. Exits with 1 if a target is missed.
"""

import argparse
import operator
import os
import random
import statistics
import subprocess
import sys
import tempfile
import time
import uuid
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Annotated, Any, TypedDict

from langgraph.checkpoint.sqlite import SqliteSaver
from langgraph.graph import END, START, StateGraph

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "python"))

from folklore_memory import Memory
from folklore_memory.langgraph import FolkloreSaver

BANK = "fleet"
MESSAGE_BYTES = 2500
FEW_THREADS = 100
FIRST_READS = 21
FIRST_TURNS = 101
FILLING_CLIENTS = 8
COPY_LIMIT_SECONDS = 1800

MAX_STEP_RATIO = 3
MAX_FIRST_TURN_RATIO = 2
MAX_MEMORY_MIB = 1024


class State(TypedDict):
    count: int
    messages: Annotated[list[str], operator.add]


@dataclass(frozen=True)
class Workload:
    steps: int
    # Whether each step adds a message to the state.
    grows: bool = False

    def __str__(self) -> str:
        return f"{'a message of 2.5 KB in each step' if self.grows else 'a counter'} | {self.steps:,}"

    def run(self, saver: Any, thread_id: str) -> None:
        def step(state: State) -> dict[str, object]:
            if self.grows:
                message = random.Random(state["count"]).randbytes(MESSAGE_BYTES // 2).hex()
                return {"count": state["count"] + 1, "messages": [message]}
            return {"count": state["count"] + 1}

        builder = StateGraph(State).add_node(step).add_edge(START, "step")
        builder.add_conditional_edges("step", lambda state: "step" if state["count"] < self.steps else END)
        graph: Any = builder.compile(checkpointer=saver)
        options = config(thread_id) | {"recursion_limit": self.steps + 2}
        assert graph.invoke({"count": 0}, options, durability="sync")["count"] == self.steps


@dataclass(frozen=True)
class Node:
    home: Path
    pid: int
    memory: Memory

    def peak_memory_mib(self) -> float:
        status = dict(line.split(":", 1) for line in Path(f"/proc/{self.pid}/status").read_text().splitlines())
        return int(status["VmHWM"].split()[0]) / 1024

    def listing(self) -> dict[str, Any]:
        return self.memory.request("threads/list", {"bank": BANK, "limit": 1})


def config(thread_id: str) -> Any:
    return {"configurable": {"thread_id": thread_id}}


def elapsed_ms(action: Callable[[], object]) -> float:
    began = time.perf_counter()
    action()
    return 1000 * (time.perf_counter() - began)


def disk_bytes(folder: Path) -> int:
    return int(subprocess.run(["du", "-sk", folder], capture_output=True, check=False).stdout.split()[0]) * 1024


@contextmanager
def node(program: Path, home: Path) -> Iterator[Node]:
    command = [str(program), "--data", str(home), "up", "--json"]
    with subprocess.Popen(command, stdout=subprocess.PIPE, env={"FOLKLORE_LOG": "error", **os.environ}) as process:
        try:
            if not (process.stdout and process.stdout.readline()):
                raise SystemExit("the daemon did not start")
            with Memory(home=home, bank=BANK, autostart=False, timeout=120) as memory:
                yield Node(home, process.pid, memory)
        finally:
            process.terminate()


@contextmanager
def pair(program: Path, folder: Path) -> Iterator[tuple[Node, Node]]:
    """A node and its peer."""
    folder.mkdir()
    with node(program, folder / "writer") as writer, node(program, folder / "peer") as peer:
        writer.memory.request("bank/create", {"name": BANK})
        ticket = writer.memory.request("bank/invite", {"bank": BANK})["ticket"]
        peer.memory.request("bank/join", {"ticket": ticket})
        subprocess.run([program, "--data", peer.home, "sync", "--wait"], check=True, capture_output=True)
        yield writer, peer


def wait_for_copies(writer: Node) -> None:
    deadline = time.monotonic() + COPY_LIMIT_SECONDS
    while writer.listing()["too_few_copies"]:
        if time.monotonic() > deadline:
            raise SystemExit("the peer did not get the threads")
        time.sleep(0.5)


def compare_steps(program: Path, workload: Workload, repeats: int) -> float:
    """Prints a row, and returns the ratio of the steps' times."""
    with tempfile.TemporaryDirectory() as scratch, pair(program, Path(scratch) / "nodes") as (writer, _):
        folder = Path(scratch) / "sqlite"
        folder.mkdir()
        empty_bytes = disk_bytes(writer.home)
        ours, theirs = [], []
        with SqliteSaver.from_conn_string(str(folder / "threads.db")) as sqlite:
            for thread_id in map(str, range(repeats)):
                theirs.append(elapsed_ms(partial(workload.run, sqlite, thread_id)) / workload.steps)
                ours.append(elapsed_ms(partial(workload.run, FolkloreSaver(writer.memory), thread_id)) / workload.steps)
                wait_for_copies(writer)
            our_reads, their_reads = [], []
            for _ in range(FIRST_READS):
                their_reads.append(elapsed_ms(partial(sqlite.get_tuple, config("0"))))
                our_reads.append(elapsed_ms(partial(FolkloreSaver(writer.memory).get_tuple, config("0"))))
        our_megabytes = (disk_bytes(writer.home) - empty_bytes) / repeats / 1e6
        their_megabytes = disk_bytes(folder) / repeats / 1e6
    median = statistics.median
    ratio = median(ours) / median(theirs)
    print(
        f"| {workload} | {median(ours):.1f} / {median(theirs):.1f} ms | {ratio:.1f} "
        f"| {median(our_reads):.1f} / {median(their_reads):.1f} ms | {our_megabytes:.1f} / {their_megabytes:.1f} MB |",
        flush=True,
    )
    return ratio


def fill(writer: Node, count: int) -> None:
    """Stores the entries of one real turn under `count` keys, which is much faster than running the graph for each."""
    Workload(steps=1).run(FolkloreSaver(writer.memory), "sample")
    [sample] = writer.listing()["threads"]
    found = writer.memory.request("threads/read", {"bank": BANK, "key": sample["key"], "limit": 10})
    checkpoints = found["checkpoints"][::-1]
    writes = [{"namespace": "", "checkpoint": it["id"], **batch} for it in checkpoints for batch in it.pop("writes")]

    def store(first: int) -> None:
        for number in range(first, count, FILLING_CLIENTS):
            request = {"bank": BANK, "key": f"copy-{number}", "checkpoints": checkpoints, "writes": writes}
            writer.memory.request("threads/write", request)

    with ThreadPoolExecutor(FILLING_CLIENTS) as pool:
        list(pool.map(store, range(1, FILLING_CLIENTS + 1)))
    wait_for_copies(writer)
    assert writer.listing()["total"] == count


def compare_first_turns(program: Path, count: int) -> tuple[float, float]:
    """Prints a table. Returns the ratio of a first turn's times, and the highest memory of any daemon."""
    times: dict[int, list[float]] = {FEW_THREADS: [], count: []}
    with tempfile.TemporaryDirectory() as scratch, ExitStack() as daemons:
        pairs = {size: daemons.enter_context(pair(program, Path(scratch) / str(size))) for size in times}
        for size, (writer, peer) in pairs.items():
            fill(writer, size)
            assert peer.listing()["total"] == size
        savers = {size: FolkloreSaver(writer.memory) for size, (writer, _) in pairs.items()}
        for _ in range(FIRST_TURNS):
            for size, saver in savers.items():
                times[size].append(elapsed_ms(partial(Workload(steps=1).run, saver, uuid.uuid4().hex)))
        print("\n| threads on the node | a new thread's first turn | peak memory, node / peer |\n| --- | --- | --- |")
        for size, (writer, peer) in pairs.items():
            memory = f"{writer.peak_memory_mib():.0f} / {peer.peak_memory_mib():.0f} MiB"
            print(f"| {size:,} | {statistics.median(times[size]):.1f} ms | {memory} |")
        peak_mib = max(it.peak_memory_mib() for it in pairs[count])
    return statistics.median(times[count]) / statistics.median(times[FEW_THREADS]), peak_mib


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", type=Path)
    parser.add_argument("--steps", type=int, nargs="*", default=[1_000, 10_000], help="of a graph with a small state")
    parser.add_argument("--messages", type=int, nargs="*", default=[1_000], help="steps that each add a message")
    parser.add_argument("--threads", type=int, default=100_000, help="0 skips the comparison of first turns")
    parser.add_argument("--repeats", type=int, default=3)
    options = parser.parse_args()
    program = options.program.resolve()

    missed = []
    print("Pairs are FolkloreSaver / SqliteSaver.\n")
    print("| state | steps | a step | ratio | first read | disk |\n| --- | --- | --- | --- | --- | --- |")
    for workload in [*map(Workload, options.steps), *(Workload(steps, grows=True) for steps in options.messages)]:
        if compare_steps(program, workload, options.repeats) > MAX_STEP_RATIO:
            missed.append(f"a step takes over {MAX_STEP_RATIO} times as long at {workload.steps:,} steps")
    if options.threads > FEW_THREADS:
        ratio, peak_mib = compare_first_turns(program, options.threads)
        if ratio > MAX_FIRST_TURN_RATIO:
            missed.append(f"a first turn takes {ratio:.1f} times as long as among {FEW_THREADS} threads")
        if peak_mib > MAX_MEMORY_MIB:
            missed.append(f"a daemon needs over {MAX_MEMORY_MIB} MiB")
    if missed:
        sys.exit("\n".join(missed))


if __name__ == "__main__":
    main()
