"""Live agents do tasks, with a site's memory or without."""

import json
import logging
import threading
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, ExitStack, contextmanager, nullcontext
from dataclasses import asdict, dataclass
from functools import partial
from itertools import groupby
from pathlib import Path
from typing import NamedTuple

from ..common.chat import Chat, Json, arguments_of, text_of, tool_result
from ..common.gateway import open_gateway
from ..common.jobs import side_by_side, write_whole
from ..common.models import Models
from ..common.terminal import SCRIPT, Terminal, serve_terminal
from .environment import Environment, Environments, ToolCall
from .runs import GATEWAY_OPTIONS, Run, request_tokens
from .scripts import SCRIPT_TOOL, run_script
from .sites import disposable_copy

logger = logging.getLogger(__package__)

MAX_TURNS = 50


class Connection(NamedTuple):
    chat: Chat
    script_gateway: str | None = None
    """The URL of the gateway that runs the agent's scripts. Without one, the agent has no script tool."""


Route = Callable[[Chat], AbstractContextManager[Connection]]
"""Opens the way from one run's agent to its model."""


def direct(model: Chat) -> AbstractContextManager[Connection]:
    return nullcontext(Connection(model))


def through_site(program: str, home: Path, *, script: bool = False) -> Route:
    """Each run has its own copy of the site, so that no run teaches another."""

    @contextmanager
    def open_route(model: Chat) -> Iterator[Connection]:
        with disposable_copy(program, home) as node, open_gateway(node, model, GATEWAY_OPTIONS) as gateway:
            yield Connection(partial(gateway.chat, "task"), gateway.url if script else None)

    return open_route


class _AwaitedTerminal(Terminal):
    def __init__(self, script: Path) -> None:
        super().__init__(script)
        self.is_attended = threading.Event()

    def command(self, arguments: list[str]) -> str:
        self.is_attended.set()
        return super().command(arguments)


def awaited_terminals(folder: Path) -> Models:
    """Writes a script with the task's name, and opens the model once it has run that script."""
    folder.mkdir(parents=True, exist_ok=True)

    @contextmanager
    def open_model(name: str) -> Iterator[Chat]:
        session = _AwaitedTerminal(folder / name)
        with serve_terminal(session, folder / name, SCRIPT):
            logger.info("give a fresh model `%s start`", folder / name)
            session.is_attended.wait()
            yield session

    return open_model


@dataclass(frozen=True)
class Arm:
    folder: Path
    environments: Environments
    models: Models
    route: Route

    def run(self, tasks: dict[str, int], at_once: int) -> None:
        """`tasks` has each task's number by its name. A task whose run is saved is not repeated."""
        slots = threading.Semaphore(at_once)
        missing = [name for name in tasks if not (self.folder / f"{name}.json").exists()]
        side_by_side([partial(self._run_task, name, tasks[name], slots) for name in missing])

    def _run_task(self, name: str, number: int, slots: threading.Semaphore) -> None:
        with ExitStack() as stack:
            model = stack.enter_context(self.models(name))
            stack.enter_context(slots)
            run = do_task(stack.enter_context(self.environments(number)), model, self.route)
            write_whole(self.folder / f"{name}.json", json.dumps(asdict(run)))
        logger.info("%s: %d turns, %d tokens, score %.2f", name, len(run.sizes), sum(run.sizes), run.score)


def do_task(environment: Environment, model: Chat, route: Route) -> Run:
    run = Run(environment.name, environment.tools, list(environment.messages))

    def measured_model(request: Json) -> Json:
        run.sizes.append(request_tokens(request))
        for index, (sent, forwarded) in enumerate(zip(run.messages, request["messages"], strict=True)):
            if added := text_of(forwarded).replace(text_of(sent), "", 1):
                run.added[str(index)] = added
        return model(request)

    with route(measured_model) as (chat, script_gateway):
        if script_gateway:
            run = run.offered_scripts()
        for _ in range(MAX_TURNS):
            reply = chat({"messages": run.messages, "tools": run.tools})
            run.messages.append(reply)
            if not (calls := reply.get("tool_calls")):
                break
            run.messages += map(tool_result, calls, _results(calls, environment, script_gateway, run))
    run.passed, run.score, run.reason = environment.check()
    return run


def _results(calls: list[Json], environment: Environment, script_gateway: str | None, run: Run) -> list[str]:
    """Makes the calls of one turn in order, and records those of its scripts in `run`."""
    results = []
    for is_script, group in groupby(calls, lambda call: call["function"]["name"] == SCRIPT_TOOL):
        if is_script and script_gateway:
            for call in group:
                text, run.scripts[call["id"]] = run_script(script_gateway, run.tools, call, environment.call)
                results.append(text)
        else:
            results += environment.call([ToolCall(call["function"]["name"], arguments_of(call)) for call in group])
    return results
