"""The script tool in a `ToolNode`, whose own code makes a script's calls."""

from collections.abc import Callable, Collection, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from typing import Any

from langchain_core.messages import ToolCall, ToolMessage, convert_to_messages
from langchain_core.runnables import RunnableConfig
from langchain_core.tools import BaseTool, StructuredTool
from langgraph.errors import GraphInterrupt
from langgraph.prebuilt import ToolNode, ToolRuntime
from langgraph.prebuilt.tool_node import ToolCallRequest
from langgraph.types import Command
from pydantic import create_model

from .._script import DESCRIPTION, NAME, Call, HandBack, Result, ScriptRunner, is_inner_call, text_of_content
from .._script_offer import Offer
from .._types import Json
from ._script_journal import Pause, SavedJournal, call_entry, text_entry
from ._script_results import with_json_results
from ._script_scope import CallScope, configured

# Where the tool finds its `_Execution`. Two underscores keep a key out of traces and checkpoints.
_EXECUTION_KEY = "__folklore_script_engine"


@dataclass(frozen=True)
class Permit:
    """Lets a call go to the node."""

    call: Call
    state_updates: list[Json] = field(default_factory=list)
    """What the call's checks have added to the graph's state."""


class Policy:
    """What one script may do, beyond what the node checks for every call."""

    def __init__(self, offer: Offer, needs_approval: Collection[str] = ()) -> None:
        self.offer = offer
        self._needs_approval = needs_approval

    def review(self, call: Call, config: RunnableConfig) -> Permit | HandBack:
        return HandBack.for_approval(call) if call.tool in self._needs_approval else Permit(call)

    async def areview(self, call: Call, config: RunnableConfig) -> Permit | HandBack:
        return self.review(call, config)

    def note(self, call: Call, result: Result) -> None:
        """Hears of a call that was made."""

    def state_for_tools(self, state: Any) -> Any:
        return state

    def commands_for(self, state_updates: list[Json], later: list[Command[Any]]) -> list[Command[Any]]:
        """The commands that apply the permits' updates, in the same step as a tool's `later` ones."""
        return []

    def annotate(self, answer: ToolMessage) -> None:
        """May add to the metadata of the script's result."""


def script_tool() -> BaseTool:
    """The tool that the model is offered. It works in a node that `connect` has prepared."""

    def run(code: str, config: RunnableConfig) -> Any:
        return _execution_in(config).run(code, config)

    async def arun(code: str, config: RunnableConfig) -> Any:
        return await _execution_in(config).arun(code, config)

    schema = create_model(NAME, code=(str, ...))
    return StructuredTool(name=NAME, description=DESCRIPTION, args_schema=schema, func=run, coroutine=arun)


def connect(node: ToolNode, runner: ScriptRunner, policy_for: Callable[[ToolRuntime[Any, Any]], Policy]) -> None:
    """Surround the node's handling of a `script` call, its middleware included, with an `_Execution`."""
    run_one = node._run_one
    arun_one = node._arun_one
    execute = node._execute_tool_sync
    aexecute = node._execute_tool_async

    @contextmanager
    def execution(call: ToolCall, input_type: Any, runtime: ToolRuntime[Any, Any]) -> Iterator[ToolRuntime[Any, Any]]:
        if call["name"] != NAME:
            yield runtime
            return
        script = _Execution(node, input_type, runtime, runner, policy_for(runtime))
        yield replace(runtime, config=configured(runtime.config, {_EXECUTION_KEY: script}))
        if script.error:
            raise script.error

    def run(call: ToolCall, input_type: Any, runtime: ToolRuntime[Any, Any]) -> Any:
        with execution(call, input_type, runtime) as prepared:
            return run_one(call, input_type, prepared)

    async def arun(call: ToolCall, input_type: Any, runtime: ToolRuntime[Any, Any]) -> Any:
        with execution(call, input_type, runtime) as prepared:
            return await arun_one(call, input_type, prepared)

    vars(node).update(
        _run_one=run,
        _arun_one=arun,
        _execute_tool_sync=lambda request, *rest: execute(_with_json_results(request), *rest),
        _execute_tool_async=lambda request, *rest: aexecute(_with_json_results(request), *rest),
    )


