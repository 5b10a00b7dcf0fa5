"""The script tool in a `ToolNode`, whose own code makes a script's calls."""

import itertools
from collections.abc import Callable, Collection, Iterator
from contextlib import contextmanager
from dataclasses import replace
from typing import Any, TypeVar

import httpx
from langchain_core.messages import ToolCall, ToolMessage, convert_to_messages
from langchain_core.runnables import RunnableConfig
from langchain_core.runnables.config import var_child_runnable_config
from langchain_core.tools import BaseTool, StructuredTool
from langgraph._internal._constants import CONFIG_KEY_SCRATCHPAD
from langgraph.errors import GraphInterrupt
from langgraph.prebuilt import ToolNode, ToolRuntime
from langgraph.types import Command
from pydantic import create_model

from .._memory import Memory
from .._script import (
    DESCRIPTION,
    NAME,
    TIMEOUT_S,
    Call,
    HandBack,
    Result,
    ScriptRunner,
    names_to_approve,
    refuse_namesake,
    text_of_content,
)
from .._text import reports_failure
from .._types import Json
from ._script_journal import SavedJournal

N = TypeVar("N", bound=ToolNode)

# Where the tool finds its `_Execution`. Two underscores keep a key out of traces and checkpoints.
_EXECUTION_KEY = "__folklore_script"


class Policy:
    """What one script may do, beyond what the node checks for every call."""

    def __init__(self, tools: Collection[str], needs_approval: Collection[str] = ()) -> None:
        self.tools = tools
        self.state_update: Json = {}
        """What the script's checks add to the graph's state."""
        self._needs_approval = needs_approval

    def review(self, call: Call, config: RunnableConfig) -> HandBack | None:
        return HandBack.for_approval(call) if call.tool in self._needs_approval else None

    async def areview(self, call: Call, config: RunnableConfig) -> HandBack | None:
        return self.review(call, config)


def add_script_tool(
    node: N,
    *,
    needs_approval: Collection[str] = (),
    memory: Memory | None = None,
    gateway: str | httpx.URL | None = None,
    token: str | None = None,
    timeout: float = TIMEOUT_S,
) -> N:
    """Add the script tool to `node`, and return the node. Bind the model to `node.tools_by_name.values()`.

    A script may call the node's other tools. If another node or an edge of the graph checks some tools' calls, name
    those in `needs_approval`. See `ScriptTool` for the other arguments.
    """
    refuse_namesake(node.tools_by_name)
    names = names_to_approve(needs_approval, node.tools_by_name)
    runner = ScriptRunner(memory, gateway, token, timeout)
    node.tools_by_name[NAME] = script_tool()
    connect(node, runner, lambda _: Policy(node.tools_by_name, names))
    return node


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

    @contextmanager
    def execution(call: ToolCall, input_type: Any, runtime: ToolRuntime[Any, Any]) -> Iterator[ToolRuntime[Any, Any]]:
        if call["name"] != NAME:
            yield runtime
            return
        script = _Execution(node, input_type, runtime, runner, policy_for(runtime))
        yield replace(runtime, config=_configured(runtime.config, {_EXECUTION_KEY: script}))
        if script.error:
            raise script.error

    def run(call: ToolCall, input_type: Any, runtime: ToolRuntime[Any, Any]) -> Any:
        with execution(call, input_type, runtime) as prepared:
            return run_one(call, input_type, prepared)

    async def arun(call: ToolCall, input_type: Any, runtime: ToolRuntime[Any, Any]) -> Any:
        with execution(call, input_type, runtime) as prepared:
            return await arun_one(call, input_type, prepared)

    vars(node).update(_run_one=run, _arun_one=arun)


def tool_call_of(call: Call) -> ToolCall:
    return ToolCall(name=call.tool, args=call.arguments, id=call.id, type="tool_call")


