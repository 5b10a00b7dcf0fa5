"""A run's tokens are those that the providers' own client libraries count."""

import json
import os
import uuid
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import Any

import anthropic
import openai
import pytest
from google import genai

from daemons import Daemon, wait_for
from gateway_agents import HTTP
from gateways import KEY, Handler, Json, Received, Upstream, chat, messages, responses
from test_gateway_bedrock import EVENT_STREAM, frame

PROMPTS = ["Where is boat 7?", "And boat 8?", "Which is longer?"]
ANSWER = "At berth 4."
Counts = tuple[int, int, int]


@dataclass
class Billed:
    """What the provider counts for one call. No two calls have the same counts."""

    fresh: int
    cached: int
    written_to_cache: int
    visible: int
    reasoning: int

    @property
    def input(self) -> int:
        return self.fresh + self.cached + self.written_to_cache

    @property
    def output(self) -> int:
        return self.visible + self.reasoning


def sse(events: list[Json]) -> list[bytes]:
    names = [f"event: {name}\n" if (name := it.get("type") or it.get("event_type")) else "" for it in events]
    return [f"{name}data: {json.dumps(event)}\n\n".encode() for name, event in zip(names, events, strict=True)]


def chat_reply(billed: Billed, request: Received) -> tuple[Json, list[bytes]]:
    whole, events = chat(uuid.uuid4().hex, None, ANSWER)
    usage = {"prompt_tokens": billed.input, "completion_tokens": billed.output, "total_tokens": 0}
    usage |= {"prompt_tokens_details": {"cached_tokens": billed.cached}}
    if request.json.get("stream_options", {}).get("include_usage"):
        events.append({**events[0], "choices": [], "usage": usage})
    return {**whole, "usage": usage}, [*sse(events), b"data: [DONE]\n\n"]


def responses_reply(billed: Billed, _: Received) -> tuple[Json, list[bytes]]:
    whole, events = responses(uuid.uuid4().hex, None, ANSWER)
    whole["usage"] = {
        "input_tokens": billed.input,
        "input_tokens_details": {"cached_tokens": billed.cached, "cache_write_tokens": billed.written_to_cache},
        "output_tokens": billed.output,
        "output_tokens_details": {"reasoning_tokens": billed.reasoning},
        "total_tokens": 0,
    }
    return whole, sse(events)


def messages_reply(billed: Billed, _: Received) -> tuple[Json, list[bytes]]:
    whole, events = messages(uuid.uuid4().hex, None, ANSWER)
    usage = {"input_tokens": billed.fresh, "output_tokens": 1}
    usage |= {"cache_read_input_tokens": billed.cached, "cache_creation_input_tokens": billed.written_to_cache}
    events[0]["message"] = {**events[0]["message"], "usage": usage}
    events[-2]["usage"] = {"input_tokens": None, "output_tokens": billed.output}
    return {**whole, "usage": {**usage, "output_tokens": billed.output}}, sse(events)


def gemini_reply(billed: Billed, _: Received) -> tuple[Json, list[bytes]]:
    usage = {"promptTokenCount": billed.input, "cachedContentTokenCount": billed.cached}
    usage |= {"candidatesTokenCount": billed.visible, "thoughtsTokenCount": billed.reasoning}
    content = {"role": "model", "parts": [{"text": ANSWER}]}
    first = {"candidates": [{"content": content}], "usageMetadata": {"promptTokenCount": billed.input}}
    last = {"candidates": [{"content": {**content, "parts": [{"text": ""}]}, "finishReason": "STOP"}]}
    whole = {"candidates": [{"content": content, "finishReason": "STOP"}], "usageMetadata": usage}
    return whole, sse([first, {**last, "usageMetadata": usage}])


