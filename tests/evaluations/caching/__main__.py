"""Measures how much of a playbook a llama-server reuses from one task to the next. See README.md."""

import argparse
import logging
import os
import tempfile
from dataclasses import dataclass
from pathlib import Path

import httpx

from ..common import command
from ..common.chat import Json
from ..common.gateway import open_gateway
from ..common.nodes import BANK, Node, SiteError
from .office import PLAYBOOK, SYSTEM, TASKS

TAGS = ["project:gateway", "from-runs", "playbook"]


@dataclass(frozen=True)
class Measurement:
    """The tokens of one request."""

    prompt: int
    cached: int
    playbook: int
    cached_of_playbook: int
    prompt_ms: float


class Server:
    """A llama-server, as a model that notes what each request has reused."""

    def __init__(self, client: httpx.Client) -> None:
        self._client = client
        self.measurements: list[Measurement] = []

    def __call__(self, request: Json) -> Json:
        # One slot takes all requests, and the first of a series begins with an empty cache.
        options = {"max_tokens": 8, "id_slot": 0, "cache_prompt": bool(self.measurements)}
        reply = self._post("/v1/chat/completions", request | options)
        timings = reply["timings"]
        start, end = self._playbook_span(request)
        cached = timings["cache_n"]
        reused = min(max(cached, start), end) - start
        prompt = cached + timings["prompt_n"]
        self.measurements.append(Measurement(prompt, cached, end - start, reused, timings["prompt_ms"]))
        return dict(reply["choices"][0]["message"])

    def _playbook_span(self, request: Json) -> tuple[int, int]:
        """Where the playbook's block begins and ends among the prompt's tokens."""
        prompt = self._post("/apply-template", request)["prompt"]
        if not all(line in prompt for lesson in PLAYBOOK.values() for line in lesson.splitlines()):
            raise SiteError("the gateway did not add the whole playbook")
        start = prompt.index("BEGIN FOLKLORE")
        end = prompt.index("END FOLKLORE") + len("END FOLKLORE")
        return self._count(prompt[:start]), self._count(prompt[:end])

    def _count(self, text: str) -> int:
        return len(self._post("/tokenize", {"content": text, "add_special": True})["tokens"])

    def _post(self, route: str, body: Json) -> Json:
        return dict(self._client.post(route, json=body).raise_for_status().json())


def measure(program: str, client: httpx.Client) -> list[Measurement]:
    """Sends each task through a fleet's gateway, and grades it."""
    server = Server(client)
    with tempfile.TemporaryDirectory() as folder:
        node = Node(program, Path(folder, "home"))
        node.cli("fleet", "init", "--name", BANK)
        node.cli("down")
        with node.running(), open_gateway(node, server) as gateway:
            for title, content in PLAYBOOK.items():
                node.memory.request(
                    "teach", {"kind": "strategy", "title": title, "content": content, "tags": TAGS, "bank": BANK}
                )
            for number, task in enumerate(TASKS):
                messages = [{"role": "system", "content": SYSTEM}, {"role": "user", "content": task}]
                gateway.chat(f"task-{number}", {"messages": messages})
                gateway.grade(f"task-{number}", {"outcome": "success"})
    return server.measurements


def row(name: str, measurements: list[Measurement]) -> str:
    def cell(part: int, whole: int) -> str:
        return f"{part:,} of {whole:,} ({100 * part / whole:.0f} %)"

    playbook = cell(sum(it.cached_of_playbook for it in measurements), sum(it.playbook for it in measurements))
    prompt = cell(sum(it.cached for it in measurements), sum(it.prompt for it in measurements))
    milliseconds = sum(it.prompt_ms for it in measurements) / len(measurements)
    return f"| {name} | {playbook} | {prompt} | {milliseconds:,.0f} ms |"


def main() -> None:
    parser = argparse.ArgumentParser(prog=f"python -m {__package__}", description=__doc__)
    parser.add_argument("--url", required=True, help="the llama-server, without /v1")
    parser.add_argument("--program", default=os.environ.get("FOLKLORE_PROGRAM", "folklore"), help="the folklore binary")
    arguments = parser.parse_args()
    print("| request | playbook tokens reused | prompt tokens reused | time for a prompt |\n| --- | --- | --- | --- |")
    with command.model_client(arguments.url) as client:
        client.get("/health").raise_for_status()
        _, second, *later = measure(arguments.program, client)
    print(row("second task", [second]))
    print(row(f"{len(later)} further tasks", later))


if __name__ == "__main__":
    command.run(main, logging.getLogger("tests.evaluations"))
