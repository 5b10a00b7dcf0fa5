#!/usr/bin/env python3
"""The CPU time of finding a task's precedents among many cases, beside SQLite's FTS5 on the same cases. Linux only.

A table that is too small is filled up with tasks that join the halves of two of its own with the same answer.
Folklore's time is the daemon's for a whole HTTP request. SQLite's is for one query of the 30 best matches by BM25.
"""

import argparse
import csv
import json
import random
import re
import sqlite3
import subprocess
import tempfile
import time
from collections import defaultdict
from contextlib import closing
from http.client import HTTPConnection
from pathlib import Path

from events import QUIET, cpu_seconds, daemon, import_lines, memory

Case = tuple[str, str]
NEAREST = 30
# Words that nearly all cases have are left out of SQLite's queries too.
TEMPLATE_SHARE = 0.9


def read_cases(table: Path, count: int) -> list[Case]:
    with table.open(encoding="utf-8", newline="") as file:
        cases = [(row["input"], row["expected"]) for row in csv.DictReader(file)]
    by_answer: dict[str, list[list[str]]] = defaultdict(list)
    for task, answer in cases:
        by_answer[answer].append(task.split())
    rng = random.Random(0)
    joined = []
    for task, answer in rng.choices(cases, k=max(0, count - len(cases))):
        first, second = task.split(), rng.choice(by_answer[answer])
        joined.append((" ".join(first[: len(first) // 2] + second[len(second) // 2 :]), answer))
    return (joined + cases)[-count:]


def words(task: str) -> set[str]:
    return set(re.findall(r"\w+", task.lower()))


def sqlite_ms(cases: list[Case], tasks: list[str]) -> float:
    sample = [words(task) for task, _ in cases[:: max(1, len(cases) // 200)]]
    template = {word for word in sample[0] if sum(word in it for it in sample) >= TEMPLATE_SHARE * len(sample)}
    queries = [" OR ".join(f'"{word}"' for word in sorted(words(task) - template)) for task in tasks]
    with closing(sqlite3.connect(":memory:")) as database:
        database.execute("CREATE VIRTUAL TABLE cases USING fts5(task, answer UNINDEXED)")
        database.executemany("INSERT INTO cases VALUES (?, ?)", cases)
        database.execute("INSERT INTO cases(cases) VALUES ('optimize')")
        select = "SELECT answer FROM cases WHERE cases MATCH ? ORDER BY rank LIMIT ?"
        before = time.process_time()
        for query in filter(None, queries):
            database.execute(select, (query, NEAREST)).fetchall()
        return 1000 * (time.process_time() - before) / len(tasks)


def folklore_ms(home: Path, pid: int, tasks: list[str]) -> tuple[float, list[str]]:
    """Also returns the blocks that were given."""
    notice = json.loads((home / "daemon.json").read_text())
    headers = {"Authorization": f"Bearer {notice['token']}", "Content-Type": "application/json"}
    blocks = []
    with closing(HTTPConnection(notice["http"])) as connection:
        before = cpu_seconds(pid)
        for task in tasks:
            connection.request("POST", "/v1/context", json.dumps({"query": task, "examples_only": True}), headers)
            response = connection.getresponse()
            body = json.load(response)
            if response.status != 200:
                raise SystemExit(f"status {response.status}: {body}")
            blocks.append(body.get("text") or "")
        return 1000 * (cpu_seconds(pid) - before) / len(tasks), [block for block in blocks if block]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", type=Path)
    parser.add_argument("table", type=Path, help="a CSV file with `input` and `expected`, the oldest row first")
    parser.add_argument("--cases", type=int, default=100_000, help="[default: 100000]")
    parser.add_argument("--requests", type=int, default=100, help="[default: 100]")
    options = parser.parse_args()
    program = options.program.resolve()
    cases = read_cases(options.table, options.cases + options.requests)
    tasks = [task for task, _ in cases[options.cases :]]
    del cases[options.cases :]
    QUIET["FOLKLORE_RECALL_RERANK"] = "false"
    with tempfile.TemporaryDirectory() as scratch:
        home = Path(scratch) / "home"
        folklore = [program, "--data", home, "--json"]
        subprocess.check_output([*folklore, "fleet", "init"], env=QUIET)
        subprocess.check_output([*folklore, "down"])
        with daemon(program, home) as pid:
            began = time.perf_counter()
            import_lines(program, home, ({"input": task, "expected": answer} for task, answer in cases))
            print(f"imported {len(cases):,} cases in {time.perf_counter() - began:.0f} s; memory: {memory(pid)}")
            own_ms, blocks = folklore_ms(home, pid, tasks)
    if not blocks:
        raise SystemExit("no task was given precedents")
    tokens = [len(block) // 4 for block in blocks]
    print(f"{len(blocks)} of {len(tasks)} tasks got precedents")
    print(f"tokens of a block: {sum(tokens) // len(tokens)} on average, and at most {max(tokens)}")
    print(f"CPU time for a task: {own_ms:.1f} ms")
    print(f"the same for SQLite {sqlite3.sqlite_version}: {sqlite_ms(cases, tasks):.1f} ms")


if __name__ == "__main__":
    main()
