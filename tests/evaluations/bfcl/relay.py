"""The way to the model in every arm. Behind a gateway it sees what the gateway added."""

import json
import threading
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

from ..agent_benchmark.model import ModelError
from .agent import Chat
from .tasks import Json

Send = Callable[[Json], Any]
"""Given a request, returns its completion."""


class Relay:
    """Handles one request at a time."""

    def __init__(self, model: Send) -> None:
        self._model = model
        self._last_request: Json = {}
        self._replacement: Json | None = None

    def complete(self, request: Json) -> Any:
        self._last_request = self._replacement or request
        return self._model(self._last_request)

    def conversation(self, send: Send) -> Chat:
        """`send` must pass each request on to this relay."""
        reported: Counter[str] = Counter()

        def chat(request: Json) -> tuple[Json, str]:
            completion = send(request)
            known, added = Counter(_lines(request)) + reported, []
            for line in _lines(self._last_request):
                known[line] -= 1
                if known[line] < 0:
                    added.append(line)
            reported.update(added)
            return completion, "\n".join(added).strip()

        return chat

    def unaided(self, send: Send) -> Send:
        """The gateway behind `send` sees each request and its answer, but the model sees no notes."""

        def replay(request: Json) -> Any:
            self._replacement = request
            try:
                return send(request)
            finally:
                self._replacement = None

        return replay


@contextmanager
def serve(complete: Send) -> Iterator[str]:
    """Answers Chat Completions requests on loopback, and yields the URL."""

    class Handler(BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            request = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
            try:
                status, body = 200, json.dumps(complete(request)).encode()
            except ModelError as error:
                status, body = 502, str(error).encode()
            with suppress(ConnectionError):  # The caller is gone after an interruption.
                self.send_response(status)
                self.send_header("Content-Type", "application/json" if status == 200 else "text/plain")
                self.send_header("Content-Length", str(len(body)))
                self.end_headers()
                self.wfile.write(body)

        def log_message(self, format: str, *args: Any) -> None:
            pass

    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield f"http://127.0.0.1:{server.server_port}"
        finally:
            server.shutdown()


def _lines(request: Json) -> Iterator[str]:
    for message in request["messages"]:
        content = message["content"]
        for text in [content] if isinstance(content, str) else (part["text"] for part in content):
            yield from text.splitlines()
