"""The asyncio interface.

Each call runs the blocking client in a worker thread. A cancelled write therefore completes, which keeps a run's step
numbers consistent, and a client is not tied to one event loop.
"""

import asyncio
import functools
import os
from collections.abc import AsyncIterator, Callable, Coroutine
from contextlib import AbstractAsyncContextManager, asynccontextmanager
from typing import Any, Concatenate, ParamSpec, TypeVar

from ._memory import Memory
from ._run import Run
from ._types import Context, Outcome, RunResult, Step

P = ParamSpec("P")
T = TypeVar("T")


def _threaded(method: Callable[Concatenate[Any, P], T]) -> Callable[Concatenate[Any, P], Coroutine[Any, Any, T]]:
    """The async twin of a method of `self.sync`, with the same signature."""

    @functools.wraps(method)
    async def call(self: Any, /, *args: P.args, **kwargs: P.kwargs) -> T:
        return await asyncio.to_thread(method, self.sync, *args, **kwargs)

    return call


class AsyncRun:
    """`Run` with awaitable methods. Cancellation ends it with the outcome `unknown`."""

    def __init__(self, run: Run) -> None:
        self.sync = run
        self.name: str = run.name
        self.resumed: bool = run.resumed
        self.context: Context = run.context
        # `Run` changes these lists in place.
        self.steps: list[Step] = run.steps
        self.uncertain: list[Step] = run.uncertain
        self.lessons: list[str] = run.lessons

    @property
    def outcome(self) -> Outcome:
        return self.sync.outcome

    @outcome.setter
    def outcome(self, outcome: Outcome | bool | None) -> None:
        self.sync.outcome = outcome

    @property
    def correction(self) -> str:
        return self.sync.correction

    @correction.setter
    def correction(self, correction: object) -> None:
        self.sync.correction = correction

    @property
    def expected(self) -> object:
        return self.sync.expected

    @expected.setter
    def expected(self, expected: object) -> None:
        self.sync.expected = expected

    @property
    def result(self) -> RunResult | None:
        return self.sync.result

    recall = _threaded(Run.recall)
    use = _threaded(Run.use)
    starting = _threaded(Run.starting)
    step = _threaded(Run.step)
    reject = _threaded(Run.reject)
    add_usage = _threaded(Run.add_usage)
    user_turn = _threaded(Run.user_turn)
    rate = _threaded(Run.rate)
    lesson_request = _threaded(Run.lesson_request)
    review_prompt = _threaded(Run.review_prompt)
    end = _threaded(Run.end)


def _managed(
    method: Callable[Concatenate[Any, P], Run],
) -> Callable[Concatenate[Any, P], AbstractAsyncContextManager[AsyncRun]]:
    @asynccontextmanager
    @functools.wraps(method)
    async def manage(self: Any, /, *args: P.args, **kwargs: P.kwargs) -> AsyncIterator[AsyncRun]:
        opening = asyncio.ensure_future(asyncio.to_thread(method, self.sync, *args, **kwargs))
        try:
            yield AsyncRun(await asyncio.shield(opening))
        except BaseException as error:
            # If the task was cancelled early, the thread still opens the run, which must not stay open.
            await asyncio.wait([opening])
            if not opening.exception():
                await asyncio.to_thread(opening.result().__exit__, type(error), error, error.__traceback__)
            raise
        await asyncio.to_thread(opening.result().__exit__, None, None, None)

    return manage


class AsyncMemory:
    """`Memory` with the same arguments and awaitable methods. Open a run with `async with memory.run(task)`."""

    sync: Memory
    """The blocking client, which the adapters take."""

    def __init__(
        self,
        url: str | None = None,
        *,
        token: str | None = None,
        home: str | os.PathLike[str] | None = None,
        bank: str | None = None,
        project: str | None = None,
        environment: str | None = None,
        autostart: bool = True,
        timeout: float = 30,
        retries: int = 3,
        ca_file: str | None = None,
    ) -> None:
        self.sync = Memory(
            url,
            token=token,
            home=home,
            bank=bank,
            project=project,
            environment=environment,
            autostart=autostart,
            timeout=timeout,
            retries=retries,
            ca_file=ca_file,
        )

    run = _managed(Memory.run)
    grade = _threaded(Memory.grade)
    correct = _threaded(Memory.correct)
    context = _threaded(Memory.context)
    fill = _threaded(Memory.fill)
    retrieve = _threaded(Memory.retrieve)
    recall = _threaded(Memory.recall)
    teach = _threaded(Memory.teach)
    note = _threaded(Memory.note)
    answer = _threaded(Memory.answer)
    show = _threaded(Memory.show)
    rate = _threaded(Memory.rate)
    feedback = _threaded(Memory.feedback)
    withdraw = _threaded(Memory.withdraw)
    endorse = _threaded(Memory.endorse)
    dispute = _threaded(Memory.dispute)
    request = _threaded(Memory.request)
    close = _threaded(Memory.close)

    async def __aenter__(self) -> "AsyncMemory":
        return self

    async def __aexit__(self, *exception: object) -> None:
        await self.close()
