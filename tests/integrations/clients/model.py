"""A scripted model server for four streaming APIs. It keeps every request.

A turn is a text, a tool call, a list of calls made in parallel, or a function of the request that returns one of these.
"""

import itertools
import json
import threading
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

Json = dict[str, Any]
Call = tuple[str, Json | str]
Answer = str | Call | list[Call]

USUAL_TOKENS = 100
ids = itertools.count(1)


@dataclass
class Crowded:
    """An answer that reports a full context window, which makes the client compact."""

    answer: Answer
    tokens: int


Turn = Answer | Crowded | Callable[[Json], Answer]


def anthropic(text: str, calls: list[Call], tokens: int) -> Iterator[Json]:
    usage = {"input_tokens": tokens, "output_tokens": 5}
    message = {"id": f"msg_{next(ids)}", "type": "message", "role": "assistant", "model": "mock", "content": []}
    yield {"type": "message_start", "message": {**message, "usage": usage}}
    blocks: list[tuple[Json, Json]] = (
        [({"type": "text", "text": ""}, {"type": "text_delta", "text": text})] if text else []
    )
    for name, args in calls:
        start = {"type": "tool_use", "id": f"toolu_{next(ids)}", "name": name, "input": {}}
        blocks.append((start, {"type": "input_json_delta", "partial_json": json.dumps(args)}))
    for index, (start, delta) in enumerate(blocks):
        yield {"type": "content_block_start", "index": index, "content_block": start}
        yield {"type": "content_block_delta", "index": index, "delta": delta}
        yield {"type": "content_block_stop", "index": index}
    yield {"type": "message_delta", "delta": {"stop_reason": "tool_use" if calls else "end_turn"}, "usage": usage}
    yield {"type": "message_stop"}


def responses(text: str, calls: list[Call], tokens: int) -> Iterator[Json]:
    response = {"id": f"resp_{next(ids)}"}
    yield {"type": "response.created", "response": response}
    content = [{"type": "output_text", "text": text}]
    items: list[Json] = (
        [{"type": "message", "role": "assistant", "id": f"msg_{next(ids)}", "content": content}] if text else []
    )
    for tool, args in calls:
        namespace, _, name = tool.rpartition(".")
        item = {"name": name, "call_id": f"call_{next(ids)}", **({"namespace": namespace} if namespace else {})}
        if isinstance(args, str):
            items.append({**item, "type": "custom_tool_call", "input": args})
        else:
            items.append({**item, "type": "function_call", "arguments": json.dumps(args)})
    for item in items:
        yield {"type": "response.output_item.done", "item": item}
    usage = {"input_tokens": tokens, "output_tokens": 5, "total_tokens": tokens + 5}
    yield {"type": "response.completed", "response": {**response, "usage": usage}}


def gemini(text: str, calls: list[Call], tokens: int) -> Iterator[Json]:
    parts: list[Json] = [{"text": text}] if text else []
    parts += [{"functionCall": {"name": name, "args": args}} for name, args in calls]
    usage = {"promptTokenCount": tokens, "candidatesTokenCount": 5, "totalTokenCount": tokens + 5}
    yield {
        "candidates": [{"content": {"role": "model", "parts": parts}, "finishReason": "STOP"}],
        "usageMetadata": usage,
    }


def chat(text: str, calls: list[Call], tokens: int) -> Iterator[Json]:
    delta: Json = {"role": "assistant", "content": text}
    for index, (name, args) in enumerate(calls):
        call = {"index": index, "id": f"call_{next(ids)}", "type": "function"}
        delta.setdefault("tool_calls", []).append({**call, "function": {"name": name, "arguments": json.dumps(args)}})
    head = {"id": f"chat_{next(ids)}", "object": "chat.completion.chunk", "created": 1, "model": "mock"}
    usage = {"prompt_tokens": tokens, "completion_tokens": 5, "total_tokens": tokens + 5}
    yield {**head, "choices": [{"index": 0, "delta": delta}]}
    yield {
        **head,
        "choices": [{"index": 0, "delta": {}, "finish_reason": "tool_calls" if calls else "stop"}],
        "usage": usage,
    }


