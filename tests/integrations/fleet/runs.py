"""Agents and graders that reach a site through its balancer, and the audit of what the site has stored."""

import http.client
import itertools
import json
import threading
import time
from collections import defaultdict
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import closing
from dataclasses import dataclass
from typing import Any

from . import model
from .clients import PATIENCE_SECONDS, Client
from .sites import BALANCER_PORT, Site

AGENTS = 3
GRADERS = 16


@dataclass
class Run:
    name: str
    answer: str
    outcome: str = ""
    retries: int = 0
    warning: str = ""


class Traffic:
    """A model call is never repeated. A grade is repeated only if the reply asks for that."""

    def __init__(self, site: Site) -> None:
        self.site = site
        self.runs: list[Run] = []
        self._numbers = itertools.count()
        self._stopping = threading.Event()
        self._pool = ThreadPoolExecutor(AGENTS + GRADERS)
        self._agents: list[Future[None]] = []
        self._grades: list[Future[None]] = []
        site.nginx.network.cleanup.callback(self._pool.shutdown, wait=False, cancel_futures=True)
        site.nginx.network.cleanup.callback(self._stopping.set)

    def start(self) -> None:
        self._agents = [self._pool.submit(self._work) for _ in range(AGENTS)]

    def stop(self) -> None:
        self._stopping.set()
        for future in itertools.chain(self._agents, self._grades):
            future.result()

    def progress(self) -> int:
        for future in self._agents + self._grades:
            if future.done():
                future.result()
        return len(self.runs)

    def run(self, system: str = "You refund orders.") -> Run:
        number = next(self._numbers)
        name = f"{self.site.name}-{number}"
        task = f"Refund order {number}, a damaged parcel."
        messages: list[Any] = [{"role": "system", "content": system}, {"role": "user", "content": task}]
        for tool in model.TOOLS:
            (call,) = [call for delta in self._stream(name, messages) for call in delta.get("tool_calls", [])]
            messages.append({"role": "assistant", "content": None, "tool_calls": [call]})
            messages.append({"role": "tool", "tool_call_id": call["id"], "content": f"{tool} is done"})
        run = Run(name, "".join(delta.get("content", "") for delta in self._stream(name, messages)))
        self.runs.append(run)
        return run

    def grade(self, run: Run, outcome: str, correction: str | None = None) -> None:
        deadline = time.monotonic() + PATIENCE_SECONDS
        while True:
            status, text = self._post("/folklore/end", run.name, {"outcome": outcome, "correction": correction})
            if status != http.client.SERVICE_UNAVAILABLE or time.monotonic() > deadline:
                break
            run.retries += 1
            time.sleep(1)
        assert status == http.client.OK, f"the grade of {run.name}: {status} {text}"
        run.outcome = outcome
        run.warning = json.loads(text).get("warning", "")

    def audit(self) -> list[str]:
        """Describe each run that is not stored once and whole, with its grade, and any wrong total."""
        token = self.site.cli("token", "create", "audit", "--scope=admin")["token"]
        api = Client(self.site.daemon.container, token, host="localhost")
        stored = defaultdict(list)
        for finished in (False, True):
            offset = 0
            while page := api.call("/v1/runs/recent", {"finished": finished, "offset": offset})["runs"]:
                offset += len(page)
                for summary in page:
                    detail = api.call("/v1/runs/show", {"id": summary["id"]})
                    steps = [step["observation"] for step in detail["steps"]]
                    stored[summary["task_key"].split(".")[0]].append((summary["outcome"], steps, detail["answer"]))
        steps = [f"{tool} is done" for tool in model.TOOLS]
        faults = [
            f"{run} is stored as {stored[run.name]}"
            for run in self.runs
            if stored[run.name] != [(run.outcome, steps, run.answer)]
        ]
        counted = self.site.cli("stats")["grades"]
        sent = {"graded": len(self.runs), "passed": sum(run.outcome == "success" for run in self.runs)}
        return faults + [f"{counted[key]} count as {key}, not {sent[key]}" for key in sent if counted[key] != sent[key]]

    def _work(self) -> None:
        outcomes = itertools.cycle(["success"] * 9 + ["failure"])
        while not self._stopping.is_set():
            self._grades.append(self._pool.submit(self.grade, self.run(), next(outcomes)))

    def _stream(self, run: str, messages: list[Any]) -> list[Any]:
        tools = [{"type": "function", "function": {"name": name}} for name in model.TOOLS]
        request = {"model": model.NAME, "stream": True, "tools": tools, "messages": messages}
        status, text = self._post("/v1/chat/completions", run, request)
        events = [line.removeprefix("data: ") for line in text.splitlines() if line]
        assert status == http.client.OK, f"a model call of {run}: {status} {text}"
        assert events[-1:] == ["[DONE]"], f"a stream of {run} was cut: {text}"
        return [json.loads(event)["choices"][0]["delta"] for event in events[:-1]]

    def _post(self, path: str, run: str, body: object) -> tuple[int, str]:
        site = self.site
        headers = {"Content-Type": "application/json", "Folklore-Run": run}
        with closing(http.client.HTTPSConnection(site.address, BALANCER_PORT, timeout=60, context=site.tls)) as link:
            link.request("POST", f"/token/{site.token}{path}", json.dumps(body), headers)
            response = link.getresponse()
            return response.status, response.read().decode()
