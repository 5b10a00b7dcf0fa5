"""Shows each call of a script to the hooks with which a Pydantic AI application checks the model's responses."""

import copy
import logging
from dataclasses import replace
from typing import Any

from pydantic_ai import ModelMessage, ModelRequest, ModelResponse, RunContext, ToolCallPart, ToolReturnPart
from pydantic_ai.capabilities import AbstractCapability, CombinedCapability, Hooks, WrapperCapability
from pydantic_ai.capabilities.combined import _ctx_for_active_cap
from pydantic_ai.models import ModelRequestContext
from pydantic_ai.models.fallback import FallbackModel
from pydantic_ai.models.wrapper import WrapperModel

from ._script import Call, Result

Capability = AbstractCapability[Any]

# The hooks that see a response's calls as part of a node of the agent's graph, which a script's call does not have.
_NODE_HOOKS = ("before_node_run", "after_node_run", "wrap_node_run")
# The hooks of these packages watch or retry the model, and check no tool call.
_KNOWN_PACKAGES = ("pydantic_ai.", "folklore_memory.")

logger = logging.getLogger("folklore_memory")


def unreachable_checks(ctx: RunContext[Any], model: object) -> list[str]:
    """Names what may check the model's calls, and cannot be shown a script's."""
    hooks = [hook for hook in _NODE_HOOKS if _with_hook(ctx.root_capability, hook)]
    return [*hooks, *_own_wrappers(model)]


def _own_wrappers(model: object) -> list[str]:
    if isinstance(model, FallbackModel):
        return [name for it in model.models for name in _own_wrappers(it)]
    if not isinstance(model, WrapperModel):
        return []
    return _own_wrappers(model.wrapped) if _is_known(type(model)) else [type(model).__name__]


def _is_known(definition: Any) -> bool:
    return str(definition.__module__).startswith(_KNOWN_PACKAGES)


def _with_hook(capability: Capability | None, hook: str) -> list[Capability]:
    """The capabilities in which the application has set a hook, outermost first."""
    if capability is None:
        return []
    if not _is_known(getattr(type(capability), hook)) or (isinstance(capability, Hooks) and capability._get(hook)):
        return [capability]
    if isinstance(capability, CombinedCapability):
        return [found for it in capability.capabilities for found in _with_hook(it, hook)]
    return _with_hook(capability.wrapped, hook) if isinstance(capability, WrapperCapability) else []


def part_of(call: Call) -> ToolCallPart:
    return ToolCallPart(call.tool, call.arguments_json, call.id)


def exchange(call: Call, result: Result) -> list[ModelMessage]:
    """The messages that the call would have left, had the model made it."""
    answer = ToolReturnPart(call.tool, result.text, call.id, outcome="failed" if result.is_error else "success")
    return [ModelResponse([part_of(call)]), ModelRequest([answer])]


class Trial:
    """One call on its way through the `wrap_model_request` and `after_model_request` hooks."""

    def __init__(self, ctx: RunContext[Any], call: Call) -> None:
        self._ctx = ctx
        self._call = call
        self._wrappers = self._active("wrap_model_request")
        self._requests = 0

    async def passes(self, request: ModelRequestContext) -> bool:
        """If a hook objects in any way, the model has to make the call, and the run then does as the hook decides."""
        request = copy.copy(request)
        request.messages = list(self._ctx.messages)
        try:
            response = await self._wrapped(request, 0)
            calls = [(it.tool_name, it.args_as_dict()) for it in response.tool_calls]
        except Exception as error:
            logger.info("A hook refused a script's call of %s, so the model has to make it: %r", self._call.tool, error)
            return False
        return self._requests == 1 and calls == [(self._call.tool, self._call.arguments)]

    def _active(self, hook: str) -> list[tuple[Capability, RunContext[Any]]]:
        contexts = [(it, _ctx_for_active_cap(it, self._ctx)) for it in _with_hook(self._ctx.root_capability, hook)]
        return [(capability, ctx) for capability, ctx in contexts if ctx is not None]

    async def _wrapped(self, request: ModelRequestContext, depth: int) -> ModelResponse:
        if depth == len(self._wrappers):
            return await self._respond(request)
        capability, ctx = self._wrappers[depth]
        return await capability.wrap_model_request(
            ctx, request_context=request, handler=lambda inner: self._wrapped(inner, depth + 1)
        )

    async def _respond(self, request: ModelRequestContext) -> ModelResponse:
        self._requests += 1
        response = ModelResponse([part_of(self._call)], finish_reason="tool_call")
        for capability, ctx in reversed(self._active("after_model_request")):
            response = await capability.after_model_request(ctx, request_context=request, response=response)
        return response


def with_inner_calls(ctx: RunContext[Any], history: list[ModelMessage], made: list[ModelMessage]) -> RunContext[Any]:
    """A context whose history also has the run's inner calls, for hooks that count calls there."""
    last = history[-1] if history else None
    calls = last.tool_calls if isinstance(last, ModelResponse) else []
    running = [ToolReturnPart(call.tool_name, "It is running.", call.tool_call_id) for call in calls]
    return replace(ctx, messages=[*history, *([ModelRequest(running)] if running else []), *made])
