"""The agents of docs/how-it-works.md. Usage: tour_agent.py [--no-script | --no-tools] [--run NAME] TASK.

It calls the model at OPENAI_BASE_URL, and prints each turn. It needs no packages, so it has its own small client for
the script tool. A real agent takes that from a library: see docs/guides/routines.md.
"""

import argparse
import json
import os
import sys
from typing import Any
from urllib.request import Request, urlopen

Json = dict[str, Any]

MAX_TURNS = 10
BASE_URL = os.environ["OPENAI_BASE_URL"]
DOCS = {"tickets/ID": ["item", "orders"], "orders/ID": ["item", "refund"], "refunds/ID": ["amount"]}
# Every customer has ordered these, and every ticket is about the second.
ITEMS = ("lamp", "kettle", "tent", "toaster")
# Folklore recognises the script tool by this description.
SCRIPT_DESCRIPTION = (
    "Run the body of a JavaScript generator function, to do several turns' work in one. "
    "`const results = yield [[TOOL, ARGUMENTS], ...]` calls your other tools in order, and gives their results as "
    "strings. You see only the string that it returns, any failed calls, or its error and last results. "
    "Dates, URLs and base64 work, but there is no current time, randomness, Intl, console, await or I/O."
)


def define(name: str, description: str, parameter: str) -> Json:
    parameters = {"type": "object", "properties": {parameter: {"type": "string"}}, "required": [parameter]}
    return {"type": "function", "function": {"name": name, "description": description, "parameters": parameters}}


TOOLS = [
    define("search_docs", "Finds the API's paths and their fields.", "query"),
    define("fetch", "Reads one record.", "path"),
]
SCRIPT_TOOL = define("script", SCRIPT_DESCRIPTION, "code")


def post(url: str, body: Json, run: str | None = None) -> Any:
    headers = {"Content-Type": "application/json"}
    if run:
        headers["Folklore-Run"] = run
    with urlopen(Request(url, json.dumps(body).encode(), headers)) as response:
        return json.load(response)


def fetch(path: str) -> str:
    match path.split("/"):
        case ["tickets", ticket]:
            return json.dumps({"item": ITEMS[1], "orders": [f"{ticket}{index}" for index in range(len(ITEMS))]})
        case ["orders", order]:
            return json.dumps({"item": ITEMS[int(order[-1])], "refund": order})
        case ["refunds", _]:
            return json.dumps({"amount": "12.50"})
    return "Error: not found"


def run_script(code: str) -> str:
    """The gateway runs the code, and hands each round of tool calls back to this process."""
    url = BASE_URL.removesuffix("/v1") + "/folklore/script"
    state = post(url, {"code": code, "tools": TOOLS})
    while state["calls"]:
        results = [{"text": call_tool(call["tool"], call["arguments"])} for call in state["calls"]]
        state = post(url, {"script": state["script"], "round": state["round"], "results": results})
    return str(state["text"])


def call_tool(name: str, arguments: Json) -> str:
    if name == "script":
        return run_script(arguments["code"])
    if name == "fetch":
        return fetch(arguments["path"])
    return json.dumps(DOCS)


def work(system_prompt: str, tools: list[Json], task: str, run: str | None) -> None:
    messages = [{"role": "system", "content": system_prompt}, {"role": "user", "content": task}]
    request: Json = {"model": "scripted", "messages": messages}
    if tools:
        request["tools"] = tools
    for turn in range(1, MAX_TURNS + 1):
        reply = post(f"{BASE_URL}/chat/completions", request, run)["choices"][0]["message"]
        messages.append(reply)
        if not reply.get("tool_calls"):
            print(f"turn {turn}: answers {reply['content']}")
            return
        for call in reply["tool_calls"]:
            name = call["function"]["name"]
            arguments = json.loads(call["function"]["arguments"])
            [value] = arguments.values()
            print(f"turn {turn}: {name}({value})".replace("\n", "\n    "))
            messages.append({"role": "tool", "tool_call_id": call["id"], "content": call_tool(name, arguments)})
    sys.exit(f"no answer after {MAX_TURNS} turns")


if __name__ == "__main__":
    parser = argparse.ArgumentParser()
    parser.add_argument("--no-script", action="store_true", help="leave out the script tool")
    parser.add_argument("--no-tools", action="store_true", help="be the agent that only picks an account")
    parser.add_argument("--run", metavar="NAME", help="the name by which the run can be graded")
    parser.add_argument("task")
    options = parser.parse_args()
    if options.no_tools:
        work("You book refunds. Answer with one account: returns or reserve.", [], options.task, options.run)
    else:
        offered = TOOLS if options.no_script else [*TOOLS, SCRIPT_TOOL]
        work("You answer questions about a shop's tickets from its API.", offered, options.task, options.run)
