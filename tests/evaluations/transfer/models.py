"""Where the agents, the customers and the writer of lessons come from."""

import hashlib
import json
import logging
import secrets
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, ExitStack, contextmanager, nullcontext
from pathlib import Path

import httpx

from ..agent_benchmark.model import post_completion
from .chat import Chat, Json
from .terminal import terminal

logger = logging.getLogger(__package__)

Models = Callable[[str], AbstractContextManager[Chat]]
"""Given a label for the log, opens a model that has seen nothing yet."""

# A model at a terminal keeps all that it has read, so a fresh one takes over after this much.
WRITER_CHARS = 700_000


def api_models(client: httpx.Client, fields: Json) -> Models:
    def chat(request: Json) -> Json:
        merged = {key: value for key, value in {**request, **fields}.items() if value is not None}
        message: Json = post_completion(client, merged)["choices"][0]["message"]
        return message

    return lambda label: nullcontext(chat)


def terminal_models(folder: Path) -> Models:
    folder.mkdir(parents=True, exist_ok=True)

    @contextmanager
    def open_model(label: str) -> Iterator[Chat]:
        script = folder / secrets.token_hex(3)  # The name must not tell the arm.
        with terminal(script) as chat:
            logger.info("%s: give a fresh model `%s start`", label, script)
            yield chat

    return open_model


@contextmanager
def lesson_writer(models: Models, cache: Path) -> Iterator[Chat]:
    """The model that site A's daemon asks. Prompts and answers are kept, to resume and to trace a miss."""
    cache.mkdir(parents=True, exist_ok=True)
    model: Chat | None = None
    chars_read = 0

    def chat(request: Json) -> Json:
        nonlocal model, chars_read
        prompt = json.dumps(request["messages"])
        entry = cache / f"{hashlib.sha256(prompt.encode()).hexdigest()[:16]}.json"
        if entry.exists():
            return dict(json.loads(entry.read_text())[-1])
        is_new_conversation = all(message["role"] != "assistant" for message in request["messages"])
        if model is None or (chars_read > WRITER_CHARS and is_new_conversation):
            current.close()
            model = current.enter_context(models("writer"))
            chars_read = 0
        chars_read += len(prompt)
        reply = model(request)
        entry.write_text(json.dumps([*request["messages"], reply], indent=1))
        return reply

    with ExitStack() as current:
        yield chat
