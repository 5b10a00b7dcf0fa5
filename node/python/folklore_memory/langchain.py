"""Agent middleware, a retriever and the script tool for LangChain and LangGraph. Needs the `langchain` extra."""

import asyncio
import threading
import time
from collections.abc import Awaitable, Callable, Collection, Mapping, Sequence
from contextlib import suppress
from typing import Annotated, Any, TypeVar

import httpx
from langchain.agents.middleware import AgentMiddleware, AgentState, ModelRequest, ModelResponse
from langchain.agents.middleware.types import PrivateStateAttr, ToolCallRequest
from langchain_core.callbacks import AsyncCallbackManagerForRetrieverRun, CallbackManagerForRetrieverRun
from langchain_core.documents import Document
from langchain_core.language_models import BaseChatModel
from langchain_core.messages import AIMessage, BaseMessage, HumanMessage, SystemMessage, ToolMessage
from langchain_core.retrievers import BaseRetriever
from langchain_core.tools import BaseTool
from langchain_core.utils.function_calling import convert_to_openai_tool
from langgraph.config import get_config
from langgraph.errors import GraphBubbleUp
from langgraph.graph.state import CompiledStateGraph
from langgraph.runtime import Runtime
from langgraph.types import Command
from pydantic import Field
from typing_extensions import NotRequired, TypedDict

from ._fail_open import fail_open
from ._langchain_rejections import RejectionHeaders, is_rejection
from ._memory import Memory
from ._prompt import REFERENCE
from ._recorder import Recorder
from ._script import TIMEOUT_S, ScriptRunner, is_inner_call
from ._selection import step_query
from ._text import clip, describe, reports_failure, tool_action, with_returncode
from ._types import Context, Json, Outcome
from ._upcoming import UpcomingRun

__all__ = ["FolkloreMiddleware", "FolkloreRetriever", "create_script_agent"]

M = TypeVar("M", bound=BaseMessage)
ToolResult = ToolMessage | Command[Any]

# The key in a tool message's `response_metadata` that lists the lessons appended to it.
LESSONS_KEY = "folklore_lessons"
# Beside it, whether the result was a failure before they were appended.
FAILED_KEY = "folklore_failed"
# The key in a model's message that says when its call began, and how long it took.
TIMING_KEY = "folklore_timing"
# The invocations whose precedents the middleware remembers.
MAX_REMEMBERED_BLOCKS = 1024
AGENT = "langchain"


class FolkloreRetriever(BaseRetriever):
    """Returns up to `k` lessons, each a quoted block. `k` can also be passed to `invoke`."""

    memory: Memory = Field(default_factory=Memory, exclude=True)
    k: int = 3

    def _get_relevant_documents(
        self, query: str, *, run_manager: CallbackManagerForRetrieverRun, k: int | None = None, **kwargs: Any
    ) -> list[Document]:
        return [
            Document(block.text, id=hit.lesson.id, metadata={"kind": hit.lesson.kind, "score": hit.score})
            for hit, block in fail_open(self.memory).retrieve(query, self.k if k is None else k)
        ]

    async def _aget_relevant_documents(
        self, query: str, *, run_manager: AsyncCallbackManagerForRetrieverRun, **kwargs: Any
    ) -> list[Document]:
        manager = run_manager.get_sync()
        return await asyncio.to_thread(self._get_relevant_documents, query, run_manager=manager, **kwargs)


_Grade = Outcome | bool | tuple[Outcome | bool, str | None] | tuple[Outcome | bool, str | None, object]


class Invocation(TypedDict):
    """What the middleware keeps between hooks. Plain data, so that a checkpointer can store it."""

    run: NotRequired[str]
    """The name of its run. A checkpoint of an earlier release has none."""
    agent_name: NotRequired[str | None]
    task: str
    reply: str
    """The user's latest message, if it is not the first."""
    last_input: str | None
    """Id of the last message before this invocation's own."""
    context: str
    lessons: list[str]
    precedents_query: NotRequired[str]
    """The prompt whose precedents are fetched at the first model call, which knows the system prompt."""


class FolkloreState(AgentState[Any]):
    folklore: NotRequired[Annotated[Invocation, PrivateStateAttr]]


def _definitions(tools: Sequence[BaseTool | Json]) -> list[Json]:
    """Leaves out a provider's built-in tool, which has no definition."""
    definitions = []
    for tool in tools:
        with suppress(ValueError, TypeError):
            definitions.append(convert_to_openai_tool(tool))
    return definitions


