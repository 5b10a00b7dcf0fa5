"""The turns, time and tokens of recorded and imported runs."""

import asyncio
import json
from pathlib import Path
from typing import Any

import anthropic.types
import openai
import pytest
from langchain.agents import create_agent
from langchain_core.tools import tool
from langchain_openai import ChatOpenAI

from daemons import Daemon
from folklore_memory import AsyncMemory, BadRequestError, Memory
from folklore_memory._usage import usage_fields
from folklore_memory.langchain import FolkloreMiddleware
from models import chat_reply, serve
from scenarios import BUILD, ERROR, TASK, teach_refunds, warnings

USAGE = {"prompt_tokens": 100, "prompt_tokens_details": {"cached_tokens": 60}, "completion_tokens": 9}


def cost_of(daemon: Daemon, name: str) -> Any:
    return daemon.cli("why", name)["run"]["cost"]


def counts(cost: Any) -> tuple[int, ...]:
    return tuple(cost[name] for name in ["turns", "input_tokens", "cached_input_tokens", "output_tokens"])


def page_of(memory: Memory, name: str) -> Any:
    (run,) = [run for run in memory.request("runs", {"all": True})["runs"] if run["name"] == name]
    return memory.request("runs/show", {"id": run["id"]})


def test_the_providers_own_objects_are_summed_and_outlast_a_restart(daemon: Daemon, memory: Memory) -> None:
    with serve(lambda *_: chat_reply("Build it.") | {"usage": USAGE}) as url:
        response = openai.OpenAI(base_url=url, api_key="none").chat.completions.create(model="m", messages=[])
    claude = anthropic.types.Usage(
        input_tokens=10, cache_read_input_tokens=100, cache_creation_input_tokens=40, output_tokens=5
    )
    with memory.run(TASK) as run:
        run.add_usage(response.usage, seconds=2)
        run.add_usage(response)
        run.step(BUILD, ERROR, returncode=126)
        assert counts(cost_of(daemon, run.name)) == (2, 200, 120, 18)
        daemon.stop()
        daemon.start()
        run.add_usage(claude)
    page = page_of(memory, run.name)
    assert page["cost"] == cost_of(daemon, run.name)
    assert counts(page["cost"]) == (3, 350, 220, 23)
    assert (page["cost"]["estimated"], page["cost"]["errors"], page["total"]) == (False, 1, 1)
    assert [(turn["after_step"], turn["duration_ms"]) for turn in page["turns"]] == [(0, 2000), (0, None), (1, None)]
    row = json.loads((daemon.home / "hooks/ended.jsonl").read_text().splitlines()[-1])["run"][1]
    assert (row["cost"], len(row["error_causes"])) == (page["cost"], 1)


def test_the_library_sends_models_and_iterations_but_no_text(daemon: Daemon, memory: Memory) -> None:
    iterations = [
        {"type": "message", "input_tokens": 10, "output_tokens": 2},
        {"type": "advisor_message", "model": "large", "input_tokens": 500, "output_tokens": 50},
    ]
    usage = {"input_tokens": 10, "output_tokens": 2, "iterations": iterations}
    response = {"model": "small", "content": [{"type": "text", "text": "Private."}], "usage": usage}
    assert "Private" not in json.dumps(usage_fields(response, None, None, None))
    with memory.run(TASK) as run:
        run.add_usage(response)
        run.add_usage(USAGE, model="small")
    models = cost_of(daemon, run.name)["models"]
    assert [(it["model"], it["input_tokens"]) for it in models] == [("large", 500), ("small", 110)]


def test_the_async_client_counts_usage(daemon: Daemon) -> None:
    async def work() -> str:
        async with AsyncMemory(home=daemon.home, autostart=False) as memory, memory.run(TASK) as run:
            await run.add_usage(USAGE)
            return run.name

    assert counts(cost_of(daemon, asyncio.run(work()))) == (1, 100, 60, 9)


