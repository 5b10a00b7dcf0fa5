"""ReasoningBank's memory selection, extraction and test-time scaling, backed by Folklore."""

import json
import os
import threading
import uuid
from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Generic, TypeVar

from . import _bank_prompts as prompts
from ._bank_entries import nearest, teach_new
from ._bank_prompts import ITEMS_PER_ENTRY, ChatModel
from ._fail_open import FailOpen, default_memory, fail_open, logger
from ._memory import Memory
from ._recorder import Recorder
from ._threads import map_in_threads
from ._types import Context, Json, Outcome, RunResult
from ._upcoming import UpcomingRun

__all__ = ["Attempt", "ReasoningBank", "ScalingResult", "scale", "select_memory"]

T = TypeVar("T")

# Successes, and failures, that one contrast prompt shows.
RUNS_PER_OUTCOME = 2
OFFLINE_REVIEW_PROMPT = "Check your previous attempt against the task. Keep what is right and correct what is wrong."


def select_memory(
    n: int,
    reasoning_bank: Sequence[Json],
    cur_query: str,
    task_id: str | None = None,
    cache_path: str = "./memories/embeddings.jsonl",
    prefer_model: str = "gemini",
    *,
    memory: Memory | None = None,
    shared: bool = False,
) -> list[Json]:
    """Return the `n` entries of `reasoning_bank` that are nearest to `cur_query`, whole and unchanged.

    Replaces `memory_management.select_memory`. Items are taught as lessons, and the file `cache_path + ".folklore"`
    lists them, so that a withdrawn lesson does not return. `task_id` and `prefer_model` are ignored.

    With `shared`, select the relevant lessons of all experiments, agents and peers instead. Those entries have only
    `query` and quoted `memory_items`.
    """
    guard = fail_open(memory or default_memory())
    ledger = Path(f"{cache_path}.folklore")
    if not shared:
        if not (reasoning_bank and cur_query.strip()):
            return []
        return (guard.call(nearest, guard.memory, reasoning_bank, cur_query, ledger) or [])[:n]
    if reasoning_bank:
        guard.call(teach_new, guard.memory, reasoning_bank, ledger, shared=True)
    entries: dict[str, Json] = {}
    for hit, block in guard.retrieve(cur_query, n * ITEMS_PER_ENTRY):
        entry = entries.setdefault(hit.lesson.task or hit.lesson.id, {"query": hit.lesson.task, "memory_items": []})
        entry["memory_items"].append(block.text)
    return list(entries.values())[:n]


@dataclass(frozen=True)
class Attempt(Generic[T]):
    """An agent's answer, and its label if one is known."""

    answer: T
    outcome: Outcome = "unknown"


@dataclass(frozen=True)
class ScalingResult(Generic[T]):
    """The final answer of each attempt, and the ids of the lessons learned."""

    attempts: list[Attempt[T]]
    lessons: list[str]
    entry: Json | None = None
    """The entry that `ReasoningBank.scale` added."""
    chosen: int | None = None
    """The index of the attempt that the model preferred, if none had a label."""

    @property
    def best(self) -> Attempt[T]:
        """The attempt that the model chose, or else the first with the best outcome."""
        if self.chosen is not None:
            return self.attempts[self.chosen]
        return min(self.attempts, key=lambda each: ["success", "partial", "unknown", "failure"].index(each.outcome))


