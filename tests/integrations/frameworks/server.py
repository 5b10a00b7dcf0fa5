"""A loopback model server for Chat Completions, Responses and Gemini's own API, whole or streamed.

Anthropic's Messages are only sent whole.
"""

import json
import threading
import uuid
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

from tests.integrations.clients.model import USUAL_TOKENS, chat, gemini

Json = dict[str, Any]


@dataclass
class Reply:
    text: str = ""
    call: tuple[str, Json] | None = None


def new_id(prefix: str) -> str:
    return f"{prefix}_{uuid.uuid4().hex[:24]}"


def chat_completion(reply: Reply) -> Json:
    message: Json = {"role": "assistant", "content": reply.text or None}
    if reply.call:
        function = {"name": reply.call[0], "arguments": json.dumps(reply.call[1])}
        message["tool_calls"] = [{"id": new_id("call"), "type": "function", "function": function}]
    return {
        "id": new_id("chatcmpl"),
        "object": "chat.completion",
        "created": 1,
        "model": "gpt-4o-mini",
        "choices": [{"index": 0, "message": message, "finish_reason": "tool_calls" if reply.call else "stop"}],
        "usage": {"prompt_tokens": USUAL_TOKENS, "completion_tokens": 5, "total_tokens": USUAL_TOKENS + 5},
    }


def response(reply: Reply) -> Json:
    item: Json
    if reply.call:
        item = {"type": "function_call", "id": new_id("fc"), "call_id": new_id("call")}
        item |= {"name": reply.call[0], "arguments": json.dumps(reply.call[1])}
    else:
        content = [{"type": "output_text", "text": reply.text, "annotations": []}]
        item = {"type": "message", "id": new_id("msg"), "role": "assistant", "content": content}
    return {
        "id": new_id("resp"),
        "object": "response",
        "created_at": 1,
        "model": "gpt-4o-mini",
        "status": "completed",
        "output": [{**item, "status": "completed"}],
        "usage": {"input_tokens": USUAL_TOKENS, "output_tokens": 5},
    }


def response_events(reply: Reply) -> Iterator[Json]:
    whole = response(reply)
    item = whole["output"][0]
    yield {"type": "response.created", "response": {**whole, "status": "in_progress", "output": []}}
    yield {"type": "response.output_item.added", "output_index": 0, "item": item}
    if not reply.call:
        yield {"type": "response.output_text.delta", "item_id": item["id"], "delta": reply.text}
    yield {"type": "response.output_item.done", "output_index": 0, "item": item}
    yield {"type": "response.completed", "response": whole}


def anthropic_message(reply: Reply) -> Json:
    block: Json = {"type": "text", "text": reply.text}
    if reply.call:
        block = {"type": "tool_use", "id": new_id("toolu"), "name": reply.call[0], "input": reply.call[1]}
    return {
        "id": new_id("msg"),
        "type": "message",
        "role": "assistant",
        "model": "mock",
        "content": [block],
        "stop_reason": "tool_use" if reply.call else "end_turn",
        "usage": {"input_tokens": USUAL_TOKENS, "output_tokens": 5},
    }


def encode(path: str, request: Json, reply: Reply) -> Json | list[Json]:
    """The response's body, or its events."""
    calls: list[Any] = [reply.call] if reply.call else []
    if path.endswith("/chat/completions"):
        return list(chat(reply.text, calls, USUAL_TOKENS)) if request.get("stream") else chat_completion(reply)
    if path.endswith("/responses"):
        return list(response_events(reply)) if request.get("stream") else response(reply)
    if path.endswith("/messages"):
        return anthropic_message(reply)
    events = list(gemini(reply.text, calls, USUAL_TOKENS))
    return events if path.endswith(":streamGenerateContent") else events[0]


class Server(ThreadingHTTPServer):
    """Answers with `script`, and appends every request to `log`."""

    def __init__(self, script: Callable[[Json], Reply], log: Path) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.url = f"http://127.0.0.1:{self.server_port}"
        self.script = script
        self.log = log
        threading.Thread(target=self.serve_forever, daemon=True).start()


class Handler(BaseHTTPRequestHandler):
    server: Server

    def log_message(self, format: str, *args: Any) -> None:
        pass

    def do_POST(self) -> None:
        request = json.loads(self.rfile.read(int(self.headers["content-length"])))
        with self.server.log.open("a") as log:
            print(json.dumps({"path": self.path, "body": request}), file=log)
        reply = self.server.script(request)
        # As with a real model, the reply ends before a stop sequence. smolagents then adds its closing tag itself.
        for stop in request.get("stop") or []:
            reply.text = reply.text.split(stop)[0]
        path = self.path.split("?")[0]
        answer = encode(path, request, reply)
        if isinstance(answer, dict):
            self.send("application/json", json.dumps(answer))
            return
        stream = "".join(f"data: {json.dumps(event)}\n\n" for event in answer)
        self.send("text/event-stream", stream + ("data: [DONE]\n\n" if path.endswith("/completions") else ""))

    def send(self, kind: str, text: str) -> None:
        self.send_response(200)
        self.send_header("content-type", kind)
        self.send_header("content-length", str(len(text.encode())))
        self.end_headers()
        self.wfile.write(text.encode())
