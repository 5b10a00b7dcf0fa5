"""A stand-in client for a model that has a shell but no API: it reads and answers requests by running a script."""

import json
import shlex
import threading
import uuid
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from http.server import BaseHTTPRequestHandler
from pathlib import Path
from socketserver import ThreadingUnixStreamServer
from typing import Any

from .chat import Chat, Json, text_of
from .completions import ModelError
from .jobs import write_script

PAGE_CHARS = 27_000
WAIT_S = 500
FINISHED = "All conversations are over. Thank you."
USAGE = """\
You are the assistant in a series of independent conversations. This program shows them and takes your replies.

  {script} say 'TEXT'
      replies with a message, and prints what comes next
  {script} call TOOL 'JSON' [TOOL 'JSON' ...]
      replies with calls of the conversation's tools, and prints their results
  {script} call-text TOOL PARAMETER - <<'EOF'
  TEXT
  EOF
      replies with one call whose only argument is that text, which needs no quoting or escaping
  {script} more
      prints the rest of a long text, or goes on waiting

A last argument of `-` is read from stdin. Read each text in full, and write each reply yourself.
A reply goes to the conversation that was shown last. Go on until the program says that all conversations are over.
"""
GROUP_USAGE = """\
===== Your turn in conversations {numbers} =====
Treat each conversation as if it were your only one. Reply to all of them with one command, in which each
conversation's number is followed by say 'TEXT' or by one call TOOL 'JSON':

  {script} each {first} say 'TEXT' {second} say 'TEXT' ..."""
SCRIPT = """\
#!/bin/sh
{{ printf '%s\\0' "$@"; for last; do :; done; [ "$last" != - ] || cat; }} |
    curl --silent --show-error --noproxy '*' --unix-socket {socket} --data-binary @- http://localhost/
"""


def parse_reply(arguments: list[str]) -> Json:
    match arguments:
        case ["say", text] if text.strip():
            return {"role": "assistant", "content": text.strip()}
        case ["call", *pairs] if pairs and len(pairs) % 2 == 0:
            calls = []
            for name, text in zip(pairs[::2], pairs[1::2], strict=True):
                function = {"name": name, "arguments": json.dumps(json.loads(text, strict=False))}
                calls.append({"id": f"call_{uuid.uuid4().hex[:12]}", "type": "function", "function": function})
            return {"role": "assistant", "content": None, "tool_calls": calls}
        case ["call-text", name, parameter, text] if text.strip():
            return parse_reply(["call", name, json.dumps({parameter: text.rstrip()})])
    raise ValueError("expected say 'TEXT', call TOOL 'JSON', call-text TOOL PARAMETER - or more")


def parse_replies(arguments: list[str], numbers: list[int]) -> list[Json]:
    """One reply for each of the conversations. Their numbers keep a skipped reply from shifting the others."""
    if arguments[:1] != ["each"] and len(numbers) == 1:
        return [parse_reply(arguments)]
    expected = f"expected each NUMBER say 'TEXT' ..., with one reply for each of {', '.join(map(str, numbers))}"
    if arguments[:1] != ["each"]:
        raise ValueError(expected)
    replies: dict[int, Json] = {}
    rest = arguments[1:]
    while rest:
        if not rest[0].isdecimal() or int(rest[0]) in replies:
            raise ValueError(expected)
        end = 4 if rest[1:2] == ["call"] else 3
        replies[int(rest[0])] = parse_reply(rest[1:end])
        rest = rest[end:]
    if set(replies) != set(numbers):
        raise ValueError(expected)
    return [replies[number] for number in numbers]


class Display:
    """Shows only the part of a request that the model has not read yet."""

    def __init__(self) -> None:
        self._conversations = 0
        self._first_shown: dict[str, int] = {}
        self._numbers: dict[str, int] = {}
        self._current = 0

    def render(self, request: Json, in_group: bool) -> tuple[int, str]:
        """Returns the conversation's number and the text."""
        messages = request["messages"]
        replies = [index for index, message in enumerate(messages) if message["role"] == "assistant"]
        parts = []
        if replies:
            # A customer has several conversations at once, which differ in their opening.
            number = self._numbers.get(json.dumps(messages[: replies[0]]), self._current)
            if number != self._current or in_group:
                parts.append(f"===== Back in conversation {number} =====")
                self._current = number
            messages = messages[replies[-1] + 1 :]
        else:
            self._conversations += 1
            self._current = self._conversations
            self._numbers[json.dumps(messages)] = self._current
            parts.append(f"===== Conversation {self._conversations} =====")
            if tools := request.get("tools"):
                parts.append("[tools]\n" + self._once("\n".join(json.dumps(tool["function"]) for tool in tools)))
            if schema := request.get("response_format"):
                parts.append("[format of your reply]\n" + self._once(json.dumps(schema)))
        for message in messages:
            text = text_of(message)
            if message["role"] == "system":
                text = self._once(text)
            parts.append(f"[{message['role']}]\n{text}")
        return self._current, "\n\n".join(parts)

    def _once(self, text: str) -> str:
        first = self._first_shown.setdefault(text, self._conversations)
        return text if first == self._conversations else f"(the same as in conversation {first})"


