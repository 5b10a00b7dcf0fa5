"""A run that gets its lessons before it is recorded."""

import uuid
from collections.abc import Sequence
from typing import Any

from ._errors import ConflictError, NotFoundError
from ._fail_open import fail_open
from ._memory import Memory, begin_request
from ._prompt import prompt_fields
from ._recorder import Recorder
from ._text import MAX_TASK_BYTES, clip
from ._types import Context, Json


class UpcomingRun:
    """Takes part in trials like an open run, but leaves none open if it is abandoned. Errors are only logged."""

    def __init__(
        self, memory: Memory, task: str, *, agent: str = "", agent_name: str | None = None, name: str | None = None
    ) -> None:
        self.name = name or uuid.uuid4().hex[:16]
        self._memory = memory
        self._guard = fail_open(memory)
        self._task = clip(task, MAX_TASK_BYTES)
        self._agent = agent
        self._agent_name = agent_name

    def select(self, request: Json, exclude: Sequence[str] = ()) -> Context:
        """The lessons for a request of the `context` route."""
        return self._guard.select(request | {"upcoming_run": self._description()}, exclude)

    def precedents(self, query: str, system_prompt: str, tools: Sequence[Json]) -> str:
        """The block that a context which `wants_prompt` has left out."""
        upcoming = self._description() | prompt_fields(system_prompt, tools)
        return self._guard.select({"query": query, "examples_only": True, "upcoming_run": upcoming}).text

    def record(self, given: Sequence[str], **options: Any) -> Recorder:
        """Begin the run with the lessons that it was given. Work that goes on after its end is another run."""
        options |= {"agent": self._agent, "agent_name": self._agent_name}
        if not self._guard.call(self._is_recorded):
            options |= {"name": self.name, "idempotency_key": self.name}
        recorder = Recorder(self._memory, self._task, resume=False, recall=False, **options)
        recorder.use(given)
        return recorder

    def _description(self) -> Json:
        begin = begin_request(self._memory, self._task, self.name, self._agent, self._agent_name)
        return {"key": self.name, "begin": begin}

    def _is_recorded(self) -> bool:
        try:
            self._guard.memory.request("context", {"run": f"{self.name}@1", "candidates": []})
        except NotFoundError:
            return False
        except ConflictError:  # It has ended.
            pass
        return True
