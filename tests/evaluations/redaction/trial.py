"""Plays every task in every arm, with live models as the writers of lessons."""

import logging
import threading
from collections.abc import Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor, as_completed
from pathlib import Path

from ..common.models import Models
from ..common.writer import cached
from .play import Arm, Case, Result, Route, play
from .subjects import Task

logger = logging.getLogger(__package__)


def cases_of(subjects: Mapping[str, Sequence[Task]]) -> list[Case]:
    return [
        Case(subject, number, Route.PYTHON if number % 2 else Route.GATEWAY, task)
        for subject, tasks in subjects.items()
        for number, task in enumerate(tasks, 1)
    ]


def run_trial(cases: Sequence[Case], arms: Sequence[Arm], models: Models, cache: Path, together: int) -> list[Result]:
    stopping = threading.Event()

    def play_arms(case: Case) -> list[Result]:
        # One arm follows the other, so that a later one finds the answer to an equal prompt in the cache.
        with models(f"{case.subject} {case.number}") as writer:
            return [play(case, arm, cached(writer, cache), stopping) for arm in arms if not stopping.is_set()]

    with ThreadPoolExecutor(together) as pool:
        futures = [pool.submit(play_arms, case) for case in cases]
        try:
            for done, future in enumerate(as_completed(futures), 1):
                future.result()
                logger.info("%d of %d tasks are done", done, len(cases))
        finally:
            stopping.set()
    return [result for future in futures for result in future.result()]
