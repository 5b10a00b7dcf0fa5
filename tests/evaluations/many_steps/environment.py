"""What the benchmarks have in common."""

import random
from collections.abc import Callable, Iterator, Sequence
from contextlib import AbstractContextManager, contextmanager
from typing import NamedTuple, Protocol

from ..common.chat import Json


class ToolCall(NamedTuple):
    name: str
    arguments: Json


class Verdict(NamedTuple):
    passed: bool
    score: float
    reason: str


class Environment(Protocol):
    """One task, with its own data."""

    name: str
    messages: list[Json]
    tools: list[Json]

    def call(self, calls: list[ToolCall]) -> list[str]:
        """Carries out the calls of one turn, and returns a result for each."""

    def check(self) -> Verdict: ...


Environments = Callable[[int], AbstractContextManager[Environment]]
"""Opens the task with a given number."""


def with_system_prompt(environments: Environments, prompt: str) -> Environments:
    """The same tasks and tools, for another agent."""

    @contextmanager
    def open_task(number: int) -> Iterator[Environment]:
        with environments(number) as environment:
            others = [message for message in environment.messages if message["role"] != "system"]
            environment.messages = [{"role": "system", "content": prompt}, *others]
            yield environment

    return open_task


class _Renamed:
    def __init__(self, environment: Environment, old: str, new: str) -> None:
        self.name = environment.name
        self.messages = environment.messages
        self.tools = environment.tools
        self._environment = environment
        self._old = old
        self._new = new

    def call(self, calls: list[ToolCall]) -> list[str]:
        return [result.replace(self._old, self._new) for result in self._environment.call(calls)]

    def check(self) -> Verdict:
        return self._environment.check()


def with_renaming(environments: Environments, old: str, new: str) -> Environments:
    """The same tasks, in whose results a field's name or a button's label has changed."""

    @contextmanager
    def open_task(number: int) -> Iterator[Environment]:
        with environments(number) as environment:
            yield _Renamed(environment, old, new)

    return open_task


def tool(name: str, description: str | None, optional: Sequence[str] = (), /, **types: str) -> Json:
    properties = {field: {"type": kind} for field, kind in types.items()}
    required = [field for field in types if field not in optional]
    parameters = {"type": "object", "properties": properties, "required": required}
    return {"type": "function", "function": {"name": name, "description": description, "parameters": parameters}}


def shuffled(tasks: list[Json]) -> list[Json]:
    """The order that gives the tasks their numbers."""
    return random.Random(1).sample(tasks, len(tasks))