def _name_of_current_agent() -> str | None:
    try:
        name = get_config().get("metadata", {}).get("lc_agent_name")
    except RuntimeError:  # No graph is running, or Python 3.10 has not passed its configuration to an async hook.
        return None
    return name if isinstance(name, str) else None


def _is_failure(message: ToolMessage) -> bool:
    return message.status == "error" or reports_failure(message.text)


class FolkloreMiddleware(AgentMiddleware[FolkloreState, Any]):
    """Adds lessons to the system message and to tool results, and learns from each invocation.

    List it first, so that it sees results after other middleware has retried or converted errors.

    Args:
        agent_name: Whose lessons the agent gets and teaches. By default: the `name` that `create_agent` was given.
        judge: Labels an invocation from its messages. It may return a tuple of the outcome, a correction and
            optionally the expected answer. Recovery lessons need no label.
        is_failure: Whether a tool call failed. By default: its status is `error` or its text starts with an error.
        learn_corrections: Whether a user's standing rule becomes a lesson. Turn it off for untrusted users.
        staff_approves: Only staff answer `HumanInTheLoopMiddleware`, so a rejection is a correction. Otherwise it is a
            complaint, which sets no rule.
    """

    state_schema = FolkloreState

    def __init__(
        self,
        memory: Memory | None = None,
        *,
        agent_name: str | None = None,
        judge: Callable[[Sequence[BaseMessage]], _Grade] | None = None,
        is_failure: Callable[[ToolMessage], bool] = _is_failure,
        learn_corrections: bool = True,
        staff_approves: bool = False,
    ) -> None:
        super().__init__()
        self.memory = memory or Memory()
        self._guard = fail_open(self.memory)
        self._agent_name = agent_name
        self._judge = judge
        self._is_failure = is_failure
        self._learn_corrections = learn_corrections
        self._staff_approves = staff_approves
        self._latest_prompt = ""
        self._latest_tools: Sequence[BaseTool | Json] = ()
        self._precedents: dict[str, str] = {}
        self._precedents_lock = threading.Lock()

    def before_agent(self, state: FolkloreState, runtime: Runtime[Any]) -> dict[str, Any] | None:
        messages = state["messages"]
        prompts = [message for message in messages if isinstance(message, HumanMessage)]
        if not prompts:
            return None
        first, latest = prompts[0], prompts[-1]
        agent_name = self._agent_name or _name_of_current_agent()
        run = UpcomingRun(self.memory, str(first.text), agent=AGENT, agent_name=agent_name)
        context = Context()
        for prompt in [latest] if latest is first else [latest, first]:
            if not context and prompt.text.strip():
                context = run.select({"query": clip(prompt.text)})
        # By convention, a name marks another agent's output and `lc_source` a middleware's.
        is_users_own = not latest.name and "lc_source" not in latest.additional_kwargs
        reply = str(latest.text) if is_users_own and latest is messages[-1] and latest is not first else ""
        invocation = Invocation(
            run=run.name,
            agent_name=agent_name,
            task=str(first.text),
            reply=reply,
            last_input=messages[-1].id,
            context=context.text,
            lessons=context.lessons,
        )
        if context.wants_prompt:
            invocation["precedents_query"] = clip(latest.text if latest.text.strip() else first.text)
        return {"folklore": invocation}

    async def abefore_agent(self, state: FolkloreState, runtime: Runtime[Any]) -> dict[str, Any] | None:
        return await asyncio.to_thread(self.before_agent, state, runtime)

    def wrap_model_call(
        self, request: ModelRequest[Any], handler: Callable[[ModelRequest[Any]], ModelResponse[Any]]
    ) -> ModelResponse[Any]:
        try:
            advised = self._with_context(request)
            began = time.time()
            return _timed(handler(advised), began)
        except Exception as error:
            self._record_exception(request, error)
            raise

    async def awrap_model_call(
        self, request: ModelRequest[Any], handler: Callable[[ModelRequest[Any]], Awaitable[ModelResponse[Any]]]
    ) -> ModelResponse[Any]:
        try:
            advised = await asyncio.to_thread(self._with_context, request)
            began = time.time()
            return _timed(await handler(advised), began)
        except Exception as error:
            await asyncio.to_thread(self._record_exception, request, error)
            raise

    def wrap_tool_call(self, request: ToolCallRequest, handler: Callable[[ToolCallRequest], ToolResult]) -> ToolResult:
        try:
            result = handler(request)
        except Exception as error:
            self._record_exception(request, error)
            raise
        return self._with_lessons(request, result)

    async def awrap_tool_call(
        self, request: ToolCallRequest, handler: Callable[[ToolCallRequest], Awaitable[ToolResult]]
    ) -> ToolResult:
        try:
            result = await handler(request)
        except Exception as error:
            await asyncio.to_thread(self._record_exception, request, error)
            raise
        return await asyncio.to_thread(self._with_lessons, request, result)

    def after_agent(self, state: FolkloreState, runtime: Runtime[Any]) -> None:
        grade = self._judge(state["messages"]) if self._judge else "unknown"
        if isinstance(grade, tuple):
            outcome, correction, *expected = grade
            self._record(state, outcome, correction=correction, expected=expected[0] if expected else None)
        else:
            self._record(state, grade)

    async def aafter_agent(self, state: FolkloreState, runtime: Runtime[Any]) -> None:
        await asyncio.to_thread(self.after_agent, state, runtime)

    def _with_context(self, request: ModelRequest[Any]) -> ModelRequest[Any]:
        system = request.system_message
        prompt = str(system.text) if system else ""
        # Only this hook sees them. The daemon merges the prompts of a bank, so another invocation's will do.
        self._latest_prompt = prompt
        self._latest_tools = request.tools
        state: Mapping[str, Any] = request.state
        text = state.get("folklore", {}).get("context", "")
        if REFERENCE in text:
            text = self._guard.call(self._guard.memory.fill, text, prompt) or text
        if "precedents_query" in state.get("folklore", {}):
            text = f"{text}\n{self._precedents_for(state['folklore'], prompt, request.tools)}".strip()
        if not text:
            return request
        return request.override(system_message=_append(system, text) if system else SystemMessage(text))

    def _precedents_for(self, invocation: Invocation, prompt: str, tools: Sequence[BaseTool | Json]) -> str:
        """Every model call of an invocation gets the same block. This hook cannot keep it in the state."""
        run = self._run_of(invocation)
        if (block := self._precedents.get(run.name)) is None:
            block = run.precedents(invocation["precedents_query"], prompt, _definitions(tools))
            with self._precedents_lock:
                if len(self._precedents) >= MAX_REMEMBERED_BLOCKS:
                    del self._precedents[next(iter(self._precedents))]
                self._precedents[run.name] = block
        return block

    def _with_lessons(self, request: ToolCallRequest, result: ToolResult) -> ToolResult:
        # A script parses its results, and the model would not see the lessons.
        if not isinstance(result, ToolMessage) or is_inner_call(request.tool_call["id"]):
            return result
        failed = self._is_failure(result)
        action = tool_action(request.tool_call["name"], request.tool_call["args"])
        query = step_query(action, with_returncode(result.text, int(failed)))
        invocation: Invocation | None = request.state.get("folklore")
        select = self._run_of(invocation).select if invocation else self._guard.select
        if found := select(query, _given(request.state)):
            result = _append(result, found.text)
            result.response_metadata = result.response_metadata | {LESSONS_KEY: found.lessons, FAILED_KEY: failed}
        return result

    def _run_of(self, invocation: Invocation) -> UpcomingRun:
        agent_name = invocation.get("agent_name")
        return UpcomingRun(
            self.memory, invocation["task"], agent=AGENT, agent_name=agent_name, name=invocation.get("run")
        )

    def _record_exception(self, request: ModelRequest[Any] | ToolCallRequest, error: Exception) -> None:
        """LangChain skips `after_agent` after an exception."""
        if isinstance(error, GraphBubbleUp):  # An interrupt or a handoff.
            return
        messages = list(request.state["messages"])
        if isinstance(request, ToolCallRequest):
            messages.append(ToolMessage(describe(error), tool_call_id=request.tool_call["id"] or "", status="error"))
        # A model that did not answer says nothing about the lessons.
        outcome: Outcome = "failure" if isinstance(request, ToolCallRequest) else "unknown"
        self._record({**request.state, "messages": messages}, outcome, describe(error))

    def _record(
        self,
        state: Mapping[str, Any],
        outcome: Outcome | bool,
        reason: str = "",
        correction: str | None = None,
        expected: object = None,
    ) -> None:
        """Write the whole run at once. No hook sees an abandoned invocation, so a run begun earlier could leak."""
        invocation: Invocation | None = state.get("folklore")
        if not invocation or not invocation["task"].strip():
            return
        options: Json = {"system_prompt": self._latest_prompt, "tools": _definitions(self._latest_tools)}
        with self._run_of(invocation).record(_given(state), **options) as recorder:
            if self._learn_corrections and invocation["reply"]:
                recorder.user_turn(invocation["reply"])
            self._record_steps(recorder, _after(state["messages"], invocation["last_input"]))
            recorder.end(outcome, reason=reason, correction=correction, expected=expected)

    def _record_steps(self, recorder: Recorder, messages: Sequence[BaseMessage]) -> None:
        actions: dict[str | None, str] = {}
        think = ""
        for message in messages:
            if isinstance(message, AIMessage):
                metadata = message.response_metadata
                model = metadata.get("model_name") or metadata.get("model")
                tier = _tier_of(metadata)
                recorder.add_usage(message.usage_metadata, model=model, tier=tier, **metadata.get(TIMING_KEY, {}))
                actions = {call["id"]: tool_action(call["name"], call["args"]) for call in message.tool_calls}
                think = message.text
                if think and not actions:
                    recorder.step(f"respond: {think}", recall=False)
            elif isinstance(message, ToolMessage) and (action := actions.get(message.tool_call_id)):
                metadata = message.response_metadata
                failed = metadata.get(FAILED_KEY, True) if LESSONS_KEY in metadata else self._is_failure(message)
                if is_rejection(message):
                    recorder.reject(action, message.text, staff_approves=self._staff_approves, think=think)
                else:
                    recorder.step(action, message.text, returncode=int(failed), think=think, recall=False)
                think = ""


