"""Keeps Folklore's failures away from an agent. Every adapter calls the daemon through this module."""

import functools
import logging
import threading
from collections.abc import Callable, Sequence
from typing import ParamSpec, TypeVar
from weakref import WeakKeyDictionary

from ._errors import FolkloreError
from ._memory import Memory
from ._types import Context, Found, Hit, Json

P = ParamSpec("P")
T = TypeVar("T")

TIMEOUT_S = 5.0
COOLDOWN_S = 30.0

logger = logging.getLogger("folklore_memory")
default_memory = functools.cache(Memory)


class FailOpen:
    """Turns errors into `None`, and logs one warning for each kind of error."""

    def __init__(self, memory: Memory) -> None:
        self.memory = memory.failing_fast(TIMEOUT_S, COOLDOWN_S)
        self._warned: set[type[Exception]] = set()
        self._mutex = threading.Lock()

    def call(self, function: Callable[P, T], *args: P.args, **kwargs: P.kwargs) -> T | None:
        try:
            return function(*args, **kwargs)
        # The last two come from a server that answers with JSON of another shape.
        except (FolkloreError, OSError, LookupError, TypeError) as error:
            with self._mutex:
                level = logging.DEBUG if type(error) in self._warned else logging.WARNING
                self._warned.add(type(error))
            logger.log(level, "Continuing without Folklore: %s", error)
            return None

    def context(self, query: str, *, error: bool = False, exclude: Sequence[str] = ()) -> Context:
        found = self.call(self.memory.context, query, error=error, exclude=exclude) if query.strip() else None
        return Context() if found is None else found

    def select(self, request: Json, exclude: Sequence[str] = ()) -> Context:
        """Like `context`, for any request of that route."""
        found = self.call(self.memory._context, **request, exclude=list(exclude))
        return Context() if found is None else found

    def retrieve(self, query: str, k: int, *, diverse: bool = False) -> Found[tuple[Hit, Context]]:
        found = self.call(self.memory.retrieve, query, k, diverse=diverse) if query.strip() else None
        return Found() if found is None else found

    def request(self, route: str, body: Json) -> Json:
        return self.call(self.memory.request, route, body) or {}


_guards: WeakKeyDictionary[Memory, FailOpen] = WeakKeyDictionary()


def fail_open(memory: Memory) -> FailOpen:
    """The guard of a client. Adapters with the same client share its warning and circuit breaker."""
    return _guards.get(memory) or _guards.setdefault(memory, FailOpen(memory))
