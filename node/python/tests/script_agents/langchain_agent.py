"""LangChain's `create_agent`, and the tools that it shares with a graph of one's own."""

import operator
import warnings
from collections.abc import Awaitable, Callable, Iterable
from contextlib import AsyncExitStack
from typing import Annotated, Any

from script_shop import REFUSAL, WIPE_SCHEMA, Json, Shop, TripwireError, model_of

from .driver import (
    ALLOWED_TOOLS,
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

Handler = Callable[[Any], Awaitable[Any]]
THREAD: Any = {"configurable": {"thread_id": "1"}}


def chat_model(url: str) -> Any:
    from langchain_openai import ChatOpenAI

    return ChatOpenAI(model="m", base_url=url, api_key="key")


def calls_in(messages: Iterable[Any]) -> list[tuple[str, Json]]:
    return [(call["name"], call["args"]) for message in messages for call in getattr(message, "tool_calls", [])]


async def tool_guard(request: Any, handler: Handler) -> Any:
    from langchain_core.messages import ToolMessage

    call = request.tool_call
    if is_refused(call["name"], call["args"]):
        return ToolMessage(REFUSAL, tool_call_id=call["id"], status="error")
    return await handler(request)


async def more_tools(feature: Feature, shop: Shop, stack: AsyncExitStack) -> list[Any]:
    from langchain_core.tools import StructuredTool

    match feature:
        case Feature.VALUES:
            return [shop.echo, shop.keep, shop.parcel]
        case Feature.STRICT:
            return [StructuredTool.from_function(shop.wipe, args_schema=WIPE_SCHEMA)]
        case Feature.SUBAGENT:
            return [_clerk(shop, stack.enter_context(model_of(*CLERKS_TURNS)).url)]
        case Feature.MCP:
            with warnings.catch_warnings():
                warnings.simplefilter("ignore")
                from langchain.mcp import MCPAdapter

                adapter = await stack.enter_async_context(MCPAdapter({"mcpServers": {"warehouse": MCP_COMMAND}}))
            return await adapter.list_tools()
    return []


def _clerk(shop: Shop, url: str) -> Any:
    from langchain.agents import create_agent
    from langchain.agents.middleware import HumanInTheLoopMiddleware

    approval = HumanInTheLoopMiddleware({"close": True})
    clerk = create_agent(chat_model(url), [shop.refund, shop.close], middleware=[approval])

    async def fulfil(input: str) -> str:
        """Have the clerk fulfil an order."""
        return (await clerk.ainvoke({"messages": [input]}))["messages"][-1].text

    return fulfil


async def run_graph(graph: Any, feature: Feature) -> list[Any]:
    """Returns the values of the interrupts that are left."""
    from langgraph.types import Command

    state = await graph.ainvoke({"messages": [TASK]}, THREAD)
    if feature is Feature.SUBAGENT:
        state = await graph.ainvoke(Command(resume={"decisions": [{"type": "approve"}]}), THREAD)
    return [it.value for it in state.get("__interrupt__", [])]


def _more_middleware(feature: Feature) -> list[Any]:
    from langchain.agents.middleware import AgentState, ToolCallLimitMiddleware, after_model, wrap_model_call

    class Counted(AgentState[Any]):
        refunds: Annotated[int, operator.add]

    def refunds_in(messages: list[Any]) -> int:
        return sum(tool == "refund" for tool, _ in calls_in(messages))

    @wrap_model_call
    async def strict(request: Any, handler: Handler) -> Any:
        return await handler(request.override(model_settings={"strict": True}))

    @wrap_model_call
    async def choice(request: Any, handler: Handler) -> Any:
        return await handler(request.override(tool_choice=ALLOWED_TOOLS))

    @wrap_model_call
    async def wrapping_guard(request: Any, handler: Handler) -> Any:
        response = await handler(request)
        if is_too_large(calls_in(response.result)):
            raise TripwireError
        return response

    @after_model(can_jump_to=["end"])
    def response_guard(state: Any, runtime: Any) -> Json | None:
        return {"jump_to": "end"} if is_too_large(calls_in(state["messages"][-1:])) else None

    @after_model(can_jump_to=["end"], state_schema=Counted)
    def counted_limit(state: Any, runtime: Any) -> Json:
        refunds = refunds_in(state["messages"][-1:])
        return {"jump_to": "end"} if state["refunds"] + refunds > MAX_REFUNDS else {"refunds": refunds}

    @after_model(can_jump_to=["end"])
    def history_limit(state: Any, runtime: Any) -> Json | None:
        return {"jump_to": "end"} if refunds_in(state["messages"]) > MAX_REFUNDS else None

    middleware = {
        Feature.STRICT: strict,
        Feature.CHOICE: choice,
        Feature.WRAPPING_GUARD: wrapping_guard,
        Feature.RESPONSE_GUARD: response_guard,
        Feature.COUNTED_LIMIT: counted_limit,
        Feature.HISTORY_LIMIT: history_limit,
        Feature.CALL_LIMIT: ToolCallLimitMiddleware(run_limit=MAX_CALLS),
    }
    return [middleware[feature]] if feature in middleware else []


async def play(shop: Shop, url: str, feature: Feature = Feature.PLAIN, **folklore: Any) -> list[str]:
    from langchain.agents.middleware import HumanInTheLoopMiddleware, wrap_model_call, wrap_tool_call
    from langgraph.checkpoint.memory import InMemorySaver

    from folklore_memory.langchain import create_script_agent

    @wrap_model_call
    async def hide_audit(request: Any, handler: Handler) -> Any:
        return await handler(request.override(tools=[tool for tool in request.tools if tool.name != "audit"]))

    middleware = [HumanInTheLoopMiddleware({"close": True}), wrap_tool_call(tool_guard), hide_audit]
    async with AsyncExitStack() as stack:
        tools = [shop.orders, shop.refund, shop.close, shop.audit, *await more_tools(feature, shop, stack)]
        try:
            agent = create_script_agent(
                chat_model(url),
                tools,
                system_prompt=PROMPT,
                middleware=[*middleware, *_more_middleware(feature)],
                exclude=["refund"] if feature is Feature.KEPT else None,
                interrupt_before=["tools"] if feature is Feature.UNSEEN_CHECK else None,
                checkpointer=InMemorySaver(),
                **folklore,
            )
        except TypeError as error:
            raise RefusedError(str(error)) from error
        return [action["name"] for it in await run_graph(agent, feature) for action in it["action_requests"]]


DRIVER = Driver(
    "langchain",
    play,
    features(
        "PLAIN VALUES VALIDATION TOOL_GUARD MCP STRICT CHOICE KEPT RESPONSE_GUARD WRAPPING_GUARD UNSEEN_CHECK "
        "COUNTED_LIMIT HISTORY_LIMIT CALL_LIMIT SUBAGENT"
    ),
    {Feature.PRIVATE: "there is no user interface"},
)
