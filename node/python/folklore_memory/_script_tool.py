"""The `script` tool for an agent loop of your own."""

import inspect
from collections.abc import Callable, Collection, Mapping, Sequence
from typing import Any, ClassVar

import httpx

from ._memory import Memory
from ._script import (
    DESCRIPTION,
    NAME,
    TIMEOUT_S,
    Call,
    HandBack,
    Result,
    ScriptRunner,
    names_to_approve,
    parameters,
    refuse_namesake,
)
from ._script_offer import Offer
from ._script_values import json_text
from ._text import describe
from ._types import Json


class ScriptTool:
    """Lets a model call a table of functions from a script, and run the routines that its fleet has learned.

    Offer `definition` with the other tools. When the model calls it, answer with `script(code)` or
    `await script.acall(code)`. If Folklore fails, that text says so, and lists the calls that were made.

    Args:
        functions: The tools that the model is offered, by name. Each gets a call's arguments as keywords. A result
            that is no string becomes JSON, and an `Exception` becomes the text of a failed call.
        needs_approval: The names of the functions before which a script stops, so that the model calls them itself.
        memory: The client whose daemon runs the scripts. Without it, a gateway does.
        gateway: The agent's base URL, with the same default as in `report_outcome`.
        token: The gateway's token, if it is not in the base URL.
        timeout: Seconds to wait for each answer of Folklore.
    """

    name = NAME
    description = DESCRIPTION
    parameters: ClassVar[Json] = parameters()
    """The JSON schema of the arguments: Anthropic's `input_schema`, or Gemini's `parametersJsonSchema`."""
    definition: ClassVar[Json] = {
        "type": "function",
        "function": {"name": name, "description": description, "parameters": parameters},
    }
    """The tool as Chat Completions and `Memory.run` take it. It is the same in every framework."""

    def __init__(
        self,
        functions: Mapping[str, Callable[..., Any]],
        *,
        needs_approval: Collection[str] = (),
        memory: Memory | None = None,
        gateway: str | httpx.URL | None = None,
        token: str | None = None,
        timeout: float = TIMEOUT_S,
    ) -> None:
        refuse_namesake(functions)
        self._functions = dict(functions)
        self._needs_approval = names_to_approve(needs_approval, functions)
        self._runner = ScriptRunner(memory, gateway, token, timeout)

    def __call__(self, code: str, *, tools: Sequence[Json] | None = None, tool_choice: Any = None) -> str:
        """Run a script, and return the text for the model. The functions run on the caller's thread.

        Args:
            code: The argument of the model's call.
            tools: Those of the model's request. The script can then call only these, within their strict schemas.
            tool_choice: That of the model's request, or a list of the allowed names.
        """
        for name, function in self._functions.items():
            if inspect.iscoroutinefunction(function):
                raise _needs_acall(name)
        return self._runner.run(code, self._offer(tools, tool_choice), self._call)

    async def acall(self, code: str, *, tools: Sequence[Json] | None = None, tool_choice: Any = None) -> str:
        """Like calling the tool, but the functions may be async."""
        return await self._runner.arun(code, self._offer(tools, tool_choice), self._acall)

    def _offer(self, tools: Sequence[Json] | None, tool_choice: Any) -> Offer:
        return Offer.of(self._functions if tools is None else tools, tool_choice).only(self._functions)

    def _call(self, call: Call) -> Result | HandBack:
        if call.tool in self._needs_approval:
            return HandBack.for_approval(call)
        try:
            value = self._functions[call.tool](**call.arguments)
        except Exception as error:
            return Result(describe(error), is_error=True)
        if inspect.iscoroutine(value):
            value.close()
            raise _needs_acall(call.tool)
        return _result_of(value)

    async def _acall(self, call: Call) -> Result | HandBack:
        if call.tool in self._needs_approval:
            return HandBack.for_approval(call)
        try:
            value = self._functions[call.tool](**call.arguments)
            if inspect.isawaitable(value):
                value = await value
        except Exception as error:
            return Result(describe(error), is_error=True)
        return _result_of(value)


def _needs_acall(name: str) -> TypeError:
    return TypeError(f"{name} is async: use `await script.acall(code)`")


def _result_of(value: object) -> Result:
    if isinstance(value, str):
        return Result(value)
    try:
        return Result(json_text(value), _is_mcp_error(value))
    except Exception as error:
        return Result(f"The call was made, but its result could not be read: {describe(error)}", is_error=True)


def _is_mcp_error(value: object) -> bool:
    if isinstance(value, Mapping):
        return value.get("isError") is True
    return any(getattr(value, flag, None) is True for flag in ("isError", "is_error"))
