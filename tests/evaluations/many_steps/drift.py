"""Agents work in sequence at one site that has a writer, after their environment has renamed something."""

import json
import logging
import shutil
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import asdict
from functools import partial
from pathlib import Path

from ..common.chat import Chat
from ..common.gateway import open_gateway
from ..common.jobs import write_whole
from ..common.models import Models
from ..common.nodes import Node
from ..common.report import markdown
from .agent import Connection, Route, do_task
from .environment import Environments
from .learning import ROUTINES, new_round
from .playbook import call_name, current_lessons, is_routine, routines_text
from .runs import GATEWAY_OPTIONS, Run
from .sites import DEFAULT_SITE

logger = logging.getLogger(__package__)

HEADER = ["run", "turns", "passed", "offered", "called", "scripts that stopped", "writer's calls", "new routines"]


def drift(
    program: str,
    home: Path,
    folder: Path,
    tasks: dict[str, int],
    environments: Environments,
    models: Models,
    writer: Chat,
) -> str:
    """The site is a copy of `home`. Its writer finishes its jobs between two runs, and no held run is released."""
    rows = [HEADER, ["---"] * len(HEADER)]
    with new_round(program, folder, writer, DEFAULT_SITE) as (sites, model):
        shutil.copytree(home, sites.nodes[0].home)
        with sites.running(linked=False):
            [node] = sites.nodes
            known = _routines(node)
            for name, number in tasks.items():
                calls_before = len(model.calls)
                with models(name) as agent, environments(number) as environment:
                    run = do_task(environment, agent, _through(node, name))
                write_whole(folder / f"{name}.json", json.dumps(asdict(run)))
                sites.await_jobs()
                new = _routines(node) - known
                known |= new
                rows.append([name, *_cells(run, known), str(len(model.calls) - calls_before), ", ".join(sorted(new))])
                logger.info("%s", markdown(rows[-1:]))
                write_whole(folder / ROUTINES, routines_text(current_lessons(node)))
    return markdown(rows)


def _through(node: Node, run: str) -> Route:
    @contextmanager
    def open_route(model: Chat) -> Iterator[Connection]:
        with open_gateway(node, model, GATEWAY_OPTIONS) as gateway:
            yield Connection(partial(gateway.chat, run), gateway.url)
            gateway.grade(run, {})

    return open_route


def _routines(node: Node) -> set[str]:
    return {call_name(lesson) for lesson in current_lessons(node) if is_routine(lesson)}


def _cells(run: Run, routines: set[str]) -> list[str]:
    def named_in(text: str) -> str:
        return ", ".join(sorted(name for name in routines if name in text))

    offered = named_in("".join(run.added.values()))
    called = named_in(json.dumps([message.get("tool_calls") for message in run.messages]))
    return [str(len(run.sizes)), "yes" if run.passed else "no", offered, called, "; ".join(run.stopped_scripts())]
