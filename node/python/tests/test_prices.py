"""No price is guessed: a tier and each kind of token need their own, and every report says which to set."""

import json
import re
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path

import pytest
from langchain.agents import create_agent
from langchain_openai import ChatOpenAI

from daemons import Daemon
from folklore_memory import Memory
from folklore_memory.langchain import FolkloreMiddleware
from gateway_agents import HTTP
from gateways import Json, Upstream, gateway
from models import chat_reply, serve
from test_gateway_usage import ANSWER, CHAT, CONVERSE, GEMINI, cost_of
from test_spending import CHAT_ROUTE, CHOICES, CLAUDE, OUTPUT, PROMPT, claude_stream, imported, play, tokens

PRICES = """
[prices."large-4.5"]
input = 2
output = 10

[prices."large-4.5 (flex)"]
input = 1
output = 5

[prices.local]
input = 0
output = 0
"""
CHAT_USAGE = {"prompt_tokens": 100, "completion_tokens": 9, "total_tokens": 109}


def tiers_of(cost: Json) -> list[tuple[str, str | None]]:
    return [(it["model"], it.get("tier")) for it in cost["models"]]


def test_the_gateway_reads_the_tier_of_every_api(daemon: Daemon, url: str, upstream: Upstream) -> None:
    def chat(tier: str) -> Json:
        return {"choices": CHOICES, "usage": CHAT_USAGE, "service_tier": tier}

    def responses(asked: str, served: str) -> list[Json]:
        completed = {"output": [OUTPUT], "usage": tokens(100, 9), "service_tier": served}
        return [
            {"type": "response.created", "response": {"service_tier": asked}},
            {"type": "response.completed", "response": completed},
        ]

    def gemini(**tier: str) -> Json:
        candidates = [{"content": {"parts": [{"text": ANSWER}]}, "finishReason": "STOP"}]
        return {"candidates": candidates, "usageMetadata": {"promptTokenCount": 100, "candidatesTokenCount": 9} | tier}

    chunks = [
        {"choices": [{"delta": {"content": ANSWER}, "finish_reason": "stop"}], "service_tier": "priority"},
        {"choices": [], "usage": CHAT_USAGE},
    ]
    bedrock = {
        "output": {"message": {"role": "assistant", "content": [{"text": ANSWER}]}},
        "usage": {"inputTokens": 100, "outputTokens": 9},
        "serviceTier": {"type": "flex"},
        "performanceConfig": {"latency": "standard"},
    }
    standard = tokens(100, 1) | {"service_tier": "standard", "speed": "standard"}
    both = tokens(100, 9) | {"service_tier": "priority", "speed": "fast"}
    for route, request, reply, tier in [
        (CHAT_ROUTE, CHAT, chat("flex"), "flex"),
        (CHAT_ROUTE, CHAT, chat("default"), None),
        (CHAT_ROUTE, CHAT, chat('no "name"'), None),
        (CHAT_ROUTE, CHAT, chunks, "priority"),
        ("/v1/responses", PROMPT, responses("auto", "priority"), "priority"),
        ("/v1/responses", PROMPT, responses("priority", "default"), None),
        ("/v1/messages", CHAT, CLAUDE | {"usage": standard}, None),
        ("/v1/messages", CHAT, CLAUDE | {"usage": both}, "fast+priority"),
        ("/v1/messages", CHAT, claude_stream(standard | {"speed": "fast"}, tokens(0, 9)), "fast"),
        ("/v1beta/models/m:generateContent", GEMINI, gemini(serviceTier="priority"), "priority"),
        ("/v1beta/models/m:generateContent", GEMINI, gemini(trafficType="ON_DEMAND_FLEX"), "flex"),
        ("/v1beta/models/m:generateContent", GEMINI, gemini(trafficType="ON_DEMAND"), None),
        ("/model/m/converse", CONVERSE, bedrock, "flex"),
    ]:
        [(model, found)] = tiers_of(cost_of(daemon, play(url, upstream, route, request, reply)))
        assert (model in ("m", "small"), found) == (True, tier), reply


def test_the_library_passes_the_tier_on(daemon: Daemon, memory: Memory) -> None:
    with memory.run("Where is the ketch?") as run:
        run.add_usage(tokens(100, 9) | {"speed": "fast"}, model="a")
        run.add_usage({"model": "b", "service_tier": "priority", "usage": CHAT_USAGE})
        run.add_usage(CHAT_USAGE, model="c", tier="flex")
        run.add_usage(CHAT_USAGE, model="c", tier="default")
        run.add_usage(CHAT_USAGE, tier="flex")
    expected = [("", "flex"), ("a", "fast"), ("b", "priority"), ("c", None), ("c", "flex")]
    assert tiers_of(cost_of(daemon, run.name)) == expected


def test_langchain_keeps_the_tier_and_its_cached_tokens(daemon: Daemon, memory: Memory) -> None:
    usage = CHAT_USAGE | {"prompt_tokens_details": {"cached_tokens": 60}}
    with serve(lambda *_: chat_reply(ANSWER) | {"model": "m", "usage": usage, "service_tier": "flex"}) as url:
        model = ChatOpenAI(model="m", base_url=url, api_key=lambda: "none")
        create_agent(model, [], middleware=[FolkloreMiddleware(memory)]).invoke({"messages": ["Where is the ketch?"]})
    (run,) = memory.request("runs", {"all": True})["runs"]
    cost = cost_of(daemon, run["name"])
    assert (tiers_of(cost), cost["cached_input_tokens"]) == ([("m", "flex")], 60)


