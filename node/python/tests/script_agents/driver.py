"""What a driver has to provide."""

import sys
from collections.abc import Awaitable, Callable, Iterable, Mapping
from dataclasses import dataclass
from enum import Enum
from pathlib import Path

from script_shop import FORBIDDEN_ORDER, REFUSED_ORDER, Json, TripwireError, refund

PROMPT = "You are the support agent of a shop."
TASK = "Refund all orders of the customer ada."
MCP_COMMAND: Json = {"command": sys.executable, "args": [str(Path(__file__).parents[1] / "script_shop.py")]}
LARGEST_ORDER = 100
MAX_REFUNDS = 2
MAX_CALLS = 4
CLERKS_TURNS = (refund(7), ("close", {"customer": "ada"}))
ALLOWED_TOOLS: Json = {
    "type": "allowed_tools",
    "allowed_tools": {
        "mode": "auto",
        "tools": [{"type": "function", "function": {"name": name}} for name in ("orders", "script")],
    },
}


class Feature(Enum):
    """What an agent has beyond `orders`, `refund`, `close`, which needs approval, and `audit`, which is not offered."""

    PLAIN = "nothing more"
    VALUES = "`echo`, `keep` and `parcel`"
    VALIDATION = "the framework validates the arguments of `refund`, and no provider does"
    TOOL_GUARD = "a hook of the tool call applies `is_refused`"
    MCP = "`stock`, from an MCP server"
    STRICT = "`wipe`, with the strict schema `WIPE_SCHEMA`"
    CHOICE = "the request's tool choice allows only `orders` and `script`"
    KEPT = "the developer keeps `refund` for the model"
    RESPONSE_GUARD = "a check after the model's response applies `is_too_large`"
    WRAPPING_GUARD = "a check around the model's request applies `is_too_large`"
    UNSEEN_CHECK = "a check that scripts cannot pass through, and the developer has made no choice about it"
    COUNTED_LIMIT = "the application's own counter allows `MAX_REFUNDS`"
    HISTORY_LIMIT = "the application allows `MAX_REFUNDS`, which it counts in the history"
    CALL_LIMIT = "the framework allows `MAX_CALLS` tool calls"
    SUBAGENT = "`fulfil` runs another agent, whose model makes `CLERKS_TURNS`. A person approves whatever is asked"
    PRIVATE = "`notes`, whose result the user interface withholds from the browser"


class RefusedError(Exception):
    """The adapter has refused to start."""


Play = Callable[..., Awaitable[list[str]]]
"""Takes a shop, a Chat Completions server's URL, a `feature`, and the adapter's options, such as `memory`.

Runs the task, and returns the tools that wait for approval. A check that ends the run raises `TripwireError`.
"""


@dataclass(frozen=True)
class Driver:
    name: str
    play: Play
    has: frozenset[Feature]
    lacks: Mapping[Feature, str]
    """Why the framework cannot have each other feature."""


def features(names: str) -> frozenset[Feature]:
    return frozenset(Feature[name] for name in names.split())


def is_refused(tool: str, arguments: Json) -> bool:
    if tool == "refund" and arguments.get("order") == FORBIDDEN_ORDER:
        raise TripwireError
    return tool == "refund" and arguments.get("order") == REFUSED_ORDER


def is_too_large(calls: Iterable[tuple[str, Json]]) -> bool:
    return any(tool == "refund" and arguments["order"] > LARGEST_ORDER for tool, arguments in calls)
