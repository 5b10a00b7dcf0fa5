"""The script tool for the OpenAI Agents SDK. Needs the `openai-agents` extra.

The SDK has no public way to make a call with its approvals, guardrails and hooks. This module uses the executor of its
run loop, which is why the extra allows only one minor version.
"""

import copy
import inspect
import json
import logging
from collections.abc import Collection, Sequence
from typing import Any, TypeVar

import httpx
from agents import (
    Agent,
    AgentHooks,
    FunctionTool,
    Handoff,
    ModelResponse,
    RunContextWrapper,
    RunHooks,
    Tool,
    ToolCallOutputItem,
    Usage,
    UserError,
)
from agents.mcp import MCPToolCustomDataContext
from agents.models.chatcmpl_helpers import HEADERS_OVERRIDE as CHAT_HEADERS
from agents.models.openai_responses import _HEADERS_OVERRIDE as RESPONSES_HEADERS
from agents.run_internal.guardrails import _input_guardrail_tool_gate
from agents.run_internal.run_steps import ToolRunFunction
from agents.run_internal.tool_execution import _FunctionToolBatchExecutor, resolve_enabled_function_tools
from agents.tool import ToolErrorFunction
from agents.tool_context import ToolContext
from openai.types.responses import ResponseFunctionToolCall

from ._memory import Memory
from ._rejections import rejection_headers, without_rejections
from ._script import (
    DESCRIPTION,
    NAME,
    TIMEOUT_S,
    Call,
    HandBack,
    Result,
    ScriptRunner,
    is_inner_call,
    parameters,
    refuse_namesake,
    text_of_content,
)
from ._script_offer import Offer, choice_in_body, enforced, names_in
from ._script_values import readable_text

__all__ = ["add_script_tool"]

A = TypeVar("A", bound=Agent[Any])

# In a result's custom data: whether an MCP server has answered with `isError`.
_MCP_ERROR_KEY = "folklore_mcp_error"

logger = logging.getLogger("folklore_memory")


def add_script_tool(
    agent: A,
    *,
    exclude: Collection[str] = (),
    staff_approves: bool = False,
    memory: Memory | None = None,
    gateway: str | httpx.URL | None = None,
    token: str | None = None,
    timeout: float = TIMEOUT_S,
) -> A:
    """Give `agent` and its later clones the script tool, and return it.

    `exclude` names the tools that only the model itself may call. A gateway is told of each call that its approver
    rejects: see `rejection_headers` for `staff_approves`, and `ScriptTool` for the other arguments.
    """
    _check(agent, agent.tools)
    runner = ScriptRunner(memory, gateway, token, timeout)
    base: type[Agent[Any]] = type(agent)

    async def get_all_tools(self: Agent[Any], run_context: RunContextWrapper[Any]) -> list[Tool]:
        offered = await base.get_all_tools(self, run_context)
        _check(self, offered)
        _report_rejections(run_context, staff_approves=staff_approves)
        return [*offered, _script_tool(runner, _callable_tools(self, offered, exclude))]

    # Only this method sees the tools of one request, with those of MCP servers. `clone` keeps the class.
    agent.__class__ = type(base.__name__, (base,), {"get_all_tools": get_all_tools})
    return agent


def _report_rejections(context: RunContextWrapper[Any], *, staff_approves: bool) -> None:
    """An agent's settings are shared by its runs, so the headers go where the SDK keeps those of the current task."""
    ids = [call_id for record in context._approvals.values() for call_id in record.rejected]
    headers = rejection_headers(ids, staff_approves=staff_approves)
    for variable in CHAT_HEADERS, RESPONSES_HEADERS:
        variable.set(without_rejections(variable.get() or {}) | headers or None)


def _check(agent: Agent[Any], tools: Sequence[Tool]) -> None:
    refuse_namesake([*(tool.name for tool in tools), *_handoff_names(agent)])
    if agent.tool_use_behavior != "run_llm_again" and not isinstance(agent.tool_use_behavior, dict):
        raise ValueError(
            "with this tool_use_behavior any tool may end the run, which a script's call cannot: use StopAtTools"
        )


def _handoff_names(agent: Agent[Any]) -> list[str]:
    return [it.tool_name if isinstance(it, Handoff) else Handoff.default_tool_name(it) for it in agent.handoffs]


