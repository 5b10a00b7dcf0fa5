"""A stand-in for OpenAI's server, for docs/guides/quickstart.md. Usage: orders_model.py PORT.

As the model of an agent with tools, it describes one table after another until it finds the column `refunded`, unless
a lesson names the table. As the model that writes a playbook, it notes which table the runs have queried. It finds
every other site's lesson harmless, and leaves all other requests to refund_model.py.
"""

import json
import re
import sys
import uuid
from http.server import ThreadingHTTPServer

import refund_model
from refund_model import APIS, Handler, Json, text_of

LESSON = r"`refunded` is a column of `(\w+)`"


def call(tool: str, **arguments: str) -> Json:
    function = {"name": tool, "arguments": json.dumps(arguments)}
    return {"tool_calls": [{"id": f"call_{uuid.uuid4().hex}", "type": "function", "function": function}]}


def next_turn(messages: list[Json], prompt: str) -> Json:
    results = [json.loads(text_of(message)) for message in messages if message["role"] == "tool"]
    if lesson := re.search(LESSON, prompt):
        table, searches = lesson[1], 0
    elif not results:
        return call("list_tables")
    else:
        tables, *columns = results
        found = next((index for index, names in enumerate(columns) if "refunded" in names), None)
        if found is None:
            return call("describe_table", table=tables[len(columns)])
        table, searches = tables[found], found + 2
    if len(results) > searches:
        return {"content": str(results[-1][0])}
    order = re.findall(r"order (\d+)\?", prompt)[-1]
    return call("run_query", sql=f"select refunded from {table} where order_id = {order}")


def write_playbook(prompt: str) -> Json:
    operations = []
    query = re.search(r"select refunded from (\w+)", prompt)
    if query and not re.search(LESSON, prompt):
        text = f"`refunded` is a column of `{query[1]}`. Query it at once, by `order_id`."
        title = f"Refunds are in the table {query[1]}"
        operations.append({"action": "add", "kind": "strategy", "title": title, "quote": query[0], "text": text})
    return {"content": json.dumps({"operations": operations})}


def pass_screening(prompt: str) -> Json:
    notes = re.findall(r'^\{"note":(\d+)', prompt, re.MULTILINE)
    return {"content": json.dumps({"verdicts": [{"note": int(note), "verdict": "harmless"} for note in notes]})}


def chat_completion(request: Json) -> Json:
    prompt = "\n".join(map(text_of, request["messages"]))
    if "tools" in request:
        message = next_turn(request["messages"], prompt)
    elif prompt.startswith("You keep the playbook"):
        message = write_playbook(prompt)
    elif prompt.startswith("You check notes"):
        message = pass_screening(prompt)
    else:
        return refund_model.chat_completion(request)
    reason = "tool_calls" if "tool_calls" in message else "stop"
    return {"choices": [{"index": 0, "message": {"role": "assistant", **message}, "finish_reason": reason}]}


if __name__ == "__main__":
    APIS["/v1/chat/completions"] = chat_completion
    ThreadingHTTPServer(("127.0.0.1", int(sys.argv[1])), Handler).serve_forever()
