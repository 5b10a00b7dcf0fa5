"""A scripted model server. It streams an agent's turns, and as the writer it copies corrections into lessons."""

import json
import re
import threading
import time
import uuid
from contextlib import suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

from .network import Network

PORT = 8000
URL = f"http://agents:{PORT}"
NAME = "scripted"
WRITER_KEY = "key-of-the-scripted-writer"
TOOLS = ["find_order", "refund"]
CHUNK_SECONDS = 0.1


def serve(network: Network) -> None:
    ThreadingHTTPServer.request_queue_size = 128
    server = ThreadingHTTPServer((network.addresses["agents"], PORT), Handler)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    network.cleanup.callback(server.shutdown)


class Handler(BaseHTTPRequestHandler):
    def handle(self) -> None:
        # A daemon may be killed during its call.
        with suppress(ConnectionError):
            super().handle()

    def do_GET(self) -> None:
        self._answer_writer({"data": [{"id": NAME}]})

    def do_POST(self) -> None:
        request = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        if request.get("tools"):
            self._stream_turn(request["messages"])
            return
        prompt = "\n".join(message["content"] for message in request["messages"])
        operations = [
            {"action": "add", "kind": "strategy", "quote": text, "text": text, "when": ["damaged parcel"]}
            for text in re.findall(r"^CORRECTION.*\n> (.+)", prompt, re.MULTILINE)
        ]
        message = {"role": "assistant", "content": json.dumps({"operations": operations, "lessons": []})}
        self._answer_writer({"choices": [{"index": 0, "message": message, "finish_reason": "stop"}]})

    def log_message(self, format: str, *args: Any) -> None:
        """Log nothing."""

    def _answer_writer(self, body: object) -> None:
        if self.headers["Authorization"] != f"Bearer {WRITER_KEY}":
            self.send_error(401)
            return
        self._begin("application/json")
        self.wfile.write(json.dumps(body).encode())

    def _stream_turn(self, messages: list[Any]) -> None:
        turn = sum(message["role"] == "tool" for message in messages)
        deltas: list[object] = [{"role": "assistant"}]
        if turn < len(TOOLS):
            function = {"name": TOOLS[turn], "arguments": "{}"}
            deltas.append(
                {"tool_calls": [{"index": 0, "id": uuid.uuid4().hex, "type": "function", "function": function}]}
            )
        else:
            account = "reserve" if "reserve account" in json.dumps(messages) else "returns"
            deltas += [{"content": "Refunded from "}, {"content": f"{account}."}]
        choices = [{"delta": delta} for delta in deltas]
        choices.append({"delta": {}, "finish_reason": "tool_calls" if turn < len(TOOLS) else "stop"})
        self._begin("text/event-stream")
        for choice in choices:
            time.sleep(CHUNK_SECONDS)
            self.wfile.write(f"data: {json.dumps({'choices': [{'index': 0, **choice}]})}\n\n".encode())
        self.wfile.write(b"data: [DONE]\n\n")

    def _begin(self, content_type: str) -> None:
        self.send_response(200)
        self.send_header("Content-Type", content_type)
        self.end_headers()
