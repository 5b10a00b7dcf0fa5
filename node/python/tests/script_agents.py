"""The shop's agent in each framework, with the script tool, an approval, a guardrail and a tool that is not offered.

Each function runs one task against the Chat Completions server at `url`, and returns the tools that wait for approval.
"""

import json
import sys
import warnings
from collections.abc import Awaitable, Callable
from contextlib import AsyncExitStack
from pathlib import Path
from typing import Any

import openai

from folklore_memory import ScriptTool
from script_shop import FORBIDDEN_ORDER, REFUSAL, REFUSED_ORDER, Json, Shop, TripwireError

PROMPT = "You are the support agent of a shop."
TASK = "Refund all orders of the customer ada."
MCP_COMMAND: Json = {"command": sys.executable, "args": [str(Path(__file__).with_name("script_shop.py"))]}


def is_refused(tool: str, arguments: Json) -> bool:
    if tool == "refund" and arguments.get("order") == FORBIDDEN_ORDER:
        raise TripwireError
    return tool == "refund" and arguments.get("order") == REFUSED_ORDER


async def plain(shop: Shop, url: str, *, task: str = TASK, **folklore: Any) -> list[str]:
    functions: Json = {"orders": shop.orders, "refund": shop.refund, "close": shop.close}
    script = ScriptTool(functions, needs_approval=["close"], **folklore)
    tools: list[Any] = [
        {"type": "function", "function": {"name": name, "description": it.__doc__}} for name, it in functions.items()
    ]
    messages: list[Any] = [{"role": "system", "content": PROMPT}, {"role": "user", "content": task}]
    async with openai.AsyncOpenAI(base_url=url, api_key="key") as client:
        while True:
            reply = await client.chat.completions.create(
                model="m", messages=messages, tools=[*tools, script.definition]
            )
            message = reply.choices[0].message.to_dict()
            messages.append(message)
            if not (calls := messages[-1].get("tool_calls")):
                return []
            name, arguments = calls[0]["function"]["name"], json.loads(calls[0]["function"]["arguments"])
            if name == "close":
                return [name]
            text = await script.acall(**arguments) if name == "script" else functions[name](**arguments)
            messages.append({"role": "tool", "tool_call_id": calls[0]["id"], "content": text})


def sdk_agent(shop: Shop, url: str, **options: Any) -> Any:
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
        agents.function_tool(shop.refund, tool_input_guardrails=[guardrail]),
        agents.function_tool(shop.close, needs_approval=True),
        agents.function_tool(shop.audit, is_enabled=lambda context, agent: False),
    ]
    model = agents.OpenAIChatCompletionsModel("m", openai.AsyncOpenAI(base_url=url, api_key="key"))
    return agents.Agent("support", instructions=PROMPT, model=model, tools=tools, **options)


async def agents_sdk(shop: Shop, url: str, *, task: str = TASK, mcp: bool = False, **folklore: Any) -> list[str]:
    import agents.mcp

    from folklore_memory.openai_agents import add_script_tool

    async with AsyncExitStack() as stack:
        server = agents.mcp.MCPServerStdio(MCP_COMMAND, client_session_timeout_seconds=120)
        servers = [await stack.enter_async_context(server)] if mcp else []
        agent = add_script_tool(sdk_agent(shop, url, mcp_servers=servers), **folklore)
        try:
            result = await agents.Runner.run(agent, task)
        except agents.ToolInputGuardrailTripwireTriggered as error:
            raise TripwireError from error
    return [item.tool_name for item in result.interruptions]


def chat_model(url: str) -> Any:
    from langchain_openai import ChatOpenAI

    return ChatOpenAI(model="m", base_url=url, api_key="key")


async def _langchain_mcp_tools(stack: AsyncExitStack) -> list[Any]:
    with warnings.catch_warnings():
        warnings.simplefilter("ignore")
        from langchain.mcp import MCPAdapter

        adapter = await stack.enter_async_context(MCPAdapter({"mcpServers": {"warehouse": MCP_COMMAND}}))
    return await adapter.list_tools()


async def _langchain_guardrail(request: Any, handler: Callable[[Any], Awaitable[Any]]) -> Any:
    from langchain_core.messages import ToolMessage

    call = request.tool_call
    if is_refused(call["name"], call["args"]):
        return ToolMessage(REFUSAL, tool_call_id=call["id"], status="error")
    return await handler(request)


