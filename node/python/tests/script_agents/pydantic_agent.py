"""Pydantic AI."""

import json
from contextlib import ExitStack
from typing import Any

from script_shop import REFUSAL, WIPE_SCHEMA, Json, Shop, TripwireError, model_of

from .driver import (
    CLERKS_TURNS,
    MAX_CALLS,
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


def pydantic_model(url: str) -> Any:
    from pydantic_ai.models.openai import OpenAIChatModel
    from pydantic_ai.providers.openai import OpenAIProvider

    return OpenAIChatModel("m", provider=OpenAIProvider(base_url=url, api_key="key"))


def _calls_in(*messages: Any) -> list[tuple[str, Json]]:
    return [(it.tool_name, it.args_as_dict()) for message in messages for it in getattr(message, "tool_calls", [])]


def _hooks(feature: Feature) -> Any:
    from pydantic_ai import ModelRetry, ToolFailed
    from pydantic_ai.capabilities import Hooks

    counted: list[Any] = []

    async def tool_guard(ctx: Any, *, call: Any, tool_def: Any, args: Json) -> Json:
        if is_refused(call.tool_name, args):
            raise ToolFailed(REFUSAL)
        return args

    async def response_guard(ctx: Any, *, request_context: Any, response: Any) -> Any:
        if is_too_large(_calls_in(response)):
            raise ModelRetry("That order is too large.")
        return response

    async def wrapping_guard(ctx: Any, *, request_context: Any, handler: Any) -> Any:
        return await response_guard(ctx, request_context=request_context, response=await handler(request_context))

    async def limit(ctx: Any, *, request_context: Any, response: Any) -> Any:
        earlier = counted if feature is Feature.COUNTED_LIMIT else ctx.messages
        if sum(tool == "refund" for tool, _ in _calls_in(*earlier, response)) > MAX_REFUNDS:
            raise TripwireError
        counted.append(response)
        return response

    async def node_guard(ctx: Any, *, node: Any) -> Any:
        if is_too_large(_calls_in(getattr(node, "model_response", None))):
            raise TripwireError
        return node

    more = {
        Feature.RESPONSE_GUARD: {"after_model_request": response_guard},
        Feature.WRAPPING_GUARD: {"model_request": wrapping_guard},
        Feature.COUNTED_LIMIT: {"after_model_request": limit},
        Feature.HISTORY_LIMIT: {"after_model_request": limit},
        Feature.UNSEEN_CHECK: {"before_node_run": node_guard},
    }
    return Hooks(before_tool_execute=tool_guard, **more.get(feature, {}))


def _more_tools(feature: Feature, shop: Shop, stack: ExitStack) -> list[Any]:
    from pydantic_ai import Tool

    match feature:
        case Feature.VALUES:
            return [shop.echo, shop.keep, shop.parcel]
        case Feature.STRICT:
            # Pydantic AI infers that this schema can be strict.
            return [Tool.from_schema(shop.wipe, "wipe", "Wipe a database.", WIPE_SCHEMA)]
        case Feature.PRIVATE:
            return [Tool(shop.notes, ui_visibility="private")]
        case Feature.SUBAGENT:
            return [_clerk(shop, stack.enter_context(model_of(*CLERKS_TURNS)).url)]
    return []


def _clerk(shop: Shop, url: str) -> Any:
    from pydantic_ai import Agent, ApprovalRequired, DeferredToolRequests, RunContext, Tool

    tools = [shop.refund, Tool(shop.close, requires_approval=True)]
    clerk = Agent(pydantic_model(url), output_type=[str, DeferredToolRequests], tools=tools)
    paused: Json = {}

    async def fulfil(ctx: RunContext[None], input: str) -> str:
        """Have the clerk fulfil an order."""
        if ctx.tool_call_approved:
            return str((await _approve_all(clerk, paused[ctx.tool_call_id])).output)
        paused[ctx.tool_call_id] = await clerk.run(input)
        raise ApprovalRequired

    return fulfil


async def _approve_all(agent: Any, paused: Any) -> Any:
    from pydantic_ai import DeferredToolResults

    results = DeferredToolResults(approvals={call.tool_call_id: True for call in paused.output.approvals})
    return await agent.run(message_history=paused.all_messages(), deferred_tool_results=results)


async def _sent_to_browser(agent: Any) -> str:
    from pydantic_ai.ui.vercel_ai import VercelAIAdapter

    message = {"id": "m", "role": "user", "parts": [{"type": "text", "text": TASK}]}
    body = json.dumps({"trigger": "submit-message", "id": "1", "messages": [message]})
    adapter = VercelAIAdapter(agent, VercelAIAdapter.build_run_input(body.encode()))
    return "".join([event async for event in adapter.encode_stream(adapter.run_stream())])


def _agent(shop: Shop, url: str, feature: Feature, stack: ExitStack, folklore: Json) -> Any:
    from pydantic_ai import Agent, DeferredToolRequests, Tool
    from pydantic_ai.mcp import MCPToolset
    from pydantic_ai.settings import ToolOrOutput

    from folklore_memory.pydantic_ai import ScriptCapability

    tools = [
        Tool(shop.orders),
        Tool(shop.refund, strict=False if feature is Feature.VALIDATION else None),
        Tool(shop.close, requires_approval=True),
        Tool(shop.audit, prepare=lambda ctx, definition: None),
    ]
    script = ScriptCapability(exclude=["refund"] if feature is Feature.KEPT else None, **folklore)
    servers = {"mcpServers": {"warehouse": MCP_COMMAND}}
    return Agent(
        pydantic_model(url),
        instructions=PROMPT,
        output_type=[str, DeferredToolRequests],
        tools=[*tools, *_more_tools(feature, shop, stack)],
        toolsets=[MCPToolset(servers, init_timeout=120)] if feature is Feature.MCP else [],
        model_settings={"tool_choice": ToolOrOutput(["orders", "script"])} if feature is Feature.CHOICE else None,
        capabilities=[script, _hooks(feature)],
    )


async def play(shop: Shop, url: str, feature: Feature = Feature.PLAIN, **folklore: Any) -> list[str]:
    from pydantic_ai import DeferredToolRequests, UsageLimitExceeded, UsageLimits, UserError

    with ExitStack() as stack:
        agent = _agent(shop, url, feature, stack, folklore)
        if feature is Feature.PRIVATE:
            shop.shown = await _sent_to_browser(agent)
            return []
        limits = UsageLimits(tool_calls_limit=MAX_CALLS) if feature is Feature.CALL_LIMIT else None
        try:
            result = await agent.run(TASK, usage_limits=limits)
        except UsageLimitExceeded as error:
            raise TripwireError from error
        except UserError as error:
            raise RefusedError(str(error)) from error
        if feature is Feature.SUBAGENT and isinstance(result.output, DeferredToolRequests):
            result = await _approve_all(agent, result)
    output = result.output
    return [call.tool_name for call in output.approvals] if isinstance(output, DeferredToolRequests) else []


DRIVER = Driver(
    "pydantic-ai",
    play,
    features(
        "PLAIN VALUES VALIDATION TOOL_GUARD MCP STRICT CHOICE KEPT RESPONSE_GUARD WRAPPING_GUARD UNSEEN_CHECK "
        "COUNTED_LIMIT HISTORY_LIMIT CALL_LIMIT SUBAGENT PRIVATE"
    ),
    {},
)
