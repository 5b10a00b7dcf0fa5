#!/usr/bin/env python3
"""The time that `folklore gateway` adds to the first token with 10,000 lessons, for one or more programs.

The bank is that of events.py. Each conversation has a system prompt of 16 KiB, sends its task, fixes a new error and
meets a known one. Every request also goes straight to the upstream, which sends its first token at once and its last
after 50 ms. The figures are quantiles of the differences. Exits with 1 if a known error did not get its lesson.
"""

import argparse
import json
import random
import shutil
import subprocess
import sys
import tempfile
import threading
import time
from collections import defaultdict
from collections.abc import Iterator
from contextlib import closing, contextmanager
from http.client import HTTPConnection, HTTPMessage
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

from busy import BUILD, KNOWN_ERROR, error, fix, name, sentence
from events import PROJECT, QUIET, WARM_UP_CONVERSATIONS, Bank, Json, daemon, fill, quantile

SYSTEM_PROMPT = "Be careful. " * 1_365
WRITING_SECONDS = 0.05
BASELINE = "baseline: the whole time of a direct request"


class Upstream(BaseHTTPRequestHandler):
    """A model that streams one token."""

    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    latest_request = b""

    def do_POST(self) -> None:
        Upstream.latest_request = self.rfile.read(int(self.headers["Content-Length"]))
        self.send_response(200)
        self.send_header("Content-Type", "text/event-stream")
        self.send_header("Transfer-Encoding", "chunked")
        self.end_headers()
        self.send_choice({"delta": {"content": "I"}})
        time.sleep(WRITING_SECONDS)
        self.send_choice({"delta": {}, "finish_reason": "stop"})
        self.wfile.write(b"0\r\n\r\n")

    def send_choice(self, choice: Json) -> None:
        event = f"data: {json.dumps({'choices': [choice]})}\n\n"
        self.wfile.write(f"{len(event):x}\r\n{event}\r\n".encode())

    def log_message(self, *_: Any) -> None:
        """Requests are not logged."""


class Server(ThreadingHTTPServer):
    # Many agents connect at once.
    request_queue_size = 256


@contextmanager
def upstream(model: type[BaseHTTPRequestHandler] = Upstream) -> Iterator[str]:
    """Runs the model, and gives its address."""
    with Server(("127.0.0.1", 0), model) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield f"127.0.0.1:{server.server_port}"
        finally:
            server.shutdown()


@contextmanager
def gateway(
    program: Path, home: Path, model: str, wait_ms: int | None = 60_000, bank: str = ""
) -> Iterator[tuple[str, int]]:
    """Runs a gateway, and gives its address and process id. Without `wait_ms`, it has its default wait."""
    options = ["--listen=127.0.0.1:0", f"--upstream=http://{model}", f"--project={PROJECT}"]
    if wait_ms is not None:
        options.append(f"--wait-ms={wait_ms}")
    if bank:
        options.append(f"--bank={bank}")
    command = [str(program), "--data", str(home), "gateway", *options]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True, env=QUIET) as process:
        try:
            url = next((line for line in process.stdout or () if line.startswith("http://")), None)
            if url is None:
                raise SystemExit("the gateway did not start")
            yield url.strip().removeprefix("http://"), process.pid
        finally:
            process.terminate()


def post(connection: HTTPConnection, path: str, body: Json, headers: dict[str, str]) -> tuple[str, HTTPMessage]:
    """The text and the headers of the reply, which must be a success."""
    connection.request("POST", path, json.dumps(body).encode(), headers)
    response = connection.getresponse()
    reply = response.read().decode()
    if response.status != 200:
        raise SystemExit(f"{path}: status {response.status}: {reply}")
    return reply, response.headers


def step(call_id: str, command: str, output: str) -> list[Json]:
    function = {"name": "bash", "arguments": json.dumps({"command": command})}
    result = json.dumps({"exit_code": int(bool(output)), "output": output})
    return [
        {"role": "assistant", "tool_calls": [{"id": call_id, "type": "function", "function": function}]},
        {"role": "tool", "tool_call_id": call_id, "content": result},
    ]


def conversation(number: int, bank: Bank) -> Iterator[tuple[str, list[Json]]]:
    """The label of each request, and the messages that it adds."""
    new = bank.lessons + number
    prompt = sentence(random.Random(-number))
    yield "first prompt", [{"role": "system", "content": SYSTEM_PROMPT}, {"role": "user", "content": prompt}]
    yield "new error", step(f"{number}a", BUILD, error(new))
    yield "successful call that overcomes it", step(f"{number}b", fix(new), "")
    yield KNOWN_ERROR, step(f"{number}c", BUILD, error(number % bank.fixes))


def first_token_ms(connection: HTTPConnection, body: bytes) -> float:
    start = time.perf_counter()
    connection.request("POST", "/v1/chat/completions", body, {"Content-Type": "application/json"})
    response = connection.getresponse()
    line = response.readline()
    milliseconds = 1000 * (time.perf_counter() - start)
    rest = response.read()
    if not line.startswith(b"data: "):
        raise SystemExit(f"status {response.status}: {(line + rest).decode()}")
    return milliseconds


def measure(model: str, proxy: str, bank: Bank, conversations: int) -> tuple[dict[str, list[float]], int]:
    """The times by the kind of request, and the number of known errors that did not get their lesson."""
    added: dict[str, list[float]] = defaultdict(list)
    baseline = []
    missed = 0
    with closing(HTTPConnection(model)) as direct, closing(HTTPConnection(proxy)) as proxied:
        for number in range(WARM_UP_CONVERSATIONS + conversations):
            messages: list[Json] = []
            for label, more in conversation(number, bank):
                messages += more
                request = {"model": "m", "stream": True, "messages": messages, "tools": [{"name": "bash"}]}
                body = json.dumps(request).encode()
                direct_ms = first_token_ms(direct, body)
                proxied_ms = first_token_ms(proxied, body)
                if label == KNOWN_ERROR:
                    missed += f"-l{name(number % bank.fixes)}".encode() not in Upstream.latest_request
                if number >= WARM_UP_CONVERSATIONS:
                    added[label].append(proxied_ms - direct_ms)
                    baseline.append(direct_ms)
    everything = [value for times in added.values() for value in times]
    return added | {"all four kinds": everything, BASELINE: baseline}, missed


def report(program: Path, times: dict[str, list[float]], missed: int) -> None:
    print(f"\n{program}\n\n| request | p50 | p95 |\n| --- | --- | --- |")
    for label, values in times.items():
        print(f"| {label} | {quantile(values, 0.5):.1f} ms | {quantile(values, 0.95):.1f} ms |")
    print(f"\n{missed} known errors did not get their lesson", flush=True)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("programs", type=Path, nargs="+", help="the oldest first, because it makes the home")
    parser.add_argument("--lessons", type=int, default=10_000, help="[default: 10000]")
    parser.add_argument("--conversations", type=int, default=100, help="[default: 100]")
    options = parser.parse_args()
    bank = Bank(options.lessons, facts=options.lessons // 4)
    all_missed = 0
    with tempfile.TemporaryDirectory() as scratch, upstream() as model:
        original = Path(scratch) / "home"
        fill(options.programs[0].resolve(), original, bank)
        for number, program in enumerate(options.programs):
            home = Path(shutil.copytree(original, f"{original}-{number}"))
            with daemon(program.resolve(), home), gateway(program.resolve(), home, model) as (proxy, _):
                times, missed = measure(model, proxy, bank, options.conversations)
            report(program, times, missed)
            all_missed += missed
    return int(all_missed > 0)


if __name__ == "__main__":
    sys.exit(main())
