"""Keeps and counts the calls that one fleet makes to its writer."""

import json
import time
from pathlib import Path

from .chat import Chat, Json, text_of
from .jobs import write_whole
from .report import CHARS_PER_TOKEN
from .writer import is_model_check, is_objection, is_screening


class RecordedWriter:
    def __init__(self, model: Chat, folder: Path) -> None:
        self._model = model
        self._folder = folder
        self._pending: list[Json] = []

    def __call__(self, request: Json) -> Json:
        if is_model_check(request):
            return {"role": "assistant", "content": "OK"}
        self._pending.append(request)
        try:
            reply = self._model(request)
            write_whole(self._folder / f"{time.time_ns()}.json", json.dumps({**request, "reply": reply}, indent=1))
        finally:
            self._pending.remove(request)
        return reply

    def is_idle(self) -> bool:
        return not self._pending

    def counts(self) -> dict[str, int]:
        calls = [json.loads(path.read_text()) for path in self._folder.glob("*.json")]
        writing = [call for call in calls if not is_screening(call)]
        chars = sum(len(text_of(message)) for call in writing for message in call["messages"])
        return {
            "calls": len(writing),
            "second_calls": sum(map(is_objection, writing)),
            "tokens_read": chars // CHARS_PER_TOKEN,
            "screenings": len(calls) - len(writing),
        }
