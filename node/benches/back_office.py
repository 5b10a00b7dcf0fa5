"""An agent that uses Anthropic's Messages API, its scripted model, and the writer of its playbook."""

import json
import os
import random
import time
from collections.abc import Iterator
from contextlib import closing
from dataclasses import dataclass
from http.client import HTTPConnection
from http.server import BaseHTTPRequestHandler
from typing import Any, ClassVar

from events import Json
from gateway import post

MODEL = "claude-sonnet-4-5"
TOOL_NAMES = ["list_tables", "describe_table", "run_query", "read_page", "send_reply"]
SCHEMA = {"type": "object", "properties": {"page": {"type": "integer"}}}
TOOLS = [{"name": it, "description": f"The back office's {it}. " * 6, "input_schema": SCHEMA} for it in TOOL_NAMES]
SYSTEM_PROMPT = "You work in the back office of a boatyard. Look things up with your tools before you reply. " * 20
PARTS = ["anchor", "bilge", "cleat", "davit", "engine", "fender", "galley", "hatch", "jib", "keel", "mast", "rudder"]
WORDS = [*PARTS, "the", "of", "was", "and", "to", "for", "with", "invoice", "order", "stock", "delivery"]
# Every line of the playbook ends with this.
PLAYBOOK_MARK = "a second call returns the same."
STREAMED_WORDS = 20
SECONDS_PER_EVENT = 0.001


@dataclass(frozen=True)
class Load:
    name: str
    runs: int
    requests_of_run: int
    result_bytes: tuple[int, int]
    is_streamed: bool = False


@dataclass
class Request:
    # Until the whole reply, or until the first event of a stream.
    milliseconds: float
    served_by: str | None


def playbook() -> list[Json]:
    """The writer's operations, which add a lesson for each tool."""

    def lesson(tool: str) -> Json:
        lines = [
            f"Call `{tool}` once for the {part} of a task, and read the whole result first; {PLAYBOOK_MARK}"
            for part in ("start", "middle", "end", "summary", "check", "report")
        ]
        usual = {"action": "add", "kind": "strategy", "quote": TOOL_NAMES[0], "when": [], "runs": [1, 2]}
        return usual | {"title": f"Using {tool}", "text": "\n".join(lines)}

    return [lesson(tool) for tool in TOOL_NAMES]


