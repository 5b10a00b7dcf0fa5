"""A stand-in for a model server, for docs/guides/quickstart.md. Usage: refund_model.py PORT.

It speaks Chat Completions, and plays two parts. As an agent's model, it books a refund to the returns account, unless a
lesson names the reserve account. As the model that writes lessons, it copies a run's correction.
"""

import json
import re
import sys
import uuid
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

Json = dict[str, Any]


def act(messages: list[Json]) -> Json:
    if messages[-1]["role"] == "tool":
        return {"role": "assistant", "content": "The order is refunded."}
    prompt = str(messages[-1]["content"])
    task, _, lessons = prompt.partition("BEGIN FOLKLORE")
    order = re.search(r"\d+", task)
    if not order:
        return {"role": "assistant", "content": "Which order?"}
    account = "reserve" if "reserve account" in lessons else "returns"
    function = {"name": "refund", "arguments": json.dumps({"order": int(order[0]), "account": account})}
    call = {"id": uuid.uuid4().hex, "type": "function", "function": function}
    return {"role": "assistant", "content": None, "tool_calls": [call]}


def write_lessons(messages: list[Json]) -> Json:
    prompt = "\n".join(str(message["content"]) for message in messages)
    operations = [
        {"action": "add", "kind": "strategy", "quote": correction, "text": correction, "when": ["damaged parcel"]}
        for correction in re.findall(r"^CORRECTION.*\n> (.+)", prompt, re.MULTILINE)
    ]
    return {"role": "assistant", "content": json.dumps({"operations": operations, "lessons": []})}


class Handler(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        request = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        message = act(request["messages"]) if request.get("tools") else write_lessons(request["messages"])
        choice = {"index": 0, "message": message, "finish_reason": "tool_calls" if "tool_calls" in message else "stop"}
        body = json.dumps({"id": uuid.uuid4().hex, "model": request["model"], "choices": [choice]}).encode()
        self.send_response(200)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, format: str, *args: Any) -> None:
        """Keeps the terminal free for the guide's commands."""


if __name__ == "__main__":
    ThreadingHTTPServer(("127.0.0.1", int(sys.argv[1])), Handler).serve_forever()
