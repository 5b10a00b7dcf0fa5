"""HTTP clients: agents that write without pause, and queries to Prometheus."""

import http.client
import json
import random
import string
import threading
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, suppress
from typing import Any
from urllib.parse import urlencode

from .containers import Container
from .network import API_PORT

UNREACHABLE = (OSError, http.client.HTTPException)
PATIENCE_SECONDS = 300


def wait_until(what: str, condition: Callable[[], object]) -> None:
    began = time.monotonic()
    while time.monotonic() - began < PATIENCE_SECONDS:
        with suppress(*UNREACHABLE):
            if condition():
                print(f"{time.monotonic() - began:4.0f} s  {what}", flush=True)
                return
        time.sleep(1)
    raise AssertionError(f"not within {PATIENCE_SECONDS} s: {what}")


class Client:
    def __init__(self, server: Container, token: str = "", port: int = API_PORT, host: str = "") -> None:
        self.address, self.port = server.network.addresses[server.host], port
        self.headers = {"Host": f"{host or server.host}:{port}", "Authorization": f"Bearer {token}"}

    def call(self, path: str, body: object = None, headers: dict[str, str] | None = None) -> Any:
        with closing(http.client.HTTPConnection(self.address, self.port, timeout=30)) as connection:
            method, data = ("GET", None) if body is None else ("POST", json.dumps(body))
            connection.request(method, path, data, self.headers | (headers or {}))
            response = connection.getresponse()
            text = response.read().decode()
        if response.status == http.client.SERVICE_UNAVAILABLE:
            raise ConnectionError(text)
        assert response.status == http.client.OK, f"{path}: {response.status} {text}"
        return json.loads(text) if "json" in response.getheader("Content-Type", "") else text


class Prometheus(Client):
    def query(self, expression: str) -> list[dict[str, str]]:
        """The labels of each series that has a numeric value."""
        result = self.call("/api/v1/query?" + urlencode({"query": expression}))["data"]["result"]
        return [series["metric"] for series in result if series["value"][1] != "NaN"]

    def firing(self) -> set[tuple[str, str]]:
        return {(alert["alertname"], alert["instance"]) for alert in self.query('ALERTS{alertstate="firing"}')}


class Agent:
    """Records runs and teaches lessons at one site, and remembers what the site acknowledged."""

    def __init__(self, site: Container, token: str, host: str = "") -> None:
        self.client = Client(site, token, host=host)
        self.lessons: list[str] = []
        self.runs: dict[str, str] = {}
        self._random = random.Random(site.host)
        self._stopping = threading.Event()
        self._work = ThreadPoolExecutor(1).submit(self._run)
        site.network.cleanup.callback(self._stopping.set)

    def stop(self) -> None:
        self._stopping.set()
        self._work.result()

    def progress(self) -> int:
        if self._work.done():
            self._work.result()
        return len(self.lessons)

    def stored_lessons(self) -> set[str]:
        ids: list[str] = []
        while page := self._call("list", limit=500, offset=len(ids))["lessons"]:
            ids += [lesson["id"] for lesson in page]
        return set(ids)

    def lost_runs(self) -> list[str]:
        return [run for task, run in self.runs.items() if run not in json.dumps(self._call("attempts", task=task))]

    def _run(self) -> None:
        while not self._stopping.wait(1):
            task = self._words(4)
            self._call("recall", task=task)
            run = self._call("begin", task=task)["run"]
            self._call("step", run=run, n=1, action=self._words(3), observation=self._words(5))
            taught = self._call("teach", kind="strategy", title=task, task=task, content=self._words(20))
            self.lessons.append(taught.get("merged_into") or taught["id"])
            self.runs[task] = self._call("end", run=run, outcome="success")["digest"]

    def _call(self, operation: str, **request: object) -> Any:
        """Repeat a request until it is answered, as docs/reference/api.md advises."""
        headers = {"Idempotency-Key": self._words(3)}
        while True:
            try:
                return self.client.call(f"/v1/{operation}", request, headers)
            except UNREACHABLE:
                if self._stopping.wait(0.5):
                    raise

    def _words(self, count: int) -> str:
        return " ".join("".join(self._random.choices(string.ascii_lowercase, k=7)) for _ in range(count))
