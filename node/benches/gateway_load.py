#!/usr/bin/env python3
"""The gateway's CPU time for a request, and what busy agents get from it. Linux only.

A run is a customer's question, some tool calls and an answer, and is then graded. Folklore's time is that of the
gateway and the daemon together, with default settings. Exits with 1 if fewer than 99 % of the busy agents' first
requests get their lessons.

With --rules, the bank is a new fleet's with only so many rules, and the agent answers with a label and gets precedents.
With --playbook too, it has a playbook of ten lessons.
"""

import argparse
import json
import os
import random
import shutil
import socket
import sys
import tempfile
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from dataclasses import dataclass
from http.client import HTTPConnection
from http.server import BaseHTTPRequestHandler
from pathlib import Path
from typing import Any

from events import Json, cpu_seconds, daemon, quantile
from gateway import gateway, post, upstream
from local_api import await_reranker, call
from routing_desk import QUEUES, WRITER, RoutingDesk, init_site
from support_bank import RULE, make_home, tasks

SYSTEM_PROMPT = "You answer the customers of a bank. Look up their account before you reply. " * 25
PARAMETERS = {"type": "object", "properties": {"page": {"type": "integer"}}}
TOOLS = [{"type": "function", "function": {"name": "get_account", "parameters": PARAMETERS}}]
WARM_UP_RUNS = 5
# Lets the work that follows a reply count too.
SETTLE_SECONDS = 0.5
BRIEFED_SHARE = 0.99


def account() -> str:
    """A tool's result. Each is new, so that no cache knows it."""
    payments = [{"amount": random.randrange(1_000), "state": "settled"} for _ in range(10)]
    return json.dumps({"status": "active", "payments": payments})


class MockModel(BaseHTTPRequestHandler):
    """Sends a subclass's completion. A header of the response says whether the request had the briefing."""

    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def is_briefed(self, request: str) -> bool:
        return RULE in request

    def completion(self, request: bytes) -> Json:
        raise NotImplementedError

    def do_POST(self) -> None:
        request = self.rfile.read(int(self.headers["Content-Length"]))
        body = json.dumps(self.completion(request)).encode()
        self.send_response(200)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(body)))
        self.send_header("Briefed", str(self.is_briefed(request.decode())))
        self.end_headers()
        self.wfile.write(body)

    def do_GET(self) -> None:
        """Lists no models."""
        self.send_error(404)

    def log_message(self, *_: Any) -> None:
        """Requests are not logged."""


class Model(MockModel):
    """Makes `tool_calls` calls, and then answers."""

    tool_calls = 0

    def answer(self, _request: Json) -> str:
        return "I have filed your case."

    def completion(self, request: bytes) -> Json:
        body = json.loads(request)
        results = sum(message["role"] == "tool" for message in body["messages"])
        unique = os.urandom(8).hex()
        choice: Json = {"message": {"role": "assistant", "content": self.answer(body)}, "finish_reason": "stop"}
        if results < self.tool_calls and body["model"] != WRITER:
            function = {"name": "get_account", "arguments": json.dumps({"page": results})}
            calls = [{"id": f"call_{unique}", "type": "function", "function": function}]
            choice = {"message": {"role": "assistant", "tool_calls": calls}, "finish_reason": "tool_calls"}
        usage = {"prompt_tokens": 500, "completion_tokens": 10, "total_tokens": 510}
        head = {"id": unique, "object": "chat.completion", "created": 0, "model": "gpt-4o", "usage": usage}
        return head | {"choices": [choice | {"index": 0}]}


class RoutingModel(Model):
    """The agent and the writer of a routing desk."""

    desk: RoutingDesk

    def answer(self, request: Json) -> str:
        if request["model"] == WRITER:
            return self.desk.writers_answer()
        return self.desk.answer(request["messages"][1]["content"])

    def is_briefed(self, request: str) -> bool:
        return all(line in request for line in self.desk.briefing_lines())


@dataclass
class Workload:
    tasks: list[str]
    system_prompt: str = SYSTEM_PROMPT
    grade: Callable[[str], Json] = lambda _: {"outcome": "success"}


@dataclass
class Request:
    milliseconds: float
    is_briefed: bool