def scale(
    task: str,
    solve: Callable[[str, Recorder], Attempt[T]],
    *,
    attempts: int = 3,
    refinements: int = 0,
    model: ChatModel | None = None,
    workers: int = 1,
    memory: Memory | None = None,
) -> ScalingResult[T]:
    """Attempt a task several times with different lessons, then learn by contrasting successes with failures.

    This uses the whole bank and the daemon's prompts. For the published method, see `ReasoningBank.scale`.

    Args:
        solve: Runs the agent on a prompt and records its steps. An exception fails that run and propagates.
        attempts: Independent attempts. Each gets another lesson, or none once the relevant lessons run out.
        refinements: Further calls of `solve` within each attempt, with a prompt to review its steps.
        model: Judges unlabelled attempts and writes lessons. Without it, only the daemon extracts lessons.
        workers: How many attempts run at once, in threads.
    """
    _check_counts(attempts, refinements)
    client = memory or default_memory()
    guard = fail_open(client)
    contexts = [block for _, block in guard.retrieve(task, attempts, diverse=True)]
    contexts += [Context()] * (attempts - len(contexts))

    def attempt(context: Context) -> tuple[Attempt[T], RunResult | None]:
        upcoming = UpcomingRun(client, task)
        if context:
            # A trial may deny this attempt its lesson.
            context = upcoming.select({"candidates": context.lessons})
        prompt = f"{task}\n\n{context}" if context else task
        result, recorder = _attempt(upcoming, prompt, context.lessons, solve, refinements)
        run = recorder.run.result if recorder.run else None
        if model and run and result.outcome == "unknown":
            result = replace(result, outcome=_induce(guard, model, "judge", [run.digest])[1])
        return result, run

    finished = map_in_threads(attempt, contexts, workers)
    lessons = [lesson for _, run in finished if run for lesson in run.lessons]
    if model:
        lessons += _learn(guard, model, {run.digest: result.outcome for result, run in finished if run})
    return ScalingResult([result for result, _ in finished], list(dict.fromkeys(lessons)))


class ReasoningBank:
    """One experiment with the published method. Its entries are the lines of a file in ReasoningBank's format.

    Args:
        path: The memory file, which is created when needed.
        model: Judges attempts and writes memory items, such as a `ModelServer`. Its errors propagate.
    """

    def __init__(self, path: str | os.PathLike[str], model: ChatModel, *, memory: Memory | None = None) -> None:
        self.path = Path(path)
        self._model = model
        self._memory = memory or default_memory()
        self._mutex = threading.Lock()

    def entries(self) -> list[Json]:
        """The file's entries. A line that holds none, as after a crash, is skipped with a warning."""
        entries = []
        for number, line in enumerate(self.path.read_bytes().splitlines() if self.path.exists() else [], 1):
            try:
                entry = json.loads(line)
            except ValueError:
                entry = None
            if isinstance(entry, dict):
                entries.append(entry)
            elif line.strip():
                logger.warning("Skipping line %d of %s: it is not a JSON object", number, self.path)
        return entries

    def select(self, task: str, n: int = 1) -> list[Json]:
        """The `n` entries nearest to a task."""
        return select_memory(n, self.entries(), task, cache_path=str(self.path), memory=self._memory)

    def prompt(self, task: str, n: int = 1) -> str:
        """The task, followed by the items of the `n` nearest entries."""
        return prompts.with_memory(task, self.select(task, n))

    def learn(
        self, task: str, trajectory: str, *, outcome: Outcome = "unknown", task_id: str | None = None
    ) -> Json | None:
        """Add up to three strategies from a success, or lessons from a failure. The model judges an unknown outcome.

        Returns the new entry, or `None` with a warning if the model twice gave no usable answer.
        """
        verdict = ""
        if outcome == "unknown":
            outcome, verdict = prompts.judge(self._model, task, trajectory)
        if outcome == "unknown":
            return None
        items = prompts.extract(self._model, task, trajectory, outcome == "success", verdict)
        return self._add(task, task_id, items, status="success" if outcome == "success" else "fail")

    def contrast(self, task: str, trajectories: Sequence[str], *, task_id: str | None = None) -> Json | None:
        """Like `learn`, with up to five items from comparing all attempts without labels. It has no `status`."""
        return self._add(task, task_id, prompts.contrast(self._model, task, trajectories))

    def scale(
        self,
        task: str,
        solve: Callable[[str, Recorder], Attempt[T]],
        *,
        attempts: int = 1,
        refinements: int = 0,
        workers: int = 1,
        task_id: str | None = None,
    ) -> ScalingResult[T]:
        """Attempt a task with the nearest entry, and add an entry. The arguments are those of the function `scale`.

        Several attempts all get the same entry and are contrasted. A single one is passed to `learn`, with all its
        refinements.
        """
        _check_counts(attempts, refinements)
        prompt = self.prompt(task)
        finished = map_in_threads(
            lambda _: _attempt(UpcomingRun(self._memory, task), prompt, [], solve, refinements),
            range(attempts),
            workers,
        )
        results = [result for result, _ in finished]
        trajectories = [prompts.trajectory(recorder.steps) for _, recorder in finished]
        chosen = None
        if attempts > 1:
            entry = self.contrast(task, trajectories, task_id=task_id)
            if all(result.outcome == "unknown" for result in results):
                chosen = prompts.choose(self._model, task, trajectories)
        else:
            entry = self.learn(task, trajectories[0], outcome=results[0].outcome, task_id=task_id)
            if entry and results[0].outcome == "unknown":
                results = [replace(results[0], outcome="success" if entry["status"] == "success" else "failure")]
        return ScalingResult(results, self._teach(entry) if entry else [], entry, chosen)

    def _add(self, task: str, task_id: str | None, items: list[str], **fields: str) -> Json | None:
        if not items:
            return None
        entry = {"task_id": task_id or uuid.uuid4().hex[:16], "query": task, **fields, "memory_items": items}
        self.path.parent.mkdir(parents=True, exist_ok=True)
        with self._mutex, self.path.open("a+b") as file:
            file.seek(max(file.tell() - 1, 0))
            separator = b"" if file.read(1) in (b"", b"\n") else b"\n"
            file.write(separator + json.dumps(entry).encode() + b"\n")
            file.flush()
            os.fsync(file.fileno())
        return entry

    def _teach(self, entry: Json) -> list[str]:
        """Teach the new entries now, and return the lesson ids of `entry`."""
        guard, entries = fail_open(self._memory), self.entries()
        taught = guard.call(teach_new, guard.memory, entries, Path(f"{self.path}.folklore"), shared=False)
        return taught[1][entries.index(entry)] if taught else []