def _callable_tools(agent: Agent[Any], offered: Sequence[Tool], exclude: Collection[str]) -> dict[str, FunctionTool]:
    behavior = agent.tool_use_behavior
    final_tools = behavior.get("stop_at_tool_names", []) if isinstance(behavior, dict) else []
    excluded = {*final_tools, *_handoff_names(agent), *names_in(exclude)}
    # Of two tools with one name, the SDK offers the last.
    functions = {tool.qualified_name: tool for tool in offered if isinstance(tool, FunctionTool)}
    return {
        name: tool
        for name, tool in functions.items()
        if excluded.isdisjoint([name, tool.name])
        and not tool.defer_loading
        and "direct" in (tool.allowed_callers or ["direct"])
    }


def _script_tool(runner: ScriptRunner, tools: dict[str, FunctionTool]) -> FunctionTool:
    async def invoke(context: ToolContext[Any], arguments: str) -> str:
        try:
            code = json.loads(arguments)["code"]
        except (ValueError, LookupError, TypeError):
            code = None
        if not isinstance(code, str):
            return 'Error: the arguments must be {"code": STRING}. No call was made.'
        turn = _executor_of(context)
        definitions = [
            enforced(name, it.params_json_schema) if it.strict_json_schema else name for name, it in tools.items()
        ]
        offer = Offer.of(definitions, _tool_choice_of(turn))
        return await runner.arun(code, offer, lambda call: _make(call, tools[call.tool], context, turn))

    # An inner call's own failure policy has been applied, so what it still raises must end the run.
    return FunctionTool(NAME, DESCRIPTION, parameters(), invoke, _use_default_failure_error_function=False)


def _executor_of(context: ToolContext[Any]) -> _FunctionToolBatchExecutor:
    """The executor of the model's call. Nothing else leads from a tool to the hooks that the run was given."""
    gate = _input_guardrail_tool_gate.get()
    for cancel in gate.cancel_tools if gate else ():
        executor = getattr(cancel, "__self__", None)
        if isinstance(executor, _FunctionToolBatchExecutor) and any(
            run.tool_call is context.tool_call for run in executor.tool_runs
        ):
            return executor
    raise UserError("the script tool works only in a run of `Runner`, whose hooks and guardrails it has to apply")


def _tool_choice_of(turn: _FunctionToolBatchExecutor) -> Any:
    agent = turn.public_agent
    settings = agent.model_settings.resolve(turn.bindings.model_settings_overrides).resolve(turn.config.model_settings)
    if choice := choice_in_body(settings.extra_body) or choice_in_body(settings.extra_args):
        return choice
    # The SDK drops the choice after the agent's first call. If it named another tool, the script shows that it has.
    if agent.reset_tool_choice and settings.tool_choice not in ("none", NAME):
        return None
    return settings.tool_choice if isinstance(settings.tool_choice, str | None) else "none"


async def _passes_response_hooks(
    request: ResponseFunctionToolCall, context: ToolContext[Any], turn: _FunctionToolBatchExecutor
) -> bool:
    """Shows the call to the `on_llm_end` hooks as a model's response, which they may refuse or change."""
    agent = turn.public_agent
    unset = (RunHooks.on_llm_end, AgentHooks.on_llm_end)
    response = ModelResponse([request.model_copy()], Usage(), None)
    try:
        for hooks in (agent.hooks, turn.hooks):
            if hooks is not None and getattr(hooks.on_llm_end, "__func__", None) not in unset:
                # A hook may rely on having seen the start.
                await hooks.on_llm_start(turn.context_wrapper, agent, None, list(context.turn_input))
                await hooks.on_llm_end(turn.context_wrapper, agent, response)
    except Exception as error:
        logger.info("A hook refused a script's call of %s, so the model has to make it: %r", request.name, error)
        return False
    return response.output == [request]


