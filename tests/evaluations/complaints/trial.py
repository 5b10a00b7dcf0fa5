"""Plays conversations through the gateway of a new fleet's site, and reads which of them have got a complaint."""

import json
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

from ..common.chat import Chat, Json, serve, text_of
from ..common.fleet import WatchedModel
from ..common.gateway import open_gateway
from ..common.nodes import BANK, Node, SiteError
from ..common.report import CHARS_PER_TOKEN
from ..common.writer import is_complaint_search
from .conversations import Conversation

POLL_S = 0.2
NO_LESSONS = json.dumps({"operations": []})


@dataclass(frozen=True)
class Result:
    complaints: dict[str, list[str]]
    """The words of those that the site has found, for each conversation's id."""
    calls: list[Json]
    """The searches for complaints, with their replies."""


def search_tokens(calls: list[Json]) -> int:
    messages = [message for call in calls for message in (*call["messages"], call["reply"])]
    return sum(len(text_of(message)) for message in messages) // CHARS_PER_TOKEN


def agent_tokens(conversation: Conversation) -> int:
    """Each request has the tools and all earlier messages."""
    sent = len(json.dumps(conversation.tools))
    total = 0
    for message in conversation.messages:
        sent += len(text_of(message)) + sum(len(json.dumps(it["function"])) for it in message.get("tool_calls", []))
        if message["role"] == "assistant":
            total += sent
    return total // CHARS_PER_TOKEN


def find_complaints(program: str, conversations: list[Conversation], model: Chat) -> Result:
    """`model` gets only the searches for complaints. The site's other calls are answered without a lesson."""
    watched = WatchedModel(model)

    def site_model(request: Json) -> Json:
        return watched(request) if is_complaint_search(request) else {"role": "assistant", "content": NO_LESSONS}

    with _new_site(program, site_model) as site:
        _play(site, conversations)
        site.cli("jobs", "retry", "attempts")
        _await_searches(site, watched)
        return Result(_found_complaints(site, conversations), watched.calls)


@contextmanager
def _new_site(program: str, model: Chat) -> Iterator[Node]:
    with tempfile.TemporaryDirectory() as folder, serve(model) as url:
        site = Node(program, Path(folder, "site"))
        try:
            site.cli("fleet", "init", "--name", BANK, "--model", "model", "--model-url", url)
            with site.memory:
                yield site
        finally:
            site.cli("down")


def _play(site: Node, conversations: list[Conversation]) -> None:
    answers: list[Json] = []
    with open_gateway(site, lambda _: answers.pop()) as gateway:
        for conversation in conversations:
            gateway.set_project(conversation.agent)
            for position, message in enumerate(conversation.messages):
                if message["role"] == "assistant":
                    answers.append(message)
                    request = {"messages": conversation.messages[:position], "tools": conversation.tools}
                    gateway.chat(conversation.id, request)
            gateway.grade(conversation.id, {})


def _await_searches(site: Node, model: WatchedModel) -> None:
    while searches := [job for job in site.memory.request("jobs")["jobs"] if job["ask"] == "complaints"]:
        if model.error:
            raise model.error
        if failed := [job for job in searches if job["state"] == "failed"]:
            raise SiteError(f"a search for complaints has failed: {failed[0]['reason']}")
        time.sleep(POLL_S)


def _found_complaints(site: Node, conversations: list[Conversation]) -> dict[str, list[str]]:
    found: dict[str, list[str]] = {}
    for run in site.memory.request("runs", {"all": True})["runs"]:
        # A gateway calls its conversations NAME.INSTANCE.NUMBER.
        name = run["task_key"].rsplit(".", 2)[0]
        feedback = site.memory.request("runs/show", {"id": run["id"]})["feedback"]
        found.setdefault(name, []).extend(entry["words"] for entry in feedback if entry["kind"] == "complaint")
    if missing := [it.id for it in conversations if it.id not in found]:
        raise SiteError(f"the site lists no run for {len(missing)} conversations, such as {missing[0]}")
    return found
