"""Models, as functions from a Chat Completions request to a message."""

import json
import threading
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any, Protocol, runtime_checkable

from .completions import ModelError

Json = dict[str, Any]
Chat = Callable[[Json], Json]
"""Given `messages` and perhaps `tools`, returns the assistant's next message."""


@runtime_checkable
class GroupChat(Protocol):
    """A model that can answer several independent conversations in one turn."""

    def reply_to_each(self, requests: Sequence[Json]) -> list[Json]: ...


def ask_together(chat: Chat, requests: Sequence[Json]) -> list[Json]:
    """The replies, in the order of the requests. An API gets one request after the other."""
    if isinstance(chat, GroupChat):
        return chat.reply_to_each(requests)
    return [chat(request) for request in requests]


def text_of(message: Json) -> str:
    content = message.get("content") or ""
    if isinstance(content, str):
        return content
    return "\n".join(part["text"] for part in content)


def added_text(sent: list[Json], forwarded: list[Json]) -> str:
    """What a gateway has added to the messages of one request."""
    pairs = zip(sent, forwarded, strict=True)
    return "".join(text_of(after).replace(text_of(before), "", 1) for before, after in pairs)


def tool_result(call: Json, text: str) -> Json:
    return {"role": "tool", "tool_call_id": call["id"], "content": text}


def arguments_of(call: Json) -> Json:
    """Arguments that are no JSON object count as missing, which the tool then reports to the model."""
    with suppress(ValueError):
        arguments = json.loads(call["function"]["arguments"])
        if isinstance(arguments, dict):
            return arguments
    return {}


@contextmanager
def serve(chat: Chat, port: int = 0) -> Iterator[str]:
    """Offer the model on loopback, for a daemon or a gateway. Yields its URL."""

    class Handler(BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            request = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
            try:
                message = chat(request)
            except ModelError as error:
                self.reply(502, {"error": {"message": str(error)}})
                return
            reason = "tool_calls" if message.get("tool_calls") else "stop"
            self.reply(200, {"choices": [{"index": 0, "message": message, "finish_reason": reason}]})

        def reply(self, status: int, answer: Json) -> None:
            body = json.dumps(answer).encode()
            with suppress(ConnectionError):  # The caller is gone after an interruption.
                self.send_response(status)
                self.send_header("Content-Type", "application/json")
                self.send_header("Content-Length", str(len(body)))
                self.end_headers()
                self.wfile.write(body)

        def log_message(self, format: str, *args: Any) -> None:
            pass

    with ThreadingHTTPServer(("127.0.0.1", port), Handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield f"http://127.0.0.1:{server.server_port}"
        finally:
            server.shutdown()