def _tier_of(metadata: Json) -> str | None:
    """OpenAI names the tier in its response, and Anthropic in its own usage."""
    usage = metadata.get("usage")
    stated = [usage.get("speed"), usage.get("service_tier")] if isinstance(usage, dict) else []
    return next((tier for tier in [metadata.get("service_tier"), *stated] if tier and tier != "standard"), None)


def create_script_agent(
    model: str | BaseChatModel,
    tools: Sequence[BaseTool | Callable[..., Any] | Json] = (),
    *,
    middleware: Sequence[AgentMiddleware[Any, Any, Any]] = (),
    exclude: Collection[str] | None = None,
    staff_approves: bool = False,
    memory: Memory | None = None,
    gateway: str | httpx.URL | None = None,
    token: str | None = None,
    timeout: float = TIMEOUT_S,
    **options: Any,
) -> CompiledStateGraph[Any, Any, Any, Any]:
    """`create_agent` with the script tool.

    A middleware could not do this, because it cannot see the others, whose checks a script's calls have to pass.
    `exclude` names the tools that only the model itself may call. An agent with `interrupt_before` or
    `interrupt_after` needs it, even if it is `[]`. See `ScriptTool` for `memory`, `gateway`, `token` and `timeout`.
    A gateway is told of each call that a person rejects: see `rejection_headers` for `staff_approves`.
    """
    # That module needs LangGraph's private parts, on which an agent without scripts must not depend.
    from ._langchain_script import agent_with_script

    if exclude is None and (options.get("interrupt_before") or options.get("interrupt_after")):
        raise TypeError(
            "a script's calls do not stop at `interrupt_before` or `interrupt_after`: "
            "name the tools that are reviewed there in `exclude`, or pass `exclude=[]` if none is"
        )
    runner = ScriptRunner(memory, gateway, token, timeout)
    reviewers = [it for it in middleware if type(it) is not FolkloreMiddleware]
    middleware = [*middleware, RejectionHeaders(staff_approves=staff_approves)]
    return agent_with_script(runner, model, tools, middleware, reviewers, exclude or (), options)


def _timed(response: ModelResponse[Any], began: float) -> ModelResponse[Any]:
    """The run is recorded only at its end, so each reply keeps its own times."""
    timing = {"began": began, "seconds": time.time() - began}
    for message in response.result:
        if isinstance(message, AIMessage) and message.usage_metadata:
            message.response_metadata = message.response_metadata | {TIMING_KEY: timing}
    return response


def _append(message: M, block: str) -> M:
    old, text = message.content, f"\n\n{block}"
    content = old + text if isinstance(old, str) else [*old, {"type": "text", "text": text}]
    return message.model_copy(update={"content": content})


def _given(state: Mapping[str, Any]) -> list[str]:
    """Ids of the lessons that the model can see."""
    fixes = [lesson for message in state["messages"] for lesson in message.response_metadata.get(LESSONS_KEY, [])]
    return [*state.get("folklore", {}).get("lessons", []), *fixes]


def _after(messages: Sequence[BaseMessage], message_id: str | None) -> Sequence[BaseMessage]:
    """The messages after the given one, or all if summarisation has removed it."""
    ids = [message.id for message in messages]
    return messages[ids.index(message_id) + 1 :] if message_id in ids else messages