def prose(size: int) -> str:
    return "\n".join(" ".join(random.choices(WORDS, k=12)) + "." for _ in range(size // 70 + 1))[:size]


def order() -> Json:
    return {
        "id": f"ord_{random.getrandbits(40):010x}",
        "created": f"2026-{random.randint(1, 12):02}-{random.randint(1, 28):02}T10:00:00Z",
        "email": f"{random.choice(WORDS)}{random.randrange(999)}@example.com",
        "total": random.randrange(99_999) / 100,
        "note": prose(50),
    }


def tool_result(size: int) -> str:
    """Half of the results are prose, and half are JSON rows with ids and addresses, which redaction masks."""
    if random.random() < 0.5:
        return prose(size)
    return json.dumps({"rows": [order() for _ in range(size // 180 + 1)]})


def stream_of(message: Json) -> Iterator[Json]:
    yield {"type": "message_start", "message": message | {"content": [], "stop_reason": None}}
    for index, block in enumerate(message["content"]):
        if block["type"] == "text":
            start = block | {"text": ""}
            deltas = [{"type": "text_delta", "text": f"{word} "} for word in block["text"].split()]
        else:
            start = block | {"input": {}}
            deltas = [{"type": "input_json_delta", "partial_json": json.dumps(block["input"])}]
        yield {"type": "content_block_start", "index": index, "content_block": start}
        yield from ({"type": "content_block_delta", "index": index, "delta": delta} for delta in deltas)
        yield {"type": "content_block_stop", "index": index}
    yield {"type": "message_delta", "delta": {"stop_reason": message["stop_reason"]}, "usage": message["usage"]}
    yield {"type": "message_stop"}


class BackOfficeModel(BaseHTTPRequestHandler):
    """Serves the agent at `/v1/messages`, and the writer at any other path."""

    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    tool_calls = 0
    operations: ClassVar[list[Json]] = []
    briefed_requests = 0
    # The agent reads it here, so that it need not parse a stream.
    latest_content: ClassVar[list[Json]] = []

    def do_POST(self) -> None:
        raw = self.rfile.read(int(self.headers["Content-Length"]))
        if not self.path.startswith("/v1/messages"):
            answer = {"role": "assistant", "content": json.dumps({"operations": self.operations})}
            return self.send_json({"choices": [{"index": 0, "message": answer, "finish_reason": "stop"}]})
        request = json.loads(raw)
        message = self.reply(request, input_tokens=len(raw) // 4)
        BackOfficeModel.briefed_requests += PLAYBOOK_MARK.encode() in raw
        BackOfficeModel.latest_content = message["content"]
        return self.send_stream(message) if request.get("stream") else self.send_json(message)

    def reply(self, request: Json, input_tokens: int) -> Json:
        unique = os.urandom(12).hex()
        results = len(request["messages"]) // 2
        has_call = results < self.tool_calls
        content: list[Json] = []
        if request.get("stream") or not has_call:
            content.append({"type": "text", "text": "word " * STREAMED_WORDS})
        if has_call:
            tool = TOOL_NAMES[results % len(TOOL_NAMES)]
            content.append({"type": "tool_use", "id": f"toolu_{unique}", "name": tool, "input": {"page": results}})
        return {
            "id": f"msg_{unique}",
            "type": "message",
            "role": "assistant",
            "model": MODEL,
            "content": content,
            "stop_reason": "tool_use" if has_call else "end_turn",
            "stop_sequence": None,
            "usage": {"input_tokens": input_tokens, "output_tokens": 10},
        }

    def send_json(self, value: Json) -> None:
        body = json.dumps(value)
        head = f"HTTP/1.1 200 OK\r\nContent-Type: application/json\r\nContent-Length: {len(body)}\r\n\r\n"
        self.wfile.write((head + body).encode())

    def send_stream(self, message: Json) -> None:
        self.wfile.write(b"HTTP/1.1 200 OK\r\nContent-Type: text/event-stream\r\nTransfer-Encoding: chunked\r\n\r\n")
        for event in stream_of(message):
            text = f"event: {event['type']}\ndata: {json.dumps(event)}\n\n"
            self.wfile.write(f"{len(text):x}\r\n{text}\r\n".encode())
            time.sleep(SECONDS_PER_EVENT)
        self.wfile.write(b"0\r\n\r\n")

    def do_GET(self) -> None:
        """Lists no models."""
        self.send_error(404)

    def log_message(self, *_: Any) -> None:
        """Requests are not logged."""


def ask(connection: HTTPConnection, body: Json, headers: dict[str, str]) -> Request:
    encoded = json.dumps(body).encode()
    start = time.perf_counter()
    connection.request("POST", "/v1/messages", encoded, headers)
    response = connection.getresponse()
    first = response.readline() if body["stream"] else response.read()
    milliseconds = 1000 * (time.perf_counter() - start)
    rest = response.read()
    if response.status != 200:
        raise SystemExit(f"status {response.status}: {(first + rest).decode()}")
    return Request(milliseconds, response.headers["x-litellm-gateway"])


def converse(address: str, load: Load, key: str, ends_run: bool) -> list[Request]:
    """Plays one named run without a grade."""
    BackOfficeModel.tool_calls = load.requests_of_run - 1
    task = f"Check the {' '.join(random.sample(PARTS, 3))} of order {random.randrange(10**6)}."
    messages: list[Json] = [{"role": "user", "content": task}]
    body = {"model": MODEL, "max_tokens": 999, "stream": load.is_streamed, "system": SYSTEM_PROMPT, "tools": TOOLS}
    headers = {
        "Content-Type": "application/json",
        "Authorization": f"Bearer {key}",
        "anthropic-version": "2023-06-01",
        "Folklore-Run": os.urandom(8).hex(),
    }
    requests = []
    with closing(HTTPConnection(address)) as connection:
        for _ in range(load.requests_of_run):
            requests.append(ask(connection, body | {"messages": messages}, headers))
            content = BackOfficeModel.latest_content
            output = tool_result(random.randint(*load.result_bytes))
            result = {"type": "tool_result", "tool_use_id": content[-1].get("id"), "content": output}
            messages += [{"role": "assistant", "content": content}, {"role": "user", "content": [result]}]
        if ends_run:
            post(connection, "/folklore/end", {}, headers)
    return requests
