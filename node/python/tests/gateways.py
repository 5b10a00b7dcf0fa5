"""A real gateway, and a scripted model server that speaks all three APIs on loopback."""

import gzip
import json
import os
import re
import subprocess
import threading
import uuid
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from email.message import Message
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

from daemons import PROGRAM, TIMEOUT, Daemon

KEY = "caller-key-of-the-gateway-tests"
LESSON = "BEGIN FOLKLORE"
Json = dict[str, Any]


def link_error(library: str) -> str:
    return f"main.c:(.text+0x1d): undefined reference to `init_{library}'"


@dataclass
class Received:
    method: str
    path: str
    headers: Message
    body: bytes

    @property
    def json(self) -> Any:
        return json.loads(self.body)


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    server: "Upstream"

    def do_POST(self) -> None:
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.server.received.append(request := Received(self.command, self.path, self.headers, body))
        self.server.respond(self, request)

    do_GET = do_DELETE = do_POST

    def reply(self, body: bytes, status: int = 200, **headers: str) -> None:
        self.send_response(status)
        for name, value in {"Content_Type": "application/json", "Content_Length": str(len(body)), **headers}.items():
            self.send_header(name.replace("_", "-"), value)
        self.end_headers()
        self.wfile.write(body)

    def begin_stream(self, kind: str = "text/event-stream") -> None:
        self.send_response(200)
        self.send_header("Content-Type", kind)
        self.send_header("Connection", "close")
        self.end_headers()

    def log_message(self, *_: Any) -> None:
        pass


class Upstream(ThreadingHTTPServer):
    """Its model builds the library that the task names: first without the flag, then with it."""

    request_queue_size = 256

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.url = f"http://127.0.0.1:{self.server_port}"
        self.received: list[Received] = []
        self.respond: Callable[[Handler, Received], None] = self.model
        self._stored: dict[str, str] = {}
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()

    def model(self, handler: Handler, request: Received) -> None:
        body, identifier = request.json, f"id_{uuid.uuid4().hex}"
        context = self._stored.get(body.get("previous_response_id"), "") + request.body.decode()
        self._stored[identifier] = context
        library = "".join(re.findall(r"Build (\w+)", context)[:1])
        results = len(re.findall(r'"(?:tool_call_id|tool_use_id|function_call_output)"', context))
        command = [f"cc {library}.c", f"cc {library}.c -l{library}", None][min(results, 2)]
        text = "was told" if f"add `-l{library}`" in context else "found out"
        api = {"completions": chat, "responses": responses, "messages": messages}[request.path.rpartition("/")[2]]
        whole, events = api(identifier, command and json.dumps({"command": command}), text)
        if not body.get("stream"):
            return handler.reply(gzip.compress(json.dumps(whole).encode()), Content_Encoding="gzip")
        handler.begin_stream()
        for event in events:
            name = f"event: {event['type']}\n" if "type" in event else ""
            handler.wfile.write(f"{name}data: {json.dumps(event)}\n\n".encode())
        handler.wfile.write(b"data: [DONE]\n\n" if api is chat else b"")
        return None


def chat(identifier: str, arguments: str | None, text: str) -> tuple[Json, list[Json]]:
    def call(arguments: str) -> Json:
        return {"id": identifier, "type": "function", "function": {"name": "bash", "arguments": arguments}}

    def wrap(kind: str, **choice: Any) -> Json:
        return {"id": identifier, "object": kind, "created": 1, "model": "m", "choices": [{"index": 0, **choice}]}

    message: Json = {"role": "assistant", "content": text}
    deltas, reason = [message], "stop"
    if arguments:
        message, reason = {"role": "assistant", "content": None, "tool_calls": [call(arguments)]}, "tool_calls"
        deltas = [
            {"role": "assistant", "tool_calls": [{"index": 0, **call(arguments[:5])}]},
            {"tool_calls": [{"index": 0, "function": {"arguments": arguments[5:]}}]},
        ]
    chunks = [wrap("chat.completion.chunk", delta=delta, finish_reason=None) for delta in deltas]
    last = wrap("chat.completion.chunk", delta={}, finish_reason=reason)
    return wrap("chat.completion", message=message, finish_reason=reason), [*chunks, last]


