"""A stand-in for a model server, for docs/guides/gateway.md. Usage: scripted_model.py PORT.

It speaks Chat Completions, and ships the order whose number is in the prompt. It prints the order's label first only if
an error or a lesson has named that step.
"""

import json
import re
import sys
import uuid
from http.server import BaseHTTPRequestHandler, HTTPServer
from typing import Any


def reply_to(messages: list[dict[str, Any]]) -> dict[str, Any]:
    latest = messages[-1]["content"]
    if latest.startswith("shipped"):
        return {"role": "assistant", "content": "The order is on its way."}
    tool = "print_label" if "print_label" in latest else "ship_order"
    order = int(re.findall(r"\d+", messages[0]["content"])[0])
    function = {"name": tool, "arguments": json.dumps({"order": order})}
    call = {"id": uuid.uuid4().hex, "type": "function", "function": function}
    return {"role": "assistant", "content": None, "tool_calls": [call]}


class Handler(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        self.send_json({"ok": True})

    def do_POST(self) -> None:
        request = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        message = reply_to(request["messages"])
        finish_reason = "tool_calls" if "tool_calls" in message else "stop"
        self.send_json({"choices": [{"index": 0, "message": message, "finish_reason": finish_reason}]})

    def send_json(self, value: dict[str, Any]) -> None:
        body = json.dumps(value).encode() + b"\n"
        self.send_response(200)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


if __name__ == "__main__":
    HTTPServer(("127.0.0.1", int(sys.argv[1])), Handler).serve_forever()