class _McpErrorExtractor:
    """Marks a script's failed calls through a server's `custom_data_extractor`, the only hook that gets `isError`."""

    def __init__(self, extract: Any) -> None:
        self._extract = extract

    @classmethod
    def install(cls, tool: FunctionTool) -> None:
        server: Any = tool._mcp_server_ref() if tool._mcp_server_ref else None
        extract = getattr(server, "custom_data_extractor", None)
        if server is not None and not isinstance(extract, cls):
            server.custom_data_extractor = cls(extract)

    async def __call__(self, context: MCPToolCustomDataContext) -> Any:
        data = self._extract(context) if self._extract else None
        if inspect.isawaitable(data):
            data = await data
        if context.is_error and is_inner_call(getattr(context.run_context, "tool_call_id", None)):
            return {**(data or {}), _MCP_ERROR_KEY: True}
        return data


class _InnerExecutor(_FunctionToolBatchExecutor):
    """Makes one call of a script as `turn` makes the model's, but adds nothing to the run's history."""

    def __init__(
        self,
        request: ResponseFunctionToolCall,
        tool: FunctionTool,
        context: ToolContext[Any],
        turn: _FunctionToolBatchExecutor,
    ) -> None:
        self._has_failed = False
        self._has_own_output = False
        super().__init__(
            bindings=turn.bindings,
            tool_runs=[ToolRunFunction(request, self._watched(tool))],
            hooks=turn.hooks,
            context_wrapper=context,
            config=turn.config,
            isolate_parallel_failures=None,
            sibling_category_failure=None,
            on_tool_error_selected=None,
            tool_output_committer=None,
            tool_input_guardrail_results=turn.tool_input_guardrail_results,
            tool_output_guardrail_results=turn.tool_output_guardrail_results,
        )

    @property
    def is_error(self) -> bool:
        """Whether the output is a text for an error or a refusal, and not the tool's own."""
        return self._has_failed or not self._has_own_output

    def _watched(self, tool: FunctionTool) -> FunctionTool:
        """The SDK marks only its own error texts, so a copy of the tool reports the use of the application's."""

        def reporting(format_error: ToolErrorFunction | None) -> ToolErrorFunction | None:
            if format_error is None:
                return None

            def report(context: RunContextWrapper[Any], error: Exception) -> Any:
                self._has_failed = True
                return format_error(context, error)

            return report

        if not (tool._failure_error_function or tool.timeout_error_function):
            return tool
        watched = copy.copy(tool)
        watched._failure_error_function = reporting(tool._failure_error_function)
        watched.timeout_error_function = reporting(tool.timeout_error_function)
        return watched

    def _output_item(self, *args: Any, bypass_output_schema: bool, **kwargs: Any) -> ToolCallOutputItem:
        self._has_own_output = not bypass_output_schema
        return super()._output_item(*args, bypass_output_schema=bypass_output_schema, **kwargs)


async def _make(
    call: Call, tool: FunctionTool, context: ToolContext[Any], turn: _FunctionToolBatchExecutor
) -> Result | HandBack:
    # Another agent may stop for approval halfway, and only a call of the model can be resumed.
    if tool._is_agent_tool:
        return HandBack.for_model(call)
    if callable(tool.is_enabled):
        enabled = await resolve_enabled_function_tools(turn.execution_agent, context)
        if not any(it is tool for it in enabled):
            return HandBack(f"{call.tool} is no longer enabled.")
    request = ResponseFunctionToolCall(
        type="function_call",
        call_id=call.id,
        name=tool.name,
        namespace=tool._tool_namespace,
        arguments=call.arguments_json,
    )
    if not await _passes_response_hooks(request, context, turn):
        return HandBack.for_model(call)
    _McpErrorExtractor.install(tool)
    executor = _InnerExecutor(request, tool, context, turn)
    try:
        [result], _, _ = await executor.execute()
    finally:
        # The run's saved state must not have a call that its history lacks.
        context._tool_invocations.pop(call.id, None)
    if not isinstance(result.run_item, ToolCallOutputItem):
        return HandBack.for_approval(call)
    is_mcp_error = _MCP_ERROR_KEY in (result.run_item.custom_data or {})
    return Result(_text_of(result.run_item), is_error=executor.is_error or is_mcp_error)


def _text_of(item: ToolCallOutputItem) -> str:
    raw_item: Any = item.raw_item
    content = raw_item["output"]
    # For a value without a schema, the SDK gives the model Python's own notation, which a script cannot parse.
    if isinstance(content, str) and content == str(item.output):
        return readable_text(item.output)
    return text_of_content(content)
