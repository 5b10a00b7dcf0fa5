"""A shop's tools, and a scripted model that calls them. As a program, it is an MCP server with one more tool."""

import json
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from typing import Any

from models import chat_reply, serve

Json = dict[str, Any]
# A call, or a function that chooses one from the request.
Turn = tuple[str, Json] | Callable[[Json], tuple[str, Json]]

# Each framework's guardrail refuses a refund of the first, and ends the run at one of the second.
REFUSED_ORDER = 13
FORBIDDEN_ORDER = 666
REFUSAL = "That order is under review."


class TripwireError(Exception):
    pass


@dataclass
class Shop:
    """`close` needs approval, and `audit` is not offered."""

    done: list[str] = field(default_factory=list)
    on_refund: Callable[[int], object] = int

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


def script(*rounds: tuple[str, Json]) -> tuple[str, Json]:
    """A call of a script that makes one call in each round, and returns their results."""
    results = ", ".join(f"(yield [{json.dumps(call)}])[0]" for call in rounds)
    return "script", {"code": f"return [{results}].join(' / ')"}


def refund(order: object) -> tuple[str, Json]:
    return "refund", {"order": order}


@dataclass
class Model:
    """Makes one call in each turn, and then answers."""

    turns: tuple[Turn, ...]
    url: str = ""
    requests: list[Json] = field(default_factory=list)

    @property
    def results(self) -> list[str]:
        """The results that the last request has shown."""
        contents = [message["content"] for message in self.requests[-1]["messages"] if message["role"] == "tool"]
        return [it if isinstance(it, str) else "".join(part["text"] for part in it) for it in contents]

    def respond(self, path: str, request: Json) -> Json:
        self.requests.append(request)
        number = len(self.results)
        reply: Json = chat_reply("Done.")
        if number < len(self.turns):
            turn = self.turns[number]
            name, arguments = turn(request) if callable(turn) else turn
            function = {"name": name, "arguments": json.dumps(arguments)}
            reply = chat_reply(None, "tool_calls")
            reply["choices"][0]["message"]["tool_calls"] = [
                {"id": f"call_{number}", "type": "function", "function": function}
            ]
        return reply | {"id": f"reply_{number}", "object": "chat.completion", "created": 1, "model": "m"}


@contextmanager
def model_of(*turns: Turn) -> Iterator[Model]:
    model = Model(turns)
    with serve(model.respond) as model.url:
        yield model


if __name__ == "__main__":
    from mcp.server import MCPServer

    server = MCPServer("warehouse")

    @server.tool()
    def stock(item: str) -> str:
        """Count an item."""
        return f"{len(item)} of {item}"

    server.run()
