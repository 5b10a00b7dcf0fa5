"""Terminals for agents. A seat's name and text do not tell its arm, and it never shows a grade."""

import json
import secrets
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path

from ..common.chat import Json, text_of
from ..common.terminal import Terminal, parse_reply, serve_terminal

USAGE = """\
You are the assistant in a series of independent tasks. Run one command at a time:

  {script} python <<'EOF' ... EOF    calls the python tool with the code on stdin
  {script} answer <<'EOF' ... EOF    gives the JSON on stdin as your final reply, and prints the next task
  {script} more                      prints the rest of a long text
  {script} start                     prints the current task again
"""
SCRIPT = """\
#!/bin/sh
{{ case "$1" in python | answer) printf '%s\\0' "$1" -; cat ;; *) printf '%s\\0' "$1" ;; esac; }} |
    curl --silent --show-error --noproxy '*' --unix-socket {socket} --data-binary @- http://localhost/
"""


class AttendedTerminal(Terminal):
    """A terminal that knows whether its model has arrived."""

    def __init__(self, script: Path) -> None:
        super().__init__(script)
        self.is_taken = False

    def await_model(self) -> None:
        """A run or a call that began before its model came could time out."""
        with self._changed:
            self._changed.wait_for(lambda: self.is_taken or self._closed)

    def command(self, arguments: list[str]) -> str:
        with self._changed:
            self.is_taken = True
            self._changed.notify_all()
            return self._respond(arguments)

    def _respond(self, arguments: list[str]) -> str:
        return super().command(arguments)


class Seat(AttendedTerminal):
    def __init__(self, script: Path) -> None:
        super().__init__(script)
        self._request: Json = {"messages": []}

    def _respond(self, arguments: list[str]) -> str:
        if arguments != ["start"]:
            return super()._respond(arguments)
        if self._awaits_reply:
            self._unread = _render_whole(self._request)
        return f"{USAGE.format(script=self._script)}\n{self._next_page()}"

    def _parse(self, arguments: list[str]) -> list[Json]:
        match arguments:
            case ["python", code] if code.strip():
                return [parse_reply(["call", "python", json.dumps({"code": code})])]
            case ["answer", text] if isinstance(json.loads(text), dict):
                return [parse_reply(["say", text])]
        raise ValueError("expected `python` with code on stdin, `answer` with a JSON object on stdin, or `more`")

    def _show(self, requests: Sequence[Json]) -> None:
        (request,) = requests
        if any(message["role"] == "assistant" for message in request["messages"]):
            self._unread = _render_changes(self._request["messages"], request["messages"])
        else:
            self._unread = _render_whole(request)
        self._request = request


def _render_whole(request: Json) -> str:
    tools = [f"[tool {tool['function']['name']}]\n{tool['function']['description']}" for tool in request["tools"]]
    return "\n\n".join(["===== Task =====", *tools, *map(_render, request["messages"])])


def _render_changes(shown: list[Json], messages: list[Json]) -> str:
    parts = []
    for before, now in zip(shown, messages, strict=False):
        if text_of(now) != text_of(before):
            parts.append(f"[an earlier {now['role']} message now reads]\n{text_of(now)}")
    parts.extend(_render(message) for message in messages[len(shown) :] if message["role"] != "assistant")
    return "\n\n".join(parts)


def _render(message: Json) -> str:
    calls = [call["function"]["arguments"] for call in message.get("tool_calls") or []]
    return "\n".join([f"[{message['role']}]", *calls, text_of(message)])


def reserve_script(folder: Path) -> Path:
    """A free number in `folder`."""
    folder.mkdir(parents=True, exist_ok=True)
    while True:
        script = folder / str(1000 + secrets.randbelow(9000))
        with suppress(FileExistsError):
            script.touch(exist_ok=False)
            return script


@contextmanager
def open_seat(script: Path) -> Iterator[Seat]:
    seat = Seat(script)
    with serve_terminal(seat, script, SCRIPT):
        yield seat