def test_an_import_keeps_the_tier(daemon: Daemon, tmp_path: Path) -> None:
    request = {"kind": "request", "parts": [{"part_kind": "user-prompt", "content": "Where is the ketch?"}]}
    response = {"kind": "response", "model_name": "m", "parts": [{"part_kind": "text", "content": ANSWER}]}
    details = {"usage": tokens(100, 9), "provider_details": {"speed": "fast"}}
    assert tiers_of(imported(daemon, tmp_path / "run.json", [request, response | details])["cost"]) == [("m", "fast")]


@pytest.mark.parametrize(
    "tier",
    [{"openai.response.service_tier": "flex"}, {"ai.response.providerMetadata": '{"openai": {"serviceTier": "flex"}}'}],
)
def test_a_trace_keeps_the_tier(daemon: Daemon, tmp_path: Path, tier: dict[str, str]) -> None:
    def message(role: str, text: str) -> str:
        return json.dumps([{"role": role, "parts": [{"type": "text", "content": text}]}])

    fields = {
        "gen_ai.operation.name": "chat",
        "gen_ai.response.model": "m",
        "gen_ai.input.messages": message("user", "Where is the ketch?"),
        "gen_ai.output.messages": message("assistant", ANSWER),
        "gen_ai.usage.input_tokens": "100",
        **tier,
    }
    attributes = [{"key": key, "value": {"stringValue": value}} for key, value in fields.items()]
    span = {"traceId": "a" * 32, "spanId": "b" * 16, "name": "chat m", "attributes": attributes}
    export = {"resourceSpans": [{"scopeSpans": [{"spans": [span]}]}]}
    assert tiers_of(imported(daemon, tmp_path / "trace.json", export)["cost"]) == [("m", "flex")]


@dataclass
class PricedSite:
    daemon: Daemon
    url: str
    upstream: Upstream

    def call(self, model: str, input_tokens: int = 1_000_000, cached: int = 0, tier: str = "default") -> str:
        usage = {"prompt_tokens": input_tokens, "prompt_tokens_details": {"cached_tokens": cached}}
        reply = {"model": model, "choices": CHOICES, "usage": usage | {"completion_tokens": 100_000}}
        return play(self.url, self.upstream, CHAT_ROUTE, CHAT, reply | {"service_tier": tier})

    def post(self, route: str, **body: object) -> Json:
        return HTTP.post(f"{self.daemon.url}/v1/{route}", json=body, headers=self.daemon.headers).json()


@pytest.fixture
def site(new_daemon: Callable[[], Daemon], upstream: Upstream) -> Iterator[PricedSite]:
    daemon = new_daemon().start()
    daemon.stop()
    (daemon.home / "folklore.toml").write_text(PRICES)
    with gateway(daemon.start(), upstream.url) as url:
        yield PricedSite(daemon, url, upstream)


def test_a_missing_price_is_named_and_never_guessed(site: PricedSite) -> None:
    fast = ['prices."large-4.5 (fast)".input', 'prices."large-4.5 (fast)".output']
    cache = ['prices."large-4.5".cache_read']
    for name, dollars, missing in [
        (site.call("large-4.5"), 3, []),
        (site.call("large-4.5-20270101", tier="flex"), 1.5, []),
        (site.call("local", cached=500_000), 0, []),
        (site.call("large-4.5", tier="fast"), None, fast),
        (site.call("large-4.5-20270101", cached=500_000), None, cache),
    ]:
        run = site.daemon.cli("why", name)["run"]
        assert run["price"] == {"dollars": dollars, "missing_prices": missing}
        assert site.post("runs/show", id=run["summary"]["id"])["price"] == run["price"]
        said = f"Price: not known. Set {', '.join(missing)} in" if missing else f"Price: ${dollars:.2f}"
        assert said in site.daemon.text("why", name)

    money = site.daemon.cli("stats")["money"]
    assert (money["agents"], money["missing_prices"]) == (4.5, fast + cache)
    assert money["unpriced"] == ["large-4.5 (fast)", "large-4.5-20270101"]
    text = site.daemon.text("stats")
    assert f"Set {', '.join(fast + cache)} in" in text
    assert re.search(r"large-4\.5-20270101 \(flex\) .* \$1\.50", text), text
    exported = HTTP.get(f"{site.daemon.url}/metrics", headers=site.daemon.headers).text
    assert sum(map(float, re.findall(r"(?m)^folklore_model_dollars_total.* (\S+)$", exported))) == 4.5


def test_runs_are_sorted_by_money_and_an_agent_has_their_mean(site: PricedSite) -> None:
    site.call("large-4.5")
    site.call("large-4.5", input_tokens=1_500_000, tier="flex")
    site.call("local", input_tokens=9_000_000)
    page = site.post("runs/recent", finished=True, order="dollars")
    assert [page["prices"][run["id"]]["dollars"] for run in page["runs"]] == [3, 2, 0], json.dumps(page)
    assert [agent["dollars"] for agent in site.daemon.cli("stats")["agents"]] == [5]
    assert re.search(r"learning tokens +cost.*\n.* \$1\.67", site.daemon.text("stats"))