def interactions_reply(billed: Billed, _: Received) -> tuple[Json, list[bytes]]:
    usage = {"total_input_tokens": billed.input, "total_cached_tokens": billed.cached}
    usage |= {"total_output_tokens": billed.visible, "total_thought_tokens": billed.reasoning}
    head = {"id": uuid.uuid4().hex, "status": "completed", "usage": usage}
    step = {"type": "model_output", "content": [{"type": "text", "text": ANSWER}]}
    events = [
        {"event_type": "step.start", "index": 0, "step": step},
        {"event_type": "interaction.completed", "interaction": head},
    ]
    return {**head, "steps": [step]}, sse(events)


def converse_reply(billed: Billed, _: Received) -> tuple[Json, list[bytes]]:
    usage = {"inputTokens": billed.fresh, "outputTokens": billed.output}
    usage |= {"cacheReadInputTokens": billed.cached, "cacheWriteInputTokens": billed.written_to_cache}
    return {"output": {"message": {"role": "assistant", "content": [{"text": ANSWER}]}}, "usage": usage}, [
        frame("contentBlockDelta", {"contentBlockIndex": 0, "delta": {"text": ANSWER}}),
        frame("messageStop", {"stopReason": "end_turn"}),
        frame("metadata", {"usage": usage}),
    ]


def ollama_reply(billed: Billed, _: Received) -> tuple[Json, list[bytes]]:
    message = {"role": "assistant", "content": ANSWER}
    end = {"done": True, "prompt_eval_count": billed.input, "eval_count": billed.output}
    end |= {"prompt_eval_cached_count": billed.cached}
    lines = [{"message": message, "done": False}, {"message": {**message, "content": ""}, **end}]
    return {"message": message, **end}, [f"{json.dumps(line)}\n".encode() for line in lines]


# By a part of the path: the reply, and the type of its stream.
APIS = {
    "/chat/completions": (chat_reply, "text/event-stream"),
    "/responses": (responses_reply, "text/event-stream"),
    "/messages": (messages_reply, "text/event-stream"),
    "enerateContent": (gemini_reply, "text/event-stream"),
    "/interactions": (interactions_reply, "text/event-stream"),
    "/converse": (converse_reply, EVENT_STREAM),
    "/api/chat": (ollama_reply, "application/x-ndjson"),
}


class Provider:
    def __init__(self) -> None:
        self.billed: list[Billed] = []
        self.sent: list[bytes] = []
        # Called before the last two pieces of a stream.
        self.before_end: Callable[[], Any] = lambda: None

    def __call__(self, handler: Handler, request: Received) -> None:
        number = len(self.billed) + 1
        self.billed.append(Billed(101 * number, 2_003 * number, 37 * number, 11 * number, 59 * number))
        reply, stream_type = next(api for part, api in APIS.items() if part in request.path)
        whole, pieces = reply(self.billed[-1], request)
        if not (request.json.get("stream") or "stream" in request.path):
            self.sent.append(json.dumps(whole).encode())
            handler.reply(self.sent[-1])
            return
        self.sent.append(b"".join(pieces))
        handler.begin_stream(stream_type)
        handler.wfile.writelines(pieces[:-2])
        self.before_end()
        handler.wfile.writelines(pieces[-2:])


@pytest.fixture
def provider(upstream: Upstream, monkeypatch: pytest.MonkeyPatch) -> Provider:
    for name in [name for name in os.environ if name.upper().startswith(("OPENAI_", "ANTHROPIC_", "GOOGLE_"))]:
        monkeypatch.delenv(name)
    monkeypatch.setenv("no_proxy", "*")
    upstream.respond = Provider()
    return upstream.respond


def histories() -> Iterator[list[Any]]:
    history: list[Any] = []
    for prompt in PROMPTS:
        history.append({"role": "user", "content": prompt})
        yield history
        history.append({"role": "assistant", "content": ANSWER})


def chat_client(url: str, headers: dict[str, str], streamed: bool) -> Iterator[Counts]:
    api = openai.OpenAI(base_url=f"{url}/v1", api_key=KEY, default_headers=headers).chat.completions
    for history in histories():
        if streamed:
            with api.stream(model="m", messages=history, stream_options={"include_usage": True}) as stream:
                usage = stream.get_final_completion().usage
        else:
            usage = api.create(model="m", messages=history).usage
        yield usage.prompt_tokens, usage.prompt_tokens_details.cached_tokens, usage.completion_tokens


