"""Shows each call of a script to an agent's `wrap_model_call` and `after_model` hooks, as if the model had made it.

That is where guardrails, approvals and limits are. If a hook objects in any way, the model has to make the call, and
the graph then carries out the hook's decision.
"""

import copy
import json
import logging
from collections.abc import Collection, Mapping, Sequence
from dataclasses import replace
from typing import Any, cast

from langchain.agents.middleware import (
    AgentMiddleware,
    ContextEditingMiddleware,
    ExtendedModelResponse,
    HumanInTheLoopMiddleware,
    LLMToolSelectorMiddleware,
    ModelCallLimitMiddleware,
    ModelFallbackMiddleware,
    ModelRefusalMiddleware,
    ModelRequest,
    ModelResponse,
    ModelRetryMiddleware,
    ModelRouterMiddleware,
    ProviderToolSearchMiddleware,
    TodoListMiddleware,
)
from langchain_core.messages import AIMessage, AnyMessage, ToolMessage
from langchain_core.messages.ai import UsageMetadata
from langchain_core.runnables import RunnableConfig
from langgraph._internal._runnable import RunnableCallable
from langgraph.channels import BaseChannel, BinaryOperatorAggregate, DeltaChannel, Topic
from langgraph.graph import add_messages
from langgraph.prebuilt import ToolRuntime
from langgraph.runtime import get_runtime
from langgraph.types import Command

from ._script import NAME, Call, HandBack, Result
from ._script_offer import Offer
from ._types import Json
from .langgraph._script_node import Permit, Policy, tool_call_of

Middleware = AgentMiddleware[Any, Any, Any]

# The keys in a model's message that have the tools that its request has offered, and its tool choice.
OFFERED_KEY = "folklore_tools"
CHOICE_KEY = "folklore_tool_choice"
# The key in a script's result that lists its calls.
CALLS_KEY = "folklore_calls"

# These choose, retry or count a model's request, and check no tool call. Some would call a model themselves.
_ABOUT_THE_MODEL = (
    ContextEditingMiddleware,
    LLMToolSelectorMiddleware,
    ModelCallLimitMiddleware,
    ModelFallbackMiddleware,
    ModelRefusalMiddleware,
    ModelRetryMiddleware,
    ModelRouterMiddleware,
    ProviderToolSearchMiddleware,
    TodoListMiddleware,
)
# The channels that take several writes in one step.
_REDUCING = (BinaryOperatorAggregate, DeltaChannel, Topic)

logger = logging.getLogger("folklore_memory")


class ModelHooks:
    """An agent's hooks that may check tool calls, and what it takes to call them."""

    def __init__(
        self,
        middleware: Sequence[Middleware],
        request: ModelRequest[Any],
        channels: Mapping[str, Any],
        excluded: Collection[str],
    ) -> None:
        self.request = request
        """The agent's request before any hook has changed it."""
        self.channels: Mapping[str, BaseChannel[Any, Any, Any]] = channels
        self.excluded = excluded
        self.wrappers = [it for it in middleware if _own_hooks(it, "wrap_model_call") != (None, None)]
        after = [it for it in reversed(middleware) if _own_hooks(it, "after_model") != (None, None)]
        self.after = [RunnableCallable(*_own_hooks(it, "after_model"), trace=False) for it in after]
        self.may_count = any(type(it) is not HumanInTheLoopMiddleware for it in [*self.wrappers, *after])


def _own_hooks(middleware: Middleware, name: str) -> tuple[Any, Any]:
    """The blocking and the async form of a hook. Each is `None` unless it may check tool calls."""

    def own(method: str) -> Any:
        kinds = (AgentMiddleware, *_ABOUT_THE_MODEL)
        is_known = any(getattr(type(middleware), method) is getattr(kind, method) for kind in kinds)
        return None if is_known else getattr(middleware, method)

    return own(name), own(f"a{name}")


class _ObjectionError(Exception):
    pass


