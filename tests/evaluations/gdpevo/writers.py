"""Shares site A's calls for lessons between several models, and keeps each conversation."""

import hashlib
import json
import threading
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from ..star.training import MODEL_CHECK
from ..transfer.chat import Chat, Json, text_of
from ..transfer.driver import write_whole
from .agent import json_object_in
from .seats import AttendedTerminal


class Writers:
    def __init__(self, models: list[Chat], folder: Path) -> None:
        self._folder = folder
        self._idle: list[Chat] = []
        self._owners: dict[str, Chat] = {}
        self._released = threading.Condition()
        folder.mkdir(parents=True, exist_ok=True)
        for model in models:
            threading.Thread(target=self._offer, args=[model], daemon=True).start()

    def await_first(self) -> None:
        with self._released:
            self._released.wait_for(lambda: self._idle)

    def __call__(self, request: Json) -> Json:
        messages = request["messages"]
        if text_of(messages[-1]) == MODEL_CHECK:
            return {"role": "assistant", "content": "OK"}
        prompt = next(text_of(message) for message in messages if message["role"] == "user")
        conversation = hashlib.sha256(prompt.encode()).hexdigest()[:12]
        with self._model_for(conversation) as model:
            reply = model(request)
        messages = [*messages, reply]
        write_whole(self._folder / f"{conversation}.json", json.dumps(messages))
        readable = "\n\n".join(f"[{message['role']}]\n{text_of(message)}" for message in messages)
        write_whole(self._folder / f"{conversation}.txt", readable)
        return reply

    @contextmanager
    def _model_for(self, conversation: str) -> Iterator[Chat]:
        """A second call goes to the model that answered the first, because a terminal shows only what is new."""
        with self._released:
            self._released.wait_for(lambda: self._idle)
            model = self._owners.setdefault(conversation, self._idle[0])
            self._released.wait_for(lambda: model in self._idle)
            self._idle.remove(model)
        try:
            yield model
        finally:
            self._offer(model)

    def _offer(self, model: Chat) -> None:
        """A terminal gets no call until its model has arrived."""
        if isinstance(model, AttendedTerminal):
            model.await_model()
        with self._released:
            self._idle.append(model)
            self._released.notify_all()


def count_calls(folder: Path) -> dict[str, int]:
    """A draft that a second call rewrites counts once."""
    counts = {"drafts": 0, "calls": 0, "second_calls": 0}
    for path in folder.glob("*.json"):
        replies = [text_of(message) for message in json.loads(path.read_text()) if message["role"] == "assistant"]
        counts["drafts"] += max(map(_count_drafts, replies))
        counts["calls"] += len(replies)
        counts["second_calls"] += len(replies) - 1
    return counts


def _count_drafts(reply: str) -> int:
    with suppress(ValueError):
        match json.loads(json_object_in(reply), strict=False):
            case {"operations": [*operations]}:
                return sum(isinstance(item, dict) and item.get("action") != "confirm" for item in operations)
            case {"lessons": [*lessons]}:
                return len(lessons)
    return 0
