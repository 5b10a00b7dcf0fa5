"""Runs a benchmark's stages, and keeps each result in a folder so that a repeated command resumes."""

import json
import logging
import queue
import shutil
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import asdict, dataclass
from functools import partial
from pathlib import Path

from ..agent_benchmark.sites import BANK, Node, SiteError, partition, two_sites
from .benchmark import TRAINING, Arm, Attempt, Benchmark
from .chat import Json, serve
from .models import Models
from .writer import lesson_writer

logger = logging.getLogger(__package__)

LESSONS = "lessons.json"
NOTES = "notes.md"


@dataclass(frozen=True)
class Driver:
    benchmark: Benchmark
    models: Models
    program: str
    folder: Path

    def work(self) -> None:
        """Site A attempts the training tasks, without memory."""
        self._attempt_all(TRAINING, "none", Arm())

    def learn(self) -> None:
        """Site A's node learns from those runs while it is cut off. The link then heals."""
        if (self.folder / NOTES).exists():
            return
        self.work()
        shutil.rmtree(self.folder / "sites", ignore_errors=True)
        with lesson_writer(self.models, self.folder / "writer") as writer, serve(writer) as url:
            settings = writer_settings(url)
            with two_sites(self.program, settings, self.folder / "sites") as (a, b), partition(a, b):
                self._learn_from("none", a)
                if self.benchmark.has_second_round:
                    self._attempt_all(TRAINING, "folklore", Arm(node=a))
                    self._learn_from("folklore", a)
                lessons = current_lessons(a)
        if not lessons:
            raise SiteError(f"site A has learned nothing; read the prompts and answers in {self.folder / 'writer'}")
        save_lessons(self.folder, lessons)

    def evaluate(self, split: str, arm: str) -> None:
        if arm == "none":
            self._attempt_all(split, arm, Arm())
            return
        self.learn()
        if arm == "file":
            self._attempt_all(split, arm, Arm(notes=(self.folder / NOTES).read_text()))
            return
        with self._site_b(split) as node:
            self._attempt_all(split, arm, Arm(node=node))

    def _learn_from(self, arm: str, node: Node) -> None:
        for run in self.benchmark.record(node, read_attempts(self.folder / TRAINING / arm)):
            failed = await_jobs(node)
            logger.info("read %s: %d lessons, %d failed jobs", run, node.bank()["lessons"], failed)

    @contextmanager
    def _site_b(self, split: str) -> Iterator[Node]:
        """Each split starts from site B as the heal left it."""
        home = self.folder / "sites" / f"b-{split}"
        if not home.exists():
            shutil.copytree(self.folder / "sites/b", home)
        with Node(self.program, home).running() as node:
            yield node

    def _attempt_all(self, split: str, name: str, arm: Arm) -> None:
        results = self.folder / split / name
        batches = [unfinished(results, batch) for batch in self.benchmark.batches(split)]
        if not any(batches):
            return

        def attempt_batch(number: int, tasks: list[str]) -> None:
            with self.models(f"{split} {name} agent {number}") as agent:
                for task in tasks:
                    save_attempt(results, task, self.benchmark.attempt(task, {"agent": agent, **others}, arm))

        with ExitStack() as stack:
            roles = self.benchmark.other_roles
            others = {role: stack.enter_context(self.models(f"{split} {name} {role}")) for role in roles}
            side_by_side([partial(attempt_batch, number, tasks) for number, tasks in enumerate(batches, 1) if tasks])


def side_by_side(jobs: list[Callable[[], None]]) -> None:
    """Finish all jobs, and then raise the first error. Unlike a thread pool's, these threads do not outlast Ctrl-C."""
    errors: queue.Queue[Exception] = queue.Queue()

    def run(job: Callable[[], None]) -> None:
        try:
            job()
        except Exception as error:
            logger.exception("a batch has stopped")
            errors.put(error)

    threads = [threading.Thread(target=run, args=(job,), daemon=True) for job in jobs]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    if not errors.empty():
        raise errors.get()


def writer_settings(url: str) -> str:
    return f'[induction]\nprovider = "openai"\nurl = "{url}"\nmodel = "writer"\n'


def unfinished(folder: Path, tasks: list[str]) -> list[str]:
    return [task for task in tasks if not (folder / f"{task}.json").exists()]


def save_attempt(folder: Path, task: str, attempt: Attempt) -> None:
    write_whole(folder / f"{task}.json", json.dumps(asdict(attempt), indent=1))


def save_lessons(folder: Path, lessons: list[Json]) -> None:
    """The notes come last, because they mark the end of learning."""
    write_whole(folder / LESSONS, json.dumps(lessons, indent=1))
    write_whole(folder / NOTES, "\n".join(as_note(entry["lesson"]) for entry in lessons))


def write_whole(path: Path, text: str) -> None:
    """An interruption leaves no half of a file."""
    path.parent.mkdir(parents=True, exist_ok=True)
    draft = path.with_suffix(".draft")
    draft.write_text(text)
    draft.replace(path)


def read_attempts(folder: Path) -> dict[str, Attempt]:
    return {path.stem: Attempt(**json.loads(path.read_text())) for path in sorted(folder.glob("*.json"))}


def await_jobs(node: Node) -> int:
    """Returns the number of jobs that have failed for good."""
    while (jobs := node.memory.request("jobs"))["waiting"]:
        if jobs["error"]:
            raise SiteError(f"the model of {node.home} does not answer: {jobs['error']}")
        time.sleep(0.1)
    return int(jobs["failed"])


def current_lessons(node: Node) -> list[Json]:
    """Those that were not replaced, the oldest first. Held lessons are among them."""
    entries: list[Json] = []
    while page := node.cli("list", "--bank", BANK, "--sort", "oldest", "--offset", str(len(entries)))["lessons"]:
        entries += page
    return [node.cli("show", entry["id"]) for entry in entries if not entry["replaced_by"]]


def as_note(lesson: Json) -> str:
    """A note's title is only the beginning of its text, and is not repeated."""
    if lesson["content"].startswith(lesson["title"].rstrip(".… ")):
        return f"- {lesson['content']}"
    return f"- {lesson['title']}: {lesson['content']}"
