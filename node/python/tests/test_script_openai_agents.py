"""The script tool in the OpenAI Agents SDK, beyond what `test_script_promises.py` checks everywhere."""

import asyncio
from typing import Any

import agents
import pytest
from agents import Agent, RunHooks, Runner, RunState, function_tool
from agents.testing import ScriptedModel, assistant_message, function_call

from folklore_memory import Memory
from folklore_memory.openai_agents import add_script_tool
from script_agents import TASK
from script_agents.agents_sdk import sdk_agent
from script_shop import Shop, model_of, refund, script


class Observer(RunHooks[Any]):
    def __init__(self) -> None:
        self.seen: list[str] = []

    async def on_tool_start(self, context: Any, agent: Any, tool: Any) -> None:
        self.seen.append(f"start {tool.name} for {context.context}")

    async def on_tool_end(self, context: Any, agent: Any, tool: Any, result: object) -> None:
        self.seen.append(f"end {tool.name}")


@pytest.mark.parametrize("is_streamed", [False, True])
async def test_inner_calls_pass_the_runs_hooks_with_its_context(memory: Memory, is_streamed: bool) -> None:
    model = ScriptedModel([[function_call(*script(refund(7)), call_id="1")], [assistant_message("Done.")]])
    agent = add_script_tool(sdk_agent(Shop(), "http://127.0.0.1"), memory=memory).clone(model=model)
    observer = Observer()
    result: Any
    if is_streamed:
        result = Runner.run_streamed(agent, TASK, context="ada", hooks=observer)
        async for _ in result.stream_events():
            pass
    else:
        result = await Runner.run(agent, TASK, context="ada", hooks=observer)
    assert observer.seen == ["start script for ada", "start refund for ada", "end refund", "end script"]
    assert len(result.tool_input_guardrail_results) == 1
    assert [item.type for item in result.new_items] == [
        "tool_call_item",
        "tool_call_output_item",
        "message_output_item",
    ]


async def test_a_saved_run_resumes_and_a_lasting_approval_holds_for_scripts(memory: Memory) -> None:
    shop = Shop()
    ada, bob = ("close", {"customer": "ada"}), ("close", {"customer": "bob"})
    with model_of(script(refund(7), ada), ada, script(bob)) as model:
        agent = add_script_tool(sdk_agent(shop, model.url), memory=memory)
        paused = await Runner.run(agent, TASK)
        state = await RunState.from_string(agent, paused.to_state().to_string())
        state.approve(state.get_interruptions()[0], always_approve=True)
        assert (await Runner.run(agent, state)).final_output == "Done."
    assert shop.done == ["refund 7", "close ada", "close bob"]


async def test_time_outs_errors_and_output_guardrails_apply_to_each_call(memory: Memory) -> None:
    @function_tool(timeout=0.01)
    async def hang() -> str:
        await asyncio.Event().wait()
        return "woke up"

    @agents.tool_output_guardrail
    def withhold(data: agents.ToolOutputGuardrailData) -> agents.ToolGuardrailFunctionOutput:
        return agents.ToolGuardrailFunctionOutput.reject_content("Withheld.")

    @function_tool(tool_output_guardrails=[withhold])
    def card() -> str:
        return "4111"

    @function_tool(failure_error_function=None)
    def crash() -> str:
        raise RuntimeError("out of paper")

    with model_of(script(("hang", {}), ("card", {})), script(("crash", {}))) as model:
        agent = add_script_tool(sdk_agent(Shop(), model.url).clone(tools=[hang, card, crash]), memory=memory)
        with pytest.raises(agents.UserError, match="out of paper"):
            await Runner.run(agent, TASK)
    [result] = model.results
    assert "hang 1 (1 failed), card 1 (1 failed)]" in result
    assert result.endswith("\nTool 'hang' timed out after 0.01 seconds. / Withheld.")


async def test_an_applications_own_error_text_counts_as_a_failure(memory: Memory) -> None:
    shop = Shop(on_refund=lambda order: 1 / order)
    tool = function_tool(shop.refund, failure_error_function=lambda *_: "Try later.")
    with model_of(script(refund(0), refund(7))) as model:
        await Runner.run(add_script_tool(sdk_agent(shop, model.url).clone(tools=[tool]), memory=memory), TASK)
    assert "refund 2 (1 failed)]" in model.results[0]
    assert model.results[0].endswith("\nTry later. / refunded 7")


async def test_handoffs_final_tools_and_other_agents_are_left_to_the_model(memory: Memory) -> None:
    shop = Shop()
    turns = [script(("transfer_to_billing", {})), script(refund(7)), script(("ask", {"input": "Why?"}))]
    with model_of(*turns) as model:
        billing = Agent[Any]("billing")
        agent = sdk_agent(shop, model.url, handoffs=[billing], tool_use_behavior={"stop_at_tool_names": ["refund"]})
        agent.tools.append(billing.as_tool("ask", "Ask billing."))
        await Runner.run(add_script_tool(agent, memory=memory), TASK)
    assert ["called: nothing]" in result for result in model.results] == [True] * 3
    assert shop.done == []


async def test_a_tool_is_callable_only_if_it_was_offered_and_is_still_enabled(memory: Memory) -> None:
    shop = Shop()
    audit = ("audit", {})
    with model_of(script(refund(7), audit), script(refund(8), audit)) as model:
        agent = sdk_agent(shop, model.url)
        agent.tools[-1].is_enabled = lambda *_: shop.done == ["refund 7"]
        await Runner.run(add_script_tool(agent, memory=memory), TASK)
    assert shop.done == ["refund 7", "refund 8"]
    assert "audit is no longer enabled" in model.results[1]


@pytest.mark.parametrize(("choice", "done"), [("script", []), ("orders", ["refund 7"])])
async def test_a_forced_tool_binds_scripts_until_the_sdk_drops_the_choice(
    memory: Memory, choice: str, done: list[str]
) -> None:
    shop = Shop()
    first = [("orders", {"customer": "ada"})] if choice == "orders" else []
    with model_of(*first, script(refund(7))) as model:
        agent = sdk_agent(shop, model.url, model_settings=agents.ModelSettings(tool_choice=choice))
        await Runner.run(add_script_tool(agent, memory=memory), TASK)
    assert shop.done == done


def test_a_tool_named_script_is_refused(absent: Memory) -> None:
    namesake = function_tool(lambda: "", name_override="script")
    with pytest.raises(ValueError, match="already has a tool named `script`"):
        add_script_tool(Agent("a", tools=[namesake]), memory=absent)
