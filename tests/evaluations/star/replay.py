"""Plays recorded conversations through a real gateway, one request for each of the assistant's turns."""

import os
import time
from collections.abc import Iterator
from contextlib import contextmanager

import httpx

from ..agent_benchmark.sites import TIMEOUT_S, Node, SiteError
from ..transfer.chat import Json
from ..transfer.gateway import gateway_client, post
from .dialogues import Assistant

# With the default, the result would depend on how busy the machine is.
WAIT_MS = 10_000
RERANK = "FOLKLORE_RECALL_RERANK"


class RecordedModel:
    """Stands behind the gateway. It gives the reply that was set, and keeps the request."""

    def __init__(self) -> None:
        self.reply: Json = {}
        self.request: Json = {}

    def __call__(self, request: Json) -> Json:
        self.request = request
        return self.reply


class Replay:
    def __init__(self, client: httpx.Client, model: RecordedModel, assistant: Assistant) -> None:
        self._client = client
        self._model = model
        self._assistant = assistant

    def play(self, run: str, messages: list[Json]) -> Json:
        """Returns the request for the last reply as the model got it, with all that the gateway has added."""
        for index in range(1, len(messages), 2):
            self._model.reply = messages[index]
            self._post("/v1/chat/completions", run, {"model": "agent", **self._assistant.request(messages[:index])})
        return {key: self._model.request[key] for key in ("messages", "tools")}

    def grade(self, run: str, grade: Json) -> None:
        self._post("/folklore/end", run, grade)

    def _post(self, path: str, run: str, body: Json) -> None:
        post(self._client, path, body, {"Folklore-Run": run})


def reranker_counts(node: Node) -> Json | None:
    counts: Json | None = node.memory.request("status").get("reranking")
    return counts


def await_reranker(node: Node) -> None:
    """Wait until it has embedded the whole bank, as it would have at a site that has run for a while."""
    if os.environ.get(RERANK) == "false":
        return
    previous = None
    deadline = time.monotonic() + TIMEOUT_S
    while not (counts := reranker_counts(node)) or counts["waiting"]:
        if counts != previous:
            previous = counts
            deadline = time.monotonic() + TIMEOUT_S
        if time.monotonic() > deadline:
            raise SiteError(f"the re-ranker of {node.home} makes no progress; {RERANK}=false measures without it")
        time.sleep(0.5)


@contextmanager
def open_replay(node: Node, assistant: Assistant) -> Iterator[Replay]:
    model = RecordedModel()
    with gateway_client(node, model, ["--wait-ms", str(WAIT_MS)], TIMEOUT_S) as client:
        yield Replay(client, model, assistant)