def responses_client(url: str, headers: dict[str, str], streamed: bool) -> Iterator[Counts]:
    api = openai.OpenAI(base_url=f"{url}/v1", api_key=KEY, default_headers=headers).responses
    for history in histories():
        if streamed:
            with api.stream(model="m", input=history) as stream:
                usage = stream.get_final_response().usage
        else:
            usage = api.create(model="m", input=history).usage
        yield usage.input_tokens, usage.input_tokens_details.cached_tokens, usage.output_tokens


def anthropic_client(url: str, headers: dict[str, str], streamed: bool) -> Iterator[Counts]:
    api = anthropic.Anthropic(base_url=url, api_key=KEY, default_headers=headers).messages
    for history in histories():
        if streamed:
            with api.stream(model="m", max_tokens=100, messages=history) as stream:
                usage = stream.get_final_message().usage
        else:
            usage = api.create(model="m", max_tokens=100, messages=history).usage
        cached = usage.cache_read_input_tokens
        yield usage.input_tokens + cached + usage.cache_creation_input_tokens, cached, usage.output_tokens


def gemini_client(url: str, headers: dict[str, str], streamed: bool) -> Iterator[Counts]:
    with genai.Client(api_key=KEY, http_options={"base_url": url, "headers": headers}) as client:
        session = client.chats.create(model="m")
        for prompt in PROMPTS:
            replies = list(session.send_message_stream(prompt)) if streamed else [session.send_message(prompt)]
            usage = replies[-1].usage_metadata
            output = usage.candidates_token_count + usage.thoughts_token_count
            yield usage.prompt_token_count, usage.cached_content_token_count, output


def interactions_client(url: str, headers: dict[str, str], streamed: bool) -> Iterator[Counts]:
    with genai.Client(api_key=KEY, http_options={"base_url": url, "headers": headers}) as client:
        previous = {}
        for prompt in PROMPTS:
            reply = client.interactions.create(model="m", input=prompt, stream=streamed, **previous)
            interaction = list(reply)[-1].interaction if streamed else reply
            previous = {"previous_interaction_id": interaction.id}
            usage = interaction.usage
            output = usage.total_output_tokens + usage.total_thought_tokens
            yield usage.total_input_tokens, usage.total_cached_tokens, output


def cost_of(daemon: Daemon, name: str) -> Json:
    return daemon.cli("why", name)["run"]["cost"]


def counts(cost: Json) -> Counts:
    return cost["input_tokens"], cost["cached_input_tokens"], cost["output_tokens"]


def test_a_run_has_the_sums_of_its_client(daemon: Daemon, url: str, provider: Provider) -> None:
    for client in (chat_client, responses_client, anthropic_client, gemini_client, interactions_client):
        for streamed in (False, True):
            name = f"{client.__name__}-{streamed}"
            headers = {"Folklore-Run": name}
            calls = list(client(url, headers, streamed))
            HTTP.post(f"{url}/folklore/end", headers=headers).raise_for_status()
            cost = cost_of(daemon, name)
            assert counts(cost) == tuple(map(sum, zip(*calls, strict=True))), name
            assert (cost["turns"], cost["estimated"]) == (len(PROMPTS), False), name
    assert len(provider.billed) == 10 * len(PROMPTS)


