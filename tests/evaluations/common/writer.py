"""The model that the daemons ask for lessons. Prompts and answers are kept, to resume and to trace a miss."""

import hashlib
import json
import threading
from collections.abc import Iterator
from concurrent.futures import Future
from contextlib import ExitStack, contextmanager
from pathlib import Path

from .chat import Chat, GroupChat, Json, ask_together
from .models import Models

# A model at a terminal keeps all that it has read, so a fresh one takes over after this much.
WRITER_CHARS = 700_000
# How long a request waits for those of the other sites. A turn at a terminal takes far longer.
GATHER_S = 1.5


class Writer:
    """One model serves all sites. At a terminal, it answers their requests in one turn."""

    def __init__(self, models: Models, cache: Path, label: str, sites: int, max_chars: int) -> None:
        self._models = models
        self._cache = cache
        self._label = label
        self._sites = sites
        self._max_chars = max_chars
        self._model: Chat | None = None
        self._open_model = ExitStack()
        self._chars_read = 0
        self._one_turn = threading.Lock()
        self._arrived = threading.Condition()
        self._waiting: list[tuple[Json, Future[Json]]] = []

    def __call__(self, request: Json) -> Json:
        prompt = json.dumps(request["messages"])
        entry = self._cache / f"{hashlib.sha256(prompt.encode()).hexdigest()[:16]}.json"
        if entry.exists():
            return dict(json.loads(entry.read_text())[-1])
        reply: Future[Json] = Future()
        with self._arrived:
            self._waiting.append((request, reply))
            self._arrived.notify_all()
        with self._one_turn:
            if not reply.done():
                self._answer_waiting()
        entry.write_text(json.dumps([*request["messages"], reply.result()], indent=1))
        return reply.result()

    def close(self) -> None:
        self._open_model.close()

    def _answer_waiting(self) -> None:
        with self._arrived:
            if isinstance(self._model, GroupChat):
                self._arrived.wait_for(lambda: len(self._waiting) >= self._sites, GATHER_S)
            waiting = self._waiting
            self._waiting = []
        try:
            replies = self._ask([request for request, _ in waiting])
        except Exception as error:
            for _, future in waiting:
                future.set_exception(error)
            return
        for (_, future), reply in zip(waiting, replies, strict=True):
            future.set_result(reply)

    def _ask(self, requests: list[Json]) -> list[Json]:
        messages = [message for request in requests for message in request["messages"]]
        are_new_conversations = all(message["role"] != "assistant" for message in messages)
        if self._model is None or (self._chars_read > self._max_chars and are_new_conversations):
            self._open_model.close()
            self._model = self._open_model.enter_context(self._models(self._label))
            self._chars_read = 0
        self._chars_read += len(json.dumps(messages))
        return ask_together(self._model, requests)


@contextmanager
def lesson_writer(
    models: Models, cache: Path, label: str = "writer", sites: int = 1, max_chars: int = WRITER_CHARS
) -> Iterator[Chat]:
    """The model is opened at the first request that `cache` cannot answer."""
    cache.mkdir(parents=True, exist_ok=True)
    writer = Writer(models, cache, label, sites, max_chars)
    try:
        yield writer
    finally:
        writer.close()
