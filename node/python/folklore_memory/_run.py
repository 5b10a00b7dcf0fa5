"""An open run."""

import logging
import threading
from collections.abc import Sequence
from dataclasses import asdict, dataclass, replace
from types import TracebackType

from ._errors import BadRequestError, ConflictError, FolkloreError, NotFoundError, RefusedError, UnavailableError
from ._grades import expected_text, grader_text, outcome_name, score_field
from ._model_errors import is_model_error
from ._prompt import fill
from ._run_lock import RunLock
from ._selection import select, step_query
from ._text import MAX_TASK_BYTES, clip, describe, with_returncode
from ._transport import Transport
from ._types import Context, Json, LessonRequest, Outcome, RunResult, Step, Verdict, decode
from ._usage import usage_fields

logger = logging.getLogger("folklore_memory")


@dataclass(frozen=True)
class _RejectedStep(Step):
    rejected: bool = True
    staff_approves: bool = False


def end_run(transport: Transport, request: Json, correction: str, expected: str = "") -> RunResult:
    """Send a run's end. Warn of a correction that no model will read, a missing example, or a partial run."""
    texts = {"correction": correction, "expected": expected}
    ended = transport.call("end", request | {name: text for name, text in texts.items() if text})
    for skipped in ended["no_lesson"]:
        is_unread = correction and (not ended["queued"] or "correction" in skipped["reason"])
        if is_unread or "right answer" in skipped["reason"] or skipped["reason"].startswith("the grade is stored"):
            logger.warning("run %s: %s", ended["name"], skipped["reason"])
    return decode(RunResult, ended)


