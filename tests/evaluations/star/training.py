"""Site A runs and grades the training conversations. Site B gets the lessons and examples from it."""

import json
import logging
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import asdict, dataclass
from pathlib import Path

from ..agent_benchmark.sites import BANK, Node
from ..transfer.chat import Chat, Json, serve, text_of
from ..transfer.driver import await_jobs, current_lessons, save_lessons, write_whole
from ..transfer.trials.sites import settle
from .dialogues import Assistant, Dialogue, as_text, reply_with
from .replay import RERANK, await_reranker, open_replay

logger = logging.getLogger(__package__)

PROGRESS = "progress.json"
MODEL_CHECK = "Reply with OK."
NO_LESSON = json.dumps({"operations": [], "lessons": []})


@dataclass
class Progress:
    runs: int = 0
    failures: int = 0
    calls_on_failures: int = 0
    calls_on_passes: int = 0
    unasked_calls: int = 0
    prompt_chars: int = 0
    failed_jobs: int = 0

    @classmethod
    def read(cls, folder: Path) -> "Progress":
        path = folder / PROGRESS
        return cls(**json.loads(path.read_text())) if path.exists() else cls()


@dataclass
class CountedWriter:
    """Beyond `max_calls_on_passes`, a call about a passed run gets no lesson, and the model is not asked."""

    model: Chat
    progress: Progress
    max_calls_on_passes: int | None
    run_has_passed: bool = False

    def __call__(self, request: Json) -> Json:
        if text_of(request["messages"][-1]) == MODEL_CHECK:
            return {"role": "assistant", "content": "OK"}
        self.progress.prompt_chars += sum(len(text_of(message)) for message in request["messages"])
        if not self.run_has_passed:
            self.progress.calls_on_failures += 1
            return self.model(request)
        self.progress.calls_on_passes += 1
        if self.max_calls_on_passes is not None and self.progress.calls_on_passes > self.max_calls_on_passes:
            self.progress.unasked_calls += 1
            return {"role": "assistant", "content": NO_LESSON}
        return self.model(request)


@dataclass(frozen=True)
class GradedRun:
    name: str
    messages: list[Json]
    grade: Json

    @classmethod
    def of(cls, dialogue: Dialogue, action: str) -> "GradedRun":
        """A wrong action ends the run. After the right one, the conversation goes on as it was recorded."""
        if action == dialogue.right_action:
            return cls(dialogue.name, dialogue.messages, {"outcome": "success"})
        grade = {
            "outcome": "failure",
            "correction": f"The last action should have been {dialogue.right_action}, not {action}.",
            "expected": as_text(dialogue.messages[dialogue.point]),
        }
        return cls(dialogue.name, [*dialogue.history, reply_with(action)], grade)


def train(program: str, folder: Path, assistant: Assistant, runs: list[GradedRun], writer: CountedWriter) -> None:
    """Continues after the last finished run. The writer is done with each run before the next begins."""
    progress = writer.progress
    with serve(writer) as url, _fleet(program, folder / "sites", url) as (a, b):
        with open_replay(a, assistant) as replay:
            await_jobs(a)
            for run in runs[progress.runs :]:
                writer.run_has_passed = run.grade["outcome"] == "success"
                replay.play(f"training-{run.name}", run.messages)
                replay.grade(f"training-{run.name}", run.grade)
                progress.failed_jobs = await_jobs(a)
                progress.runs += 1
                progress.failures += not writer.run_has_passed
                write_whole(folder / PROGRESS, json.dumps(asdict(progress)))
                if progress.runs % 100 == 0:
                    logger.info("graded %d of %d training runs", progress.runs, len(runs))
        settle(a, b)
        await_reranker(b)
        lessons = current_lessons(b)
    save_lessons(folder, lessons)


@contextmanager
def _fleet(program: str, folder: Path, writer_url: str) -> Iterator[tuple[Node, Node]]:
    """Site B owns the bank, so that a copy of it can turn examples off. A resumed command joins again."""
    a, b = (Node(program, folder / name) for name in "ab")
    # No model reads what site A's gateway adds, and re-ranking it would take much of the evaluation's time.
    a.command = ["env", f"{RERANK}=false", *a.command]
    with ExitStack() as cleanup:
        for node in (a, b):
            cleanup.callback(node.cli, "down")
            cleanup.enter_context(node.memory)
        ticket = b.cli("fleet", "init", "--name", BANK, "--customer-data", "no", "--examples", "on")["ticket"]
        a.cli("fleet", "join", ticket, "--model", "writer", "--model-url", writer_url)
        yield a, b
