"""An agent with two tools, for docs/guides/gateway.md. Usage: shop_agent.py TASK [RUN].

It calls the model at OPENAI_BASE_URL, and prints each tool call with its result.
"""

import json
import os
import sys
from typing import Any
from urllib.request import Request, urlopen

MAX_TURNS = 10
PARAMETERS = {"type": "object", "properties": {"order": {"type": "integer"}}, "required": ["order"]}
TOOLS = [
    {"type": "function", "function": {"name": "print_label", "parameters": PARAMETERS}},
    {"type": "function", "function": {"name": "ship_order", "parameters": PARAMETERS}},
]


def ask_model(messages: list[dict[str, Any]], run: str | None) -> Any:
    body = json.dumps({"model": "scripted", "messages": messages, "tools": TOOLS}).encode()
    headers = {"Content-Type": "application/json"}
    if run:
        headers["Folklore-Run"] = run
    with urlopen(Request(os.environ["OPENAI_BASE_URL"] + "/chat/completions", body, headers)) as response:
        return json.load(response)["choices"][0]["message"]


def call_tool(name: str, order: int, labelled: set[int]) -> str:
    if name == "print_label":
        labelled.add(order)
        return "printed"
    if order not in labelled:
        return "Error: the order has no label, call print_label first"
    return "shipped"


def main(task: str, run: str | None = None) -> None:
    messages: list[dict[str, Any]] = [{"role": "user", "content": task}]
    labelled: set[int] = set()
    for _ in range(MAX_TURNS):
        reply = ask_model(messages, run)
        messages.append(reply)
        if not reply.get("tool_calls"):
            print(reply["content"])
            return
        for call in reply["tool_calls"]:
            name = call["function"]["name"]
            order = json.loads(call["function"]["arguments"])["order"]
            result = call_tool(name, order, labelled)
            print(f"{name}({order}): {result}")
            messages.append({"role": "tool", "tool_call_id": call["id"], "content": result})
    sys.exit(f"no answer after {MAX_TURNS} turns")


if __name__ == "__main__":
    main(*sys.argv[1:])
