"""The OpenAI Agents SDK. Like each framework, it is imported only by the tests that use it, which takes seconds."""

import json
from contextlib import AsyncExitStack
from typing import Any

import openai

from script_shop import REFUSAL, WIPE_SCHEMA, Shop, TripwireError, model_of

from .driver import (
    ALLOWED_TOOLS,
    CLERKS_TURNS,
    MAX_REFUNDS,
    MCP_COMMAND,
    PROMPT,
    TASK,
    Driver,
    Feature,
    RefusedError,
    features,
    is_refused,
    is_too_large,
)


def sdk_agent(shop: Shop, url: str, *, is_strict: bool = True, **options: Any) -> Any:
    import agents

    agents.set_tracing_disabled(True)

    @agents.tool_input_guardrail
    def guardrail(data: agents.ToolInputGuardrailData) -> agents.ToolGuardrailFunctionOutput:
        try:
            if is_refused(data.context.tool_name, json.loads(data.context.tool_arguments)):
                return agents.ToolGuardrailFunctionOutput.reject_content(REFUSAL)
        except TripwireError:
            return agents.ToolGuardrailFunctionOutput.raise_exception()
        return agents.ToolGuardrailFunctionOutput.allow()

    tools: list[agents.Tool] = [
        agents.function_tool(shop.orders),
        agents.function_tool(shop.refund, tool_input_guardrails=[guardrail], strict_mode=is_strict),
        agents.function_tool(shop.close, needs_approval=True),
        agents.function_tool(shop.audit, is_enabled=lambda context, agent: False),
    ]
    model = agents.OpenAIChatCompletionsModel("m", openai.AsyncOpenAI(base_url=url, api_key="key"))
    return agents.Agent("support", instructions=PROMPT, model=model, tools=tools, **options)


def _hooks(feature: Feature) -> Any:
    import agents

    class Checks(agents.RunHooks[Any]):
        refunds = 0

        async def on_llm_end(self, context: Any, agent: Any, response: agents.ModelResponse) -> None:
            calls = [(it.name, json.loads(it.arguments)) for it in response.output if it.type == "function_call"]
            self.refunds += sum(tool == "refund" for tool, _ in calls)
            if is_too_large(calls) if feature is Feature.RESPONSE_GUARD else self.refunds > MAX_REFUNDS:
                raise TripwireError

    return Checks() if feature in (Feature.RESPONSE_GUARD, Feature.COUNTED_LIMIT) else None


async def _add(feature: Feature, agent: Any, shop: Shop, stack: AsyncExitStack) -> None:
    import agents.mcp

    async def wipe(context: Any, arguments: str) -> str:
        return shop.wipe(**json.loads(arguments))

    match feature:
        case Feature.VALUES:
            agent.tools += [agents.function_tool(it, strict_mode=False) for it in (shop.echo, shop.keep, shop.parcel)]
        case Feature.MCP:
            server = agents.mcp.MCPServerStdio(MCP_COMMAND, client_session_timeout_seconds=120)
            agent.mcp_servers = [await stack.enter_async_context(server)]
        case Feature.STRICT:
            agent.tools.append(agents.FunctionTool("wipe", "Wipe a database.", WIPE_SCHEMA, wipe))
        case Feature.CHOICE:
            agent.model_settings = agents.ModelSettings(extra_body={"tool_choice": ALLOWED_TOOLS})
        case Feature.UNSEEN_CHECK:
            agent.tool_use_behavior = "stop_on_first_tool"
        case Feature.SUBAGENT:
            clerk = sdk_agent(shop, stack.enter_context(model_of(*CLERKS_TURNS)).url).clone(name="clerk")
            agent.tools.append(clerk.as_tool("fulfil", "Have the clerk fulfil an order."))


async def play(shop: Shop, url: str, feature: Feature = Feature.PLAIN, **folklore: Any) -> list[str]:
    import agents

    from folklore_memory.openai_agents import add_script_tool

    async with AsyncExitStack() as stack:
        agent = sdk_agent(shop, url, is_strict=feature is not Feature.VALIDATION)
        await _add(feature, agent, shop, stack)
        try:
            add_script_tool(agent, exclude=["refund"] if feature is Feature.KEPT else [], **folklore)
        except ValueError as error:
            raise RefusedError(str(error)) from error
        try:
            result = await agents.Runner.run(agent, TASK, hooks=_hooks(feature))
        except agents.ToolInputGuardrailTripwireTriggered as error:
            raise TripwireError from error
        if feature is Feature.SUBAGENT:
            state = result.to_state()
            state.approve(*result.interruptions)
            result = await agents.Runner.run(agent, state)
    return [item.tool_name for item in result.interruptions]


DRIVER = Driver(
    "agents-sdk",
    play,
    features(
        "PLAIN VALUES VALIDATION TOOL_GUARD MCP STRICT CHOICE KEPT RESPONSE_GUARD UNSEEN_CHECK COUNTED_LIMIT SUBAGENT"
    ),
    {
        Feature.WRAPPING_GUARD: "no hook surrounds a request",
        Feature.HISTORY_LIMIT: "the hooks that see a call get no history",
        Feature.CALL_LIMIT: "only turns are limited",
        Feature.PRIVATE: "there is no user interface",
    },
)