class Review(Policy):
    """The reviews of one script's calls."""

    def __init__(self, hooks: ModelHooks, runtime: ToolRuntime[Any, Any]) -> None:
        messages = runtime.state["messages"]
        reply = next(message for message in reversed(messages) if isinstance(message, AIMessage))
        offer = Offer.of(reply.response_metadata.get(OFFERED_KEY, []), reply.response_metadata.get(CHOICE_KEY))
        super().__init__(offer.without(hooks.excluded))
        self._hooks = hooks
        self._state: Json = runtime.state | {"messages": _with_inner_calls(messages, reply)}
        self._made: list[Call] = []
        # Scripts of one turn run side by side, so their counts could not be added up.
        first_script = [call["id"] for call in reply.tool_calls if call["name"] == NAME][:1]
        self._must_wait = hooks.may_count and runtime.tool_call_id not in first_script

    def review(self, call: Call, config: RunnableConfig) -> Permit | HandBack:
        if self._must_wait:
            return _one_script_only()
        trial = _Trial(self._hooks, self._state, call)
        try:
            trial.take_response(trial.wrapped(trial.request()))
        except Exception as error:
            return _objection_to(call, error)
        for hook in self._hooks.after:
            if not trial.take_update(hook.invoke(trial.state, config)):
                return HandBack.for_model(call)
        return self._permit(trial)

    async def areview(self, call: Call, config: RunnableConfig) -> Permit | HandBack:
        if self._must_wait:
            return _one_script_only()
        trial = _Trial(self._hooks, self._state, call)
        try:
            trial.take_response(await trial.awrapped(trial.request()))
        except Exception as error:
            return _objection_to(call, error)
        for hook in self._hooks.after:
            if not trial.take_update(await hook.ainvoke(trial.state, config)):
                return HandBack.for_model(call)
        return self._permit(trial)

    def note(self, call: Call, result: Result) -> None:
        self._made.append(call)
        self._state["messages"] = [*self._state["messages"], *_exchange(call, result)]

    def state_for_tools(self, state: Json) -> Json:
        """A tool may copy the messages into the graph, so it gets the real ones."""
        return self._state | {"messages": state["messages"]}

    def commands_for(self, state_updates: list[Json], later: list[Command[Any]]) -> list[Command[Any]]:
        commands: list[Command[Any]] = []
        last_values: Json = {}
        for update in state_updates:
            for key, value in update.items():
                if isinstance(self._hooks.channels[key], _REDUCING):
                    commands.append(Command(update={key: value}))
                else:
                    last_values[key] = value
        overwritten = {key for it in later if it.graph is None and isinstance(it.update, dict) for key in it.update}
        if remaining := {key: value for key, value in last_values.items() if key not in overwritten}:
            commands.append(Command(update=remaining))
        return commands

    def annotate(self, answer: ToolMessage) -> None:
        if self._hooks.may_count and self._made:
            calls = [[call.id, call.tool, call.arguments_json] for call in self._made]
            answer.response_metadata = {CALLS_KEY: calls}

    def _permit(self, trial: "_Trial") -> Permit:
        self._state = trial.state | {"messages": self._state["messages"]}
        return Permit(trial.call, trial.updates)


def _one_script_only() -> HandBack:
    return HandBack("this agent's checks may count calls, so it runs only one script in a turn.")


def _objection_to(call: Call, error: Exception) -> HandBack:
    logger.info("A hook refused a script's call of %s, so the model has to make it: %r", call.tool, error)
    return HandBack.for_model(call)


def _with_inner_calls(messages: Sequence[AnyMessage], reply: AIMessage) -> list[AnyMessage]:
    """The history as it would be had the model made the earlier scripts' calls, for hooks that count them there."""
    history: list[AnyMessage] = []
    unlisted: list[AnyMessage] = []
    for message in messages:
        if not isinstance(message, ToolMessage):
            history += unlisted
            unlisted = []
        history.append(message)
        for call in message.response_metadata.get(CALLS_KEY, []):
            unlisted += _exchange(Call(*call), Result("A script has read this result."))
    answered = {message.tool_call_id for message in history if isinstance(message, ToolMessage)}
    running = [call["id"] for call in reply.tool_calls if call["id"] not in answered]
    return [*history, *(ToolMessage("It is running.", tool_call_id=call_id) for call_id in running), *unlisted]


def _proposal(call: Call) -> AIMessage:
    usage = UsageMetadata(input_tokens=0, output_tokens=0, total_tokens=0)
    return AIMessage("", id=call.id, tool_calls=[tool_call_of(call)], usage_metadata=usage)