def _check_counts(attempts: int, refinements: int) -> None:
    if attempts < 1 or refinements < 0:
        raise ValueError("attempts must be at least 1 and refinements at least 0")


def _attempt(
    run: UpcomingRun,
    prompt: str,
    given: Sequence[str],
    solve: Callable[[str, Recorder], Attempt[T]],
    refinements: int,
) -> tuple[Attempt[T], Recorder]:
    """Record one attempt with its refinements as one run. `given` has the ids of the lessons in `prompt`."""
    with run.record(given) as recorder:
        result = solve(prompt, recorder)
        for number in range(1, refinements + 1):
            recorder.step(f"respond: {result.answer}")
            offline = f"{OFFLINE_REVIEW_PROMPT}\n\n{prompts.quote(prompts.trajectory(recorder.steps))}"
            result = solve(f"{prompt}\n\n{recorder.review_prompt(number) or offline}", recorder)
        recorder.step(f"respond: {result.answer}")
        recorder.end(result.outcome)
    return result, recorder


def _learn(guard: FailOpen, model: ChatModel, outcomes: dict[str, Outcome]) -> list[str]:
    """Contrast successes with failures. If there is only one kind, learn from the first run."""
    successes, failures = (
        [run for run, outcome in outcomes.items() if outcome == wanted][:RUNS_PER_OUTCOME]
        for wanted in ("success", "failure")
    )
    if successes and failures:
        return _induce(guard, model, "contrast", successes + failures)[0]
    return _induce(guard, model, "lessons", runs[:1])[0] if (runs := successes or failures) else []


def _induce(guard: FailOpen, model: ChatModel, ask: str, runs: list[str]) -> tuple[list[str], Outcome]:
    """Answer the daemon's prompt with the caller's model, which may correct a rejected answer once."""
    lessons: list[str] = []
    checked: Json = {}
    request = {"runs": runs, "ask": ask, "backend": "agent", "scope": "local"}
    for prompt in guard.request("induce", request).get("prompts", []):
        message = prompt["user"]
        for _ in range(2):
            answer = model(prompt["system"], message)
            checked = guard.request("induce/answer", {"runs": prompt["runs"], "ask": ask, "answer": answer})
            lessons += checked.get("lessons", [])
            if not checked.get("objection"):
                break
            message += f"\n\nYour answer:\n{answer}\n\n{checked['objection']}"
    return lessons, checked.get("verdict") or "unknown"
