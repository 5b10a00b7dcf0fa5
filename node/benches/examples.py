#!/usr/bin/env python3
"""What a gateway request costs as a bank's examples grow. Linux only.

Each task joins the first half of one text to the second half of another with the same label, so the bank has real
words and many near neighbours. The re-ranker is off, because it would first have to embed every example.
"""

import argparse
import csv
import json
import random
import subprocess
import tempfile
import time
from collections import defaultdict
from collections.abc import Iterable, Iterator
from contextlib import closing
from http.client import HTTPConnection
from itertools import islice
from pathlib import Path

from events import QUIET, Json, cpu_seconds, daemon, import_lines, memory, quantile
from gateway import Upstream, gateway, upstream

WARM_UP_REQUESTS = 20
MAX_DRAWS = 10_000_000
IDLE_CPU_SHARE = 0.02


def distinct_tasks(table: Path) -> Iterator[Json]:
    texts: dict[str, list[list[str]]] = defaultdict(list)
    with table.open(encoding="utf-8", newline="") as file:
        for row in csv.DictReader(file):
            texts[row["category"]].append(row["text"].split())
    labels = list(texts)
    rng = random.Random(0)
    seen = set()
    for _ in range(MAX_DRAWS):
        label = rng.choice(labels)
        first, second = rng.choices(texts[label], k=2)
        text = " ".join(first[: len(first) // 2] + second[len(second) // 2 :])
        letters = "".join(filter(str.isalpha, text.lower()))
        if letters not in seen:
            seen.add(letters)
            yield {"input": text, "answer": label}
    raise SystemExit(f"{table} gives only {len(seen)} different tasks")


def await_idle(pid: int) -> None:
    """Index maintenance follows an import, and must not count towards the requests."""
    while True:
        before = cpu_seconds(pid)
        time.sleep(5)
        if cpu_seconds(pid) - before < 5 * IDLE_CPU_SHARE:
            return


def first_token_times_ms(proxy: str, tasks: Iterable[Json]) -> list[float]:
    """The times of the requests that were given examples."""
    times = []
    with closing(HTTPConnection(proxy)) as connection:
        for task in tasks:
            request = {"model": "m", "stream": True, "messages": [{"role": "user", "content": task["input"]}]}
            headers = {"Content-Type": "application/json", "Folklore-Run": f"run-{time.time_ns()}"}
            start = time.perf_counter()
            connection.request("POST", "/v1/chat/completions", json.dumps(request).encode(), headers)
            response = connection.getresponse()
            response.readline()
            milliseconds = 1000 * (time.perf_counter() - start)
            response.read()
            if response.status != 200:
                raise SystemExit(f"status {response.status} for {task['input']!r}")
            if b"| Answer: " in Upstream.latest_request:
                times.append(milliseconds)
    if not times:
        raise SystemExit("no request was given examples")
    return times


def measure(proxy: str, pids: list[int], tasks: list[Json]) -> str:
    first_token_times_ms(proxy, tasks[:WARM_UP_REQUESTS])
    measured = tasks[WARM_UP_REQUESTS:]
    before = sum(map(cpu_seconds, pids))
    times = first_token_times_ms(proxy, measured)
    cpu_ms = 1000 * (sum(map(cpu_seconds, pids)) - before) / len(measured)
    given = f"{len(times)} of {len(measured)}"
    return f"{given} | {cpu_ms:.1f} ms | {quantile(times, 0.5):.1f} ms | {quantile(times, 0.95):.1f} ms"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", type=Path)
    parser.add_argument("table", type=Path, help="a CSV file with `text` and `category`, such as Banking77's train.csv")
    parser.add_argument("--examples", type=int, nargs="+", default=[10_000, 100_000], help="[default: 10000 100000]")
    parser.add_argument("--requests", type=int, default=300, help="[default: 300]")
    options = parser.parse_args()
    program = options.program.resolve()
    tasks = distinct_tasks(options.table)
    queries = list(islice(tasks, WARM_UP_REQUESTS + options.requests))
    QUIET["FOLKLORE_RECALL_RERANK"] = "false"
    print("| examples | requests given some | CPU for a request | first token, p50 | p95 | the daemon's memory |")
    print("| --- " * 6 + "|")
    with tempfile.TemporaryDirectory() as scratch, upstream() as model:
        home = Path(scratch) / "home"
        folklore = [program, "--data", home, "--json"]
        subprocess.check_output([*folklore, "fleet", "init", "--customer-data=no", "--examples=on"], env=QUIET)
        subprocess.check_output([*folklore, "down"])
        with daemon(program, home) as pid, gateway(program, home, model) as (proxy, gateway_pid):
            stored = 0
            for size in sorted(set(options.examples)):
                import_lines(program, home, islice(tasks, size - stored))
                stored = json.loads(subprocess.check_output([*folklore, "list", "--examples", "--limit=1"]))["total"]
                await_idle(pid)
                print(f"| {stored:,} | {measure(proxy, [pid, gateway_pid], queries)} | {memory(pid)} |", flush=True)


if __name__ == "__main__":
    main()
