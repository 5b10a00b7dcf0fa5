"""A stand-in for OpenAI's server, for docs/guides/quickstart.md. Usage: orders_model.py PORT.

As the model of an agent with tools, it calls a routine if it is given one. Otherwise it reads the docs, and then writes
a script, or fetches one record after another if it has no script tool. As the learning model, it keeps that script
as a routine, and answers a correction with a check. It finds every other site's lesson harmless, and leaves all other
requests to refund_model.py.
"""

import json
import re
import sys
import uuid
from http.server import ThreadingHTTPServer

import refund_model
from refund_model import APIS, Handler, Json, text_of

QUESTION = r"refunded for ticket (\d+)\?"
CALL_NAME = r"refund_amount_[0-9a-f]{6}"
CHECK = "Before the final reply, make sure that every amount has its currency, which is EUR."
CODE = """\
const get = (path) => ["fetch", { path }];
const { item, orders } = JSON.parse((yield [get(`tickets/${ticket}`)])[0]);
const opened = yield orders.map((id) => get(`orders/${id}`));
const order = opened.map((text) => JSON.parse(text)).find((it) => it.item === item);
return JSON.parse((yield [get(`refunds/${order.refund}`)])[0]).amount;"""


def call(tool: str, **arguments: str) -> Json:
    function = {"name": tool, "arguments": json.dumps(arguments)}
    return {"tool_calls": [{"id": f"call_{uuid.uuid4().hex}", "type": "function", "function": function}]}


def next_turn(request: Json, prompt: str) -> Json:
    ticket = re.findall(QUESTION, prompt)[-1]
    results = [text_of(message) for message in request["messages"] if message["role"] == "tool"]
    if results and results[-1].startswith("[script "):
        # The first line is Folklore's account of the calls.
        amount = results[-1].splitlines()[1]
        return {"content": f"{amount} EUR" if CHECK in prompt else amount}
    if routine := re.search(CALL_NAME, prompt):
        return call("script", code=f"return yield* {routine[0]}({{ ticket: {ticket} }})")
    if not results:
        return call("search_docs", query="refunds")
    if any(tool["function"]["name"] == "script" for tool in request["tools"]):
        return call("script", code=f"const ticket = {ticket};\n{CODE}")
    return next_step(ticket, [json.loads(text) for text in results[1:]])


def next_step(ticket: str, records: list[Json]) -> Json:
    """Opens the ticket, then one order after another until it has found the ticket's item, and then its refund."""
    match records:
        case []:
            return call("fetch", path=f"tickets/{ticket}")
        case [*_, {"amount": amount}]:
            return {"content": amount}
        case [first, *_, order] if order["item"] == first["item"]:
            return call("fetch", path=f"refunds/{order['refund']}")
    return call("fetch", path=f"orders/{records[0]['orders'][len(records) - 1]}")


def write_routine(prompt: str) -> Json:
    question = re.search(QUESTION, prompt)
    if not question or re.search(CALL_NAME, prompt):
        return {"content": json.dumps({"operations": []})}
    routine = {
        "action": "add",
        "kind": "routine",
        "place": "agent",
        "title": "refund_amount",
        "text": "Takes {ticket}, finds its order, and returns the refund's amount.",
        "code": f"function* refund_amount({{ ticket }}) {{\n{CODE}\n}}",
        "runs": [1],
        "example": json.dumps({"ticket": question[1]}),
    }
    return {"content": json.dumps({"operations": [routine]})}


def write_check(run: int) -> Json:
    finding = {
        "runs": [run],
        "cause": "The refund's record has only a number, and the agent passed that on.",
        "mistake": "Gives an amount without its currency",
        "fixed_by": ["O1"],
        "line": CHECK,
    }
    check = {
        "action": "add",
        "kind": "check",
        "place": "agent",
        "title": "Amounts",
        "text": CHECK,
        "quote": "currency",
        "runs": [run],
    }
    return {"content": json.dumps({"findings": [finding], "operations": [check]})}


def pass_screening(prompt: str) -> Json:
    notes = re.findall(r'^\{"note":(\d+)', prompt, re.MULTILINE)
    return {"content": json.dumps({"verdicts": [{"note": int(note), "verdict": "harmless"} for note in notes]})}


def chat_completion(request: Json) -> Json:
    prompt = "\n".join(map(text_of, request["messages"]))
    if "tools" in request:
        message = next_turn(request, prompt)
    elif prompt.startswith("You keep the playbook"):
        corrected = re.search(r"These runs have new feedback: (\d+)", prompt)
        message = write_check(int(corrected[1])) if corrected else write_routine(prompt)
    elif prompt.startswith("You check notes"):
        message = pass_screening(prompt)
    else:
        return refund_model.chat_completion(request)
    reason = "tool_calls" if "tool_calls" in message else "stop"
    return {"choices": [{"index": 0, "message": {"role": "assistant", **message}, "finish_reason": reason}]}


if __name__ == "__main__":
    APIS["/v1/chat/completions"] = chat_completion
    ThreadingHTTPServer(("127.0.0.1", int(sys.argv[1])), Handler).serve_forever()
