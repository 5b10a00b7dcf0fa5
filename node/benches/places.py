#!/usr/bin/env python3
"""The time of a gateway's requests in a bank with notes on ten hosts, and in one with notes on 1,000.

Each run names one host in its task, and so gets that host's notes with its first request. Its next call visits another.
The sites take turns against one scripted model. Exits with 1 if a request lacked its hosts' notes or had any others.
"""

import argparse
import os
import random
import re
import subprocess
import tempfile
import time
from collections import defaultdict
from collections.abc import Iterator
from contextlib import ExitStack, closing, contextmanager
from http.client import HTTPConnection
from pathlib import Path
from statistics import median

from back_office import MODEL, SYSTEM_PROMPT, TOOLS, WORDS, BackOfficeModel, prose
from events import Json, daemon
from gateway import gateway, post, upstream
from routing_desk import init_site

HOST_COUNTS = 10, 1_000
NOTE_BYTES = 2_000
MARK = re.compile(r"button-of-(\d+)")


class Browser(BackOfficeModel):
    """Remembers whose notes the latest request had."""

    noted_hosts: frozenset[int] = frozenset()

    def reply(self, request: Json, input_tokens: int) -> Json:
        Browser.noted_hosts = frozenset(map(int, MARK.findall(str(request["messages"]))))
        return super().reply(request, input_tokens)


def name_of(host: int) -> str:
    """All names have four digits, because redaction does more work on one that looks like an id."""
    return f"chandler{1000 + host}"


def address_of(host: int) -> str:
    return f"https://{name_of(host)}.example/"


def write_notes(folder: Path, hosts: int) -> None:
    for host in range(hosts):
        path = folder / name_of(host) / "orders.md"
        path.parent.mkdir(parents=True)
        path.write_text(f"# Orders\n\nOpen {address_of(host)} and press `#button-of-{host}`.\n\n{prose(NOTE_BYTES)}\n")


@contextmanager
def site(program: Path, model: str, hosts: int) -> Iterator[HTTPConnection]:
    with tempfile.TemporaryDirectory() as scratch:
        home, notes = Path(scratch, "home"), Path(scratch, "notes")
        init_site(program, home, model)
        write_notes(notes, hosts)
        with daemon(program, home), gateway(program, home, model) as (address, _):
            command = [str(program), "--data", str(home), "import", "--format", "site-notes", str(notes)]
            subprocess.run(command, check=True, capture_output=True)
            with closing(HTTPConnection(address)) as connection:
                yield connection


def timed_request(connection: HTTPConnection, run: str, messages: list[Json], expected_hosts: set[int]) -> float:
    body = {"model": MODEL, "max_tokens": 99, "system": SYSTEM_PROMPT, "tools": TOOLS, "messages": messages}
    start = time.perf_counter()
    post(connection, "/v1/messages", body, {"Folklore-Run": run})
    milliseconds = 1000 * (time.perf_counter() - start)
    if Browser.noted_hosts != expected_hosts:
        raise SystemExit(f"a request had the notes of {set(Browser.noted_hosts)}, not of {expected_hosts}")
    return milliseconds


def timed_run(connection: HTTPConnection, hosts: int) -> dict[str, float]:
    named, visited = random.sample(range(hosts), 2)
    run = os.urandom(8).hex()
    task = f"Look up the {' '.join(random.sample(WORDS, 3))} at {address_of(named)}."
    call = {"type": "tool_use", "id": run, "name": "read_page", "input": {"url": address_of(visited)}}
    messages: list[Json] = [
        {"role": "user", "content": task},
        {"role": "assistant", "content": [call]},
        {"role": "user", "content": [{"type": "tool_result", "tool_use_id": run, "content": prose(300)}]},
    ]
    return {
        "a first request": timed_request(connection, run, messages[:1], {named}),
        "a step that reaches a host": timed_request(connection, run, messages, {named, visited}),
    }


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", type=Path)
    parser.add_argument("--runs", type=int, default=200, help="[default: 200]")
    options = parser.parse_args()
    times: dict[str, dict[int, list[float]]] = defaultdict(lambda: defaultdict(list))
    with upstream(Browser) as model, ExitStack() as stack:
        sites = {hosts: stack.enter_context(site(options.program, model, hosts)) for hosts in HOST_COUNTS}
        for _ in range(options.runs):
            for hosts, connection in sites.items():
                for request, milliseconds in timed_run(connection, hosts).items():
                    times[request][hosts].append(milliseconds)
    print(f"| median, ms | {' | '.join(f'{hosts:,} hosts' for hosts in HOST_COUNTS)} |\n| --- | --- | --- |")
    for request, columns in times.items():
        print(f"| {request} | {' | '.join(f'{median(column):.1f}' for column in columns.values())} |")


if __name__ == "__main__":
    main()
