"""Plays every task in every arm, with live models as the writers of lessons."""

import logging
import threading
from collections.abc import Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor, as_completed
from contextlib import contextmanager
from pathlib import Path

from ..common.chat import Chat, GroupChat, Json
from ..common.models import Models
from ..common.writer import lesson_writer
from .play import Arm, Case, Result, Route, is_objection, play
from .subjects import Task

logger = logging.getLogger(__package__)


class WholeConversations:
    """Has a terminal show all of a conversation. It would show only the end, to a model that has not seen the start."""

    def __init__(self, terminal: GroupChat) -> None:
        self._terminal = terminal

    def __call__(self, request: Json) -> Json:
        return self.reply_to_each([request])[0]

    def reply_to_each(self, requests: Sequence[Json]) -> list[Json]:
        def relabel(message: Json) -> Json:
            return {**message, "role": "your earlier reply"} if message["role"] == "assistant" else message

        whole = [{**request, "messages": [relabel(message) for message in request["messages"]]} for request in requests]
        return self._terminal.reply_to_each(whole)


@contextmanager
def writers(models: Models, cache: Path, together: int) -> Iterator[Chat]:
    """A second model answers the objections, because a model that remembers them would learn to avoid words."""

    @contextmanager
    def open_reviser(label: str) -> Iterator[Chat]:
        with models(label) as model:
            yield WholeConversations(model) if isinstance(model, GroupChat) else model

    with (
        lesson_writer(models, cache, "first answers", together) as author,
        lesson_writer(open_reviser, cache, "second answers", together) as reviser,
    ):
        yield lambda request: reviser(request) if is_objection(request) else author(request)


def cases_of(subjects: Mapping[str, Sequence[Task]]) -> list[Case]:
    return [
        Case(subject, number, Route.PYTHON if number % 2 else Route.GATEWAY, task)
        for subject, tasks in subjects.items()
        for number, task in enumerate(tasks, 1)
    ]


def run_trial(cases: Sequence[Case], arms: Sequence[Arm], models: Models, cache: Path, together: int) -> list[Result]:
    stopping = threading.Event()

    def play_arms(case: Case, writer: Chat) -> list[Result]:
        # One arm follows the other, so that a later one finds the answer to an equal prompt in the cache.
        return [play(case, arm, writer, stopping) for arm in arms if not stopping.is_set()]

    with writers(models, cache, together) as writer, ThreadPoolExecutor(together) as pool:
        futures = [pool.submit(play_arms, case, writer) for case in cases]
        try:
            for done, future in enumerate(as_completed(futures), 1):
                future.result()
                logger.info("%d of %d tasks are done", done, len(cases))
        finally:
            stopping.set()
    return [result for future in futures for result in future.result()]