def _with_json_results(request: ToolCallRequest) -> ToolCallRequest:
    if request.tool and is_inner_call(request.tool_call["id"]):
        return request.override(tool=with_json_results(request.tool))
    return request


def tool_call_of(call: Call) -> ToolCall:
    return ToolCall(name=call.tool, args=call.arguments, id=call.id, type="tool_call")


def _execution_in(config: RunnableConfig) -> "_Execution":
    execution = config.get("configurable", {}).get(_EXECUTION_KEY)
    if not isinstance(execution, _Execution):
        raise TypeError("the script tool runs only in the node that `add_script_tool` was given")
    return execution


class _Execution:
    """One execution of the model's call of `script`."""

    def __init__(
        self, node: ToolNode, input_type: Any, runtime: ToolRuntime[Any, Any], runner: ScriptRunner, policy: Policy
    ) -> None:
        self.error: Exception | None = None
        """What an inner call has raised. The middleware has had its turn, so it is raised outside of that."""
        self._node = node
        self._input_type = input_type
        self._runtime = runtime
        self._runner = runner
        self._policy = policy
        final_tools = {name for name, tool in node.tools_by_name.items() if tool.return_direct}
        self._offer = policy.offer.without(final_tools)
        self._journal = SavedJournal(runtime)
        self._pause: Pause | None = None
        self._tasks = 0
        # The outputs of the call that has changed the graph's state or route, and its id.
        self._commands: list[Command[Any]] = []
        self._command_call_id = ""

    def run(self, code: str, config: RunnableConfig) -> Any:
        self._journal.load()
        if (text := self._journal.account()) is None:
            text = self._runner.run(code, self._offer, lambda call: self._make(call, config))
            self._journal.add(text_entry(text, self._pause))
        elif (pause := self._journal.pause()) and (result := self._resume(pause, config)):
            text = _with_late_result(text, pause.call, result)
            self._journal.add(text_entry(text))
        return self._output(text)

    async def arun(self, code: str, config: RunnableConfig) -> Any:
        await self._journal.aload()
        if (text := self._journal.account()) is None:
            text = await self._runner.arun(code, self._offer, lambda call: self._amake(call, config))
            await self._journal.aadd(text_entry(text, self._pause))
        elif (pause := self._journal.pause()) and (result := await self._aresume(pause, config)):
            text = _with_late_result(text, pause.call, result)
            await self._journal.aadd(text_entry(text))
        return self._output(text)

    def _make(self, call: Call, script_config: RunnableConfig) -> Result | HandBack:
        scope = CallScope(call.id, script_config)
        try:
            with scope.unanswered() as config:
                permit = self._policy.review(call, config)
                if isinstance(permit, HandBack):
                    return permit
                call = permit.call
                self._journal.add(call_entry(call, permit.state_updates))
                scope.begin()
                return self._outcome(call, self._node._run_one(*self._node_arguments(call, config)))
        except Exception as error:
            return self._outcome_of_error(call, error, scope)
        finally:
            self._tasks += scope.tasks

    async def _amake(self, call: Call, script_config: RunnableConfig) -> Result | HandBack:
        scope = CallScope(call.id, script_config)
        try:
            with scope.unanswered() as config:
                permit = await self._policy.areview(call, config)
                if isinstance(permit, HandBack):
                    return permit
                call = permit.call
                await self._journal.aadd(call_entry(call, permit.state_updates))
                scope.begin()
                return self._outcome(call, await self._node._arun_one(*self._node_arguments(call, config)))
        except Exception as error:
            return self._outcome_of_error(call, error, scope)
        finally:
            self._tasks += scope.tasks

    def _resume(self, pause: Pause, script_config: RunnableConfig) -> Result | None:
        """The paused call's result, or `None` if it pauses again."""
        try:
            with CallScope(pause.call.id, script_config).resumed(pause.earlier_tasks) as config:
                return self._result(pause.call, self._node._run_one(*self._node_arguments(pause.call, config)))
        except Exception as error:
            return self._result_of_error(error)

    async def _aresume(self, pause: Pause, script_config: RunnableConfig) -> Result | None:
        try:
            with CallScope(pause.call.id, script_config).resumed(pause.earlier_tasks) as config:
                return self._result(pause.call, await self._node._arun_one(*self._node_arguments(pause.call, config)))
        except Exception as error:
            return self._result_of_error(error)

    def _node_arguments(self, call: Call, config: RunnableConfig) -> tuple[ToolCall, Any, ToolRuntime[Any, Any]]:
        state = self._policy.state_for_tools(self._runtime.state)
        runtime = replace(self._runtime, state=state, tool_call_id=call.id, config=config)
        return tool_call_of(call), self._input_type, runtime

    def _outcome_of_error(self, call: Call, error: Exception, scope: CallScope) -> HandBack:
        if isinstance(error, GraphInterrupt) and scope.is_repeatable():
            return HandBack.for_approval(call)
        if result := self._result_of_error(error):
            return HandBack(f"{call.tool} raised an exception.", result)
        # A new call by the model would repeat what the subgraph has done, so this one waits for the answer.
        self._pause = Pause(call, self._tasks)
        return HandBack(f"{call.tool} had to wait for a person.", Result("It paused halfway."))

    def _result_of_error(self, error: Exception) -> Result | None:
        """Only a graph that is retried or resumed shows this to the model."""
        self.error = error
        return None if isinstance(error, GraphInterrupt) else Result(type(error).__name__, is_error=True)

    def _outcome(self, call: Call, output: Any) -> Result | HandBack:
        result = self._result(call, output)
        self._policy.note(call, result)
        if self._commands:
            return HandBack(f"{call.tool} has changed the agent's state, which takes effect in a new turn.", result)
        return result

    def _result(self, call: Call, output: Any) -> Result:
        outputs = output if isinstance(output, list) else [output]
        self._commands = [it for it in outputs if isinstance(it, Command)]
        self._command_call_id = call.id
        messages = [*outputs, *(message for command in self._commands for message in self._messages_in(command))]
        result = Result("")
        for message in messages:
            if _answers(message, call.id):
                result = Result(text_of_content(message.content), is_error=message.status == "error")
        return result

    def _output(self, text: str) -> Any:
        """The tool's output: its message, or commands in which that takes the place of the inner call's result."""
        answer = ToolMessage(text, name=NAME, tool_call_id=self._runtime.tool_call_id)
        self._policy.annotate(answer)
        commands = [*self._policy.commands_for(self._journal.state_updates(), self._commands), *self._commands]
        outputs: list[Command[Any] | ToolMessage] = []
        is_answered = False
        for command in commands:
            messages = self._messages_in(command)
            if any(_answers(message, self._command_call_id) for message in messages):
                is_answered = True
                messages = [answer if _answers(message, self._command_call_id) else message for message in messages]
                command = self._with_messages(command, messages)
            outputs.append(command)
        if not is_answered:
            outputs.append(answer)
        return outputs[0] if len(outputs) == 1 else outputs

    def _messages_in(self, command: Command[Any]) -> list[Any]:
        if isinstance(command.update, dict):
            return convert_to_messages(command.update.get(self._node._messages_key, []))
        return convert_to_messages(command.update) if isinstance(command.update, list) else []

    def _with_messages(self, command: Command[Any], messages: list[Any]) -> Command[Any]:
        if isinstance(command.update, dict):
            return replace(command, update=command.update | {self._node._messages_key: messages})
        return replace(command, update=messages)


def _with_late_result(text: str, call: Call, result: Result) -> str:
    ending = "failed" if result.is_error else "finished"
    return f"{text}\n{call.tool} has since got its answer and {ending}, so do not repeat it. Its result:\n{result.text}"


def _answers(message: object, call_id: str) -> bool:
    return isinstance(message, ToolMessage) and message.tool_call_id == call_id
