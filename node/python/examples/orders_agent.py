"""A LangChain agent for a shop's API, for docs/guides/quickstart.md.

Usage: orders_agent.py [--script] [--run NAME] TASK...

It has no grader. It calls the model at OPENAI_BASE_URL, and prints each task's turns. With `--script`, that URL must be
a gateway's, which also runs the scripts.
"""

import argparse
import json
import os

from langchain.agents import create_agent
from langchain_core.messages import AIMessage, HumanMessage
from langchain_openai import ChatOpenAI

from folklore_memory.langchain import create_script_agent

SYSTEM_PROMPT = "You answer questions about a shop's tickets from its API."
DOCS = {"tickets/ID": ["item", "orders"], "orders/ID": ["item", "refund"], "refunds/ID": ["amount"]}
# Every customer has ordered these, and every ticket is about the second.
ITEMS = ("lamp", "kettle", "tent", "toaster")

tool_calls: list[str] = []


def search_docs(query: str) -> str:
    """Finds the API's paths and their fields."""
    tool_calls.append(query)
    return json.dumps(DOCS)


def fetch(path: str) -> str:
    """Reads one record."""
    tool_calls.append(path)
    match path.split("/"):
        case ["tickets", ticket]:
            return json.dumps({"item": ITEMS[1], "orders": [f"{ticket}{index}" for index in range(len(ITEMS))]})
        case ["orders", order] if order.isdecimal() and int(order[-1]) < len(ITEMS):
            return json.dumps({"item": ITEMS[int(order[-1])], "refund": order})
        case ["refunds", _]:
            return json.dumps({"amount": "12.50"})
    return "Error: not found"


def main(tasks: list[str], has_script_tool: bool, run: str | None) -> None:
    headers = {"Folklore-Run": run} if run else None
    model = ChatOpenAI(model=os.environ.get("MODEL", "scripted"), default_headers=headers)
    if has_script_tool:
        agent = create_script_agent(model, [search_docs, fetch], system_prompt=SYSTEM_PROMPT)
    else:
        agent = create_agent(model, [search_docs, fetch], system_prompt=SYSTEM_PROMPT)
    for task in tasks:
        tool_calls.clear()
        messages = agent.invoke({"messages": [HumanMessage(task)]})["messages"]
        turns = [message for message in messages if isinstance(message, AIMessage)]
        asked = [call["name"] for turn in turns for call in turn.tool_calls]
        print(f"{len(turns)} turns, {len(tool_calls)} tool calls: {', '.join(asked)}, answer {turns[-1].text}")


if __name__ == "__main__":
    parser = argparse.ArgumentParser()
    parser.add_argument("--script", action="store_true", help="give the agent the script tool")
    parser.add_argument("--run", metavar="NAME", help="the name by which a reviewer can correct the run")
    parser.add_argument("tasks", nargs="+", metavar="TASK")
    arguments = parser.parse_args()
    main(arguments.tasks, arguments.script, arguments.run)
