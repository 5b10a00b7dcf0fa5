"""Keeps the interrupts and subgraphs of a script's call apart from those of the node's other calls."""

import hashlib
import itertools
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import replace
from typing import Any

from langchain_core.runnables import RunnableConfig
from langchain_core.runnables.config import var_child_runnable_config
from langgraph._internal._constants import CONFIG_KEY_CALL, CONFIG_KEY_SCRATCHPAD

from .._types import Json


def configured(config: RunnableConfig, values: Json) -> RunnableConfig:
    return {**config, "configurable": config.get("configurable", {}) | values}


class CallScope:
    """The configuration of one call, which notes what the call starts."""

    def __init__(self, call_id: str, script_config: RunnableConfig) -> None:
        self.tasks = 0
        """How many functions with `@task` the call has started."""
        self._call_id = call_id
        self._config = var_child_runnable_config.get() or script_config
        self._has_begun = False
        self._subgraphs = 0
        self._questions = itertools.count()

    def begin(self) -> None:
        """The call has passed its review, and goes to the node."""
        self._has_begun = True

    def is_repeatable(self) -> bool:
        """After an interrupt: whether the call has done no work that LangGraph would skip when it resumes.

        An interrupt that the call has not raised itself comes from a remote graph, which has such work.
        """
        has_asked = next(self._questions) > 0
        return not self._has_begun or (has_asked and not self._subgraphs and not self.tasks)

    @contextmanager
    def unanswered(self) -> Iterator[RunnableConfig]:
        """In it, `interrupt` always raises. It would otherwise take a person's answer to another call's question."""
        no_answers = {"resume": [], "get_null_resume": lambda *_: None, "interrupt_counter": self._questions.__next__}
        with self._entered(no_answers) as config:
            yield config

    @contextmanager
    def resumed(self, earlier_tasks: int) -> Iterator[RunnableConfig]:
        """For a call that has paused. LangGraph finds a task's saved result by its position among the node's tasks."""
        for _ in range(earlier_tasks):
            self._config["configurable"][CONFIG_KEY_SCRATCHPAD].call_counter()
        with self._entered({}) as config:
            yield config

    @contextmanager
    def _entered(self, changes: Json) -> Iterator[RunnableConfig]:
        configurable = self._config.get("configurable", {})
        values: Json = {}
        if scratchpad := configurable.get(CONFIG_KEY_SCRATCHPAD):
            values[CONFIG_KEY_SCRATCHPAD] = replace(scratchpad, subgraph_counter=self._next_subgraph, **changes)
        if start_task := configurable.get(CONFIG_KEY_CALL):
            values[CONFIG_KEY_CALL] = self._counting(start_task)
        config = configured(self._config, values)
        config["metadata"] = config.get("metadata", {}) | {"lc_tool_call_id": self._call_id}
        token = var_child_runnable_config.set(config)
        try:
            yield config
        finally:
            var_child_runnable_config.reset(token)

    def _next_subgraph(self) -> int:
        """The number names the subgraph's checkpoints, so it must not depend on the calls that ran before."""
        self._subgraphs += 1
        return int(hashlib.sha256(self._call_id.encode()).hexdigest()[:12], 16) + self._subgraphs

    def _counting(self, start_task: Callable[..., Any]) -> Callable[..., Any]:
        def start(*args: Any, **kwargs: Any) -> Any:
            self.tasks += 1
            return start_task(*args, **kwargs)

        return start
