"""The script tool for Pydantic AI. Needs the `pydantic-ai` extra.

Pydantic AI has no public way to count the calls that a response has reserved, or to call one capability's hook. This
module uses private ones, which is why the extra allows only one minor version.
"""

import copy
import logging
from collections.abc import Collection, Iterator
from contextlib import contextmanager
from dataclasses import replace
from itertools import takewhile
from typing import Any

import httpx
import pydantic_core
from pydantic_ai import (
    FunctionToolset,
    ModelMessage,
    ModelResponse,
    RunContext,
    Tool,
    ToolCallPart,
    ToolDefinition,
    ToolReturn,
    ToolReturnPart,
    UserError,
    capture_run_messages,
)
from pydantic_ai._usage_reservations import ToolCallReservation, reserved_tool_calls
from pydantic_ai.capabilities import AbstractCapability, CapabilityOrdering
from pydantic_ai.exceptions import ApprovalRequired, CallDeferred, ToolFailedError, ToolRetryError
from pydantic_ai.models import ModelRequestContext
from pydantic_ai.models.fallback import FallbackModel
from pydantic_ai.settings import ModelSettings, ToolOrOutput

from ._memory import Memory
from ._pydantic_ai_review import Trial, exchange, part_of, unreachable_checks, with_inner_calls
from ._rejections import rejection_headers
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
from ._script_offer import Offer, choice_in_body, enforced, names_in
from ._script_values import json_text
from ._types import Json

__all__ = ["ScriptCapability"]

# How much of a tool's calls the UI adapters withhold from the browser.
_SECRECY = {None: 0, "public": 0, "redacted": 1, "private": 2}

logger = logging.getLogger("folklore_memory")


class ScriptCapability(AbstractCapability[Any]):
    """Gives an agent the script tool: list it in `capabilities`.

    `exclude` names the tools that only the model itself may call. An agent with node hooks or its own `WrapperModel`
    needs it, even if it is `[]`, because those do not see a script's calls. A gateway is told of each call that its
    approver denies: see `rejection_headers` for `staff_approves`, and `ScriptTool` for the other arguments.
    """

    def __init__(
        self,
        *,
        exclude: Collection[str] | None = None,
        staff_approves: bool = False,
        memory: Memory | None = None,
        gateway: str | httpx.URL | None = None,
        token: str | None = None,
        timeout: float = TIMEOUT_S,
    ) -> None:
        super().__init__()
        self._exclude = None if exclude is None else names_in(exclude)
        self._staff_approves = staff_approves
        self._runner = ScriptRunner(memory, gateway, token, timeout)
        self._step: _Step | None = None
        self._made: list[ModelMessage] = []

    @classmethod
    def get_serialization_name(cls) -> None:
        return None

    def get_ordering(self) -> CapabilityOrdering:
        """Other capabilities may change the tools, so this one reads them last."""
        return CapabilityOrdering(position="innermost")

    async def for_run(self, ctx: RunContext[Any]) -> "ScriptCapability":
        own = copy.copy(self)
        own._step = None
        own._made = []
        return own

    async def prepare_tools(self, ctx: RunContext[Any], tool_defs: list[ToolDefinition]) -> list[ToolDefinition]:
        if ctx.in_durable_context:
            logger.warning("A durable run has no script tool, because its engine could not record a script's calls.")
            return [tool for tool in tool_defs if tool.name != NAME]
        # A script's text may have any of its calls' results, so a browser gets as little of it as of those.
        visibilities = [tool.ui_visibility for tool in tool_defs if tool.name not in (self._exclude or ())]
        strictest = max(visibilities, key=_SECRECY.__getitem__, default=None)
        if not _SECRECY[strictest]:
            return tool_defs
        return [replace(tool, ui_visibility=strictest) if tool.name == NAME else tool for tool in tool_defs]

    async def before_model_request(
        self, ctx: RunContext[Any], request_context: ModelRequestContext
    ) -> ModelRequestContext:
        if self._exclude is None and (checks := unreachable_checks(ctx, request_context.model)):
            raise UserError(
                f"a script's calls would not pass {' or '.join(checks)}: name the tools that are checked there in "
                "`ScriptCapability(exclude=[...])`, or pass `exclude=[]` if none is"
            )
        return _with_rejections(request_context, staff_approves=self._staff_approves)

    async def after_model_request(
        self, ctx: RunContext[Any], *, request_context: ModelRequestContext, response: ModelResponse
    ) -> ModelResponse:
        """Only here is the request final."""
        self._step = _Step(ctx, request_context, self._made)
        return response

    def get_toolset(self) -> FunctionToolset[Any]:
        async def script(ctx: RunContext[Any], code: str) -> str:
            # A run that resumes with approved calls has made no request yet.
            if self._step is None or self._step.number != ctx.run_step:
                return "The script was not run, because the tools of its step are not known. No call was made."
            return await self._step.run(self._runner, ctx, code, self._exclude or ())

        # It runs alone, since one of its calls may have to. In a toolset of its own, `tool_timeout` limits each of
        # its calls and not their sum.
        tool = Tool(script, name=NAME, description=DESCRIPTION, sequential=True)
        return FunctionToolset([tool], id="folklore")


def _with_rejections(request: ModelRequestContext, *, staff_approves: bool) -> ModelRequestContext:
    latest = takewhile(lambda message: not isinstance(message, ModelResponse), reversed(request.messages))
    parts = [part for message in latest for part in message.parts if isinstance(part, ToolReturnPart)]
    ids = [part.tool_call_id for part in parts if part.outcome == "denied"]
    headers = rejection_headers(ids, staff_approves=staff_approves)
    if not headers:
        return request
    settings: ModelSettings = {**(request.model.settings or {}), **(request.model_settings or {})}
    settings["extra_headers"] = {**settings.get("extra_headers", {}), **headers}
    return replace(request, model_settings=settings)


