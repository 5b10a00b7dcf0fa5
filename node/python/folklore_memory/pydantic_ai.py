"""The script tool for Pydantic AI. Needs the `pydantic-ai` extra."""

import copy
from dataclasses import replace
from typing import Any

import httpx
from pydantic_ai import FunctionToolset, RunContext, Tool, ToolCallPart, ToolDefinition, ToolReturn, ToolReturnPart
from pydantic_ai.capabilities import AbstractCapability, CapabilityOrdering
from pydantic_ai.exceptions import ApprovalRequired, CallDeferred, ToolFailedError, ToolRetryError
from pydantic_ai.models import ModelRequestContext

from ._memory import Memory
from ._script import (
    DESCRIPTION,
    NAME,
    TIMEOUT_S,
    Call,
    HandBack,
    Journal,
    Result,
    ScriptRunner,
    text_of_content,
)
from ._text import reports_failure

__all__ = ["ScriptCapability"]


class ScriptCapability(AbstractCapability[Any]):
    """Gives an agent the script tool: list it in `capabilities`. See `ScriptTool` for the arguments."""

    def __init__(
        self,
        *,
        memory: Memory | None = None,
        gateway: str | httpx.URL | None = None,
        token: str | None = None,
        timeout: float = TIMEOUT_S,
    ) -> None:
        super().__init__()
        self._runner = ScriptRunner(memory, gateway, token, timeout)
        self._step = _Step(offered=None)

    @classmethod
    def get_serialization_name(cls) -> None:
        return None

    def get_ordering(self) -> CapabilityOrdering:
        """Other capabilities may take tools out of a request, so this one reads it last."""
        return CapabilityOrdering(position="innermost")

    async def for_run(self, ctx: RunContext[Any]) -> "ScriptCapability":
        own = copy.copy(self)
        own._step = _Step(offered=None)
        return own

    async def before_model_request(
        self, ctx: RunContext[Any], request_context: ModelRequestContext
    ) -> ModelRequestContext:
        self._step = _Step({tool.name for tool in request_context.model_request_parameters.function_tools})
        return request_context

    def get_toolset(self) -> FunctionToolset[Any]:
        async def script(ctx: RunContext[Any], code: str) -> str:
            return await self._step.run(self._runner, ctx, code)

        # It runs alone, since one of its calls may have to. In a toolset of its own, `tool_timeout` limits each of
        # its calls and not their sum.
        tool = Tool(script, name=NAME, description=DESCRIPTION, sequential=True)
        return FunctionToolset([tool], id="folklore")


class _Step:
    """The scripts of one model response."""

    def __init__(self, offered: set[str] | None) -> None:
        # A run that resumes with approved calls has made no request yet.
        self._offered = offered
        self._journals: dict[str | None, Journal] = {}
        self._errors: dict[str | None, Exception] = {}

    async def run(self, runner: ScriptRunner, ctx: RunContext[Any], code: str) -> str:
        """A hook that retries the model's call gets the first outcome again."""
        if error := self._errors.get(ctx.tool_call_id):
            raise error
        journal = self._journals.setdefault(ctx.tool_call_id, Journal())
        if (account := journal.account()) is not None:
            return account

        async def make(call: Call) -> Result | HandBack:
            journal.begun.append(str(call))
            return await _make(ctx, call)

        tools = [name for name, tool in ctx.tools.items() if self._is_callable(ctx, tool)]
        try:
            journal.text = await runner.arun(code, tools, make)
        except Exception as error:
            self._errors[ctx.tool_call_id] = error
            raise
        return journal.text

    def _is_callable(self, ctx: RunContext[Any], tool: ToolDefinition) -> bool:
        is_offered = (self._offered is None or tool.name in self._offered) and ctx.is_tool_available(tool)
        # A tool with a `tool_kind`, such as the search for tools, works through its result's place in the history.
        return is_offered and tool.kind != "output" and tool.tool_kind is None and tool.unless_native is None


async def _make(ctx: RunContext[Any], call: Call) -> Result | HandBack:
    manager = ctx.tool_manager
    assert manager, "a running tool has its step's manager"
    kind = ctx.tools[call.tool].kind
    if kind == "unapproved":
        return HandBack.for_approval(call)
    if kind == "external":
        return HandBack.for_model(call)
    if ctx.usage_limits:
        # The script itself is counted when it ends.
        ctx.usage_limits.check_before_tool_call(replace(ctx.usage, tool_calls=ctx.usage.tool_calls + 2))
    # `handle_call` would ask a handler for approval.
    validated = await manager.validate_tool_call(ToolCallPart(call.tool, call.arguments, call.id))
    try:
        value = await manager.execute_tool_call(validated)
    except ApprovalRequired:
        return HandBack.for_approval(call)
    except CallDeferred:
        if validated.deferral:
            return HandBack.for_model(call)
        begun = Result("It has begun, and has deferred its result.", is_error=True)
        return HandBack(f"a script cannot wait for the result of {call.tool}.", begun)
    except ToolFailedError as error:
        return Result(error.tool_failed.model_response_str(), is_error=True)
    except ToolRetryError as error:
        retry = error.tool_retry
        return Result(retry.model_response_str() if isinstance(retry, ToolReturnPart) else str(error), is_error=True)
    text = _text_of(call, value if isinstance(value, ToolReturn) else ToolReturn(value))
    return Result(text, reports_failure(text))


def _text_of(call: Call, returned: ToolReturn[Any]) -> str:
    part = ToolReturnPart(call.tool, returned.return_value, call.id)
    content = [returned.content] if isinstance(returned.content, str) else returned.content or []
    extra = [item if isinstance(item, str) else {"type": item.kind} for item in [*part.files, *content]]
    return text_of_content([part.model_response_str(), *extra])
