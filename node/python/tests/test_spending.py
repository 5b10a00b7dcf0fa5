"""Tokens are counted as providers bill them, by model, and priced."""

import json
import re
import threading
import uuid
from collections.abc import Callable
from pathlib import Path

import pytest

from claims import Fleet, Site
from daemons import TIMEOUT, Daemon, wait_for
from gateway_agents import HTTP
from gateways import Handler, Json, Received, Upstream, gateway
from test_gateway_usage import ANSWER, CHAT, CONVERSE, GEMINI, cost_of, sse

KINDS = ("input_tokens", "cached_input_tokens", "cache_write_tokens", "long_cache_write_tokens", "output_tokens")
CHOICES = [{"index": 0, "message": {"role": "assistant", "content": ANSWER}, "finish_reason": "stop"}]
TEXT = {"type": "text", "text": ANSWER}
CLAUDE = {"role": "assistant", "content": [TEXT]}
OUTPUT = {"type": "message", "role": "assistant", "content": [{"type": "output_text", "text": ANSWER}]}
PROMPT = {"model": "m", "input": "Where is boat 7?"}
THOUGHT = "x" * 4_000
CHAT_ROUTE = "/v1/chat/completions"


def by_model(models: list[Json]) -> dict[str, tuple[int, ...]]:
    return {it["model"]: tuple(it.get(kind, 0) for kind in KINDS) for it in models}


def play(url: str, upstream: Upstream, route: str, request: Json, reply: Json | list[Json]) -> str:
    """Plays a run of one call, and returns its name. A list is a stream's events."""

    def respond(handler: Handler, _: Received) -> None:
        if isinstance(reply, list):
            handler.begin_stream()
            handler.wfile.writelines(sse(reply))
        else:
            handler.reply(json.dumps(reply).encode())

    upstream.respond = respond
    headers = {"Folklore-Run": uuid.uuid4().hex}
    HTTP.post(url + route, json=request, headers=headers).raise_for_status()
    HTTP.post(f"{url}/folklore/end", headers=headers).raise_for_status()
    return headers["Folklore-Run"]


def claude_stream(start: Json, end: Json) -> list[Json]:
    return [
        {"type": "message_start", "message": {"model": "small", "usage": start}},
        {"type": "content_block_delta", "index": 0, "delta": TEXT},
        {"type": "message_delta", "usage": end},
    ]


def tokens(read: int, written: int, **fields: Json) -> Json:
    return {"input_tokens": read, "output_tokens": written, **fields}


