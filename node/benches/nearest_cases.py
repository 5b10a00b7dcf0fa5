#!/usr/bin/env python3
"""The plain baseline for a backtest of CSV files: the nearest older cases by BM25, found by SQLite's FTS5.

It takes the test cases and the system prompt from the output of `folklore backtest --json`. It counts how often the
nearest case's answer is right and, with `--url`, how often a model is right that reads the eight nearest cases whole.
"""

import argparse
import csv
import json
import os
import re
import sqlite3
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path
from typing import Any

Case = tuple[str, str]
NEAREST = 8
CONCURRENT_CALLS = 4


def older_cases(report: dict[str, Any], inputs: list[str], expected: str) -> list[Case]:
    """The rows that the backtest has learned from. A task of several columns is a JSON object, as it is there."""
    tested = {result["place"] for result in report["results"]}
    cases = []
    for table in map(Path, report["files"]):
        with table.open(encoding="utf-8-sig", errors="replace", newline="") as file:
            rows = csv.DictReader(file)
            for row in rows:
                if f"{table.name}, line {rows.line_num}" in tested:
                    continue
                fields = {column: row[column].strip() for column in inputs}
                task = json.dumps(fields, separators=(",", ":")) if len(inputs) > 1 else fields[inputs[0]]
                cases.append((task, row[expected].strip()))
    if len(cases) != report["cases"]["training"]:
        raise SystemExit(f"read {len(cases)} older cases, but the backtest had {report['cases']['training']}")
    return cases


def nearest_cases(cases: list[Case], tasks: list[str]) -> list[list[Case]]:
    """For each task, the nearest case comes first. Of equally near cases, that is the later row."""
    select = "SELECT task, answer FROM cases WHERE cases MATCH ? ORDER BY rank, rowid DESC LIMIT ?"
    queries = [" OR ".join(f'"{word}"' for word in sorted(set(re.findall(r"\w+", task)))) for task in tasks]
    with closing(sqlite3.connect(":memory:")) as database:
        database.execute("CREATE VIRTUAL TABLE cases USING fts5(task, answer UNINDEXED)")
        database.executemany("INSERT INTO cases VALUES (?, ?)", cases)
        return [database.execute(select, (query, NEAREST)).fetchall() if query else [] for query in queries]


def with_cases(task: str, cases: list[Case]) -> str:
    lines = [f"{earlier} -> {answer}" for earlier, answer in cases]
    return "\n".join([task, "", "Similar earlier cases with their right answers, the nearest first:", *lines])


def ask(url: str, model: str, system_prompt: str, text: str) -> str:
    messages = [{"role": "system", "content": system_prompt}, {"role": "user", "content": text}]
    body = json.dumps({"model": model, "messages": messages}).encode()
    headers = {"Content-Type": "application/json", "Authorization": f"Bearer {os.environ.get('OPENAI_API_KEY', '')}"}
    with urllib.request.urlopen(urllib.request.Request(f"{url}/chat/completions", body, headers)) as response:
        return str(json.load(response)["choices"][0]["message"]["content"])


def count_right(answers: list[str], expected: list[str]) -> int:
    return sum(one.strip().casefold() == other.casefold() for one, other in zip(answers, expected, strict=True))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("report", type=Path, help="the output of `folklore backtest --json`")
    parser.add_argument("--input", default="input", help="the task's columns, separated by commas [default: input]")
    parser.add_argument("--expected", default="expected", help="the right answer's column [default: expected]")
    parser.add_argument("--url", help="an OpenAI-compatible server, with /v1; its key is $OPENAI_API_KEY")
    options = parser.parse_args()
    report = json.loads(options.report.read_text(encoding="utf-8"))
    if options.url and not report["model"]:
        parser.error("--url needs the report of a backtest with --model")
    tasks = [result["task"] for result in report["results"]]
    expected = [result["expected"] for result in report["results"]]
    nearest = nearest_cases(older_cases(report, options.input.split(","), options.expected), tasks)

    copied = [cases[0][1] if cases else "" for cases in nearest]
    print(f"the nearest case's answer: {count_right(copied, expected)} of {len(tasks)} right")
    if not options.url:
        return
    texts = list(map(with_cases, tasks, nearest))
    with ThreadPoolExecutor(CONCURRENT_CALLS) as pool:
        answers = list(pool.map(lambda text: ask(options.url, report["model"], report["system_prompt"], text), texts))
    added_tokens = (sum(map(len, texts)) - sum(map(len, tasks))) // 4 // len(tasks)
    right = count_right(answers, expected)
    print(f"the model with {NEAREST} cases: {right} of {len(tasks)} right, with {added_tokens} tokens added to a task")


if __name__ == "__main__":
    main()
