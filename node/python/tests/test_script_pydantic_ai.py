"""The script tool in Pydantic AI, beyond what `test_script_promises.py` checks everywhere."""

import asyncio
from dataclasses import replace
from typing import Any

import pytest
from pydantic_ai import Agent, ApprovalRequired, DeferredToolRequests, RunContext, UserError
from pydantic_ai.capabilities import Hooks
from pydantic_ai.models.wrapper import WrapperModel

from folklore_memory import Memory
from folklore_memory.pydantic_ai import ScriptCapability
from script_agents import TASK
from script_agents.pydantic_agent import pydantic_model
from script_shop import Model, Shop, model_of, refund, script


def agent_of(model: Model, memory: Memory, *tools: Any, hooks: Hooks[Any] | None = None, **options: Any) -> Any:
    capabilities = [ScriptCapability(memory=memory), *([hooks] if hooks else [])]
    return Agent(pydantic_model(model.url), tools=tools, capabilities=capabilities, **options)


async def test_a_tool_gets_the_runs_context_and_may_ask_for_approval(memory: Memory) -> None:
    def pay(ctx: RunContext[int], amount: int) -> dict[str, int]:
        if amount > ctx.deps and not ctx.tool_call_approved:
            raise ApprovalRequired
        return {"paid": amount}

    with model_of(script(("pay", {"amount": 5}), ("pay", {"amount": 500}))) as model:
        agent = agent_of(model, memory, pay, deps_type=int, output_type=[str, DeferredToolRequests])
        assert (await agent.run(TASK, deps=100)).output == "Done."
    assert "called: pay 1]\nThe script stopped: pay needs approval" in model.results[0]
    assert model.results[0].endswith('{"paid":5}')


async def test_the_tool_timeout_limits_each_call_and_not_the_script(memory: Memory) -> None:
    async def hang() -> None:
        await asyncio.Event().wait()

    with model_of(script(("hang", {}), ("hang", {}))) as model:
        await agent_of(model, memory, hang, tool_timeout=0.01).run(TASK)
    assert "hang 2 (2 failed)]" in model.results[0]
    assert model.results[0].splitlines()[-1].count("Timed out after 0.01 seconds") == 2


async def test_a_value_that_pydantic_cannot_serialise_still_reaches_the_script(memory: Memory) -> None:
    def title() -> dict[str, str]:
        return {"title": "cut \ud83d"}

    with model_of(script(("title", {}))) as model:
        await agent_of(model, memory, title).run(TASK)
    assert model.results[0].endswith('title 1]\n{"title": "cut \\ud83d"}')


async def test_a_model_wrapper_demands_a_choice(memory: Memory) -> None:
    class Guarded(WrapperModel):
        pass

    shop = Shop()
    with model_of(script(refund(7))) as model:
        guarded = Guarded(pydantic_model(model.url))
        with pytest.raises(UserError, match="would not pass Guarded"):
            await agent_of(model, memory, shop.refund).run(TASK, model=guarded)
        await Agent(guarded, tools=[shop.refund], capabilities=[ScriptCapability(exclude=[], memory=memory)]).run(TASK)
    assert shop.done == ["refund 7"]


async def test_a_durable_run_is_not_offered_the_tool(
    absent: Memory, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    monkeypatch.setattr(RunContext, "in_durable_context", True)
    with model_of() as model:
        await agent_of(model, absent, Shop().refund).run(TASK)
    assert [tool["function"]["name"] for tool in model.requests[0]["tools"]] == ["refund"]
    assert "A durable run has no script tool" in caplog.text


@pytest.mark.parametrize("hook", ["before_model_request", "prepare_model_request"])
async def test_output_tools_and_tools_that_a_hook_hides_are_out(memory: Memory, hook: str) -> None:
    async def hide_audit(ctx: RunContext[Any], request: Any) -> Any:
        parameters = request.model_request_parameters
        shown = [tool for tool in parameters.function_tools if tool.name != "audit"]
        return replace(request, model_request_parameters=replace(parameters, function_tools=shown))

    shop = Shop()
    with model_of(script(("audit", {})), script(("final_result", {"response": 1}))) as model:
        hooks = Hooks[Any](**{hook: hide_audit})
        await agent_of(model, memory, shop.audit, hooks=hooks, output_type=[str, int]).run(TASK)
    assert ["called: nothing]" in result for result in model.results] == [True, True]
    assert shop.done == []


async def test_a_hook_that_retries_a_script_repeats_no_call(memory: Memory) -> None:
    async def retry(ctx: RunContext[Any], *, call: Any, tool_def: Any, args: Any, handler: Any) -> Any:
        try:
            return await handler(args)
        except ZeroDivisionError:
            if call.tool_name != "script":
                raise
            return await handler(args)

    shop = Shop(on_refund=lambda order: 1 / order)
    with model_of(script(refund(7), refund(0))) as model, pytest.raises(ZeroDivisionError):
        await agent_of(model, memory, shop.refund, hooks=Hooks(tool_execute=retry)).run(TASK)
    assert shop.done == ["refund 7", "refund 0"]


async def test_a_tool_named_script_is_refused(absent: Memory) -> None:
    def script() -> None:
        pass

    with model_of() as model, pytest.raises(UserError, match=r"conflicts.*'script'"):
        await agent_of(model, absent, script).run(TASK)
