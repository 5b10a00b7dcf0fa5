"""The model server of one arm. A request's `model` chooses a recording, the writer or the agent of a round."""

import json
import logging
from contextlib import ExitStack
from pathlib import Path

from ..common.chat import Chat, Json
from ..common.jobs import write_whole
from ..common.terminal import SCRIPT, serve_terminal
from .program import FORWARDED, recording
from .seats import AttendedTerminal, open_seat, reserve_script
from .writers import WRITER_CALLS, ask_writer

logger = logging.getLogger(__package__)


class Upstream:
    """`source` is a model behind an API, or a folder for terminals."""

    def __init__(self, source: Chat | Path, folder: Path, cleanup: ExitStack) -> None:
        self._source = source
        self._folder = folder
        self._cleanup = cleanup
        self._open_seat = cleanup.enter_context(ExitStack())
        self._terminals: dict[str, Chat] = {}

    def __call__(self, request: Json) -> Json:
        messages = request["messages"]
        role, _, name = request["model"].partition("/")
        if role == "recorded":
            return recording(self._folder, name).messages[len(messages)]
        if role == "writer":
            writer = self._terminals[role] if isinstance(self._source, Path) else self._source
            return ask_writer(writer, request, self._folder / WRITER_CALLS)
        write_whole(self._folder / FORWARDED, json.dumps(messages))
        return self._agent(f"seat-{name}")(request)

    def await_writer(self) -> None:
        if isinstance(self._source, Path):
            script = reserve_script(self._source, self._folder / "writer")
            terminal = AttendedTerminal(script)
            self._cleanup.enter_context(serve_terminal(terminal, script, SCRIPT))
            self._announce("writer", terminal, script)
            terminal.await_model()

    def _agent(self, seat: str) -> Chat:
        if not isinstance(self._source, Path):
            return self._source
        if seat not in self._terminals:
            self._open_seat.close()
            script = reserve_script(self._source, self._folder / seat)
            self._announce(seat, self._open_seat.enter_context(open_seat(script)), script)
        return self._terminals[seat]

    def _announce(self, role: str, terminal: Chat, script: Path) -> None:
        self._terminals[role] = terminal
        logger.info("%s %s %s: give a fresh model `%s start`", *self._folder.parts[-2:], role, script)
