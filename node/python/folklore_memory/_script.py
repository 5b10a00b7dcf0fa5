"""The loop behind every `script` tool. Folklore runs the code, and the loop makes the calls that it asks for."""

import asyncio
import functools
import logging
import threading
from collections.abc import Awaitable, Callable, Collection, Generator, Iterable
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Any

import httpx

from ._errors import FolkloreError
from ._memory import Memory
from ._script_offer import NAME as NAME
from ._script_offer import Offer, names_in
from ._script_route import ScriptRoute
from ._script_values import parse_arguments, well_formed
from ._text import clip
from ._types import Json

DESCRIPTION = (
    "Run the body of a JavaScript generator function, to do several turns' work in one. "
    "`const results = yield [[TOOL, ARGUMENTS], ...]` calls your other tools in order, and gives their results as "
    "strings. You see only the string that it returns, any failed calls, or its error and last results. "
    "Dates, URLs and base64 work, but there is no current time, randomness, Intl, console, await or I/O."
)
TIMEOUT_S = 10.0

_CALL_ID_PREFIX = "folklore_script_"
_GO_ON = "Go on with your other tools, and do not repeat a call that has taken effect."
_MAX_ARGUMENT_BYTES = 300
_MAX_LAST_RESULTS_BYTES = 40_000
# The last two come from a server that answers with JSON of another shape.
_ROUTE_ERRORS = (FolkloreError, OSError, LookupError, TypeError)

logger = logging.getLogger("folklore_memory")


def parameters() -> Json:
    """The JSON schema of the tool's arguments. It is valid in strict mode."""
    properties = {"code": {"type": "string"}}
    return {"type": "object", "properties": properties, "required": ["code"], "additionalProperties": False}


def refuse_namesake(tool_names: Iterable[str]) -> None:
    if NAME in tool_names:
        raise ValueError(f"the agent already has a tool named `{NAME}`: rename it, since Folklore's needs that name")


def names_to_approve(needs_approval: Collection[str], tool_names: Collection[str]) -> frozenset[str]:
    """Refuses a misspelt name, whose tool would run unasked."""
    names = names_in(needs_approval)
    if unknown := names.difference(tool_names):
        raise ValueError(f"needs_approval has names that no tool has: {', '.join(sorted(unknown))}")
    return names


def is_inner_call(call_id: str | None) -> bool:
    """Whether a script has made the call, and not the model."""
    return call_id is not None and call_id.startswith(_CALL_ID_PREFIX)


def text_of_content(content: str | Iterable[Any]) -> str:
    """A result's text. A script cannot read images or files, so each leaves only its type."""
    if isinstance(content, str):
        return content
    parts = [{"text": part} if isinstance(part, str) else part for part in content]
    return "\n".join(part["text"] if "text" in part else f"[{part.get('type')} left out]" for part in parts)


@dataclass(frozen=True)
class Call:
    id: str
    """Unique among all scripts' calls."""
    tool: str
    arguments_json: str

    @property
    def arguments(self) -> Json:
        """A new copy each time, so that no hook or tool can change the call."""
        return parse_arguments(self.arguments_json)

    def __str__(self) -> str:
        return f"{self.tool} {clip(self.arguments_json, _MAX_ARGUMENT_BYTES)}"


@dataclass(frozen=True)
class Result:
    text: str
    """What the model would have read."""
    is_error: bool = False


@dataclass(frozen=True)
class HandBack:
    """Ends the script at a call, and lets the model go on."""

    reason: str
    result: Result | None = None
    """The call's result, if it was made."""

    @classmethod
    def for_approval(cls, call: Call) -> "HandBack":
        return cls(f"{call.tool} needs approval, which a script cannot ask for. Make that call yourself.")

    @classmethod
    def for_model(cls, call: Call) -> "HandBack":
        return cls(f"this call of {call.tool} cannot be made by a script. Make that call yourself.")


@dataclass
class Journal:
    """What a script has done, for a framework that may execute the model's call of it again."""

    begun: list[str] = field(default_factory=list)
    """The calls that were begun."""
    text: str | None = None
    """The final text, once there is one."""

    def account(self) -> str | None:
        """The answer to a second execution. `None` means that nothing has happened, so the script may run."""
        if self.text is not None or not self.begun:
            return self.text
        lines = ["The script was interrupted, and is not run again. These calls were begun, and may have taken effect:"]
        return "\n".join([*lines, *(f"- {call}" for call in self.begun), _GO_ON])


# A blocking request, which is answered with its response, or a call, which is answered with its outcome.
_Step = Callable[[], Json] | Call