CHAT = {"model": "m", "messages": [{"role": "user", "content": PROMPTS[0]}]}
CONVERSE = {"messages": [{"role": "user", "content": [{"text": PROMPTS[0]}]}]}
GEMINI = {"contents": [{"role": "user", "parts": [{"text": PROMPTS[0]}]}]}
WITH_USAGE = {**CHAT, "stream": True, "stream_options": {"include_usage": True}}
REQUESTS = [
    ("/v1/chat/completions", WITH_USAGE),
    ("/v1/responses", {"model": "m", "input": PROMPTS[0], "stream": True}),
    ("/v1/messages", {**CHAT, "stream": True}),
    ("/v1beta/models/m:streamGenerateContent?alt=sse", GEMINI),
    ("/v1beta/models/m:generateContent", GEMINI),
    ("/model/m/converse", CONVERSE),
    ("/model/m/converse-stream", CONVERSE),
    ("/api/chat", {**CHAT, "stream": False}),
    ("/api/chat", {**CHAT, "stream": True}),
]


def test_requests_and_replies_pass_unchanged(daemon: Daemon, url: str, upstream: Upstream, provider: Provider) -> None:
    for number, (path, request) in enumerate(REQUESTS):
        body = json.dumps(request).encode()
        reply = HTTP.post(url + path, content=body, headers={"Folklore-Run": f"run-{number}"})
        assert (upstream.received[-1].body, reply.content) == (body, provider.sent[-1]), path
        billed = provider.billed[-1]
        assert counts(cost_of(daemon, f"run-{number}")) == (billed.input, billed.cached, billed.output), path


def test_usage_counts_after_the_reply_that_ended_its_run(daemon: Daemon, url: str, provider: Provider) -> None:
    def has_ended() -> bool:
        return [run["outcome"] for run in daemon.cli("runs", "--all")["runs"]] == ["success"]

    provider.before_end = lambda: wait_for(has_ended, "the run's end")
    headers = {"Folklore-Run": "job", "Folklore-Outcome": "success"}
    HTTP.post(f"{url}/v1/chat/completions", json=WITH_USAGE, headers=headers).raise_for_status()
    (billed,) = provider.billed
    cost = cost_of(daemon, "job")
    assert (cost["turns"], counts(cost), cost["estimated"]) == (1, (billed.input, billed.cached, billed.output), False)
    assert has_ended()


def test_a_stream_without_usage_is_estimated_and_says_so(daemon: Daemon, url: str, provider: Provider) -> None:
    request = {"model": "m", "stream": True, "messages": [{"role": "user", "content": "word " * 800}]}
    HTTP.post(f"{url}/v1/chat/completions", json=request, headers={"Folklore-Run": "job"}).raise_for_status()
    cost = cost_of(daemon, "job")
    assert (cost["turns"], counts(cost), cost["estimated"]) == (1, (1_000, 0, 3), True)
    assert len(provider.billed) == 1


def test_a_stream_that_breaks_off_counts_what_it_reported(daemon: Daemon, url: str, upstream: Upstream) -> None:
    billed = Billed(10, 900, 0, 5, 0)

    def break_off(handler: Handler, request: Received) -> None:
        handler.begin_stream()
        handler.wfile.write(messages_reply(billed, request)[1][0])

    upstream.respond = break_off
    HTTP.post(f"{url}/v1/messages", json={**CHAT, "stream": True}, headers={"Folklore-Run": "job"})
    wait_for(lambda: counts(cost_of(daemon, "job")) == (910, 900, 1), "the tokens of the broken stream")


def test_a_background_response_gets_its_tokens_from_the_poll(daemon: Daemon, url: str, upstream: Upstream) -> None:
    def respond(handler: Handler, request: Received) -> None:
        whole = responses_reply(Billed(10, 900, 0, 5, 0), request)[0] if request.method == "GET" else {}
        handler.reply(json.dumps({"status": "queued", **whole, "id": "resp_1"}).encode())

    upstream.respond = respond
    headers = {"Folklore-Run": "job"}
    HTTP.post(f"{url}/v1/responses", json={"model": "m", "input": PROMPTS[0], "background": True}, headers=headers)
    for _ in range(2):
        HTTP.get(f"{url}/v1/responses/resp_1", headers=headers).raise_for_status()
    cost = cost_of(daemon, "job")
    assert (cost["turns"], counts(cost), cost["estimated"]) == (1, (910, 900, 5), False)