def history(body: Json) -> list[Json]:
    return body.get("messages") or body.get("input") or body.get("contents") or []


class Model(ThreadingHTTPServer):
    def __init__(self, log: Path) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.url = f"http://127.0.0.1:{self.server_port}"
        self.log = log
        self.scripts: dict[str, list[Turn]] = {}
        self.requests: dict[str, list[str]] = {}
        """The scripted requests of each marker, as JSON text."""
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def script(self, marker: str, *turns: Turn) -> list[str]:
        """Answers the requests whose newest marked user message holds `marker`. Returns the list that collects them."""
        self.scripts[marker], self.requests[marker] = list(turns), []
        return self.requests[marker]

    def marker_of(self, body: Json) -> str | None:
        """Side requests, such as titles and summaries, offer no tools, demand a schema or ask for a summary."""
        items = history(body)
        has_tools = any(tool != {"functionDeclarations": []} for tool in body.get("tools") or [])
        has_tools = has_tools or any(item.get("tools") for item in items)
        if not has_tools or "format" in body.get("text", {}) or asks_for_summary(items):
            return None
        prompts = [item for item in items if is_prompt(item)]
        texts = map(json.dumps, reversed(prompts))
        return next((key for text in texts for key, turns in self.scripts.items() if turns and key in text), None)

    def answer(self, body: Json) -> tuple[Answer, int]:
        marker = self.marker_of(body)
        with self.log.open("a") as log:
            print(json.dumps({"marker": marker, "body": body}), file=log)
        if marker is None:
            # This may be a summary, and the script goes on after it only if it holds the marker.
            text = json.dumps(history(body))
            unfinished = [key for key, turns in self.scripts.items() if turns and key in text]
            # OpenCode 2 demands the heading.
            return f"<summary>\n## Objective\nUnfinished: {unfinished}</summary>", USUAL_TOKENS
        self.requests[marker].append(json.dumps(body, ensure_ascii=False))
        turn = self.scripts[marker].pop(0)
        if isinstance(turn, Crowded):
            return turn.answer, turn.tokens
        return turn(body) if callable(turn) else turn, USUAL_TOKENS


def is_prompt(item: Json) -> bool:
    return item.get("role") == "user" or item.get("type") == "agent_message" or "Unfinished: " in json.dumps(item)


def asks_for_summary(items: list[Json]) -> bool:
    last = next((json.dumps(item) for item in reversed(items) if item.get("role") == "user"), "")
    signs = ("Respond with TEXT ONLY", "CONTEXT CHECKPOINT", "<overview>", "You MUST summarize")
    return any(sign in last for sign in signs)


class Handler(BaseHTTPRequestHandler):
    server: Model

    def log_message(self, format: str, *args: Any) -> None:
        pass

    def send(self, status: int, kind: str, text: str) -> None:
        self.send_response(status)
        self.send_header("content-type", kind)
        self.send_header("content-length", str(len(text.encode())))
        self.end_headers()
        self.wfile.write(text.encode())

    def do_GET(self) -> None:
        self.send(404, "application/json", "{}")

    def do_POST(self) -> None:
        body = json.loads(self.rfile.read(int(self.headers["content-length"])))
        path = self.path.split("?")[0]
        if path.endswith(("count_tokens", "countTokens")):
            self.send(200, "application/json", json.dumps({"input_tokens": USUAL_TOKENS, "totalTokens": USUAL_TOKENS}))
            return
        answer, tokens = self.server.answer(body)
        text = answer if isinstance(answer, str) else ""
        calls = [] if isinstance(answer, str) else answer if isinstance(answer, list) else [answer]
        api = {"messages": anthropic, "responses": responses, "completions": chat}.get(path.rsplit("/", 1)[1], gemini)
        events = list(api(text, calls, tokens))
        if path.endswith(":generateContent"):
            self.send(200, "application/json", json.dumps(events[0]))
            return
        stream = "".join(
            (f"event: {e['type']}\n" if "type" in e else "") + f"data: {json.dumps(e)}\n\n" for e in events
        )
        self.send(200, "text/event-stream", stream + ("data: [DONE]\n\n" if api is chat else ""))
