"""A stand-in for OpenAI's server, for docs/guides/quickstart.md. Usage: refund_model.py PORT [MODEL].

It serves Chat Completions, Responses and the list of models, and refuses other paths and models. Its one model,
"scripted" by default, plays two parts. As an agent's model, it books a refund to the returns account, unless a lesson
names the reserve account. As the model that writes lessons, it copies a run's correction or a task's best answer, and
answers the expected account "reserve" with the shop's rule. It finds no complaints.
"""

import json
import re
import sys
import uuid
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

Json = dict[str, Any]

RULE = "A damaged parcel is booked to the reserve account."


def text_of(message: Json) -> str:
    content = message.get("content") or ""
    return content if isinstance(content, str) else "\n".join(part.get("text", "") for part in content)


def write_lessons(prompt: str) -> str:
    corrections = re.findall(r"^CORRECTION.*\n> (.+)", prompt, re.MULTILINE)
    best_answers = re.findall(r"^assistant 1\.\d+:\n> (.+)", prompt, re.MULTILINE)
    operations = []
    for quote in corrections + best_answers:
        text = RULE if quote == "The expected answer is: reserve" else quote
        operations.append(
            {"action": "add", "kind": "strategy", "quote": quote, "text": text, "when": ["damaged parcel"]}
        )
    return json.dumps({"operations": operations, "lessons": [], "complaints": []})


def reply_to(messages: list[Json]) -> str:
    prompt = "\n".join(map(text_of, messages))
    if not prompt.startswith("You book refunds."):
        return write_lessons(prompt)
    return "reserve" if "reserve account" in prompt else "returns"


def chat_completion(request: Json) -> Json:
    message = {"role": "assistant", "content": reply_to(request["messages"])}
    return {"choices": [{"index": 0, "message": message, "finish_reason": "stop"}]}


def response(request: Json) -> Json:
    items = request["input"]
    reply = reply_to([{"content": items}] if isinstance(items, str) else items)
    content = [{"type": "output_text", "text": reply, "annotations": []}]
    item = {"id": uuid.uuid4().hex, "status": "completed", "type": "message", "role": "assistant", "content": content}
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
