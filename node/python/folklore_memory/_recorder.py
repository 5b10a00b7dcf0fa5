"""A run for adapters."""

from collections.abc import Sequence
from types import TracebackType
from typing import Any

from ._fail_open import fail_open
from ._memory import Memory
from ._run import Run
from ._selection import step_query
from ._text import with_returncode
from ._types import Context, Outcome, Step


class Recorder:
    """Like `Memory.run(task, **options)`, but Folklore's errors are logged and never raised."""

    def __init__(self, memory: Memory, task: str, *, recall: bool = True, **options: Any) -> None:
        self._guard = fail_open(memory)
        self.run: Run | None = self._guard.call(self._guard.memory.run, task, recall=recall, **options)
        """`None` if the run could not begin, as with a read-only token. Lessons are still recalled."""
        self.context = self.run.context if self.run else Context()
        if recall and not self.run:
            self.context = self._guard.context(task)
        self.steps: list[Step] = []
        """The steps passed to `step`, whether or not the daemon has them."""
        self._given = list(self.context.lessons)

    def use(self, lessons: Sequence[str]) -> None:
        """See `Run.use`."""
        if self.run:
            # One at a time, because a block leaves out lessons that exceed its size.
            for lesson in lessons:
                self._guard.call(self.run.use, [lesson])

    def starting(self, action: str) -> None:
        """See `Run.starting`."""
        if self.run:
            self._guard.call(self.run.starting, action)

    def step(
        self, action: str, observation: str = "", *, returncode: int = 0, think: str = "", recall: bool = True
    ) -> Context:
        """See `Run.step`."""
        self.steps.append(Step(action, with_returncode(observation, returncode), think))
        if self.run:
            step = self.run.step
            fix = self._guard.call(step, action, observation, returncode=returncode, think=think, recall=recall)
            if fix is not None:
                return fix
        return self._unrecorded_lessons(self.steps[-1]) if recall else Context()

    def reject(self, action: str, reason: str = "", *, staff_approves: bool = False, think: str = "") -> None:
        """See `Run.reject`."""
        self.steps.append(Step(action, reason, think))
        if self.run:
            self._guard.call(self.run.reject, action, reason, staff_approves=staff_approves, think=think)

    def add_usage(
        self,
        usage: object,
        *,
        model: str | None = None,
        tier: str | None = None,
        seconds: float | None = None,
        began: float | None = None,
    ) -> None:
        """See `Run.add_usage`."""
        if self.run:
            self._guard.call(self.run.add_usage, usage, model=model, tier=tier, seconds=seconds, began=began)

    def user_turn(self, text: str, *, after: str = "") -> None:
        """See `Run.user_turn`."""
        if self.run:
            self._guard.call(self.run.user_turn, text, after=after)

    def review_prompt(self, round: int) -> str | None:
        """See `Run.review_prompt`."""
        return self._guard.call(self.run.review_prompt, round) if self.run else None

    def end(
        self, outcome: Outcome | bool, *, reason: str = "", correction: str | None = None, expected: object = None
    ) -> None:
        """See `Run.end`."""
        if self.run:
            # If this call fails, leaving the `with` block tries again with the same outcome.
            self.run.outcome = outcome
            if correction:
                self.run.correction = correction
            if expected is not None:
                self.run.expected = expected
            self._guard.call(self.run.end, outcome, reason=reason)

    def __enter__(self) -> "Recorder":
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None
    ) -> None:
        if self.run:
            self._guard.call(self.run.__exit__, kind, error, traceback)

    def _unrecorded_lessons(self, step: Step) -> Context:
        """A daemon that cannot write, as on a full disk, still finds lessons."""
        given = self.run.lessons if self.run else self._given
        found = self._guard.select(step_query(step.action, step.observation), given)
        given += found.lessons
        return found