class _Step:
    """The scripts of one model response."""

    def __init__(self, ctx: RunContext[Any], request: ModelRequestContext, made: list[ModelMessage]) -> None:
        self.number = ctx.run_step
        self._request_ctx = ctx
        self._request = request
        self._made = made
        self._journals: dict[str | None, Journal] = {}
        self._errors: dict[str | None, Exception] = {}

    async def run(self, runner: ScriptRunner, ctx: RunContext[Any], code: str, exclude: Collection[str]) -> str:
        """A hook that retries the model's call gets the first outcome again."""
        if error := self._errors.get(ctx.tool_call_id):
            raise error
        journal = self._journals.setdefault(ctx.tool_call_id, Journal())
        if (account := journal.account()) is not None:
            return account

        async def make(call: Call) -> Result | HandBack:
            if hand_back := await self._review(ctx, call):
                return hand_back
            journal.begun.append(str(call))
            outcome = await _make(ctx, call)
            if isinstance(outcome, Result):
                self._made += exchange(call, outcome)
            return outcome

        tools = [name for name, tool in ctx.tools.items() if _is_callable(ctx, tool)]
        try:
            journal.text = await runner.arun(code, _offer_of(self._request).only(tools).without(exclude), make)
        except Exception as error:
            self._errors[ctx.tool_call_id] = error
            raise
        return journal.text

    async def _review(self, ctx: RunContext[Any], call: Call) -> HandBack | None:
        tool = ctx.tools[call.tool]
        if tool.kind == "unapproved":
            return HandBack.for_approval(call)
        # Another capability may have changed either visibility after this one.
        if tool.kind == "external" or _SECRECY[tool.ui_visibility] > _SECRECY[ctx.tools[NAME].ui_visibility]:
            return HandBack.for_model(call)
        trial = Trial(with_inner_calls(self._request_ctx, ctx.messages, self._made), call)
        return None if await trial.passes(self._request) else HandBack.for_model(call)


def _is_callable(ctx: RunContext[Any], tool: ToolDefinition) -> bool:
    # A tool with a `tool_kind`, such as the search for tools, works through its result's place in the history.
    return ctx.is_tool_available(tool) and tool.kind != "output" and tool.tool_kind is None and not tool.unless_native


def _offer_of(request: ModelRequestContext) -> Offer:
    tools: dict[str, str | Json] = {tool.name: tool.name for tool in request.model_request_parameters.function_tools}
    for model in request.model.models if isinstance(request.model, FallbackModel) else [request.model]:
        # The model infers which tools can be strict. Gemini enforces all schemas by the mode of its request.
        for tool in model.customize_request_parameters(request.model_request_parameters).function_tools:
            if tool.strict or model.system.startswith("google"):
                tools[tool.name] = enforced(tool.name, tool.parameters_json_schema)
    settings: Json = {**(request.model.settings or {}), **(request.model_settings or {})}
    choice = choice_in_body(settings.get("extra_body")) or settings.get("tool_choice")
    return Offer.of(tools.values(), choice.function_tools if isinstance(choice, ToolOrOutput) else choice)


@contextmanager
def _within_limit(ctx: RunContext[Any], part: ToolCallPart) -> Iterator[None]:
    """Counts the calls that are reserved too: the script, the rest of its response, and those of other agents."""
    if ctx.usage_limits:
        calls = ctx.usage.tool_calls + reserved_tool_calls(ctx.usage) + 1
        ctx.usage_limits.check_before_tool_call(replace(ctx.usage, tool_calls=calls))
    reservation = ToolCallReservation(ctx.usage)
    reservation.hold([part])
    with reservation.running(part):
        yield


async def _make(ctx: RunContext[Any], call: Call) -> Result | HandBack:
    manager = ctx.tool_manager
    assert manager, "a tool that runs outside a durable engine has its step's manager"
    # `handle_call` would ask a handler for approval.
    validated = await manager.validate_tool_call(part_of(call))
    try:
        with _within_limit(ctx, validated.call), capture_run_messages() as subagent_messages:
            value = await manager.execute_tool_call(validated)
    except ApprovalRequired:
        if not subagent_messages:
            return HandBack.for_approval(call)
        # The tool has run another agent, whose work a new call would repeat.
        begun = Result("It has done part of its work, and the rest needs approval.", is_error=True)
        return HandBack(f"{call.tool} stopped halfway. Do not call it again, and tell the user.", begun)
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
    return Result(_text_of(call, value if isinstance(value, ToolReturn) else ToolReturn(value)))


def _text_of(call: Call, returned: ToolReturn[Any]) -> str:
    part = ToolReturnPart(call.tool, returned.return_value, call.id)
    content = [returned.content] if isinstance(returned.content, str) else returned.content or []
    extra = [item if isinstance(item, str) else {"type": item.kind} for item in [*part.files, *content]]
    try:
        return text_of_content([_serialised(part), *extra])
    except pydantic_core.PydanticSerializationError:  # A lone surrogate, or a type that Pydantic does not know.
        return text_of_content([json_text(part.content), *extra])


def _serialised(part: ToolReturnPart) -> str:
    text = part.model_response_str()
    if "null" not in text or part.files or isinstance(part.content, str):
        return text
    # Pydantic AI writes NaN as `null`, which would be zero in a script's arithmetic.
    return pydantic_core.to_json(part.content, by_alias=True, bytes_mode="base64", inf_nan_mode="strings").decode()