def _configured(config: RunnableConfig, values: Json) -> RunnableConfig:
    return {**config, "configurable": config.get("configurable", {}) | values}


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
        self._tools = [name for name in policy.tools if name not in final_tools]
        self._journal = SavedJournal(runtime)
        # The outputs of the call that has changed the graph's state or route, and its id.
        self._commands: list[Command[Any]] = []
        self._command_call_id = ""

    def run(self, code: str, config: RunnableConfig) -> Any:
        if (text := self._journal.account()) is None:
            text = self._runner.run(code, self._tools, lambda call: self._make(call, config))
            self._journal.add(text)
        return self._output(text)

    async def arun(self, code: str, config: RunnableConfig) -> Any:
        if (text := await self._journal.aaccount()) is None:
            text = await self._runner.arun(code, self._tools, lambda call: self._amake(call, config))
            await self._journal.aadd(text)
        return self._output(text)

    def _make(self, call: Call, config: RunnableConfig) -> Result | HandBack:
        try:
            with self._inner_runtime(call, config) as runtime:
                if hand_back := self._policy.review(call, runtime.config):
                    return hand_back
                self._journal.add(call)
                return self._outcome(call, self._node._run_one(tool_call_of(call), self._input_type, runtime))
        except Exception as error:
            return self._outcome_of_error(call, error)

    async def _amake(self, call: Call, config: RunnableConfig) -> Result | HandBack:
        try:
            with self._inner_runtime(call, config) as runtime:
                if hand_back := await self._policy.areview(call, runtime.config):
                    return hand_back
                await self._journal.aadd(call)
                return self._outcome(call, await self._node._arun_one(tool_call_of(call), self._input_type, runtime))
        except Exception as error:
            return self._outcome_of_error(call, error)

    @contextmanager
    def _inner_runtime(self, call: Call, script_config: RunnableConfig) -> Iterator[ToolRuntime[Any, Any]]:
        """In it, `interrupt` always raises. It would otherwise take a person's answer to another call's question."""
        config = var_child_runnable_config.get() or script_config
        if scratchpad := config.get("configurable", {}).get(CONFIG_KEY_SCRATCHPAD):
            unanswered = replace(
                scratchpad, resume=[], get_null_resume=lambda *_: None, interrupt_counter=itertools.count().__next__
            )
            config = _configured(config, {CONFIG_KEY_SCRATCHPAD: unanswered})
        config = {**config, "metadata": config.get("metadata", {}) | {"lc_tool_call_id": call.id}}
        token = var_child_runnable_config.set(config)
        try:
            yield replace(self._runtime, tool_call_id=call.id, config=config)
        finally:
            var_child_runnable_config.reset(token)

    def _outcome_of_error(self, call: Call, error: Exception) -> HandBack:
        if isinstance(error, GraphInterrupt):
            return HandBack.for_approval(call)
        self.error = error
        # Only a graph that is retried or resumed shows this to the model.
        return HandBack(f"{call.tool} raised an exception.", Result(type(error).__name__, is_error=True))

    def _outcome(self, call: Call, output: Any) -> Result | HandBack:
        outputs = output if isinstance(output, list) else [output]
        self._commands = [it for it in outputs if isinstance(it, Command)]
        self._command_call_id = call.id
        messages = [*outputs, *(message for command in self._commands for message in self._messages_in(command))]
        result = Result("")
        for message in messages:
            if _answers(message, call.id):
                text = text_of_content(message.content)
                result = Result(text, is_error=message.status == "error" or reports_failure(text))
        if self._commands:
            return HandBack(f"{call.tool} has changed the agent's state, which takes effect in a new turn.", result)
        return result

    def _output(self, text: str) -> Any:
        """The tool's output: the text, or commands in which it takes the place of the inner call's result."""
        commands = list(self._commands)
        if self._policy.state_update:
            commands.append(Command(update=self._policy.state_update))
        if not commands:
            return text
        answer = ToolMessage(text, name=NAME, tool_call_id=self._runtime.tool_call_id)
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


def _answers(message: object, call_id: str) -> bool:
    return isinstance(message, ToolMessage) and message.tool_call_id == call_id