def test_without_reports_the_turns_are_inferred_with_the_lessons(daemon: Daemon, memory: Memory) -> None:
    def solve() -> tuple[Any, int]:
        with memory.run(TASK) as run:
            run.step("look_up {}", "x" * 400, recall=False)
            run.step("respond: Refunded.", recall=False)
        return cost_of(daemon, run.name), len(run.context.text.encode())

    plain, _ = solve()
    teach_refunds(memory)
    advised, lesson_bytes = solve()
    assert (plain["turns"], plain["estimated"], advised["turns"]) == (2, True, 2)
    assert lesson_bytes > 100
    assert advised["input_tokens"] - plain["input_tokens"] == pytest.approx(2 * lesson_bytes / 4, abs=2)


def test_a_repeated_step_counts_its_usage_once(daemon: Daemon) -> None:
    begun = daemon.cli("begin", TASK)
    for step in [{"n": 1, "action": "ls", "usage": USAGE}, {"n": 2, "usage": USAGE}] * 2:
        assert daemon.cli("step", begun["run"], stdin=json.dumps(step))["next"] == 2
    assert counts(cost_of(daemon, begun["name"])) == (2, 200, 120, 18)


def test_an_unreadable_usage_is_refused_and_the_library_only_warns(
    daemon: Daemon, memory: Memory, caplog: pytest.LogCaptureFixture
) -> None:
    with memory.run(TASK) as run:
        with pytest.raises(BadRequestError, match="'usage' has no token counts"):
            memory.request("step", {"run": f"{run.name}@1", "n": 1, "action": "pwd", "usage": {"words": 3}})
        for usage in ["many", object(), None]:
            run.add_usage(usage)
        run.step("ls", "a b")
    (warning,) = warnings(caplog)
    assert "'usage' has no token counts" in warning
    assert run.result
    assert (run.result.steps, cost_of(daemon, run.name)["estimated"]) == (1, True)


def test_the_langchain_middleware_reports_each_call(daemon: Daemon, memory: Memory) -> None:
    @tool
    def look_up() -> str:
        """Look the order up."""
        return "paid"

    def answer(_path: str, body: Any) -> Any:
        reply = chat_reply("Refunded.") | {"usage": USAGE | {"total_tokens": 109}}
        if body["messages"][-1]["role"] != "tool":
            call = {"type": "function", "function": {"name": "look_up", "arguments": "{}"}}
            reply["choices"][0]["message"]["tool_calls"] = [call | {"id": "a"}, call | {"id": "b"}]
        return reply

    with serve(answer) as url:
        model = ChatOpenAI(model="m", base_url=url, api_key=lambda: "none")
        create_agent(model, [look_up], middleware=[FolkloreMiddleware(memory)]).invoke({"messages": [TASK]})
    (run,) = memory.request("runs", {"all": True})["runs"]
    page = page_of(memory, run["name"])
    assert counts(page["cost"]) == (2, 200, 120, 18)
    assert [turn["after_step"] for turn in page["turns"]] == [0, 2]
    assert all(turn["duration_ms"] is not None and turn["began"] <= run["began"] for turn in page["turns"])


def test_an_imported_run_has_its_cost_and_the_same_digest(daemon: Daemon, memory: Memory, tmp_path: Path) -> None:
    def imported(reply: Any) -> Any:
        row = {"task_id": "refund", "success": True, "messages": [{"role": "user", "content": TASK}, reply]}
        (tmp_path / "chat.jsonl").write_text(json.dumps(row) + "\n")
        daemon.cli("import", str(tmp_path / "chat.jsonl"))
        (run,) = daemon.cli("attempts", "refund")["tasks"][0]["runs"]
        return run["run"]

    reply = {"role": "assistant", "content": "Refunded."}
    run = imported(reply)
    assert cost_of(daemon, run) is None
    assert imported(reply | {"usage": USAGE}) == run
    assert "Cost: 1 turn; 100 tokens read (60 from the cache) and 9 written" in daemon.text("why", run[:12])
    assert len(memory.request("runs/show", {"id": run})["turns"]) == 1
    assert memory.request("runs/recent", {"finished": True})["total"] == 0