async def langchain(shop: Shop, url: str, *, task: str = TASK, mcp: bool = False, **folklore: Any) -> list[str]:
    from langchain.agents.middleware import HumanInTheLoopMiddleware, wrap_model_call, wrap_tool_call
    from langgraph.checkpoint.memory import InMemorySaver

    from folklore_memory.langchain import create_script_agent

    @wrap_model_call
    async def hide_audit(request: Any, handler: Callable[[Any], Awaitable[Any]]) -> Any:
        return await handler(request.override(tools=[tool for tool in request.tools if tool.name != "audit"]))

    middleware = [HumanInTheLoopMiddleware({"close": True}), wrap_tool_call(_langchain_guardrail), hide_audit]
    async with AsyncExitStack() as stack:
        tools = [shop.orders, shop.refund, shop.close, shop.audit, *(await _langchain_mcp_tools(stack) if mcp else [])]
        agent = create_script_agent(
            chat_model(url),
            tools,
            system_prompt=PROMPT,
            middleware=middleware,
            checkpointer=InMemorySaver(),
            **folklore,
        )
        state = await agent.ainvoke({"messages": [task]}, {"configurable": {"thread_id": "1"}})
    return [action["name"] for it in state.get("__interrupt__", []) for action in it.value["action_requests"]]


def graph_of(model: Any, node: Any, checkpointer: Any = None, **node_options: Any) -> Any:
    from langgraph.graph import START, MessagesState, StateGraph
    from langgraph.prebuilt import tools_condition

    bound = model.bind_tools(list(node.tools_by_name.values()))
    builder = StateGraph(MessagesState)
    builder.add_node("model", lambda state: {"messages": [bound.invoke([("system", PROMPT), *state["messages"]])]})
    builder.add_node("tools", node, **node_options)
    builder.add_edge(START, "model").add_conditional_edges("model", tools_condition).add_edge("tools", "model")
    return builder.compile(checkpointer)


async def langgraph(shop: Shop, url: str, *, task: str = TASK, mcp: bool = False, **folklore: Any) -> list[str]:
    from langgraph.checkpoint.memory import InMemorySaver
    from langgraph.prebuilt import ToolNode
    from langgraph.types import interrupt

    from folklore_memory.langgraph import add_script_tool

    def close(customer: str) -> str:
        """Close a customer's account."""
        interrupt("close")
        return shop.close(customer)

    async with AsyncExitStack() as stack:
        tools = [shop.orders, shop.refund, close, *(await _langchain_mcp_tools(stack) if mcp else [])]
        node = add_script_tool(ToolNode(tools, awrap_tool_call=_langchain_guardrail), **folklore)
        graph = graph_of(chat_model(url), node, InMemorySaver())
        state = await graph.ainvoke({"messages": [task]}, {"configurable": {"thread_id": "1"}})
    return [it.value for it in state.get("__interrupt__", [])]


def pydantic_model(url: str) -> Any:
    from pydantic_ai.models.openai import OpenAIChatModel
    from pydantic_ai.providers.openai import OpenAIProvider

    return OpenAIChatModel("m", provider=OpenAIProvider(base_url=url, api_key="key"))


async def pydantic_ai(shop: Shop, url: str, *, task: str = TASK, mcp: bool = False, **folklore: Any) -> list[str]:
    from pydantic_ai import Agent, DeferredToolRequests, Tool, ToolFailed
    from pydantic_ai.capabilities import Hooks
    from pydantic_ai.mcp import MCPToolset

    from folklore_memory.pydantic_ai import ScriptCapability

    async def guardrail(ctx: Any, *, call: Any, tool_def: Any, args: Json) -> Json:
        if is_refused(call.tool_name, args):
            raise ToolFailed(REFUSAL)
        return args

    tools = [
        Tool(shop.orders),
        Tool(shop.refund),
        Tool(shop.close, requires_approval=True),
        Tool(shop.audit, prepare=lambda ctx, definition: None),
    ]
    agent = Agent(
        pydantic_model(url),
        instructions=PROMPT,
        output_type=[str, DeferredToolRequests],
        tools=tools,
        toolsets=[MCPToolset({"mcpServers": {"warehouse": MCP_COMMAND}}, init_timeout=120)] if mcp else [],
        capabilities=[ScriptCapability(**folklore), Hooks(before_tool_execute=guardrail)],
    )
    output = (await agent.run(task)).output
    return [call.tool_name for call in output.approvals] if isinstance(output, DeferredToolRequests) else []


Play = Callable[..., Awaitable[list[str]]]
FRAMEWORKS: list[Play] = [agents_sdk, langchain, langgraph, pydantic_ai]
CLIENTS: list[Play] = [plain, *FRAMEWORKS]
