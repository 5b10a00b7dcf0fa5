"""ReasoningBank's memory selection and test-time scaling, backed by Folklore."""

import functools
import hashlib
import json
import re
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Generic, TypeVar

from ._errors import BadRequestError
from ._fail_open import FailOpen, fail_open, logger
from ._memory import Memory
from ._recorder import Recorder
from ._text import clip
from ._types import Context, Json, Kind, Outcome, RunResult

__all__ = ["Attempt", "ScalingResult", "scale", "select_memory"]

T = TypeVar("T")
ChatModel = Callable[[str, str], str]
"""Takes a system and a user message and returns the reply."""

# ReasoningBank extracts at most this many items from a run.
ITEMS_PER_ENTRY = 3
# Successes, and failures, that one contrast prompt shows.
RUNS_PER_OUTCOME = 2
OFFLINE_REVIEW_PROMPT = "Check your previous attempt against the task. Keep what is right and correct what is wrong."

_ITEM_HEADING = re.compile(r"^#+ *Memory Item.*$", re.MULTILINE | re.IGNORECASE)
_FIELD_HEADING = re.compile(r"^#+ *(Title|Description|Content)\b:?", re.MULTILINE | re.IGNORECASE)
# The daemon's limits on a lesson's fields.
_MAX_BYTES = {"title": 200, "applies_when": 1024, "content": 8192, "task": 2048}

_default_memory = functools.cache(Memory)


def select_memory(
    n: int,
    reasoning_bank: Sequence[Json],
    cur_query: str,
    task_id: str | None = None,
    cache_path: str = "./memories/embeddings.jsonl",
    prefer_model: str = "gemini",
    *,
    memory: Memory | None = None,
) -> list[Json]:
    """Teach the new entries of `reasoning_bank`, and return up to `n` entries from this node and its peers.

    Replaces `memory_management.select_memory`. The file `cache_path + ".folklore"` lists the entries already taught,
    so that a withdrawn lesson does not return. `task_id` and `prefer_model` are ignored.
    """
    guard = fail_open(memory or _default_memory())
    if reasoning_bank:
        guard.call(_teach_new, guard.memory, reasoning_bank, Path(f"{cache_path}.folklore"))
    entries: dict[str, Json] = {}
    for hit, block in guard.retrieve(cur_query, n * ITEMS_PER_ENTRY):
        entry = entries.setdefault(hit.lesson.task or hit.lesson.id, {"query": hit.lesson.task, "memory_items": []})
        entry["memory_items"].append(block.text)
    return list(entries.values())[:n]


def _teach_new(memory: Memory, entries: Sequence[Json], ledger: Path) -> None:
    destination = [memory.request("status")["node"], memory.bank]
    ledger.parent.mkdir(parents=True, exist_ok=True)
    with ledger.open("a+", errors="replace") as file:
        taught = set(ledger.read_text(errors="replace").split())
        for entry in entries:
            kind: Kind = "pitfall" if entry.get("status") == "fail" else "strategy"
            for lesson in _lessons(entry):
                key = hashlib.sha256(json.dumps([destination, lesson]).encode()).hexdigest()
                if key in taught:
                    continue
                try:
                    memory.teach(kind=kind, **lesson)
                except BadRequestError as error:
                    logger.warning("Skipping a memory item of task %s: %s", entry.get("task_id"), error)
                print(key, file=file, flush=True)


def _lessons(entry: Json) -> Iterator[Json]:
    # `memory_items` is a model's Markdown answer, split at blank lines and not between items.
    items = entry.get("memory_items") or []
    markdown = items if isinstance(items, str) else "\n\n".join(items)
    preamble, *sections = _ITEM_HEADING.split(markdown)
    for section in sections or [preamble]:
        if section.count("```") % 2:  # The fence around the whole answer or item.
            section = section.rpartition("```")[0]
        plain, *parts = (part.strip() for part in _FIELD_HEADING.split(section))
        fields = {name.lower(): text for name, text in zip(parts[::2], parts[1::2], strict=True)}
        if content := fields.get("content") or plain:
            lesson = {
                "title": fields.get("title") or content.splitlines()[0],
                "applies_when": fields.get("description", ""),
                "content": content,
                "task": str(entry.get("query") or ""),
            }
            yield {name: clip(text, _MAX_BYTES[name]) for name, text in lesson.items()}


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

    @property
    def best(self) -> Attempt[T]:
        """The first attempt with the best outcome."""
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

    Args:
        solve: Runs the agent on a prompt and records its steps. An exception fails that run and propagates.
        attempts: Independent attempts. Each gets another lesson, or none once the relevant lessons run out.
        refinements: Further calls of `solve` within each attempt, with a prompt to review its steps.
        model: Judges unlabelled attempts and writes lessons. Without it, only the daemon extracts lessons.
        workers: How many attempts run at once, in threads.
    """
    if attempts < 1 or refinements < 0:
        raise ValueError("attempts must be at least 1 and refinements at least 0")
    client = memory or _default_memory()
    guard = fail_open(client)
    contexts = [block for _, block in guard.retrieve(task, attempts, diverse=True)]
    contexts += [Context()] * (attempts - len(contexts))

    def attempt(context: Context) -> tuple[Attempt[T], RunResult | None]:
        prompt = f"{task}\n\n{context}" if context else task
        with Recorder(client, task, resume=False, recall=False) as recorder:
            recorder.use(context.lessons)
            result = solve(prompt, recorder)
            for number in range(1, refinements + 1):
                recorder.step(f"respond: {result.answer}")
                result = solve(f"{prompt}\n\n{recorder.review_prompt(number) or OFFLINE_REVIEW_PROMPT}", recorder)
            recorder.step(f"respond: {result.answer}")
            recorder.end(result.outcome)
        run = recorder.run.result if recorder.run else None
        if model and run and result.outcome == "unknown":
            result = replace(result, outcome=_induce(guard, model, "judge", [run.digest])[1])
        return result, run

    with ThreadPoolExecutor(workers) as pool:
        # A single worker stays on the caller's thread, which browser drivers require.
        finished = list(pool.map(attempt, contexts) if workers > 1 else map(attempt, contexts))
    lessons = [lesson for _, run in finished if run for lesson in run.lessons]
    if model:
        lessons += _learn(guard, model, {run.digest: result.outcome for result, run in finished if run})
    return ScalingResult([result for result, _ in finished], list(dict.fromkeys(lessons)))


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