class Terminal:
    def __init__(self, script: Path) -> None:
        self._script = script
        self._display = Display()
        self._one_request = threading.Lock()
        self._changed = threading.Condition()
        self._unread = ""
        self._awaits_reply = False
        self._numbers: list[int] = []
        self._replies: list[Json] = []
        self._closed = False

    def __call__(self, request: Json) -> Json:
        return self.reply_to_each([request])[0]

    def reply_to_each(self, requests: Sequence[Json]) -> list[Json]:
        with self._one_request, self._changed:
            self._show(requests)
            self._awaits_reply = True
            self._changed.notify_all()
            self._changed.wait_for(lambda: not self._awaits_reply or self._closed)
            if self._awaits_reply:
                raise ModelError(f"{self._script} was closed before the model replied")
            return self._replies

    def command(self, arguments: list[str]) -> str:
        with self._changed:
            if arguments == ["start"]:
                return f"{USAGE.format(script=self._script)}\n{self._next_page()}"
            if arguments != ["more"]:
                if self._unread or not self._awaits_reply:
                    return f"Not sent: run `{self._script} more` first."
                try:
                    self._replies = self._parse(arguments)
                except ValueError as error:
                    return f"Not sent: {error}"
                self._awaits_reply = False
                self._changed.notify_all()
            return self._next_page()

    def close(self) -> None:
        with self._changed:
            self._closed = True
            self._changed.notify_all()

    def _parse(self, arguments: list[str]) -> list[Json]:
        return parse_replies(arguments, self._numbers)

    def _show(self, requests: Sequence[Json]) -> None:
        in_group = len(requests) > 1
        shown = [self._display.render(request, in_group) for request in requests]
        self._numbers = [number for number, _ in shown]
        parts = [text for _, text in shown]
        if in_group:
            first, second, *_ = self._numbers
            numbers = ", ".join(map(str, self._numbers))
            parts.append(GROUP_USAGE.format(script=self._script, numbers=numbers, first=first, second=second))
        self._unread = "\n\n".join(parts)

    def _next_page(self) -> str:
        if not self._changed.wait_for(lambda: self._awaits_reply or self._closed, WAIT_S):
            return f"Nothing yet: run `{self._script} more`."
        if self._closed:
            return FINISHED
        page = self._unread[:PAGE_CHARS]
        self._unread = self._unread[PAGE_CHARS:]
        if self._unread:
            return f"{page}\n[continued: run `{self._script} more`]"
        return page or "It is your turn to reply."


@contextmanager
def terminal(script: Path) -> Iterator[Chat]:
    """Write the script, and yield the model that runs it."""
    session = Terminal(script)
    with serve_terminal(session, script, SCRIPT):
        yield session


@contextmanager
def serve_terminal(session: Terminal, script: Path, template: str) -> Iterator[None]:
    """Write a script that passes its commands to the session."""

    class Handler(BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            body = self.rfile.read(int(self.headers["Content-Length"]))
            *arguments, stdin = body.decode(errors="replace").split("\0")
            if arguments[-1] == "-":
                arguments[-1] = stdin
            text = session.command(arguments)
            with suppress(ConnectionError):
                self.send_response(200)
                self.end_headers()
                self.wfile.write(f"{text}\n".encode())

        def log_message(self, format: str, *args: Any) -> None:
            pass

    socket = script.with_suffix(".socket")
    socket.unlink(missing_ok=True)
    with ThreadingUnixStreamServer(str(socket), Handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        write_script(script, template.format(socket=shlex.quote(str(socket))))
        try:
            yield
        finally:
            write_script(script, f"#!/bin/sh\necho {FINISHED}\n")
            session.close()
            server.shutdown()
            socket.unlink()