def test_each_report_is_read_as_it_is_billed(daemon: Daemon, url: str, upstream: Upstream) -> None:
    cache = {"cached_tokens": 60, "cache_write_tokens": 30}
    long = {"cache_write_tokens_details": {"ttl_12h_tokens": 20}}
    chat = {"prompt_tokens": 100, "prompt_tokens_details": cache, "completion_tokens": 2, "total_tokens": 109}
    writes = tokens(10, 1, cache_read_input_tokens=60, cache_creation_input_tokens=30)
    writes["cache_creation"] = {"ephemeral_1h_input_tokens": 20}
    zeros = tokens(0, 9, cache_read_input_tokens=0, cache_creation_input_tokens=0)
    zeros["cache_creation"] = {"ephemeral_1h_input_tokens": 0}
    advised = [tokens(40, 4, type="message"), tokens(700, 70, type="advisor_message", model="large")]
    advised += [tokens(60, 5, type="message"), tokens(5_000, 300, type="compaction")]
    fallback = [tokens(90, 3, type="message", model="large"), tokens(100, 9, type="fallback_message", model="small")]
    bedrock = {"inputTokens": 10, "cacheReadInputTokens": 60, "cacheWriteInputTokens": 30, "outputTokens": 9}
    bedrock |= {"totalTokens": 109, "cacheDetails": [{"ttl": "1h", "inputTokens": 20}]}
    gemini = {"promptTokenCount": 100, "candidatesTokenCount": 9, "thoughtsTokenCount": 7, "totalTokenCount": 109}
    candidates = [{"content": {"parts": [{"text": ANSWER}]}, "finishReason": "STOP"}]
    for route, request, reply, expected in [
        (CHAT_ROUTE, CHAT, {"choices": CHOICES, "usage": chat}, {"m": (100, 60, 30, 0, 9)}),
        (
            "/v1/responses",
            PROMPT,
            {"model": "small", "output": [OUTPUT], "usage": tokens(100, 9, input_tokens_details=cache | long)},
            {"small": (100, 60, 30, 20, 9)},
        ),
        ("/v1/messages", CHAT, claude_stream(writes, zeros), {"small": (100, 60, 30, 20, 9)}),
        (
            "/v1/messages",
            CHAT,
            claude_stream(tokens(100, 1), tokens(0, 9, cache_read_input_tokens=100)),
            {"small": (100, 100, 0, 0, 9)},
        ),
        (
            "/v1/messages",
            CHAT,
            claude_stream(tokens(40, 1), tokens(100, 9, iterations=advised)),
            {"small": (5_100, 0, 0, 0, 309), "large": (700, 0, 0, 0, 70)},
        ),
        (
            "/v1/messages",
            CHAT,
            CLAUDE | {"usage": tokens(100, 9, iterations=fallback)},
            {"small": (100, 0, 0, 0, 9), "large": (90, 0, 0, 0, 3)},
        ),
        (
            "/model/nova/converse",
            CONVERSE,
            {"output": {"message": {"role": "assistant", "content": [{"text": ANSWER}]}}, "usage": bedrock},
            {"nova": (100, 60, 30, 20, 9)},
        ),
        (
            "/v1beta/models/m:generateContent",
            GEMINI,
            {"candidates": candidates, "modelVersion": "flash", "usageMetadata": gemini},
            {"flash": (100, 0, 0, 0, 9)},
        ),
    ]:
        cost = cost_of(daemon, play(url, upstream, route, request, reply))
        assert by_model(cost["models"]) == expected, reply
        assert [cost.get(kind, 0) for kind in KINDS] == [sum(it) for it in zip(*expected.values(), strict=True)]


def test_an_estimate_counts_the_reasoning_once_in_every_api(daemon: Daemon, url: str, upstream: Upstream) -> None:
    routed = {"reasoning": THOUGHT, "reasoning_details": [{"text": THOUGHT, "signature": THOUGHT}], "content": ANSWER}
    thinking = {"type": "thinking", "thinking": THOUGHT, "signature": "s" * 900}
    response = {"output": [{"type": "reasoning", "summary": [{"text": THOUGHT}]}, OUTPUT]}
    candidate = {"content": {"parts": [{"text": THOUGHT, "thought": True}, {"text": ANSWER}]}, "finishReason": "STOP"}
    blocks = [{"reasoningContent": {"reasoningText": {"text": THOUGHT}}}, {"text": ANSWER}]
    steps = [{"type": "thought", "summary": [{"text": THOUGHT}]}, {"type": "model_output", "content": [TEXT]}]
    thinking_delta = {"type": "content_block_delta", "delta": {"type": "thinking_delta", "thinking": THOUGHT}}
    summary_delta = {"type": "response.reasoning_summary_text.delta", "delta": THOUGHT}
    for route, request, reply in [
        (CHAT_ROUTE, CHAT, {"choices": [{"message": {"role": "assistant", **routed}}]}),
        (CHAT_ROUTE, CHAT, [{"choices": [{"delta": routed, "finish_reason": "stop"}]}]),
        ("/v1/messages", CHAT, CLAUDE | {"content": [thinking, TEXT]}),
        ("/v1/messages", CHAT, [thinking_delta, *claude_stream({}, {})[1:]]),
        ("/v1/responses", PROMPT, response),
        ("/v1/responses", PROMPT, [summary_delta, {"type": "response.completed", "response": response}]),
        ("/v1beta/models/m:generateContent", GEMINI, {"candidates": [candidate]}),
        ("/v1beta/models/m:streamGenerateContent?alt=sse", GEMINI, [{"candidates": [candidate]}]),
        ("/v1beta/interactions", PROMPT, {"status": "completed", "steps": steps}),
        ("/model/m/converse", CONVERSE, {"output": {"message": {"role": "assistant", "content": blocks}}}),
        ("/api/chat", CHAT, {"message": {"role": "assistant", "content": ANSWER, "thinking": THOUGHT}, "done": True}),
    ]:
        cost = cost_of(daemon, play(url, upstream, route, request, reply))
        assert (cost["output_tokens"], cost["estimated"]) == (1_003, True), (route, type(reply))


