"""A stand-in for a model server, for docs/guides/simulator.md. Usage: routing_model.py PORT.

As the agent's model, it sends a ticket to the general desk, unless a lesson names another for the ticket's topic.
As the model that writes lessons, it copies a run's correction. With port 0, it prints the port that it has got.
"""

import json
import re
import sys
from http.server import ThreadingHTTPServer

from refund_model import APIS, Handler, Json, text_of

BLOCK = r"(?s)BEGIN FOLKLORE.*?\nEND FOLKLORE"
RULE = r"A ticket about ([\w ]+) goes to the (\w+) desk\."


def route(prompt: str) -> str:
    ticket = re.sub(BLOCK, "", prompt)
    lessons = "".join(re.findall(BLOCK, prompt))
    return next((desk for topic, desk in re.findall(RULE, lessons) if topic in ticket), "general")


def write_lessons(prompt: str) -> str:
    operations = [
        {"action": "add", "kind": "strategy", "quote": rule, "text": rule, "when": [topic]}
        for rule, topic, _ in re.findall(rf"^CORRECTION.*\n> ({RULE})", prompt, re.MULTILINE)
    ]
    return json.dumps({"operations": operations, "lessons": []})


def chat_completion(request: Json) -> Json:
    prompt = "\n".join(map(text_of, request["messages"]))
    reply = route(prompt) if prompt.startswith("You route") else write_lessons(prompt)
    return {"choices": [{"index": 0, "message": {"role": "assistant", "content": reply}, "finish_reason": "stop"}]}


if __name__ == "__main__":
    APIS["/v1/chat/completions"] = chat_completion
    server = ThreadingHTTPServer(("127.0.0.1", int(sys.argv[1])), Handler)
    if sys.argv[1] == "0":
        print(server.server_port, flush=True)
    server.serve_forever()
