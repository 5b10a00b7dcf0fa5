"""Plays the arms. Each attempt is saved when it ends, in OUTPUT/HALF/ARM/attempts."""

import logging
import threading
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import AbstractContextManager, contextmanager, nullcontext
from dataclasses import dataclass
from functools import partial
from pathlib import Path

from ..agent_benchmark.model import ModelError
from ..transfer.chat import Chat, Json
from ..transfer.locks import lock_any
from ..transfer.terminal import SCRIPT, Terminal, serve_terminal
from .agent import Attempt, attempt_task
from .dataset import Company, Split, Task
from .seats import AttendedTerminal, open_seat, reserve_script
from .workspace import company_server

logger = logging.getLogger(__package__)

TRAINING = "training"
NO_MEMORY = ("none-1", "none-2")
SKILLS = ("skills", "skills-whole")

Play = Callable[[Task], Attempt]
Player = Callable[[Chat], AbstractContextManager[Play]]
"""Sets an arm up for the model of one round."""


@dataclass(frozen=True)
class Half:
    folder: Path
    companies: list[Company]

    def rounds(self, split: Split) -> list[tuple[Task, ...]]:
        """A round has one task of each company, so its agent learns nothing about a company from its context."""
        return list(zip(*(company.tasks(split) for company in self.companies), strict=True))

    def attempt_file(self, arm: str, task: Task) -> Path:
        return self.folder / arm / "attempts" / f"{task.name}.json"

    def check(self) -> None:
        """Checks once that each server starts and that each right answer scores 1."""
        marker = self.folder / "checked"
        with lock_any([self.folder / "lock"]):
            if marker.exists():
                return
            for company in self.companies:
                with company_server(company):
                    for task in company.tasks("train") + company.tasks("test"):
                        task.check_grader()
            marker.touch()


class Staff:
    """Supplies the models, from an API or from a folder of terminals, and stops them at an interruption."""

    def __init__(self, source: Chat | Path) -> None:
        self._source = source
        self._terminals: list[Terminal] = []
        self._stopped = threading.Event()

    @contextmanager
    def agent(self, record: Path) -> Iterator[Chat]:
        if not isinstance(self._source, Path):
            yield partial(self._ask, self._source)
            return
        script = reserve_script(self._source, record)
        with open_seat(script) as seat:
            self._announce(seat, script, record)
            seat.await_model()
            self.check_running()
            yield partial(self._ask, seat)

    @contextmanager
    def writer(self, record: Path) -> Iterator[Chat]:
        if not isinstance(self._source, Path):
            yield partial(self._ask, self._source)
            return
        script = reserve_script(self._source, record)
        terminal = AttendedTerminal(script)
        with serve_terminal(terminal, script, SCRIPT):
            self._announce(terminal, script, record)
            yield terminal

    def together(self, jobs: Sequence[Callable[[], None]]) -> None:
        """Runs each job in a thread. A failure is logged at once, and raised when the other jobs have ended."""
        with ThreadPoolExecutor(len(jobs) or 1) as pool:
            try:
                futures = [pool.submit(self._log_failure, job) for job in jobs]
                errors = [error for future in futures if (error := future.exception())]
            except KeyboardInterrupt:
                self._stopped.set()
                for terminal in self._terminals:
                    terminal.close()
                raise
        if errors:
            raise errors[0]

    def check_running(self) -> None:
        if self._stopped.is_set():
            raise ModelError("interrupted")

    def _ask(self, model: Chat, request: Json) -> Json:
        self.check_running()
        return model(request)

    def _announce(self, terminal: Terminal, script: Path, record: Path) -> None:
        self._terminals.append(terminal)
        self.check_running()
        logger.info("%s: give a fresh model `%s start`", " ".join(record.parts[-3:]), script)

    def _log_failure(self, job: Callable[[], None]) -> None:
        try:
            job()
        except Exception as error:
            if not self._stopped.is_set():
                logger.error("failed: %r", error)
            raise


def play_rounds(half: Half, arm: str, staff: Staff, player: Player) -> None:
    def play_round(number: int, tasks: Sequence[Task]) -> None:
        remaining = [task for task in tasks if not half.attempt_file(arm, task).exists()]
        if not remaining:
            return
        with staff.agent(half.folder / arm / f"seat-{number}") as model, player(model) as play:
            for task in remaining:
                play(task).save(half.attempt_file(arm, task))

    (half.folder / arm / "attempts").mkdir(parents=True, exist_ok=True)
    rounds = half.rounds("train" if arm == TRAINING else "test")
    staff.together([partial(play_round, number, tasks) for number, tasks in enumerate(rounds, 1)])


def run_baseline(half: Half, arm: str, staff: Staff) -> None:
    """Plays the training attempts, or an arm without Folklore."""

    def play(model: Chat, task: Task) -> Attempt:
        skill = task.company.skill(whole=arm == "skills-whole") if arm in SKILLS else ""
        return attempt_task(task, model, skill)

    with lock_any([half.folder / arm / "lock"]):
        play_rounds(half, arm, staff, lambda model: nullcontext(partial(play, model)))