@dataclass
class Proxy:
    address: str
    pids: list[int]
    work: Workload
    runs: int = 0

    def run(self, number: int) -> list[Request]:
        task = self.work.tasks[number % len(self.work.tasks)]
        return self.converse(f"case-{number}", task, self.work.grade(task))

    def converse(self, name: str, task: str, grade: Json) -> list[Request]:
        messages = [{"role": "system", "content": self.work.system_prompt}, {"role": "user", "content": task}]
        headers = {"Content-Type": "application/json", "Folklore-Run": name}
        requests = []
        with closing(HTTPConnection(self.address)) as connection:
            while messages[-1]["role"] != "assistant":
                body = {"model": "gpt-4o", "messages": messages, "tools": TOOLS}
                start = time.perf_counter()
                reply, reply_headers = post(connection, "/v1/chat/completions", body, headers)
                requests.append(Request(1000 * (time.perf_counter() - start), reply_headers["Briefed"] == "True"))
                message = json.loads(reply)["choices"][0]["message"]
                messages.append(message)
                for tool_call in message.get("tool_calls") or []:
                    messages.append({"role": "tool", "tool_call_id": tool_call["id"], "content": account()})
            post(connection, "/folklore/end", grade, headers)
        return requests

    def play(self, count: int, agents: int) -> list[list[Request]]:
        numbers = range(self.runs, self.runs + count)
        self.runs = numbers.stop
        with ThreadPoolExecutor(agents) as pool:
            runs = list(pool.map(self.run, numbers))
        time.sleep(SETTLE_SECONDS)
        return runs

    def measure(self, count: int, agents: int) -> float:
        """Prints a row of the table, and returns the share of first requests with lessons."""
        earlier = self.runs
        before = sum(map(cpu_seconds, self.pids))
        runs = self.play(count, agents)
        cpu_ms = 1000 * (sum(map(cpu_seconds, self.pids)) - before) / sum(map(len, runs))
        first_ms = [run[0].milliseconds for run in runs]
        briefed = sum(run[0].is_briefed for run in runs)
        times = f"{cpu_ms:.1f} ms | {quantile(first_ms, 0.5):.0f} / {quantile(first_ms, 0.99):.0f} ms"
        print(f"| {agents} | {earlier} | {times} | {briefed} of {count} |", flush=True)
        return briefed / count


def is_listening(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


def measure_folklore(
    options: argparse.Namespace, home: Path, model: str, work: Workload, desk: RoutingDesk | None
) -> float:
    """Returns the share of the busy agents' first requests that got their lessons."""
    program = options.program
    with daemon(program, home) as daemon_pid, gateway(program, home, model, options.wait_ms) as (address, pid):
        await_reranker(home)
        proxy = Proxy(address, [daemon_pid, pid], work)
        if desk:
            desk.teach(program, home, proxy.converse)
        proxy.play(WARM_UP_RUNS, agents=1)
        proxy.measure(options.runs, agents=1)
        briefed = proxy.measure(options.busy_runs, options.agents)
        progress = call(home, "status").get("reranking")
        for total in sorted(options.after):
            proxy.play(max(0, total - proxy.runs), options.agents)
            proxy.measure(options.runs, agents=1)
    if desk:
        print(f"\n{desk.prompts_with_precedents} of {proxy.runs * (options.tool_calls + 1)} requests had precedents")
    if progress:
        print(f"\n{progress['fallbacks']} of {progress['queries']} queries for the re-ranker kept their first ranking")
    return briefed


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", type=Path)
    parser.add_argument("data", type=Path, help="the folder with Banking77's train.csv and test.csv")
    bank = parser.add_mutually_exclusive_group(required=True)
    bank.add_argument("home", type=Path, nargs="?", help="made unless it exists; the runs go to a copy")
    bank.add_argument("--rules", type=int, choices=range(QUEUES + 1), metavar="N", help="in a new fleet")
    parser.add_argument("--playbook", action="store_true", help="with --rules: the agent has a playbook too")
    parser.add_argument("--lessons", type=int, default=2_000, help="in a new home [default: 2000]")
    parser.add_argument("--fleet", action="store_true", help="make the new home with `fleet init`")
    parser.add_argument("--tool-calls", type=int, default=2, help="in each run [default: 2]")
    parser.add_argument("--runs", type=int, default=100, help="of a single agent [default: 100]")
    parser.add_argument("--agents", type=int, default=32, help="that never pause [default: 32]")
    parser.add_argument("--busy-runs", type=int, default=640, help="of these agents together [default: 640]")
    parser.add_argument("--after", type=int, nargs="+", default=[], help="measure again after so many runs")
    parser.add_argument("--wait-ms", type=int, help="replaces the gateway's default")
    options = parser.parse_args()
    if options.playbook and (options.home or options.tool_calls < 2):
        parser.error("--playbook needs --rules, and two or more --tool-calls")
    Model.tool_calls = options.tool_calls
    desk = None
    if options.home:
        make_home(options.program, options.home, options.data, options.lessons, options.fleet)
        work = Workload(tasks(options.data))
    else:
        desk = RoutingModel.desk = RoutingDesk(options.data, options.rules, options.playbook)
        work = Workload(list(desk.expected), desk.system_prompt, desk.grade)
    print("| agents | earlier runs | CPU for a request | first request, p50 / p99 | with lessons |")
    print("| --- | --- | --- | --- | --- |")
    with tempfile.TemporaryDirectory() as scratch, upstream(RoutingModel if desk else Model) as model:
        home = Path(scratch, "home")
        if desk:
            init_site(options.program, home, model)
        else:
            shutil.copytree(options.home, home)
        briefed = measure_folklore(options, home, model, work, desk)
    return int(briefed < BRIEFED_SHARE)


if __name__ == "__main__":
    sys.exit(main())
