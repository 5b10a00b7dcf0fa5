"""Where the agents and the writer of lessons come from."""

import argparse
import logging
import secrets
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager, nullcontext
from pathlib import Path

import httpx

from . import command
from .chat import Chat, Json
from .completions import post_completion
from .locks import lock_any
from .terminal import terminal

logger = logging.getLogger(__package__)

Models = Callable[[str], AbstractContextManager[Chat]]
"""Given a label for the log, opens a model that has seen nothing yet."""


def api_models(client: httpx.Client, fields: Json) -> Models:
    def chat(request: Json) -> Json:
        merged = {key: value for key, value in {**request, **fields}.items() if value is not None}
        message: Json = post_completion(client, merged)["choices"][0]["message"]
        return message

    return lambda label: nullcontext(chat)


def terminal_models(folder: Path, max_open: int | None = None) -> Models:
    """`max_open` limits the open scripts of all commands that use this folder and have a limit."""
    folder.mkdir(parents=True, exist_ok=True)
    # A command with a high limit leaves the low slots to the commands that can use no others.
    slots = [folder / f"slot-{number}.lock" for number in range(max_open or 0, 0, -1)]

    @contextmanager
    def open_model(label: str) -> Iterator[Chat]:
        script = folder / secrets.token_hex(3)  # The name must not tell the arm.
        with lock_any(slots) if slots else nullcontext(), terminal(script) as chat:
            logger.info("%s: give a fresh model `%s start`", label, script)
            yield chat

    return open_model


def add_model_arguments(parser: argparse.ArgumentParser) -> None:
    model = parser.add_mutually_exclusive_group(required=True)
    model.add_argument("--url", help="an OpenAI-compatible API, whose key is FOLKLORE_LLM_KEY")
    model.add_argument("--terminals", type=Path, metavar="DIR", help="write scripts there for models with a shell")
    parser.add_argument("--model", help="the model's name at --url")
    parser.add_argument("--max-terminals", type=command.positive, metavar="N", help="the most open scripts in DIR")


def choose_models(arguments: argparse.Namespace) -> Models:
    if arguments.terminals:
        return terminal_models(arguments.terminals.resolve(), arguments.max_terminals)
    return api_models(command.model_client(arguments.url), {"model": arguments.model, **arguments.request})
