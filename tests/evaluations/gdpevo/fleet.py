"""Site A learns from the recorded training attempts while it is cut off. Site B then serves the test tasks."""

import json
import logging
import shutil
import tempfile
import threading
import time
import uuid
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from functools import partial
from itertools import chain
from pathlib import Path

from ..agent_benchmark.sites import BANK, Node, SiteError, partition
from ..star.replay import RERANK, WAIT_MS, RecordedModel, await_reranker
from ..transfer.chat import Chat, serve
from ..transfer.driver import write_whole
from ..transfer.gateway import Gateway, open_gateway
from ..transfer.locks import lock_any
from ..transfer.trials.sites import settle
from .agent import Attempt, attempt_task, request_for
from .dataset import Company, Task
from .experiment import TRAINING, Half, Play, Staff, play_rounds, run_baseline
from .lessons import LEARNING, WRITER_CALLS, archive_lessons, survey_lessons
from .writers import Writers

logger = logging.getLogger(__package__)

INIT_OPTIONS = {"folklore": [], "no-customer-data": ["--customer-data", "no"]}
GATEWAY_OPTIONS = ("--wait-ms", str(WAIT_MS))
PASS_MARK = 0.999
WRITER_TIMEOUT_S = 3_600
POLL_S = 0.5
SETUP = "setup.json"


@dataclass(frozen=True)
class FleetArm:
    name: str
    program: str
    learned_by: str
    """The arm whose sites it uses. An arm that learns by itself names itself."""
    init_options: Sequence[str] = ()
    variables_at_b: Sequence[str] = ()
    writers: int = 1


def run_fleet_arm(half: Half, arm: FleetArm, staff: Staff) -> None:
    folder = half.folder / arm.name
    learned = half.folder / arm.learned_by
    with lock_any([folder / "lock"]):
        if not (learned / LEARNING).exists():
            if arm.learned_by != arm.name:
                raise SiteError(f"{learned} has not finished learning; run that arm first")
            run_baseline(half, TRAINING, staff)
            _learn(half, arm, staff)
        _record_setup(folder, arm)
        play_rounds(half, arm.name, staff, partial(_copy_of_b, learned / "b", arm))


def _record_setup(folder: Path, arm: FleetArm) -> None:
    setup = {"program": arm.program, "learned_by": arm.learned_by, "variables_at_b": list(arm.variables_at_b)}
    path = folder / SETUP
    if any(folder.glob("attempts/*.json")) and json.loads(path.read_text()) != setup:
        raise SiteError(f"this arm began with the options in {path}; repeat them, or choose another --name")
    path.write_text(json.dumps(setup))


def _learn(half: Half, arm: FleetArm, staff: Staff) -> None:
    folder = half.folder / arm.name
    trained = folder / "trained"
    with ExitStack() as cleanup:
        models = [cleanup.enter_context(staff.writer(folder / f"writer-{n + 1}")) for n in range(arm.writers)]
        writers = Writers(models, folder / WRITER_CALLS)
        if not trained.exists():
            writers.await_first()
        staff.check_running()
        url = cleanup.enter_context(serve(writers))
        a = cleanup.enter_context(_site(arm.program, folder / "a", _writer_variables(url, arm.writers)))
        b = cleanup.enter_context(_site(arm.program, folder / "b", []))
        init = ["fleet", "init", "--name", BANK, "--model", "writer", "--model-url", url, *arm.init_options]
        id_of_a = folder / "id-of-a"
        if id_of_a.exists():
            # A resumed command must not let the sites meet before the link is cut again.
            b.cli("up", "--detach")
            b.memory.request("block", {"peer": id_of_a.read_text(), "blocked": not trained.exists()})
            a.cli(*init)
        else:
            b.cli("fleet", "join", a.cli(*init)["ticket"])
            b.cli("sync", "--wait")
            id_of_a.write_text(a.memory.request("status")["node"])
        if not trained.exists():
            with partition(a, b):
                Trainer(half, folder, a, staff).train()
                # Once the link is healed, a resumed command must not expect an empty site B.
                if not b.bank()["lessons"]:
                    trained.touch()
        settle(a, b)
        await_reranker(b)
        counts = survey_lessons(folder, a, b)
    # This file tells other commands that site B has stopped and may be copied.
    write_whole(folder / LEARNING, json.dumps(counts))


def _writer_variables(url: str, writers: int) -> list[str]:
    """Tuning is refused without a model, so this repeats the one that `fleet init` is about to save."""
    model = {"PROVIDER": "openai", "MODEL": "writer", "URL": url}
    tuning = {"TIMEOUT_S": WRITER_TIMEOUT_S, "CONCURRENCY": writers}
    return [f"FOLKLORE_INDUCTION_{key}={value}" for key, value in (model | tuning).items()]


