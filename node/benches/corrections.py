#!/usr/bin/env python3
"""What the daemon spends on a corrected run, in banks of several sizes and for one or more programs. Linux only.

A quarter of the lessons are facts of the runs' project, and the rest are prose. A scripted model adds one lesson for
each correction. Each program gets a copy of one home. Exits with 1 if a job fails or a lesson is missing.
"""

import argparse
import json
import shutil
import statistics
import subprocess
import tempfile
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import partial
from http.client import HTTPConnection
from http.server import BaseHTTPRequestHandler, HTTPServer
from itertools import count
from pathlib import Path

from busy import name
from events import PROJECT, Json, cpu_seconds, daemon, fact, import_lines, prose

QUOTE = "The expected answer is"
POLL_SECONDS = 0.05
# The daemon counts as idle once it uses less CPU time than this in a second.
IDLE_CPU_SECONDS = 0.01


class Model(BaseHTTPRequestHandler):
    numbers = count()

    def do_POST(self) -> None:
        self.rfile.read(int(self.headers["Content-Length"]))
        subject = f"{name(next(self.numbers))} ratio"
        text = f"Give the {subject} as a fraction."
        operation = {"quote": QUOTE, "action": "add", "kind": "convention", "text": text, "when": [subject]}
        message = {"role": "assistant", "content": json.dumps({"operations": [operation]})}
        self.send_response(200)
        self.end_headers()
        self.wfile.write(json.dumps({"choices": [{"finish_reason": "stop", "message": message}]}).encode())

    def log_message(self, *_: object, **__: object) -> None:
        """Keeps the output to the table."""


@contextmanager
def model() -> Iterator[str]:
    """Serves the model, and gives its URL."""
    with HTTPServer(("127.0.0.1", 0), Model) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield f"http://127.0.0.1:{server.server_port}"
        server.shutdown()


def wait_until_idle(pid: int) -> None:
    before = -1.0
    while (now := cpu_seconds(pid)) - before >= IDLE_CPU_SECONDS:
        before = now
        time.sleep(1)


class Client:
    def __init__(self, home: Path, pid: int) -> None:
        self.notice = json.loads((home / "daemon.json").read_text())
        self.pid = pid

    def request(self, route: str, body: Json | None = None) -> Json:
        connection = HTTPConnection(self.notice["http"])
        headers = {"Authorization": f"Bearer {self.notice['token']}", "Content-Type": "application/json"}
        connection.request("POST" if body else "GET", f"/v1/{route}", json.dumps(body) if body else None, headers)
        response = connection.getresponse()
        reply: Json = json.loads(response.read())
        connection.close()
        if response.status != 200:
            raise SystemExit(f"{route}: status {response.status}: {reply}")
        return reply

    def run(self, number: int) -> None:
        """Records a failed run with its correction."""
        task = f"What is the {name(number)} ratio of the fund?"
        run = self.request("begin", {"name": f"run-{number}", "task": task, "tags": [f"project:{PROJECT}"]})["run"]
        self.request("step", {"run": run, "n": 1, "action": "respond: 7.00"})
        self.request("end", {"run": run, "outcome": "failure", "correction": f"{QUOTE} 0.07."})

    def amend(self, number: int) -> None:
        """Gives an ended run another label and a second correction."""
        self.request("end", {"run": f"run-{number}", "outcome": "partial", "correction": f"{QUOTE} 0.070."})

    def cpu_ms(self, action: Callable[[], None]) -> float:
        """The daemon's CPU time until the model's answer is committed."""
        before = cpu_seconds(self.pid)
        action()
        while True:
            time.sleep(POLL_SECONDS)
            jobs = self.request("jobs")
            if jobs["failed"]:
                raise SystemExit(f"a job failed: {jobs}")
            if not jobs["waiting"]:
                return 1000 * (cpu_seconds(self.pid) - before)


def count_lessons(program: Path, home: Path) -> int:
    listing = subprocess.check_output([program, "--data", home, "list", "--limit", "1", "--json"])
    return int(json.loads(listing)["total"])


def fill(program: Path, home: Path, lessons: int, url: str) -> None:
    subprocess.run([program, "--data", home, "init"], check=True, capture_output=True)
    with daemon(program, home) as pid:
        import_lines(program, home, [*map(fact, range(lessons // 4)), *map(prose, range(lessons - lessons // 4))])
        wait_until_idle(pid)
    (home / "folklore.toml").write_text(f"[induction]\nprovider = 'openai'\nmodel = 'm'\nurl = '{url}'\n")


def measure(program: Path, home: Path, runs: int) -> list[float]:
    """The medians for a run and for an amendment, and the time of the first amendment after a restart."""
    with daemon(program, home) as pid:
        before = count_lessons(program, home)
        wait_until_idle(pid)
        client = Client(home, pid)
        corrected = [client.cpu_ms(partial(client.run, number)) for number in range(runs + 1)]
        amended = [client.cpu_ms(partial(client.amend, number)) for number in range(runs)]
    with daemon(program, home) as pid:
        wait_until_idle(pid)
        client = Client(home, pid)
        restarted = client.cpu_ms(partial(client.amend, runs))
        # Each amendment withdraws one lesson and adds one.
        added = count_lessons(program, home) - before
        if added != runs + 1:
            raise SystemExit(f"{runs + 1} runs left {added} lessons")
    return [statistics.median(corrected), statistics.median(amended), restarted]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("programs", type=Path, nargs="+", help="the oldest first, because it makes the home")
    parser.add_argument("--lessons", type=int, nargs="+", default=[2_000, 20_000], help="[default: 2000 20000]")
    parser.add_argument("--runs", type=int, default=20, help="[default: 20]")
    options = parser.parse_args()
    programs = [program.resolve() for program in options.programs]
    print("| program | lessons | a run with a correction | an amendment | the first amendment after a start |")
    print("| --- | --- | --- | --- | --- |")
    with model() as url, tempfile.TemporaryDirectory() as scratch:
        for lessons in options.lessons:
            original = Path(scratch) / str(lessons)
            fill(programs[0], original, lessons, url)
            for number, program in enumerate(programs):
                home = Path(shutil.copytree(original, f"{original}-{number}"))
                figures = " | ".join(f"{figure:.0f} ms" for figure in measure(program, home, options.runs))
                print(f"| {program.name} | {lessons} | {figures} |", flush=True)


if __name__ == "__main__":
    main()
