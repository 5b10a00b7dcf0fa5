"""The scripted model: for each task, a call that fails and the calls that get past its error."""

import json
from typing import Any

from tests.integrations.frameworks.server import Reply

Json = dict[str, Any]

CALLS: dict[str, list[tuple[str, Json]]] = {
    "Build the packer": [("bash", {"command": "cc pack.c -o pack"}), ("bash", {"command": "cc pack.c -o pack -lz"})],
    "Ship order 12": [(name, {"order": "12"}) for name in ("ship_order", "print_label", "ship_order")],
}


def reply(request: Json) -> Reply:
    items = request.get("messages") or request["input"]
    calls = next(calls for task, calls in CALLS.items() if task in json.dumps(items))
    answered = sum(item.get("role") == "tool" or item.get("type") == "function_call_output" for item in items)
    return Reply(call=calls[answered]) if answered < len(calls) else Reply("Done.")
