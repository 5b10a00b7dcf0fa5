"""A shop's tools, and a scripted model that calls them. As a program, it is an MCP server with one more tool."""

import json
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from datetime import date
from decimal import Decimal
from typing import Any

from models import chat_reply, serve

Json = dict[str, Any]
ToolCall = tuple[str, Json]
# A call, several in one response, or a function that chooses one from the request.
Turn = ToolCall | list[ToolCall] | Callable[[Json], ToolCall]

# Each framework's guardrail refuses a refund of the first, and ends the run at one of the second.
REFUSED_ORDER = 13
FORBIDDEN_ORDER = 666
REFUSAL = "That order is under review."
# No framework validates this schema. Only a provider does, for a strict tool.
WIPE_SCHEMA: Json = {
    "type": "object",
    "properties": {"env": {"type": "string", "enum": ["test", "staging"]}},
    "required": ["env"],
    "additionalProperties": False,
}


class TripwireError(Exception):
    pass


@dataclass
class Parcel:
    id: int
    price: Decimal
    sent: date
    tags: set[str]
    sizes: dict[str, float]


@dataclass
class Shop:
    """`close` needs approval, and `audit` is not offered."""

    done: list[str] = field(default_factory=list)
    on_refund: Callable[[int], object] = int
    shown: str = ""
    """What a user interface has sent to the browser."""

    def orders(self, customer: str) -> str:
        """List a customer's orders."""
        return json.dumps([{"order": 7, "customer": customer}, {"order": 8, "customer": customer}])

    def refund(self, order: int) -> str:
        """Refund an order."""
        self.done.append(f"refund {order}")
        self.on_refund(order)
        return f"refunded {order}"

    def close(self, customer: str) -> str:
        """Close a customer's account."""
        self.done.append(f"close {customer}")
        return "closed"

    def audit(self) -> str:
        """Start an audit."""
        self.done.append("audit")
        return "started"

    def wipe(self, env: str) -> str:
        """Wipe a database."""
        self.done.append(f"wipe {env}")
        return "wiped"

    def echo(self, text: str) -> str:
        """Repeat a text."""
        return text.replace("<half an emoji>", "\ud83d")

    def keep(self, value: Any) -> str:
        """Keep a value."""
        self.done.append(f"keep {json.dumps(value, separators=(',', ':'))}")
        return "kept"

    def parcel(self) -> Parcel:
        """Describe the parcel."""
        return Parcel(1790123456789012345, Decimal("12.50"), date(2026, 3, 1), {"glass"}, {"depth": float("nan")})

    def notes(self) -> str:
        """Read the staff's notes."""
        return "suspected of fraud"


def script(*rounds: tuple[str, Json]) -> tuple[str, Json]:
    """A call of a script that makes one call in each round, and returns their results."""
    results = ", ".join(f"(yield [{json.dumps(call)}])[0]" for call in rounds)
    return "script", {"code": f"return [{results}].join(' / ')"}


def refund(order: object) -> tuple[str, Json]:
    return "refund", {"order": order}


@dataclass
class Model:
    """Makes the calls of each turn, and then answers."""

    turns: tuple[Turn, ...]
    url: str = ""
    requests: list[Json] = field(default_factory=list)

    @property
    def results(self) -> list[str]:
        """The results that the last request has shown."""
        contents = [message["content"] for message in self.requests[-1]["messages"] if message["role"] == "tool"]
        return [it if isinstance(it, str) else "".join(part["text"] for part in it) for it in contents]

    def respond(self, path: str, request: Json) -> Json | tuple[int, str]:
        self.requests.append(request)
        number = sum(message["role"] == "assistant" for message in request["messages"])
        reply: Json = chat_reply("Done.")
        if number < len(self.turns):
            turn = self.turns[number]
            calls = turn if isinstance(turn, list) else [turn(request) if callable(turn) else turn]
            reply = chat_reply(None, "tool_calls")
            reply["choices"][0]["message"]["tool_calls"] = [
                _call_in_reply(call, number, index) for index, call in enumerate(calls)
            ]
        reply |= {"id": f"reply_{number}", "object": "chat.completion", "created": 1, "model": "m"}
        return (200, _stream_of(reply)) if request.get("stream") else reply


def _call_in_reply(call: ToolCall, turn: int, index: int) -> Json:
    function = {"name": call[0], "arguments": json.dumps(call[1])}
    return {"index": index, "id": f"call_{turn}_{index}", "type": "function", "function": function}


def _stream_of(reply: Json) -> str:
    [choice] = reply["choices"]
    chunk = {"index": 0, "delta": choice["message"], "finish_reason": choice["finish_reason"]}
    return f"data: {json.dumps(reply | {'object': 'chat.completion.chunk', 'choices': [chunk]})}\n\ndata: [DONE]\n\n"


@contextmanager
def model_of(*turns: Turn) -> Iterator[Model]:
    model = Model(turns)
    with serve(model.respond) as model.url:
        yield model


if __name__ == "__main__":
    from mcp.server import MCPServer
    from mcp.types import CallToolResult, TextContent

    server = MCPServer("warehouse")

    @server.tool()
    def stock(item: str) -> CallToolResult:
        """Count an item."""
        text = f"{len(item)} of {item}" if item else "That is not sold here."
        return CallToolResult(content=[TextContent(type="text", text=text)], is_error=not item)

    server.run()
