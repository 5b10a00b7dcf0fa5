"""A stand-in for OpenAI's server, for docs/how-it-works.md. Usage: tour_model.py PORT.

It answers as orders_model.py does, but writes a lesson beside the routine. `GET /prompt` returns the first request of
the latest run, as the model received it.
"""

import json
import sys
from http.server import ThreadingHTTPServer

import orders_model
from refund_model import APIS, Handler, Json, text_of

LESSON = "A ticket lists all of its customer's orders. The refund belongs to the order that has the ticket's item."


def add_lesson(message: Json) -> None:
    answer = json.loads(message["content"])
    if any(operation["kind"] == "routine" for operation in answer["operations"]):
        lesson = {"action": "add", "kind": "strategy", "place": "agent", "title": "Refunds", "text": LESSON}
        answer["operations"].append(lesson | {"quote": "orders", "runs": [1]})
        message["content"] = json.dumps(answer)


def chat_completion(request: Json) -> Json:
    messages = request["messages"]
    completion = orders_model.chat_completion(request)
    opening = text_of(messages[0])
    if opening.startswith("You keep the playbook"):
        add_lesson(completion["choices"][0]["message"])
    elif opening.startswith(("You answer questions", "You book refunds")) and messages[-1]["role"] == "user":
        PromptHandler.prompt = "".join(f"{message['role']}: {text_of(message)}\n" for message in messages)
    return completion


class PromptHandler(Handler):
    prompt = ""

    def do_GET(self) -> None:
        if self.path != "/prompt":
            super().do_GET()
            return
        self.send_response(200)
        self.end_headers()
        self.wfile.write(self.prompt.encode())


if __name__ == "__main__":
    APIS["/v1/chat/completions"] = chat_completion
    ThreadingHTTPServer(("127.0.0.1", int(sys.argv[1])), PromptHandler).serve_forever()