class _Script:
    """One script's loop, without I/O, so that the blocking and the async driver share it."""

    def __init__(self, route: ScriptRoute, code: str, offer: Offer) -> None:
        self._route = route
        self._code = code
        self._offer = offer
        self._made: list[tuple[Call, Result]] = []
        # The calls of this round that were left when it was handed back.
        self._not_made: list[Call] = []
        # The results of this round, and of the latest round that has any.
        self._results: list[Result] = []
        self._last_results: list[Result] = []
        # The script and round whose results Folklore waits for.
        self._waiting: Json | None = None

    def steps(self) -> Generator[_Step, Any, str]:
        """Returns the text for the model. Throw a request's error into it."""
        request = functools.partial(self._route.start, well_formed(self._code), self._offer)
        hand_back = None
        while True:
            try:
                response = yield request
                if response.get("text") is not None:
                    return str(response["text"])
                calls = self._calls_in(response)
            except _ROUTE_ERRORS as error:
                logger.warning("A script stopped, and the agent continues without it: %s", error)
                return self._account_of_failure(error, hand_back)
            self._waiting = {"script": response["script"], "round": response["round"]}
            hand_back = yield from self._make(calls)
            request = self._continuation(hand_back.reason if hand_back else None)

    def abandon(self) -> None:
        """Frees the script's process after an exception, without delaying the exception."""
        if self._waiting:
            request = self._continuation("the agent's run was interrupted")

            def send() -> None:
                with suppress(*_ROUTE_ERRORS):
                    request()

            threading.Thread(target=send, name="folklore-script-stop", daemon=True).start()

    def _calls_in(self, response: Json) -> list[Call]:
        prefix = f"{_CALL_ID_PREFIX}{response['script']}_{response['round']}"
        calls = [
            Call(f"{prefix}_{position}", call["tool"], call["arguments_json"])
            for position, call in enumerate(response["calls"])
        ]
        if not calls or not all(call.tool in self._offer.tools for call in calls):
            raise FolkloreError("its response has no valid calls of the tools that were offered")
        return calls

    def _make(self, calls: list[Call]) -> Generator[_Step, Any, HandBack | None]:
        self._results = []
        for call in calls:
            outcome: Result | HandBack = _refusal_of_inexact(call) or (yield call)
            result = outcome.result if isinstance(outcome, HandBack) else outcome
            if result:
                self._made.append((call, result))
                self._results.append(result)
                self._last_results = self._results
            if isinstance(outcome, HandBack):
                self._not_made = calls[len(self._results) :]
                return outcome
        return None

    def _continuation(self, stop: str | None) -> functools.partial[Json]:
        results = [{"text": well_formed(result.text), "is_error": result.is_error} for result in self._results]
        body = {**(self._waiting or {}), "results": results, "stop": stop}
        self._waiting = None
        return functools.partial(self._route.post, body)

    def _account_of_failure(self, error: Exception, hand_back: HandBack | None) -> str:
        lines = [f"The script stopped, because Folklore could not run it: {error}"]
        if hand_back:
            lines.append(hand_back.reason)
        if self._made:
            lines.append("These calls were made, and have taken effect unless they failed:")
            lines += [f"- {call}{' (failed)' if result.is_error else ''}" for call, result in self._made]
            lines.append("The results of the last round:")
            share = _MAX_LAST_RESULTS_BYTES // len(self._last_results)
            lines += [clip(result.text, share) for result in self._last_results]
        else:
            lines.append("No call was made.")
        if self._not_made:
            lines.append("These were next, and were not made:")
            lines += [f"- {call.tool} {call.arguments_json}" for call in self._not_made]
        lines.append(_GO_ON)
        return well_formed("\n".join(lines))


def _refusal_of_inexact(call: Call) -> HandBack | None:
    try:
        parse_arguments(call.arguments_json)
    except ValueError as error:
        return HandBack(f"{call.tool} was not called, because {error}. Round it, or pass it as a string.")
    return None


class ScriptRunner:
    """Runs scripts. Only an exception of `make_call` is raised: Folklore's failures become the model's text."""

    def __init__(
        self, memory: Memory | None, gateway: str | httpx.URL | None, token: str | None, timeout: float
    ) -> None:
        self._route = ScriptRoute(memory, gateway, token, timeout)

    def run(self, code: str, offer: Offer, make_call: Callable[[Call], Result | HandBack]) -> str:
        script = _Script(self._route, code, offer)
        steps = script.steps()
        step: _Step | str = next(steps)
        try:
            while not isinstance(step, str):
                step = _advance(steps, make_call(step) if isinstance(step, Call) else _attempt(step))
            return step
        finally:
            script.abandon()

    async def arun(self, code: str, offer: Offer, make_call: Callable[[Call], Awaitable[Result | HandBack]]) -> str:
        script = _Script(self._route, code, offer)
        steps = script.steps()
        step: _Step | str = next(steps)
        try:
            while not isinstance(step, str):
                answer = make_call(step) if isinstance(step, Call) else asyncio.to_thread(_attempt, step)
                step = _advance(steps, await answer)
            return step
        finally:
            script.abandon()


def _attempt(request: Callable[[], Json]) -> Json | Exception:
    try:
        return request()
    except _ROUTE_ERRORS as error:
        return error


def _advance(steps: Generator[_Step, Any, str], answer: object) -> _Step | str:
    """The next step, or the final text."""
    try:
        return steps.throw(answer) if isinstance(answer, Exception) else steps.send(answer)
    except StopIteration as end:
        return str(end.value)
