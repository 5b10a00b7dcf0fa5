#!/usr/bin/env python3
"""The writer's prompt tokens for scored attempts as separate runs, against one run with all of a task's attempts.

A scripted agent works through a new fleet's gateway. Each separate attempt fetches the task's records again, while the
single run fetches them once. A token is four characters. Exits with 1 if separate runs cost over 1.3 times as much.
"""

import argparse
import json
import subprocess
import tempfile
import threading
import time
from collections.abc import Iterator
from contextlib import closing, contextmanager
from http.client import HTTPConnection
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import ClassVar

from busy import name
from corrections import POLL_SECONDS, Client
from events import Json, daemon
from gateway import gateway, post

MAX_RATIO = 1.3
RECORDS = 40


class Model(BaseHTTPRequestHandler):
    """As the agent's model it gives the request's `reply`. As the writer it counts its prompts, and keeps nothing."""

    tokens: ClassVar[list[int]] = []

    def do_POST(self) -> None:
        request = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        if request["model"] == "writer":
            self.tokens.append(sum(len(message["content"]) for message in request["messages"]) // 4)
        reply = request.get("reply", {"role": "assistant", "content": '{"operations": []}'})
        self.send_response(200)
        self.end_headers()
        self.wfile.write(json.dumps({"choices": [{"finish_reason": "stop", "message": reply}]}).encode())

    def log_message(self, *_: object, **__: object) -> None:
        """Keeps the output to the table."""


class Run:
    """A conversation that has fetched its task's records."""

    def __init__(self, address: str, task: int, number: int, *, same_records: bool) -> None:
        self.address = address
        self.name = f"task-{task}-{number}"
        prompt = f"Work out the quarterly spoilage rate of each {name(task)} depot from the records. Answer in JSON."
        self.messages: list[Json] = [{"role": "user", "content": prompt}]
        call = {"id": self.name, "type": "function", "function": {"name": "find_records", "arguments": "{}"}}
        self.say({"tool_calls": [call]})
        first = 0 if same_records else number * RECORDS
        rows = range(first, first + RECORDS)
        records = [{"depot": name(row), "spoiled": task + row, "delivered": 400 + row, "returned": 40} for row in rows]
        self.messages.append({"role": "tool", "tool_call_id": self.name, "content": json.dumps(records)})

    def answer(self, attempt: int) -> None:
        rates = [{"depot": name(row), "rate": (row + attempt) / 400, "basis": name(attempt)} for row in range(10)]
        self.say({"content": json.dumps(rates)})

    def say(self, fields: Json) -> None:
        reply = {"role": "assistant", **fields}
        tools = [{"type": "function", "function": {"name": "find_records"}}]
        self.post("/v1/chat/completions", {"model": "agent", "messages": self.messages, "tools": tools, "reply": reply})
        self.messages.append(reply)

    def post(self, path: str, body: Json) -> None:
        post_once(self.address, path, body, {"Folklore-Run": self.name})


def post_once(address: str, path: str, body: Json, headers: dict[str, str]) -> str:
    with closing(HTTPConnection(address)) as connection:
        reply, _ = post(connection, path, body, headers)
    return reply


@contextmanager
def site(program: Path, home: Path, handler: type[BaseHTTPRequestHandler] = Model) -> Iterator[tuple[Client, str]]:
    """Runs the model, a fleet's daemon and a gateway. Gives the daemon's client and the gateway's address."""
    folklore = [str(program), "--data", str(home)]
    with ThreadingHTTPServer(("127.0.0.1", 0), handler) as model:
        threading.Thread(target=model.serve_forever, daemon=True).start()
        url = f"http://127.0.0.1:{model.server_port}"
        for command in [f"fleet init --model writer --model-url {url} --trials off", "down"]:
            subprocess.run([*folklore, *command.split()], check=True, capture_output=True)
        with daemon(program, home) as pid, gateway(program, home, url.removeprefix("http://")) as (address, _):
            yield Client(home, pid), address
        model.shutdown()


def settle(client: Client, *counts: str) -> None:
    """Waits until each of these counts of `jobs` has been zero, in turn."""
    for count in counts:
        while client.request("jobs").get(count):
            time.sleep(POLL_SECONDS)


def play(client: Client, address: str, options: argparse.Namespace, *, separate: bool) -> None:
    for task in range(options.tasks):
        for attempt in range(options.attempts):
            if separate or attempt == 0:
                run = Run(address, task, attempt, same_records=not options.other_records)
            run.answer(attempt)
            score = attempt / options.attempts
            if separate or attempt + 1 == options.attempts:
                run.post("/folklore/end", {"score": score, "pass_mark": 1})
                # A writer that lags behind would merge more attempts, and look cheaper.
                settle(client, "waiting")
            else:
                run.messages.append({"role": "user", "content": f"That scored {score}. Try again."})
    # The last runs would wait for further ones.
    client.request("jobs/retry", {"id": "attempts"})
    settle(client, "held_tasks", "waiting")


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", type=Path)
    parser.add_argument("--tasks", type=int, default=30)
    parser.add_argument("--attempts", type=int, default=4)
    parser.add_argument("--other-records", action="store_true", help="each separate attempt fetches different records")
    options = parser.parse_args()
    totals = []
    for label, separate in [("one run", False), ("separate runs", True)]:
        with tempfile.TemporaryDirectory() as scratch, site(options.program, Path(scratch, "home")) as started:
            Model.tokens.clear()
            play(*started, options, separate=separate)
        totals.append(sum(Model.tokens))
        print(f"{label:14} {len(Model.tokens):4} calls {totals[-1]:8} tokens", flush=True)
    ratio = totals[1] / totals[0]
    print(f"ratio {ratio:.2f}")
    return int(ratio > MAX_RATIO)


if __name__ == "__main__":
    raise SystemExit(main())