def _exchange(call: Call, result: Result) -> list[AnyMessage]:
    status = "error" if result.is_error else "success"
    return [_proposal(call), ToolMessage(result.text, name=call.tool, tool_call_id=call.id, status=status)]


class _Trial:
    """One call on its way through the hooks. Its changes of the state count only if it passes them all."""

    def __init__(self, hooks: ModelHooks, state: Json, call: Call) -> None:
        self.call = call
        self.state = dict(state)
        self.updates: list[Json] = []
        self._hooks = hooks
        self._commands: list[Command[Any]] = []
        self._requests = 0

    def request(self) -> ModelRequest[Any]:
        first = self._hooks.request
        state = cast("Any", self.state)
        return replace(
            first, messages=list(state["messages"]), tools=[*first.tools], state=state, runtime=get_runtime()
        )

    def wrapped(self, request: ModelRequest[Any], depth: int = 0) -> ModelResponse[Any]:
        if depth == len(self._hooks.wrappers):
            return self._respond()
        wrapper = self._hooks.wrappers[depth]
        return self._response_in(wrapper.wrap_model_call(request, lambda inner: self.wrapped(inner, depth + 1)))

    async def awrapped(self, request: ModelRequest[Any], depth: int = 0) -> ModelResponse[Any]:
        if depth == len(self._hooks.wrappers):
            return self._respond()
        wrapper = self._hooks.wrappers[depth]
        return self._response_in(await wrapper.awrap_model_call(request, lambda inner: self.awrapped(inner, depth + 1)))

    def take_response(self, response: ModelResponse[Any]) -> None:
        """Raises unless the `wrap_model_call` hooks have let the call through."""
        if self._requests != 1:
            raise _ObjectionError("it did not take the model's first response")
        last = response.result[-1] if response.result else None
        if (target := _dispatched(self.call)) and _proposes(last, target):
            if target.tool in self._hooks.excluded:
                raise _ObjectionError(f"only the model may call {target.tool}")
            self.call = target
        self.state["messages"] = [*self.state["messages"], *response.result]
        updates = [command.update for command in self._commands]
        if not all(self.take_update(update) for update in updates or [None]):
            raise _ObjectionError("it changed the response")

    def take_update(self, update: object) -> bool:
        """Apply a hook's update, and return whether the hook has left the call as it was."""
        if update is None:
            update = {}
        if not isinstance(update, dict) or update.get("jump_to") not in (None, "tools"):
            return False
        messages = cast("list[AnyMessage]", add_messages(self.state["messages"], update.get("messages", [])))
        if not messages or not _proposes(messages[-1], self.call):
            return False
        self.state["messages"] = messages
        keys = update.keys() & self._hooks.channels.keys() - {"messages", "jump_to"}
        if writes := {key: update[key] for key in keys}:
            self.state |= {key: self._reduced(key, value) for key, value in writes.items()}
            self.updates.append(writes)
        return True

    def _reduced(self, key: str, value: Any) -> Any:
        empty = self._hooks.channels[key]
        if not isinstance(empty, _REDUCING):
            return value
        channel = empty.from_checkpoint(copy.copy(self.state[key])) if key in self.state else copy.deepcopy(empty)
        channel.update([value])
        return channel.get()

    def _respond(self) -> ModelResponse[Any]:
        self._requests += 1
        # A hook that asks until it likes the response would never end.
        if self._requests > 1:
            raise _ObjectionError("it asked the model again")
        return ModelResponse([_proposal(self.call)])

    def _response_in(self, result: ModelResponse[Any] | AIMessage | ExtendedModelResponse[Any]) -> ModelResponse[Any]:
        if isinstance(result, ExtendedModelResponse):
            if result.command:
                self._commands.append(result.command)
            return result.model_response
        return ModelResponse([result]) if isinstance(result, AIMessage) else result


def _proposes(message: object, call: Call) -> bool:
    return isinstance(message, AIMessage) and message.tool_calls == [tool_call_of(call)]


def _dispatched(call: Call) -> Call | None:
    """The call into which a hook may turn that of a dispatcher, such as `ToolSearchMiddleware`'s `call_tool`."""
    arguments = call.arguments
    if not isinstance(name := arguments.get("name"), str):
        return None
    return Call(call.id, name, json.dumps(arguments.get("arguments") or {}, ensure_ascii=False, separators=(",", ":")))
