"""Live models in place of the scripts: behind an OpenAI-compatible API, or at a terminal."""

import json
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from tests.evaluations.common.chat import Chat
from tests.evaluations.common.command import model_client
from tests.evaluations.common.models import Models, api_models
from tests.evaluations.common.terminal import SCRIPT, serve_terminal
from tests.evaluations.common.writer import desk_writers
from tests.evaluations.gdpevo.seats import AttendedTerminal

from ..frameworks.server import Json, Reply
from .scripts import structured, text_in

WRITER = "writer"


def as_text_chat(request: Json) -> Json:
    """Drops screenshots, and turns Anthropic's forced tool into a response format, so that any chat model will do."""
    messages = [{"role": message["role"], "content": text_in(message["content"])} for message in request["messages"]]
    if system := request.get("system"):
        messages.insert(0, {"role": "system", "content": text_in(system)})
    response_format = request.get("response_format")
    if tools := request.get("tools"):
        schema = {"name": tools[0]["name"], "schema": tools[0]["input_schema"]}
        response_format = {"type": "json_schema", "json_schema": schema}
    return {"messages": messages, "response_format": response_format}


def ask(model: Chat, request: Json) -> Reply:
    text = text_in(model(as_text_chat(request)).get("content"))
    # The agent itself complains of a reply that should have been JSON.
    with suppress(ValueError):
        return structured(request, json.loads(text))
    return Reply(text)


def api(url: str, name: str) -> Models:
    """Tries one call, because the agents would retry a wrong URL or key for minutes."""
    models = api_models(model_client(url), {"model": name})
    with models("probe") as model:
        model({"messages": [{"role": "user", "content": "Say OK."}]})
    return models


def terminals(folder: Path) -> Models:
    """Each role has a script of its own, so that site B's model need not have seen site A's runs."""
    folder.mkdir(parents=True, exist_ok=True)

    @contextmanager
    def open_model(role: str) -> Iterator[Chat]:
        if role == WRITER:
            print(f"`{folder / 'status'}` says when to give a fresh model `{folder / WRITER} start`", flush=True)
            with desk_writers(folder)("shop") as writer:
                yield writer
            return
        script = folder / role
        terminal = AttendedTerminal(script)
        with serve_terminal(terminal, script, SCRIPT):
            print(f"Give a fresh model `{script} start`", flush=True)
            terminal.await_model()
            yield terminal

    return open_model
