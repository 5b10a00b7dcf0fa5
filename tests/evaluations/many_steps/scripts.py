"""Runs an agent's scripts with the Python client, and runs recorded ones again."""

import logging
import re
from collections import deque
from collections.abc import Callable

from folklore_memory import ScriptTool
from folklore_memory._script import DESCRIPTION, NAME
from folklore_memory._script_route import ScriptRoute

from ..common.chat import Json, arguments_of
from ..common.nodes import TIMEOUT_S, SiteError
from .environment import ToolCall, tool

logger = logging.getLogger(__package__)

SCRIPT_TOOL = NAME
ACCOUNT = re.compile(r"\[script \w+ called: .*\]")
STOPPED = re.compile(rf"{ACCOUNT.pattern}\nThe script stopped: (.*)")

Rounds = list[list[Json]]
"""The calls of each round of a script, with their `tool`, `arguments` and `result`."""
Turn = Callable[[list[ToolCall]], list[str]]
"""Makes the calls of one turn."""


def with_script_tool(tools: list[Json]) -> list[Json]:
    return [*_plain(tools), tool(SCRIPT_TOOL, DESCRIPTION, code="string")]


def run_script(gateway: str, tools: list[Json], call: Json, turn: Turn) -> tuple[str, Rounds]:
    """Returns the text for the model, and the calls that were made."""
    script = _TurnwiseTool(gateway, [definition["function"]["name"] for definition in _plain(tools)], turn)
    text = script(str(arguments_of(call).get("code", "")))
    if script.error:
        raise script.error
    if not ACCOUNT.match(text):
        # An agent would go on with its plain tools, and its run would then not measure its arm.
        raise SiteError(text)
    return text, script.rounds


def replay_script(gateway: str, tools: list[Json], call: Json, rounds: Rounds) -> str | None:
    """The text with the new script's id, or None if the script did not make the recorded calls."""
    recorded = iter(rounds)

    def recorded_turn(calls: list[ToolCall]) -> list[str]:
        results = [inner["result"] for inner in next(recorded, [])]
        return results if len(results) == len(calls) else ["" for _ in calls]

    text, replayed = run_script(gateway, tools, call, recorded_turn)
    if replayed != rounds:
        logger.warning("the site gets no inner calls of %s, which ran differently: %s", call["id"], text[:300])
        return None
    return text


def _plain(tools: list[Json]) -> list[Json]:
    return [definition for definition in tools if definition["function"]["name"] != SCRIPT_TOOL]


class _WatchedRoute(ScriptRoute):
    """Keeps the calls of the current round."""

    calls: list[Json]

    def post(self, body: Json) -> Json:
        response = super().post(body)
        self.calls = [{"tool": call["tool"], "arguments": call["arguments"]} for call in response["calls"]]
        return response


class _TurnwiseTool(ScriptTool):
    """Gives a round's calls to the environment as one turn, since a page's element ids change after each turn."""

    def __init__(self, gateway: str, names: list[str], turn: Turn) -> None:
        super().__init__(dict.fromkeys(names, self._next_result), gateway=gateway)
        self._route = self._runner._route = _WatchedRoute(None, gateway, None, TIMEOUT_S)
        self._turn = turn
        self._results: deque[str] = deque()
        self.rounds: Rounds = []
        self.error: Exception | None = None
        """A failure of the environment itself, which the client would report as that of a call."""

    def _next_result(self, /, **_arguments: object) -> str:
        if not self._results:
            calls = self._route.calls
            try:
                self._results += self._turn([ToolCall(call["tool"], call["arguments"]) for call in calls])
            except Exception as error:
                self.error = error
                raise
            self.rounds.append([{**call, "result": text} for call, text in zip(calls, self._results, strict=True)])
        return self._results.popleft()
