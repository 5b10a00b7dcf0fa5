"""Agents that talk to a gateway."""

import json
import random
from typing import Any

import httpx

from daemons import TIMEOUT, Daemon, wait_for
from gateways import KEY, Json, Upstream, link_error

CHAT = "/v1/chat/completions"
HTTP = httpx.Client(timeout=TIMEOUT, trust_env=False, headers={"Authorization": f"Bearer {KEY}"})


class Conversation:
    """A Chat Completions agent. `sent` is what the upstream got in its latest request."""

    def __init__(self, url: str, upstream: Upstream, task: str, **labels: str) -> None:
        self.url, self.upstream = url, upstream
        self.headers = {f"Folklore-{name}": value for name, value in labels.items()}
        self.messages: list[Json] = [{"role": "user", "content": task}]
        self.sent: list[Json] = []

    def ask(self) -> "Conversation":
        tag = random.random()
        response = HTTP.post(
            self.url + CHAT, json={"model": "m", "messages": self.messages, "tag": tag}, headers=self.headers
        )
        self.messages.append(response.raise_for_status().json()["choices"][0]["message"])
        self.sent = next(it for it in reversed(self.upstream.received) if str(tag).encode() in it.body).json["messages"]
        return self

    def result(self, content: str, call: tuple[str, Json] | None = None) -> "Conversation":
        """Answer the model's call, or another `call` that takes its place."""
        if call:
            function = {"name": call[0], "arguments": json.dumps(call[1])}
            self.messages[-1] = {"role": "assistant", "tool_calls": [{"id": "call_0", "function": function}]}
        identifier = self.messages[-1]["tool_calls"][0]["id"]
        self.messages.append({"role": "tool", "tool_call_id": identifier, "content": content})
        return self.ask()

    def fail(self, library: str = "geo") -> "Conversation":
        return self.result(json.dumps({"exit_code": 1, "output": link_error(library)}))

    def end(self, **labels: str) -> None:
        headers = self.headers | {f"Folklore-{name}": value for name, value in labels.items()}
        HTTP.post(f"{self.url}/folklore/end", headers=headers).raise_for_status()


def end_with_retries(url: str, headers: dict[str, str], body: Json, client: httpx.Client = HTTP) -> Json:
    """Follows the reply "try again", which a gateway gives if a restart takes long."""

    def attempt() -> Json | None:
        response = client.post(f"{url}/folklore/end", json=body, headers=headers)
        return None if response.status_code == 503 else response.raise_for_status().json()

    return wait_for(attempt, "the run's end")


def learn(url: str, upstream: Upstream, library: str = "geo", project: str = "elsewhere") -> None:
    teacher = Conversation(url, upstream, f"Build {library}", Run=f"teacher-{library}", Project=project)
    teacher.ask().fail(library).result("linked").end()


def steps_by_run(daemon: Daemon) -> list[list[Json]]:
    def steps(run: Json) -> Any:
        return HTTP.post(f"{daemon.url}/v1/runs/show", json={"id": run["id"]}, headers=daemon.headers).json()["steps"]

    return [steps(run) for run in daemon.cli("runs", "--all")["runs"] if "teacher" not in run["name"]]
