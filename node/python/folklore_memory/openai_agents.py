"""The script tool for the OpenAI Agents SDK. Needs the `openai-agents` extra.

The SDK has no public way to make a call with its approvals, guardrails and hooks. This module uses the executor of its
run loop, which is why the extra allows only one minor version.
"""

import copy
import json
from collections.abc import Sequence
from typing import Any, TypeVar

import httpx
from agents import Agent, FunctionTool, Handoff, RunContextWrapper, Tool, ToolCallOutputItem, UserError
from agents.run_internal.guardrails import _input_guardrail_tool_gate
from agents.run_internal.run_steps import ToolRunFunction
from agents.run_internal.tool_execution import _FunctionToolBatchExecutor, resolve_enabled_function_tools
from agents.tool import ToolErrorFunction
from agents.tool_context import ToolContext
from openai.types.responses import ResponseFunctionToolCall

from ._memory import Memory
from ._script import (
    DESCRIPTION,
    NAME,
    TIMEOUT_S,
    Call,
    HandBack,
    Result,
    ScriptRunner,
    parameters,
    refuse_namesake,
    text_of_content,
)
from ._text import reports_failure

__all__ = ["add_script_tool"]

A = TypeVar("A", bound=Agent[Any])


def add_script_tool(
    agent: A,
    *,
    memory: Memory | None = None,
    gateway: str | httpx.URL | None = None,
    token: str | None = None,
    timeout: float = TIMEOUT_S,
) -> A:
    """Give `agent` and its later clones the script tool, and return it. See `ScriptTool` for the other arguments."""
    _check(agent, agent.tools)
    runner = ScriptRunner(memory, gateway, token, timeout)
    base: type[Agent[Any]] = type(agent)

    async def get_all_tools(self: Agent[Any], run_context: RunContextWrapper[Any]) -> list[Tool]:
        offered = await base.get_all_tools(self, run_context)
        _check(self, offered)
        return [*offered, _script_tool(runner, _callable_tools(self, offered))]

    # Only this method sees the tools of one request, with those of MCP servers. `clone` keeps the class.
    agent.__class__ = type(base.__name__, (base,), {"get_all_tools": get_all_tools})
    return agent


def _check(agent: Agent[Any], tools: Sequence[Tool]) -> None:
    refuse_namesake([*(tool.name for tool in tools), *_handoff_names(agent)])
    if agent.tool_use_behavior != "run_llm_again" and not isinstance(agent.tool_use_behavior, dict):
        raise ValueError(
            "with this tool_use_behavior any tool may end the run, which a script's call cannot: use StopAtTools"
        )


def _handoff_names(agent: Agent[Any]) -> list[str]:
    return [it.tool_name if isinstance(it, Handoff) else Handoff.default_tool_name(it) for it in agent.handoffs]


def _callable_tools(agent: Agent[Any], offered: Sequence[Tool]) -> dict[str, FunctionTool]:
    behavior = agent.tool_use_behavior
    final_tools = behavior.get("stop_at_tool_names", []) if isinstance(behavior, dict) else []
    excluded = {*final_tools, *_handoff_names(agent)}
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
        return await runner.arun(code, tools, lambda call: _make(call, tools[call.tool], context, turn))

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
        arguments=json.dumps(call.arguments, ensure_ascii=False),
    )
    executor = _InnerExecutor(request, tool, context, turn)
    try:
        [result], _, _ = await executor.execute()
    finally:
        # The run's saved state must not have a call that its history lacks.
        context._tool_invocations.pop(call.id, None)
    if not isinstance(result.run_item, ToolCallOutputItem):
        return HandBack.for_approval(call)
    output: Any = result.run_item.raw_item
    text = text_of_content(output["output"])
    return Result(text, is_error=executor.is_error or reports_failure(text))
