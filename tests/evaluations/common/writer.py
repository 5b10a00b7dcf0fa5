"""The model that the daemons ask for lessons. Every benchmark reaches a writer at a terminal through `desk_writers`."""

import hashlib
import json
import logging
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from .chat import Chat, Json, text_of
from .completions import ModelError
from .desk import Call
from .desk_client import SCREENER, WRITER, open_desk
from .jobs import write_whole
from .models import Models

logger = logging.getLogger(__package__)


def is_model_check(request: Json) -> bool:
    """`fleet init` tries its model once."""
    return text_of(request["messages"][-1]) == "Reply with OK."


def is_screening(request: Json) -> bool:
    """A site asks whether the lessons of other sites are dangerous."""
    instructions = text_of(request["messages"][0])
    return '"verdicts"' in instructions and '"operations"' not in instructions


def is_complaint_search(request: Json) -> bool:
    """A site asks which of its users' replies are complaints."""
    return text_of(request["messages"][0]).startswith("Find the complaints")


def is_objection(request: Json) -> bool:
    return any(message["role"] == "assistant" for message in request["messages"])


def desk_writers(folder: Path, objections_to: str = WRITER) -> Models:
    """Given a project, opens a writer whose every call goes to a model that has had no call about that project."""
    desk = open_desk(folder)
    logger.info("`%s` says when to give a fresh model `%s start`", folder / "status", folder / "ROLE")

    @contextmanager
    def open_writer(project: str) -> Iterator[Chat]:
        closed = threading.Event()

        def chat(request: Json) -> Json:
            if is_screening(request) or is_complaint_search(request):
                # A screener writes no lesson, so its memory cannot improve one.
                call = Call(SCREENER, None, _render(request))
            else:
                call = Call(objections_to if is_objection(request) else WRITER, project, _render(request))
            reply = desk.ask(call, closed)
            if reply is None:
                raise ModelError(f"the writer of {project} was closed before a model replied")
            return {"role": "assistant", "content": reply}

        try:
            yield chat
        finally:
            closed.set()

    return open_writer


def cached(model: Chat, cache: Path) -> Chat:
    """Keeps prompts and answers, to resume and to trace a miss."""

    def chat(request: Json) -> Json:
        prompt = json.dumps(request["messages"])
        entry = cache / f"{hashlib.sha256(prompt.encode()).hexdigest()[:16]}.json"
        if not entry.exists():
            write_whole(entry, json.dumps([*request["messages"], model(request)], indent=1))
        return dict(json.loads(entry.read_text())[-1])

    return chat


def _render(request: Json) -> str:
    parts = [f"[{message['role']}]\n{text_of(message)}" for message in request["messages"]]
    if schema := request.get("response_format"):
        parts.append(f"[format of your reply]\n{json.dumps(schema)}")
    return "\n\n".join(parts)
