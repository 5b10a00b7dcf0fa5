"""A LangGraph graph of one's own, with a `ToolNode`."""

from contextlib import AsyncExitStack
from typing import Any

from script_shop import Json, Shop

from .driver import ALLOWED_TOOLS, PROMPT, Driver, Feature, RefusedError, features
from .langchain_agent import chat_model, more_tools, run_graph, tool_guard


def graph_of(model: Any, node: Any, checkpointer: Any = None, binding: Json | None = None, **node_options: Any) -> Any:
    from langgraph.graph import START, MessagesState, StateGraph
    from langgraph.prebuilt import tools_condition

    bound = model.bind_tools(list(node.tools_by_name.values()), **(binding or {}))
    builder = StateGraph(MessagesState)
    builder.add_node("model", lambda state: {"messages": [bound.invoke([("system", PROMPT), *state["messages"]])]})
    builder.add_node("tools", node, **node_options)
    builder.add_edge(START, "model").add_conditional_edges("model", tools_condition).add_edge("tools", "model")
    return builder.compile(checkpointer)


def _options(feature: Feature, node: Any) -> Json:
    from langchain_core.utils.function_calling import convert_to_openai_tool

    match feature:
        case Feature.UNSEEN_CHECK:
            return {}
        case Feature.KEPT:
            return {"needs_approval": ["refund"]}
        case Feature.CHOICE:
            return {"needs_approval": [], "tool_choice": ALLOWED_TOOLS}
        case Feature.VALIDATION:
            return {"needs_approval": [], "tools": [convert_to_openai_tool(it) for it in node.tools_by_name.values()]}
    return {"needs_approval": []}


async def play(shop: Shop, url: str, feature: Feature = Feature.PLAIN, **folklore: Any) -> list[str]:
    from langgraph.checkpoint.memory import InMemorySaver
    from langgraph.prebuilt import ToolNode
    from langgraph.types import interrupt

    from folklore_memory.langgraph import add_script_tool

    def close(customer: str) -> str:
        """Close a customer's account."""
        interrupt("close")
        return shop.close(customer)

    async with AsyncExitStack() as stack:
        tools = [shop.orders, shop.refund, close, *await more_tools(feature, shop, stack)]
        node = ToolNode(tools, awrap_tool_call=tool_guard)
        try:
            add_script_tool(node, **_options(feature, node), **folklore)
        except TypeError as error:
            raise RefusedError(str(error)) from error
        binding = {Feature.STRICT: {"strict": True}, Feature.CHOICE: {"tool_choice": ALLOWED_TOOLS}}.get(feature)
        return await run_graph(graph_of(chat_model(url), node, InMemorySaver(), binding), feature)


DRIVER = Driver(
    "langgraph",
    play,
    features("PLAIN VALUES VALIDATION TOOL_GUARD MCP STRICT CHOICE KEPT UNSEEN_CHECK SUBAGENT"),
    {
        **dict.fromkeys(
            features("RESPONSE_GUARD WRAPPING_GUARD COUNTED_LIMIT HISTORY_LIMIT"),
            "such a check is another node or an edge, which UNSEEN_CHECK and KEPT cover",
        ),
        Feature.CALL_LIMIT: "only steps are limited",
        Feature.PRIVATE: "there is no user interface",
    },
)
