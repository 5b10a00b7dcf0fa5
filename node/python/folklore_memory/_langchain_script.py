"""The script tool for LangChain's `create_agent`."""

from collections.abc import Awaitable, Callable, Collection, Sequence
from typing import Any

from langchain.agents import create_agent
from langchain.agents.middleware import ModelRequest, ModelResponse
from langchain.agents.structured_output import ToolStrategy
from langchain.chat_models import init_chat_model
from langchain_core.language_models import BaseChatModel
from langchain_core.messages import AIMessage, SystemMessage
from langchain_core.tools import BaseTool
from langchain_core.utils.function_calling import convert_to_openai_function
from langgraph.graph.state import CompiledStateGraph
from langgraph.prebuilt import ToolNode

from ._langchain_review import CHOICE_KEY, OFFERED_KEY, Middleware, ModelHooks, Review
from ._script import NAME, ScriptRunner, refuse_namesake
from ._script_offer import choice_in_body, enforced, names_in
from ._types import Json
from .langgraph._script_node import connect, script_tool


def agent_with_script(
    runner: ScriptRunner,
    model: str | BaseChatModel,
    tools: Sequence[BaseTool | Callable[..., Any] | Json],
    middleware: Sequence[Middleware],
    reviewers: Sequence[Middleware],
    exclude: Collection[str],
    options: Json,
) -> CompiledStateGraph[Any, Any, Any, Any]:
    """`reviewers` is the part of `middleware` whose model hooks may check tool calls."""
    all_tools = [*tools, *(tool for it in middleware for tool in getattr(it, "tools", []))]
    refuse_namesake(_name_of(tool) for tool in all_tools)
    chat_model = init_chat_model(model) if isinstance(model, str) else model
    agent: CompiledStateGraph[Any, Any, Any, Any] = create_agent(
        chat_model, [*tools, script_tool()], middleware=[*middleware, _OfferedTools()], **options
    )
    node = agent.nodes["tools"].bound
    assert isinstance(node, ToolNode), "an agent with tools has that node"
    prompt = options.get("system_prompt")
    request: ModelRequest[Any] = ModelRequest(
        model=chat_model,
        messages=[],
        system_message=SystemMessage(prompt) if isinstance(prompt, str) else prompt,
        tools=[*node.tools_by_name.values(), *(tool for tool in tools if isinstance(tool, dict))],
    )
    final_tools = [name for name, tool in node.tools_by_name.items() if tool.return_direct]
    hooks = ModelHooks(reviewers, request, agent.channels, {NAME, *final_tools, *names_in(exclude)})
    connect(node, runner, lambda runtime: Review(hooks, runtime))
    return agent


def _name_of(tool: object) -> str:
    if isinstance(tool, dict):
        return str(tool.get("function", tool).get("name"))
    return tool.name if isinstance(tool, BaseTool) else getattr(tool, "__name__", "")


class _OfferedTools(Middleware):
    """Notes in a message that calls `script` what its request has offered. It is last, so it sees the final request."""

    def wrap_model_call(
        self, request: ModelRequest[Any], handler: Callable[[ModelRequest[Any]], ModelResponse[Any]]
    ) -> ModelResponse[Any]:
        _refuse_second_script(request)
        return _noted(request, handler(request))

    async def awrap_model_call(
        self, request: ModelRequest[Any], handler: Callable[[ModelRequest[Any]], Awaitable[ModelResponse[Any]]]
    ) -> ModelResponse[Any]:
        _refuse_second_script(request)
        return _noted(request, await handler(request))


def _refuse_second_script(request: ModelRequest[Any]) -> None:
    names = [_name_of(tool) for tool in request.tools]
    if NAME in names:
        names.remove(NAME)
    refuse_namesake(names)


def _noted(request: ModelRequest[Any], response: ModelResponse[Any]) -> ModelResponse[Any]:
    for message in response.result:
        if isinstance(message, AIMessage) and any(call["name"] == NAME for call in message.tool_calls):
            tools = [_definition_of(tool, request) for tool in request.tools if _is_callable(tool)]
            offer = {OFFERED_KEY: tools, CHOICE_KEY: _tool_choice_of(request)}
            message.response_metadata = message.response_metadata | offer
    return response


def _is_callable(tool: BaseTool | Json) -> bool:
    if not isinstance(tool, BaseTool):
        return False
    extras = tool.extras or {}
    return not extras.get("defer_loading") and "direct" in (extras.get("allowed_callers") or ["direct"])


def _definition_of(tool: Any, request: ModelRequest[Any]) -> str | Json:
    """The schema is kept only where the provider enforces it, because it goes into the thread's checkpoints."""
    if request.model_settings.get("strict") or (tool.extras or {}).get("strict"):
        return enforced(tool.name, convert_to_openai_function(tool, strict=True).get("parameters", {}))
    if _may_infer_strictness(request):
        return enforced(tool.name, convert_to_openai_function(tool).get("parameters", {}))
    return str(tool.name)


def _may_infer_strictness(request: ModelRequest[Any]) -> bool:
    """LangChain does so beside a provider's structured output, and OpenAI's Responses API and Gemini do by default."""
    has_native_output = request.response_format is not None and not isinstance(request.response_format, ToolStrategy)
    return bool(
        has_native_output
        or request.model_settings.get("response_format")
        or getattr(request.model, "use_responses_api", False)
        or type(request.model).__module__.startswith("langchain_google")
    )


def _tool_choice_of(request: ModelRequest[Any]) -> Any:
    return (
        choice_in_body(request.model_settings.get("extra_body"))
        or choice_in_body(getattr(request.model, "extra_body", None))
        or choice_in_body(request.model_settings)
        or request.tool_choice
        or choice_in_body(getattr(request.model, "model_kwargs", None))
    )