class Run:
    """One attempt at a task, from `Memory.run`. Safe to share between threads.

    Leaving the `with` block ends it: as a failure after an exception, otherwise with `outcome`.
    `KeyboardInterrupt` and `SystemExit` leave it open, as a crash does.
    """

    def __init__(
        self,
        transport: Transport,
        opened: Json,
        project: str | None,
        file_lock: RunLock,
        *,
        environment: str | None = None,
        reads_followed: bool = False,
        system_prompt: str = "",
    ) -> None:
        self.name: str = opened["name"]
        self.resumed = "steps" in opened
        """Whether this continues an interrupted run."""
        self.steps = [decode(Step, step) for step in opened.get("steps", []) + opened.get("beyond", [])]
        """Finished steps, including those from before an interruption."""
        self.uncertain = [decode(Step, step) for step in opened.get("uncertain", [])]
        """Actions that were started before the interruption and have no recorded result."""
        self.context = Context()
        """The lessons recalled for the task."""
        self.lessons: list[str] = []
        """Ids of all lessons given since the run began or resumed."""
        self.result: RunResult | None = None
        """Set once the run has ended."""
        self.expected: object = None
        """The right answer, as the agent should have given it. It is sent with the next `end`, and then cleared."""
        self._outcome: Outcome = "unknown"
        self._correction = ""
        self._sent_correction = ""
        self._transport = transport
        self._handle: str = opened["run"]
        self._scope = {"bank": opened["bank"], "project": project, "run": self._handle}
        self._acknowledged = len(opened.get("steps", []))
        # Each with the number of steps before it.
        self._unsent_usage: list[tuple[int, Json]] = []
        self._has_warned_of_usage = False
        self._file_lock = file_lock
        self._environment = environment
        self._reads_followed = reads_followed
        self._system_prompt = system_prompt
        self._mutex = threading.RLock()

    @property
    def outcome(self) -> Outcome:
        """How the run went. It can also be set to a Boolean."""
        return self._outcome

    @outcome.setter
    def outcome(self, outcome: Outcome | bool | None) -> None:
        self._outcome = outcome_name(outcome)

    @property
    def correction(self) -> str:
        """What would have been right, in at most 16 KiB. It is sent when the run ends."""
        return self._correction

    @correction.setter
    def correction(self, correction: object) -> None:
        self._correction = grader_text(correction)

    def recall(self, query: str, *, error: bool = False) -> Context:
        """Lessons that this run has not had yet, for a subtask or, with `error`, for a failed command's output."""
        return self._deliver({"query": clip(query), "error": error})

    def use(self, lessons: Sequence[str]) -> Context:
        """Declare lessons that the agent got in another way, so that the run does not teach them again."""
        return self._deliver({"query": "", "candidates": list(lessons)}) if lessons else Context()

    def starting(self, action: str) -> None:
        """Announce an action with side effects. If no step records its result, a resumed run has it in `uncertain`."""
        with self._mutex:
            self._flush()
            self._post("step", n=self._acknowledged + 1, action=clip(action), started=True)

    def step(
        self, action: str, observation: str = "", *, returncode: int = 0, think: str = "", recall: bool = True
    ) -> Context:
        """Checkpoint a step. With `recall`, return its lessons, which the agent must then be shown.

        After `UnavailableError` the step stays queued for the next write. Repeating the call does not duplicate it.
        """
        step = Step(clip(action), with_returncode(clip(observation), returncode), clip(think))
        self._record(step)
        if recall:
            # The step is durable. Raising now would make a caller's retry record it twice.
            try:
                return self._deliver(step_query(step.action, step.observation))
            except FolkloreError as error:
                logger.info("cannot look up a step's lessons: %s", error)
        return Context()

    def reject(self, action: str, reason: object = "", *, staff_approves: bool = False, think: str = "") -> None:
        """Record a call that its approver has not allowed, in place of its `step`. The run goes on.

        With `staff_approves`, it is a correction. Otherwise it is a complaint, which sets no rule.
        """
        self._record(_RejectedStep(clip(action), clip(grader_text(reason)), clip(think), staff_approves=staff_approves))

    def add_usage(
        self,
        usage: object,
        *,
        model: str | None = None,
        tier: str | None = None,
        seconds: float | None = None,
        began: float | None = None,
    ) -> None:
        """Count one call of the model, by the usage object of its response. It is sent with the next step or the end.

        `model` is the name by which the call is priced, and `tier` the response's `service_tier`, unless the usage has
        it. `seconds` is how long the call took, and `began` its Unix time if it did not end just now. `None` counts
        nothing. A usage that cannot be counted is logged as a warning.
        """
        if usage is not None:
            with self._mutex:
                self._unsent_usage.append((len(self.steps), usage_fields(usage, model, seconds, began, tier)))

    def user_turn(self, text: str, *, after: str = "") -> None:
        """Record the user's own reply to the agent's message `after`. A standing correction in it becomes a lesson."""
        self._record(Step(f"respond: {clip(after)}".rstrip(), clip(text)))

    def lesson_request(self) -> LessonRequest | None:
        """The request for a lesson that the last step calls for, if any. Call it after a step that succeeded."""
        with self._mutex:
            self._flush()
            found = self._post("episodes/request", project=self._scope["project"])
            return decode(LessonRequest, found) if found["episode"] else None

    def rate(self, verdict: Verdict, *lessons: str) -> None:
        """Rate the named lessons, or all that the run got from its bank. Also works after the run has ended."""
        digest = self.result.digest if self.result else None
        for lesson in lessons or self.lessons:
            bank = self._scope["bank"] if lesson in self.lessons else None
            rating = {"id": lesson, "verdict": verdict, "environment": self._environment}
            try:
                self._transport.call("rate", {**rating, "run": digest, "bank": bank})
            except NotFoundError:
                if bank is None or not self._reads_followed:
                    raise
                # The lesson is a followed bank's. Anyone can read a rating there, so the caller must name it.
                if lessons:
                    self._transport.call("rate", rating)

    def review_prompt(self, round: int = 1) -> str:
        """A prompt that asks the agent to check its steps so far."""
        with self._mutex:
            self._flush()
            return str(self._post("refine", round=round, lessons=0)["prompt"])

    def end(
        self,
        outcome: Outcome | bool | float | None = None,
        *,
        pass_mark: float | None = None,
        reason: object = "",
        judged_by: str | None = None,
        correction: object = "",
        expected: object = None,
    ) -> RunResult:
        """Finish the run and learn from it. Repeating the call with the same outcome changes nothing.

        With `pass_mark`, the outcome is a score. A `correction` says what would have been right. A later call may
        change the outcome or add a correction. The model reads all corrections in order, and a later one wins.
        `expected` is the right answer itself, which becomes an example if the bank has those on.
        """
        with self._mutex:
            self._flush()
            score = score_field(outcome, pass_mark)
            outcome = self.outcome if outcome in (None, "") else outcome_name(outcome, pass_mark)
            correction = grader_text(correction)
            if correction and self.correction not in ("", self._sent_correction, correction):
                self.end(outcome, reason=reason, judged_by=judged_by)
            explanation = clip(grader_text(reason), MAX_TASK_BYTES) or None
            correction = correction or self.correction
            answer = expected_text(self.expected if expected is None else expected)
            run = self._handle
            if self.result and (correction or answer or outcome != self.result.outcome):
                # A handle can only repeat the first outcome.
                run = self.result.digest
            request = {"run": run, "outcome": outcome, "reason": explanation, "judged_by": judged_by, **score}
            ended = end_run(self._transport, request, correction, answer)
            self.expected = None
            self.result = replace(self.result or ended, outcome=ended.outcome)
            self.correction = self._sent_correction = correction
            self.outcome = self.result.outcome
            self._file_lock.remove()
            return self.result

    def __enter__(self) -> "Run":
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None
    ) -> None:
        if self.result or isinstance(error, KeyboardInterrupt | SystemExit):
            self._file_lock.release()
            return
        # This is the last chance to send queued steps, so it bypasses the circuit breaker.
        self._transport.blocked_until = 0
        try:
            if isinstance(error, Exception):
                self.end("unknown" if is_model_error(error) else "failure", reason=describe(error))
            else:
                self.end("unknown" if error else None)
        except FolkloreError as failure:
            if error is None:
                # The work is done: a later run of the task must not skip it.
                if not isinstance(failure, RefusedError):
                    self._file_lock.remove()
                raise
            logger.info("cannot end run %s: %s", self.name, failure)
        finally:
            self._file_lock.release()

    def _record(self, step: Step) -> None:
        with self._mutex:
            is_retry = len(self.steps) > self._acknowledged and self.steps[-1] == step
            if not is_retry:
                self.steps.append(step)
            self._flush()

    def _flush(self) -> None:
        """Send queued steps in order. Each keeps its number, so the daemon recognises one that it already has."""
        while self._acknowledged < len(self.steps):
            self._send_usage(self._acknowledged)
            try:
                self._post("step", n=self._acknowledged + 1, **asdict(self.steps[self._acknowledged]))
            except (BadRequestError, ConflictError, NotFoundError, RefusedError):
                del self.steps[self._acknowledged]
                raise
            self._acknowledged += 1
        if self._unsent_usage:
            self._send_usage(self._unsent_usage[-1][0])

    def _send_usage(self, max_steps_before: int) -> None:
        """It goes apart from the steps, so that a daemon that refuses it still gets those."""
        while self._unsent_usage and self._unsent_usage[0][0] <= max_steps_before:
            try:
                self._post("step", n=self._acknowledged + 1, **self._unsent_usage[0][1])
            except UnavailableError:
                raise
            except FolkloreError as error:
                level = logging.DEBUG if self._has_warned_of_usage else logging.WARNING
                logger.log(level, "run %s: a model call's usage is not counted: %s", self.name, error)
                self._has_warned_of_usage = True
            del self._unsent_usage[0]

    def _deliver(self, request: Json) -> Context:
        with self._mutex:
            context = select(
                self._transport, request | self._scope | {"exclude": self.lessons}, with_followed=self._reads_followed
            )
            self.lessons.extend(context.lessons)
            return replace(context, text=fill(self._transport, context.text, self._system_prompt))

    def _post(self, route: str, **fields: object) -> Json:
        return self._transport.call(route, {"run": self._handle, **fields})