class Trainer:
    """Replays all attempts, and then grades each company's in order, waiting for the writer after each.

    A replay after the first grade would get lessons that its agent never saw, and its outcome would count for them.
    """

    def __init__(self, half: Half, folder: Path, site: Node, staff: Staff) -> None:
        self._half = half
        self._folder = folder
        self._runs = folder / "runs"
        self._site = site
        self._staff = staff
        self._model = RecordedModel()
        self._one_at_a_time = threading.Lock()

    def train(self) -> None:
        self._await_jobs(self._open_jobs())
        options = [*GATEWAY_OPTIONS, "--idle-seconds", str(WRITER_TIMEOUT_S)]
        with open_gateway(self._site, self._model, options) as gateway:
            for task in chain.from_iterable(self._half.rounds("train")):
                self._staff.check_running()
                record = self._runs / f"{task.name}.run"
                if not record.exists():
                    write_whole(record, self._replay(gateway, task))
            self._staff.together([partial(self._grade_company, gateway, company) for company in self._half.companies])
        self._await_jobs(self._open_jobs())

    def _grade_company(self, gateway: Gateway, company: Company) -> None:
        """Repeating a grade after an interruption changes nothing."""
        for task in company.tasks("train"):
            explanation = self._runs / f"{task.name}.json"
            if explanation.exists():
                continue
            run = explanation.with_suffix(".run").read_text()
            score = Attempt.read(self._half.attempt_file(TRAINING, task)).score
            with self._one_at_a_time:
                self._staff.check_running()
                earlier = self._open_jobs()
                gateway.set_project(company.name)
                gateway.grade(run, {"score": score, "pass_mark": PASS_MARK, "expected": task.right_answer()})
                jobs = self._open_jobs() - earlier
            self._await_jobs(jobs)
            with self._one_at_a_time:
                archive_lessons(self._folder, self._site)
            write_whole(explanation, json.dumps(self._site.cli("why", run), indent=1))
            logger.info("%s: site A is done with %s", self._folder.name, task.name)

    def _replay(self, gateway: Gateway, task: Task) -> str:
        """Returns the run's name."""
        attempt = Attempt.read(self._half.attempt_file(TRAINING, task))
        run = _run_name(task)
        gateway.set_project(task.company.name)
        for index, message in enumerate(attempt.messages):
            if message["role"] == "assistant":
                self._model.reply = message
                gateway.chat(run, request_for(attempt.messages[:index]))
        return run

    def _open_jobs(self) -> set[str]:
        queue = self._site.memory.request("jobs")
        if queue["waiting"] and queue["error"]:
            raise SiteError(f"the writer does not answer: {queue['error']}; repeat the command to resume")
        return {job["id"] for job in queue["jobs"] if job["state"] in ("waiting", "running")}

    def _await_jobs(self, jobs: set[str]) -> None:
        while jobs & self._open_jobs():
            self._staff.check_running()
            time.sleep(POLL_S)


@contextmanager
def _copy_of_b(home: Path, arm: FleetArm, model: Chat) -> Iterator[Play]:
    """Each round has its own copy, so that site B cannot learn from one of a company's test tasks for another."""
    with tempfile.TemporaryDirectory() as directory:
        copy = Path(directory, "b")
        shutil.copytree(home, copy)
        with _site(arm.program, copy, ["FOLKLORE_NETWORK_LISTEN=127.0.0.1:0", *arm.variables_at_b]) as site:
            site.cli("up", "--detach")
            if f"{RERANK}=false" not in arm.variables_at_b:
                await_reranker(site)
            with open_gateway(site, model, GATEWAY_OPTIONS) as gateway:
                yield partial(_attempt_through, gateway)


def _attempt_through(gateway: Gateway, task: Task) -> Attempt:
    gateway.set_project(task.company.name)
    attempt = attempt_task(task, partial(gateway.chat, _run_name(task)))
    attempt.added = gateway.added
    return attempt


def _run_name(task: Task) -> str:
    """An interrupted run must not be continued by its repetition."""
    return f"{task.name}-{uuid.uuid4().hex[:6]}"


@contextmanager
def _site(program: str, home: Path, variables: Sequence[str]) -> Iterator[Node]:
    """Stops the daemon afterwards, and first if a killed command has left it running."""
    node = Node(program, home)
    node.command = ["env", *variables, *node.command]
    if home.exists():
        node.cli("down")
    try:
        with node.memory:
            yield node
    finally:
        node.cli("down")
