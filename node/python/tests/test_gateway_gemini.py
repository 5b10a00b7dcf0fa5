"""Gemini's Interactions API and context caches through the gateway."""

import json
import uuid

import pytest

from daemons import Daemon, wait_for
from gateway_agents import HTTP, learn, steps_by_run
from gateways import LESSON, Handler, Json, Received, Upstream, gateway, link_error

COMMANDS = ["cc geo.c", "cc geo.c -lgeo"]
ERROR = link_error("geo")
PROMPT = {"type": "text", "text": "Build geo"}


class Interactions:
    """A server that keeps its interactions. Its model runs `COMMANDS`."""

    def __init__(self) -> None:
        self.results: dict[str, int] = {}
        self.latest: Json = {}

    def __call__(self, handler: Handler, request: Received) -> None:
        if request.method == "GET":
            steps = [{"type": "user_input", "content": [PROMPT]}, *self.latest["steps"]]
            handler.reply(json.dumps({**self.latest, "steps": steps}).encode())
            return
        name = uuid.uuid4().hex
        earlier = self.results.get(request.json.get("previous_interaction_id"), 0)
        self.results[name] = earlier + request.body.count(b'"function_result"')
        arguments = {"command": [*COMMANDS, "ls"][self.results[name]]}
        call = {"type": "function_call", "id": name[:8], "name": "bash", "arguments": arguments}
        self.latest = {"id": name, "status": "requires_action", "steps": [{"type": "thought"}, call]}
        if request.json.get("stream"):
            handler.begin_stream()
            for event in self.events():
                handler.wfile.write(f"event: {event['event_type']}\ndata: {json.dumps(event)}\n\n".encode())
        elif request.json.get("background"):
            handler.reply(json.dumps({"id": name, "status": "in_progress"}).encode())
        else:
            handler.reply(json.dumps(self.latest).encode())

    def events(self) -> list[Json]:
        name = self.latest["id"]
        thought, call = self.latest["steps"]
        arguments = json.dumps(call["arguments"])
        return [
            {"event_type": "interaction.created", "interaction": {"id": name, "status": "in_progress"}},
            {"event_type": "step.start", "index": 0, "step": thought},
            {"event_type": "step.start", "index": 1, "step": {**call, "arguments": {}}},
            {"event_type": "step.delta", "index": 1, "delta": {"type": "arguments_delta", "arguments": arguments[:5]}},
            {"event_type": "step.delta", "index": 1, "delta": {"type": "arguments_delta", "arguments": arguments[5:]}},
            {"event_type": "step.stop", "index": 1},
            {"event_type": "interaction.completed", "interaction": {"id": name, "status": "requires_action"}},
        ]


def interact(url: str, request: Json) -> None:
    response = HTTP.post(f"{url}/v1beta/interactions", json=request).raise_for_status()
    if request.get("background"):
        HTTP.get(f"{url}/v1beta/interactions/{response.json()['id']}").raise_for_status()


@pytest.mark.parametrize(
    ("first", "failure"),
    [
        ({"input": "Build geo"}, {"result": ERROR, "is_error": True}),
        ({"input": [PROMPT], "stream": True}, {"result": [{"type": "text", "text": ERROR}], "is_error": True}),
        ({"input": PROMPT, "background": True}, {"result": {"exit_code": 1, "output": ERROR}}),
        ({"input": [{"type": "user_input", "content": [PROMPT]}], "store": False}, {"result": {"error": ERROR}}),
    ],
    ids=["stored", "streamed", "background", "stateless"],
)
def test_interactions_teach_and_are_taught(
    url: str, upstream: Upstream, daemon: Daemon, first: Json, failure: Json
) -> None:
    def is_told(*gateways: str) -> list[bool]:
        request: Json = {"model": "m", "tools": [{"type": "function", "name": "bash"}], **first}
        told = []
        for address, outcome in zip(gateways, [failure, {"result": "linked"}, {}], strict=False):
            interact(address, request)
            sent = next(it for it in reversed(upstream.received) if it.method == "POST")
            told.append("add `-lgeo`" in json.dumps(sent.json["input"]))
            result = {"type": "function_result", "call_id": server.latest["steps"][-1]["id"], **outcome}
            if request.get("store", True):
                request |= {"previous_interaction_id": server.latest["id"], "input": [result]}
            else:
                request["input"] = [*request["input"], *server.latest["steps"], result]
        return told

    upstream.respond = server = Interactions()
    with gateway(daemon, upstream.url, "--project=other") as other:
        assert not any(is_told(url, url, other))
        wait_for(lambda: daemon.cli("list")["total"], "a lesson")
        assert [[step["action"] for step in steps] for steps in steps_by_run(daemon)] == [COMMANDS]
        assert is_told(url) == [True]
        assert is_told(other, other) == [False, True]


def test_a_prompt_is_briefed_if_its_cache_holds_tools(url: str, upstream: Upstream, daemon: Daemon) -> None:
    def server(handler: Handler, request: Received) -> None:
        handler.reply(json.dumps({"name": f"cachedContents/{request.json.get('displayName')}"}).encode())

    def is_briefed(address: str, cache: str, *later: Json) -> bool:
        body = {"cachedContent": f"cachedContents/{cache}", "contents": [{"parts": [{"text": "Build geo"}]}, *later]}
        HTTP.post(f"{address}/v1beta/models/m:generateContent", json=body).raise_for_status()
        return LESSON in json.dumps(upstream.received[-1].json["contents"][0])

    learn(url, upstream, project="gateway")
    upstream.respond = server
    for name, tools in [("agent", [{"functionDeclarations": [{"name": "bash"}]}]), ("book", [])]:
        created = HTTP.post(f"{url}/v1beta/cachedContents", json={"displayName": name, "tools": tools})
        assert created.json() == {"name": f"cachedContents/{name}"}
    with gateway(daemon, upstream.url) as other:
        assert [is_briefed(other, cache) for cache in ("agent", "book", "unseen")] == [True, False, False]
        call = {"role": "model", "parts": [{"functionCall": {"name": "bash", "args": {"command": "ls"}}}]}
        is_briefed(other, "unseen", call, {"parts": [{"functionResponse": {"response": {"output": "geo.c"}}}]})
    assert is_briefed(url, "unseen")
