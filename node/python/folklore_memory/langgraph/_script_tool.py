"""Adds the script tool to a `ToolNode` of your own graph."""

from collections.abc import Collection, Sequence
from typing import Any, TypeVar

import httpx
from langchain_core.utils.function_calling import convert_to_openai_function
from langgraph.prebuilt import ToolNode

from .._memory import Memory
from .._script import NAME, TIMEOUT_S, ScriptRunner, names_to_approve, refuse_namesake
from .._script_offer import Offer, enforced
from .._types import Json

N = TypeVar("N", bound=ToolNode)


def add_script_tool(
    node: N,
    *,
    needs_approval: Collection[str] | None = None,
    tools: Sequence[Json] | None = None,
    tool_choice: Any = None,
    memory: Memory | None = None,
    gateway: str | httpx.URL | None = None,
    token: str | None = None,
    timeout: float = TIMEOUT_S,
) -> N:
    """Add the script tool to `node`, and return the node. Bind the model to `node.tools_by_name.values()`.

    See `ScriptTool` for `memory`, `gateway`, `token` and `timeout`.

    Args:
        needs_approval: Required. The tools whose calls another node or an edge of the graph checks, or `[]`.
        tools: The definitions that the model is bound to. By default: the node's tools, with their schemas enforced.
        tool_choice: The one that the model is bound with, or a list of the allowed names.
    """
    # That module needs LangGraph's private parts, on which a user of the checkpointer must not depend.
    from ._script_node import Policy, connect, script_tool

    refuse_namesake(node.tools_by_name)
    if needs_approval is None:
        raise TypeError(
            "a script's calls do not pass the graph's other nodes and edges: "
            "name the tools that those check in `needs_approval`, or pass `needs_approval=[]` if they check none"
        )
    names = names_to_approve(needs_approval, node.tools_by_name)
    runner = ScriptRunner(memory, gateway, token, timeout)
    offer = Offer.of(_definitions_of(node) if tools is None else tools, tool_choice).only(node.tools_by_name)
    node.tools_by_name[NAME] = script_tool()
    connect(node, runner, lambda _: Policy(offer, names))
    return node


def _definitions_of(node: ToolNode) -> list[Json]:
    """The node cannot see whether the model was bound with `strict=True`, so it assumes that."""
    return [
        enforced(name, convert_to_openai_function(tool).get("parameters", {}))
        for name, tool in node.tools_by_name.items()
        if not (tool.extras or {}).get("defer_loading")
    ]