def responses(identifier: str, arguments: str | None, text: str) -> tuple[Json, list[Json]]:
    content = [{"type": "output_text", "text": text, "annotations": []}]
    item: Json = {"type": "message", "role": "assistant", "content": content}
    if arguments:
        item = {"type": "function_call", "call_id": f"call_{identifier}", "name": "bash", "arguments": arguments}
    item |= {"id": f"item_{identifier}", "status": "completed"}
    whole = {"id": identifier, "object": "response", "created_at": 1, "model": "m", "status": "completed"}
    whole |= {"output": [item], "parallel_tool_calls": False, "tool_choice": "auto", "tools": []}
    events = [
        {"type": "response.created", "response": {**whole, "status": "in_progress", "output": []}},
        {"type": "response.output_item.added", "output_index": 0, "item": item},
        {"type": "response.output_item.done", "output_index": 0, "item": item},
        {"type": "response.completed", "response": whole},
    ]
    return whole, [{**event, "sequence_number": number} for number, event in enumerate(events)]


def messages(identifier: str, arguments: str | None, text: str) -> tuple[Json, list[Json]]:
    start: Json = {"type": "text", "text": ""}
    block, delta, reason = {**start, "text": text}, {"type": "text_delta", "text": text}, "end_turn"
    if arguments:
        start, reason = {"type": "tool_use", "id": identifier, "name": "bash", "input": {}}, "tool_use"
        block = {**start, "input": json.loads(arguments)}
        delta = {"type": "input_json_delta", "partial_json": arguments}
    usage = {"input_tokens": 1, "output_tokens": 1}
    empty = {"id": identifier, "type": "message", "role": "assistant", "model": "m", "content": [], "usage": usage}
    return {**empty, "content": [block], "stop_reason": reason}, [
        {"type": "message_start", "message": empty},
        {"type": "content_block_start", "index": 0, "content_block": start},
        {"type": "content_block_delta", "index": 0, "delta": delta},
        {"type": "content_block_stop", "index": 0},
        {"type": "message_delta", "delta": {"stop_reason": reason}, "usage": usage},
        {"type": "message_stop"},
    ]


@contextmanager
def serving() -> Iterator[Upstream]:
    with Upstream() as upstream:
        try:
            yield upstream
        finally:
            upstream.shutdown()


def log_of(daemon: Daemon) -> Path:
    return daemon.home.with_suffix(".gateway.log")


@contextmanager
def gateway(daemon: Daemon, upstream: str, *flags: str, wait_ms: int = TIMEOUT * 1000, **env: str) -> Iterator[str]:
    """Yield the URL of a gateway. By default it waits for lessons however busy the machine is."""
    with gateway_process(daemon, upstream, *flags, wait_ms=wait_ms, **env) as (url, _):
        yield url


@contextmanager
def gateway_process(
    daemon: Daemon, upstream: str, *flags: str, wait_ms: int = TIMEOUT * 1000, **env: str
) -> Iterator[tuple[str, subprocess.Popen[str]]]:
    command = [str(PROGRAM), "--data", str(daemon.home), "gateway", "--upstream", upstream, "--listen", "127.0.0.1:0"]
    command += [f"--wait-ms={wait_ms}", *flags]
    with (
        log_of(daemon).open("a") as log,
        subprocess.Popen(command, stdout=subprocess.PIPE, stderr=log, text=True, env=os.environ | env) as process,
    ):
        try:
            assert process.stdout
            url = process.stdout.readline().strip()
            assert url, log_of(daemon).read_text()
            yield url, process
        finally:
            process.terminate()
