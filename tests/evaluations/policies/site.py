"""One of the sites that the runner has started."""

import json
import uuid
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

import httpx

from ..common.chat import Json
from ..common.gateway import post
from ..common.nodes import Node

BANK = "fleet"
ONE_PAGE = ("--bank", BANK, "--limit", "1000")


class Playback:
    """The model behind the gateways. It gives a prepared reply, and keeps the request as the gateway forwarded it."""

    def __init__(self) -> None:
        self.reply: Json = {}
        self.forwarded: Json = {}

    def __call__(self, request: Json) -> Json:
        self.forwarded = request
        return self.reply


@dataclass(frozen=True)
class Site:
    node: Node
    gateway: httpx.Client
    playback: Playback

    def play(self, run: str, request: Json, answer: str) -> Json:
        """Sends each turn of a conversation through the gateway. Returns the last request with the added lessons."""
        messages = [*request["messages"], {"role": "assistant", "content": answer}]
        for index, message in enumerate(messages):
            if message["role"] == "assistant":
                self.playback.reply = message
                body = {**request, "model": "agent", "messages": messages[:index]}
                post(self.gateway, "/v1/chat/completions", body, {"Folklore-Run": run})
        return {**request, "messages": self.playback.forwarded["messages"]}

    def grade(self, run: str, grade: Json) -> None:
        post(self.gateway, "/folklore/end", grade, {"Folklore-Run": run})

    def with_lessons(self, requests: list[Json]) -> list[Json]:
        """The requests as the agent's model gets them. Their runs are erased, so that they teach nothing."""
        runs = {f"test-{uuid.uuid4().hex}": request for request in requests}
        forwarded = [self.play(run, request, "No decision yet.") for run, request in runs.items()]
        self.node.cli("runs", "drop", *runs)
        return forwarded

    def is_idle(self) -> bool:
        jobs = self.node.memory.request("jobs")
        if jobs.get("held_tasks") and not jobs["waiting"]:
            # No further grade comes while the benchmark waits, and the writer's pause grows with its cases.
            self.node.cli("jobs", "retry", "attempts")
        reranking = self.node.memory.request("status").get("reranking") or {}
        return not (jobs["waiting"] or jobs.get("held_tasks") or reranking.get("waiting"))

    def root(self) -> str:
        banks = self.node.memory.request("status")["banks"]
        return next(str(bank["held_root"]) for bank in banks if bank["name"] == BANK)

    def survey(self) -> Json:
        """The current lessons, and all that `folklore review` lists."""
        listed = self.node.cli("list", *ONE_PAGE)["lessons"]
        current = [entry for entry in listed if not entry["replaced_by"]]
        jobs = self.node.memory.request("jobs")
        return {
            "lessons": [self.node.cli("show", entry["id"])["lesson"] | {"held": entry["held"]} for entry in current],
            "review": self.node.cli("review", *ONE_PAGE)["lessons"],
            "waiting": jobs.get("waiting_lessons", 0),
            "failed_jobs": jobs["failed"],
        }


@contextmanager
def connect(program: str, folder: Path, project: str, playback: Playback) -> Iterator[Site]:
    notice = json.loads((folder / "gateway.out").read_text().splitlines()[0])
    url = notice["url"].removesuffix("/v1")
    node = Node(program, folder / "home")
    headers = {"Folklore-Project": project}
    with node.memory, httpx.Client(base_url=url, headers=headers, timeout=None, trust_env=False) as gateway:
        yield Site(node, gateway, playback)