def imported(daemon: Daemon, path: Path, content: Json | list[Json]) -> Json:
    path.write_text(json.dumps(content))
    daemon.cli("import", str(path))
    (task,) = daemon.cli("attempts", "Where is the ketch?")["tasks"]
    return HTTP.post(f"{daemon.url}/v1/runs/show", json={"id": task["runs"][0]["run"]}, headers=daemon.headers).json()


def test_pydantic_ai_keeps_its_failed_attempts_and_its_speech(daemon: Daemon, tmp_path: Path) -> None:
    def speech(speaker: str, transcript: str) -> list[Json]:
        return [{"part_kind": "speech", "speaker": speaker, "transcript": transcript}]

    attempts = [{"model_name": "large", "usage": tokens(90, 3)}, {"model_name": "large", "usage": None}]
    usage = tokens(100, 9, cache_write_tokens=30, details={"advisor_input_tokens": 700, "advisor_output_tokens": 70})
    response = {"kind": "response", "model_name": "small", "usage": usage, "failed_attempts": attempts}
    request = {"kind": "request", "parts": speech("user", "Where is the ketch?")}
    report = imported(daemon, tmp_path / "run.json", [request, response | {"parts": speech("assistant", ANSWER)}])
    expected = {"small": (100, 0, 30, 0, 9), "large": (90, 0, 0, 0, 3), "advisor": (700, 0, 0, 0, 70)}
    assert by_model(report["cost"]["models"]) == expected
    assert ANSWER in json.dumps(report["steps"])


def test_strands_keeps_the_words_of_summaries_and_search_results(daemon: Daemon, tmp_path: Path) -> None:
    summary = {"summary": {"text": "We spoke of boats.", "provider": "anthropic", "signature": "c2lnbmVk"}}
    found = {"searchResult": {"title": "Berths", "source": "map", "content": [{"text": ANSWER}]}}
    messages = [
        {"role": "user", "content": [{"text": "Where is the ketch?"}]},
        {"role": "assistant", "content": [summary, {"toolUse": {"toolUseId": "1", "name": "find", "input": {}}}]},
        {"role": "user", "content": [{"toolResult": {"toolUseId": "1", "content": [found]}}]},
    ]
    steps = json.dumps(imported(daemon, tmp_path / "run.json", messages)["steps"])
    assert "We spoke of boats." in steps
    assert json.dumps(f"Berths\nmap\n{ANSWER}") in steps
    assert "c2lnbmVk" not in steps


def test_a_price_applies_to_its_snapshots_and_a_model_without_one_is_named(
    new_daemon: Callable[[], Daemon], upstream: Upstream
) -> None:
    daemon = new_daemon().start()
    daemon.stop()
    prices = "input = 3\noutput = 15\ncache_read = 0.3\ncache_write = 4\ncache_write_long = 6"
    (daemon.home / "folklore.toml").write_text(f'[prices."large-4.5"]\n{prices}\n')
    daemon.start()
    usage = tokens(100_000, 10_000, cache_read_input_tokens=1_000_000, cache_creation_input_tokens=300_000)
    usage["cache_creation"] = {"ephemeral_1h_input_tokens": 100_000}
    with gateway(daemon, upstream.url) as url:
        for model in ["large-4.5", "large-4.5-20270101", "large-4.5-mini"]:
            play(url, upstream, "/v1/messages", CHAT, CLAUDE | {"model": model, "usage": usage})
    each = 0.1 * 3 + 1 * 0.3 + 0.2 * 4 + 0.1 * 6 + 0.01 * 15
    money = daemon.cli("stats")["money"]
    assert (money["agents"], money["writer"], money["saved"]) == (pytest.approx(2 * each), 0, None)
    assert money["unpriced"] == ["large-4.5-mini"]
    text = daemon.text("stats")
    assert re.search(r"\$4\.30 +spent by agents", text), text
    assert "in none of these sums: large-4.5-mini." in text

    exported = HTTP.get(f"{daemon.url}/metrics", headers=daemon.headers).text

    def total(series: str) -> float:
        return sum(map(float, re.findall(rf"^folklore_model_{series}.* (\S+)$", exported, re.MULTILINE)))

    assert total("dollars_total") == pytest.approx(2 * each)
    assert total("tokens_total") == 3 * total('unpriced_tokens_total{role="agent",model="large-4.5-mini"') == 4_230_000


