"""The script tool for LangChain's `create_agent`."""

import copy
from collections.abc import Awaitable, Callable, Sequence
from typing import Any, cast

import httpx
from langchain.agents import create_agent
from langchain.agents.middleware import (
    AgentMiddleware,
    ModelCallLimitMiddleware,
    ModelRequest,
    ModelResponse,
    ToolCallLimitMiddleware,
)
from langchain_core.language_models import BaseChatModel
from langchain_core.messages import AIMessage, BaseMessage
from langchain_core.runnables import RunnableConfig
from langchain_core.tools import BaseTool
from langgraph._internal._runnable import RunnableCallable
from langgraph.graph import add_messages
from langgraph.graph.state import CompiledStateGraph
from langgraph.prebuilt import ToolNode, ToolRuntime

from ._memory import Memory
from ._script import NAME, TIMEOUT_S, Call, HandBack, ScriptRunner, refuse_namesake
from ._types import Json
from .langgraph._script_node import Policy, connect, script_tool, tool_call_of

Middleware = AgentMiddleware[Any, Any, Any]

# The key in a model's message that lists the tools that its request has offered.
OFFERED_KEY = "folklore_tools"
# Where `ToolCallLimitMiddleware` counts.
_CALL_COUNTS = ("thread_tool_call_count", "run_tool_call_count")


def create_script_agent(
    model: str | BaseChatModel,
    tools: Sequence[BaseTool | Callable[..., Any] | Json] = (),
    *,
    middleware: Sequence[Middleware] = (),
    memory: Memory | None = None,
    gateway: str | httpx.URL | None = None,
    token: str | None = None,
    timeout: float = TIMEOUT_S,
    **options: Any,
) -> CompiledStateGraph[Any, Any, Any, Any]:
    """`create_agent` with the script tool. See `ScriptTool` for `memory`, `gateway`, `token` and `timeout`.

    A middleware could not do this, because it cannot see the others, whose checks a script's calls have to pass.
    """
    all_tools = [*tools, *(tool for it in middleware for tool in getattr(it, "tools", []))]
    refuse_namesake(_name_of(tool) for tool in all_tools)
    runner = ScriptRunner(memory, gateway, token, timeout)
    agent: CompiledStateGraph[Any, Any, Any, Any] = create_agent(
        model, [*tools, script_tool()], middleware=[*middleware, _OfferedTools()], **options
    )
    node = agent.nodes["tools"].bound
    assert isinstance(node, ToolNode), "an agent with tools has that node"
    connect(node, runner, lambda runtime: _AfterModelHooks(middleware, runtime))
    return agent


def _name_of(tool: object) -> str:
    if isinstance(tool, dict):
        return str(tool.get("function", tool).get("name"))
    return tool.name if isinstance(tool, BaseTool) else getattr(tool, "__name__", "")


class _OfferedTools(Middleware):
    """Notes in a message that calls `script` which tools its request has offered. It is last, so it sees them all."""

    def wrap_model_call(
        self, request: ModelRequest[Any], handler: Callable[[ModelRequest[Any]], ModelResponse[Any]]
    ) -> ModelResponse[Any]:
        return _noted(_offered_by(request), handler(request))

    async def awrap_model_call(
        self, request: ModelRequest[Any], handler: Callable[[ModelRequest[Any]], Awaitable[ModelResponse[Any]]]
    ) -> ModelResponse[Any]:
        return _noted(_offered_by(request), await handler(request))


def _offered_by(request: ModelRequest[Any]) -> list[str]:
    names = [_name_of(tool) for tool in request.tools]
    if NAME in names:
        names.remove(NAME)
    refuse_namesake(names)
    local = [tool for tool in request.tools if isinstance(tool, BaseTool)]
    return [tool.name for tool in local if not (tool.extras or {}).get("defer_loading")]


def _noted(offered: list[str], response: ModelResponse[Any]) -> ModelResponse[Any]:
    for message in response.result:
        if isinstance(message, AIMessage) and any(call["name"] == NAME for call in message.tool_calls):
            message.response_metadata = message.response_metadata | {OFFERED_KEY: offered}
    return response


class _AfterModelHooks(Policy):
    """Shows each call to the `after_model` hooks as if the model had made it. That is where approvals and limits are.

    If a hook objects in any way, the model has to make the call, and the graph then carries out the hook's decision.
    """

    def __init__(self, middleware: Sequence[Middleware], runtime: ToolRuntime[Any, Any]) -> None:
        self._state: Json = dict(runtime.state)
        messages = self._state["messages"]
        position = max(n for n, message in enumerate(messages) if isinstance(message, AIMessage))
        reply = messages[position]
        super().__init__(reply.response_metadata.get(OFFERED_KEY, []))
        self._history = messages[:position]
        self._hooks = [hook for it in reversed(middleware) if (hook := _after_model_hook(it))]
        # Scripts of one turn run side by side, so their counts could not be added up.
        first_script = [call["id"] for call in reply.tool_calls if call["name"] == NAME][:1]
        has_limit = any(isinstance(it, ToolCallLimitMiddleware) for it in middleware)
        self._must_wait = has_limit and runtime.tool_call_id not in first_script

    def review(self, call: Call, config: RunnableConfig) -> HandBack | None:
        state = self._state_with(call)
        for hook in self._hooks:
            if not _apply(hook.invoke(state, config), state, call):
                return HandBack.for_model(call)
        return self._accept(state)

    async def areview(self, call: Call, config: RunnableConfig) -> HandBack | None:
        state = self._state_with(call)
        for hook in self._hooks:
            if not _apply(await hook.ainvoke(state, config), state, call):
                return HandBack.for_model(call)
        return self._accept(state)

    def _state_with(self, call: Call) -> Json:
        message = AIMessage("", id=call.id, tool_calls=[copy.deepcopy(tool_call_of(call))])
        return self._state | {"messages": [*self._history, message]}

    def _accept(self, state: Json) -> HandBack | None:
        if self._must_wait:
            return HandBack("this agent's tool calls are limited, so it runs only one script in a turn.")
        self._state = state
        self.state_update = {key: state[key] for key in _CALL_COUNTS if key in state}
        return None


def _after_model_hook(middleware: Middleware) -> RunnableCallable | None:
    """The hook as `create_agent` runs it."""
    kind = type(middleware)
    hook = middleware.after_model if kind.after_model is not AgentMiddleware.after_model else None
    async_hook = middleware.aafter_model if kind.aafter_model is not AgentMiddleware.aafter_model else None
    if isinstance(middleware, ModelCallLimitMiddleware) or not (hook or async_hook):
        return None
    return RunnableCallable(hook, async_hook, trace=False)


def _apply(update: object, state: Json, call: Call) -> bool:
    """Apply a hook's update to `state`, and return whether the hook has left the call as it was."""
    if update is None:
        update = {}
    if not isinstance(update, dict) or update.get("jump_to") not in (None, "tools"):
        return False
    messages = cast("list[BaseMessage]", add_messages(state["messages"], update.get("messages", [])))
    last = messages[-1] if messages else None
    if not isinstance(last, AIMessage) or last.tool_calls != [tool_call_of(call)]:
        return False
    state.update(update, messages=messages)
    return True
