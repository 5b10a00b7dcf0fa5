#!/usr/bin/env python3
"""The graded runs that it takes to stop a harmful lesson: with every run graded at once, and with a tenth graded late.

A scripted agent works through the gateway, and passes 20 % of its runs with the lesson and 80 % without it. Each
repetition has its own home. Exits with 1 if sampled grades take more than twice as many, on average.
"""

import argparse
import json
import random
import re
import statistics
import subprocess
import tempfile
import threading
import time
from collections import deque
from collections.abc import Iterator
from contextlib import closing, contextmanager
from dataclasses import dataclass
from http.client import HTTPConnection
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

from busy import name
from corrections import POLL_SECONDS, Client
from events import Json, daemon
from gateway import gateway

ADVICE = "Add a tenth to the"
PASS_RATE_WITH = 0.2
PASS_RATE_WITHOUT = 0.8
MAX_GRADED_RUNS = 200
MAX_RATIO = 2


class Model(BaseHTTPRequestHandler):
    """As the agent's model it repeats its prompt. As the writer it makes a lesson of each correction."""

    def do_POST(self) -> None:
        request = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        answer = request["messages"][-1]["content"]
        if request["model"] == "writer":
            operations = []
            if found := re.search(rf"Wrong\. ({ADVICE} (.+? rate)\.)", answer):
                lesson = {"kind": "convention", "text": found[1], "when": [found[2]]}
                operations.append({"quote": found[1], "action": "add", **lesson})
            answer = json.dumps({"operations": operations})
        self.send_response(200)
        self.end_headers()
        choice = {"finish_reason": "stop", "message": {"role": "assistant", "content": answer}}
        self.wfile.write(json.dumps({"choices": [choice]}).encode())

    def log_message(self, *_: object, **__: object) -> None:
        """Keeps the output to the table."""


@dataclass
class Agent:
    gateway: str
    subject: str

    def work(self, run: int) -> bool:
        """Returns whether the run had the lesson."""
        prompt = {"role": "user", "content": f"Quote the {self.subject} rate for order {run}."}
        reply = self.post("/v1/chat/completions", run, {"model": "agent", "messages": [prompt]})
        return f"{ADVICE} {self.subject}" in reply

    def post(self, path: str, run: int, body: Json, outcome: str = "") -> str:
        headers = {"Folklore-Run": f"{self.subject}-{run}", "Folklore-Project": self.subject}
        return post(self.gateway, path, body, {**headers, "Folklore-Outcome": outcome})


def post(address: str, path: str, body: Json, headers: dict[str, str]) -> str:
    with closing(HTTPConnection(address)) as connection:
        connection.request("POST", path, json.dumps(body), headers)
        response = connection.getresponse()
        reply = response.read().decode()
    if response.status != 200:
        raise SystemExit(f"{path}: status {response.status}: {reply}")
    return reply


@contextmanager
def site(program: Path, home: Path) -> Iterator[tuple[Client, str]]:
    """Runs the model, a daemon with trials on, and a gateway. Gives the daemon's client and the gateway's address."""
    folklore = [str(program), "--data", str(home)]
    with ThreadingHTTPServer(("127.0.0.1", 0), Model) as model:
        threading.Thread(target=model.serve_forever, daemon=True).start()
        url = f"http://127.0.0.1:{model.server_port}"
        subprocess.run([*folklore, "init"], check=True, capture_output=True)
        settings = f"provider = 'openai'\nmodel = 'writer'\nurl = '{url}'\nended = false\nepisodes = true\n"
        (home / "folklore.toml").write_text(f"[induction]\n{settings}")
        with daemon(program, home) as pid:
            for command in ["create fleet", "policy fleet --trials on --customer-data no"]:
                subprocess.run([*folklore, "bank", *command.split()], check=True, capture_output=True)
            with gateway(program, home, url.removeprefix("http://"), bank="fleet") as (address, _):
                yield Client(home, pid), address
        model.shutdown()


def graded_runs_until_stop(client: Client, agent: Agent, share: float, delay_runs: int) -> int:
    """Teaches the lesson, and then grades `share` of the runs, each after `delay_runs` further ones."""
    agent.work(0)
    agent.post("/folklore/end", 0, {"correction": f"Wrong. {ADVICE} {agent.subject} rate."}, "failure")
    while client.request("jobs")["waiting"]:
        time.sleep(POLL_SECONDS)
    dice = random.Random(agent.subject)
    waiting: deque[tuple[int, str]] = deque()
    graded = 0
    run = 0
    while graded < MAX_GRADED_RUNS:
        run += 1
        pass_rate = PASS_RATE_WITH if agent.work(run) else PASS_RATE_WITHOUT
        if dice.random() < share:
            waiting.append((run, "success" if dice.random() < pass_rate else "failure"))
        if delay_runs:
            agent.post("/folklore/end", run, {})
        if waiting and waiting[0][0] + delay_runs <= run:
            earlier, outcome = waiting.popleft()
            agent.post("/folklore/end", earlier, {}, outcome)
            graded += 1
            if any(lesson.get("stopped") for lesson in client.request("review", {"bank": "fleet"})["lessons"]):
                return graded
    raise SystemExit(f"the lesson was not stopped within {MAX_GRADED_RUNS} graded runs")


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", type=Path)
    parser.add_argument("--repetitions", type=int, default=10)
    parser.add_argument("--delay-runs", type=int, default=100, help="the runs between a run and its late grade")
    options = parser.parse_args()
    means = []
    for label, share, delay_runs in [("all, at once", 1.0, 0), ("a tenth, late", 0.1, options.delay_runs)]:
        counts = []
        for number in range(options.repetitions):
            with tempfile.TemporaryDirectory() as scratch, site(options.program, Path(scratch, "home")) as started:
                client, address = started
                counts.append(graded_runs_until_stop(client, Agent(address, name(number)), share, delay_runs))
        means.append(statistics.mean(counts))
        print(f"{label:14} mean {means[-1]:.1f} graded runs: {sorted(counts)}", flush=True)
    ratio = means[1] / means[0]
    print(f"ratio {ratio:.2f}")
    return int(ratio > MAX_RATIO)


if __name__ == "__main__":
    raise SystemExit(main())
