"""A stand-in for OpenAI's server, for docs/guides/quickstart.md. Usage: refund_model.py PORT [MODEL].

It serves Chat Completions, Responses and the list of models, and refuses other paths and models. Its one model,
"scripted" by default, plays two parts. As an agent's model, it books a refund to the returns account, unless a lesson
names the reserve account. As the model that writes lessons, it copies a run's correction or a task's best answer.
"""

import json
import re
import sys
import uuid
from dataclasses import dataclass
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

Json = dict[str, Any]


@dataclass
class Refund:
    order: int
    account: str

    def as_function(self) -> Json:
        return {"name": "refund", "arguments": json.dumps({"order": self.order, "account": self.account})}


def text_of(message: Json) -> str:
    content = message.get("content") or ""
    return content if isinstance(content, str) else "\n".join(part.get("text", "") for part in content)


def act(latest: Json) -> Refund | str:
    if latest.get("role") == "tool" or latest.get("type") == "function_call_output":
        return "The order is refunded."
    task, _, lessons = text_of(latest).partition("BEGIN FOLKLORE")
    order = re.search(r"\d+", task)
    if not order:
        return "Which order?"
    return Refund(int(order[0]), "reserve" if "reserve account" in lessons else "returns")


def write_lessons(messages: list[Json]) -> str:
    prompt = "\n".join(map(text_of, messages))
    corrections = re.findall(r"^CORRECTION.*\n> (.+)", prompt, re.MULTILINE)
    best_answers = re.findall(r"^assistant 1\.\d+:\n> (.+)", prompt, re.MULTILINE)
    operations = [
        {"action": "add", "kind": "strategy", "quote": text, "text": text, "when": ["damaged parcel"]}
        for text in corrections + best_answers
    ]
    return json.dumps({"operations": operations, "lessons": []})


def chat_completion(request: Json) -> Json:
    reply = act(request["messages"][-1]) if request.get("tools") else write_lessons(request["messages"])
    message: Json = {"role": "assistant", "content": reply}
    if isinstance(reply, Refund):
        call = {"id": uuid.uuid4().hex, "type": "function", "function": reply.as_function()}
        message |= {"content": None, "tool_calls": [call]}
    finish_reason = "tool_calls" if "tool_calls" in message else "stop"
    return {"choices": [{"index": 0, "message": message, "finish_reason": finish_reason}]}


def response(request: Json) -> Json:
    items = request["input"]
    reply = act({"content": items} if isinstance(items, str) else items[-1])
    item: Json = {"id": uuid.uuid4().hex, "status": "completed"}
    if isinstance(reply, Refund):
        item |= {"type": "function_call", "call_id": uuid.uuid4().hex, **reply.as_function()}
    else:
        content = [{"type": "output_text", "text": reply, "annotations": []}]
        item |= {"type": "message", "role": "assistant", "content": content}
    return {"object": "response", "created_at": 0, "status": "completed", "output": [item]}


APIS = {"/v1/chat/completions": chat_completion, "/v1/responses": response}


class Handler(BaseHTTPRequestHandler):
    model = "scripted"

    def do_GET(self) -> None:
        if self.path == "/v1/models":
            self.send_json(200, {"object": "list", "data": [{"id": self.model, "object": "model"}]})
        else:
            self.refuse("Unknown path.")

    def do_POST(self) -> None:
        request = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        if self.path not in APIS:
            self.refuse("Unknown path.")
        elif request.get("model") != self.model:
            self.refuse(f"The model {request.get('model')} does not exist.")
        else:
            self.send_json(200, {"id": uuid.uuid4().hex, "model": self.model, **APIS[self.path](request)})

    def refuse(self, message: str) -> None:
        self.send_json(404, {"error": {"message": message}})

    def send_json(self, status: int, value: Json) -> None:
        body = json.dumps(value).encode()
        self.send_response(status)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, format: str, *args: Any) -> None:
        """Keeps the terminal free for the guide's commands."""


if __name__ == "__main__":
    if len(sys.argv) > 2:
        Handler.model = sys.argv[2]
    ThreadingHTTPServer(("127.0.0.1", int(sys.argv[1])), Handler).serve_forever()