@pytest.mark.parametrize(
    ("prices", "error"),
    [
        ("input = 3", "both `input` and `output`"),
        ("input = -3\noutput = 1", "prices.m.input: expected a number from 0"),
        ("input = nan\noutput = 1", "prices.m.input: expected a number from 0"),
        ("input = 3\noutput = 1\ncached = 1", "unknown setting"),
        ("input = 3\noutput = 1\n[prices.M]\ninput = 1\noutput = 1", "another spelling"),
    ],
)
def test_a_bad_price_is_refused_with_its_line(new_daemon: Callable[[], Daemon], prices: str, error: str) -> None:
    daemon = new_daemon()
    daemon.home.mkdir(exist_ok=True)
    (daemon.home / "folklore.toml").write_text(f"[prices.m]\n{prices}\n")
    said = daemon.text("config", "show", may_fail=True)
    assert error in said
    assert re.search(r"folklore\.toml:\d", said)


class Writer:
    """A model that can be down or slow, and counts the calls that it has served."""

    def __init__(self) -> None:
        self.is_down = False
        self.served = 0
        self.holds_next = False
        self.is_holding = threading.Event()
        self.may_drop = threading.Event()

    def __call__(self, handler: Handler, _: Received) -> None:
        if self.is_down:
            handler.reply(b'{"error": {"message": "Overloaded."}}', 503)
        elif self.holds_next:
            self.holds_next = False
            self.is_holding.set()
            self.may_drop.wait(TIMEOUT)
        else:
            self.served += 1
            message = {"role": "assistant", "content": '{"operations": []}'}
            usage = {"prompt_tokens": 1_200, "prompt_tokens_details": {"cached_tokens": 900}, "completion_tokens": 30}
            handler.reply(json.dumps({"choices": [{"message": message}], "usage": usage}).encode())

    def assert_counted(self, site: Site) -> Json:
        stats = site.post("stats")
        assert stats["totals"]["writer_calls"] == self.served > 0
        counted = by_model([it for it in stats["models"] if it["role"] == "writer"])
        assert counted == {"writer": (1_200 * self.served, 900 * self.served, 0, 0, 30 * self.served)}
        return stats["totals"]


@pytest.fixture
def writing(new_daemon: Callable[[], Daemon], upstream: Upstream) -> tuple[Site, Writer]:
    site = Fleet(new_daemon, upstream).add_site(speedup=1)
    upstream.respond = Writer()
    return site, upstream.respond


def test_refused_calls_count_nothing_and_are_reported_while_they_last(writing: tuple[Site, Writer]) -> None:
    site, writer = writing
    writer.is_down = True
    site.decide("lid", "refund")
    site.post("jobs/retry", id="attempts")
    assert "HTTP 503" in wait_for(lambda: site.jobs().get("writer_failure"), "the failure")
    writer.is_down = False
    site.post("jobs/retry", id="all")
    site.settle()
    assert writer.assert_counted(site)["cut_off_calls"] == 0
    assert "writer_failure" not in site.jobs()


def test_a_crash_loses_no_answered_call_and_reports_the_one_that_it_cut_off(writing: tuple[Site, Writer]) -> None:
    site, writer = writing
    site.learn("lid", "refund")
    site.restart()
    assert writer.assert_counted(site)["cut_off_calls"] == 0

    writer.holds_next = True
    site.decide("handle", "repair")
    site.post("jobs/retry", id="attempts")
    assert writer.is_holding.wait(TIMEOUT)
    assert site.post("stats")["totals"]["cut_off_calls"] == 0
    site.daemon.kill()
    writer.may_drop.set()
    site.daemon.start()
    site.settle()
    site.restart()
    totals = writer.assert_counted(site)
    assert (totals["cut_off_calls"], totals["cut_off_tokens"] > 100) == (1, True)
    assert "perhaps billed: 1 call cut off" in site.daemon.text("stats")
