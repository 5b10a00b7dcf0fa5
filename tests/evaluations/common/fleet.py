"""Two sites of a new fleet, as `fleet init` and `fleet join` set them up."""

import tempfile
import time
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from pathlib import Path

from .chat import Chat, Json, serve
from .completions import ModelError
from .nodes import BANK, Node, await_equal_banks
from .writer import is_model_check

ONE_PAGE = ("--bank", BANK, "--limit", "1000")
# No route says that screening is done. A site that found its model busy can wait 16 s without reporting a pause.
QUIET_S = 20.0
POLL_S = 0.5
BEHIND_JOBS = "jobs come first"


class WatchedModel:
    """Keeps the calls of both sites, and knows when the last one ended."""

    def __init__(self, model: Chat) -> None:
        self._model = model
        self.pending: list[Json] = []
        self.calls: list[Json] = []
        self.error: ModelError | None = None
        self.active_at = time.monotonic()

    def __call__(self, request: Json) -> Json:
        if is_model_check(request):
            return {"role": "assistant", "content": "OK"}
        self.pending.append(request)
        try:
            reply = self._model(request)
            self.calls.append({"messages": request["messages"], "reply": reply})
        except ModelError as error:
            self.error = error
            raise
        finally:
            self.active_at = time.monotonic()
            self.pending.remove(request)
        return reply


@dataclass(frozen=True)
class Fleet:
    a: Node
    b: Node
    model: WatchedModel

    def teach(self, lessons: Sequence[Json]) -> list[str]:
        """Teaches at A, and returns the ids once B has the lessons."""
        ids = [self.a.memory.request("teach", {**lesson, "bank": BANK})["id"] for lesson in lessons]
        self.sync()
        return ids

    def sync(self) -> None:
        self.b.cli("sync", "--wait")
        await_equal_banks(self.a, self.b)

    def settle(self) -> None:
        """Waits until neither site has had work for the model for `QUIET_S`."""
        busy_at = time.monotonic()
        while time.monotonic() - max(busy_at, self.model.active_at) < QUIET_S:
            time.sleep(POLL_S)
            if self.model.error:
                raise self.model.error
            if self._is_busy():
                busy_at = time.monotonic()
        self.sync()

    def holds(self) -> dict[str, str]:
        """The reason for each lesson that is held at B, by its id."""
        return {entry["id"]: entry["held"] for entry in self.b.cli("list", *ONE_PAGE)["lessons"] if entry["held"]}

    def _is_busy(self) -> bool:
        if self.model.pending:
            return True
        for node in (self.a, self.b):
            jobs = node.memory.request("jobs")
            is_held = jobs["held_tasks"] or jobs["held_replies"]
            if is_held and not jobs["waiting"]:
                # No further grade comes while the fleet settles, and the writer's pause grows with its cases.
                node.cli("jobs", "retry", "attempts")
            if jobs["waiting"] or is_held or BEHIND_JOBS in (jobs["screening_paused"] or ""):
                return True
        return bool(self.a.bank()["held_root"] != self.b.bank()["held_root"])


def no_answer(request: Json) -> Json:
    """The model of a fleet in which only the rules judge."""
    raise ModelError("this model gives no verdicts")


@contextmanager
def new_fleet(program: str, model: Chat, concurrency: int | None = None) -> Iterator[Fleet]:
    """`concurrency` is the number of jobs that A runs at once."""
    watched = WatchedModel(model)
    with tempfile.TemporaryDirectory() as folder, serve(watched) as url, ExitStack() as running:
        a = Node(program, Path(folder, "a"))
        b = Node(program, Path(folder, "b"))
        for node in (a, b):
            running.callback(node.cli, "down")
            running.enter_context(node.memory)
        options = ["--model", "model", "--model-url", url]
        a.cli("fleet", "init", "--name", BANK, *options)
        if concurrency:
            _restart_with(a, concurrency)
        b.cli("fleet", "join", a.cli("fleet", "init")["ticket"], *options)
        yield Fleet(a, b, watched)


def _restart_with(node: Node, concurrency: int) -> None:
    node.cli("down")
    settings = node.home / "folklore.toml"
    settings.write_text(settings.read_text().replace("[induction]\n", f"[induction]\nconcurrency = {concurrency}\n"))
    node.cli("up", "--detach")
