"""A stand-in for a model server, for docs/guides/backtest.md. Usage: expenses_model.py PORT.

As the agent's model, it books every invoice as general expenses, unless a rule or a precedent names another account.
As the model that writes rules, it always answers with the policy behind expenses.csv.
"""

import json
import re
import sys
from http.server import ThreadingHTTPServer

from refund_model import APIS, Handler, Json, text_of

BLOCK = r"(?s)BEGIN FOLKLORE.*?\nEND FOLKLORE"
POLICY = {"diesel": "Vehicle running costs", "scaffolding": "Building repairs", "sandwiches": "Staff welfare"}


def book(prompt: str) -> str:
    invoice = re.sub(BLOCK, "", prompt)
    rules = "".join(re.findall(BLOCK, prompt))
    known = re.findall(r"invoice for (\w+) to ([\w ]+)\.", rules)
    by_rule = [account for goods, account in known if goods in invoice]
    by_precedent = re.findall(r": (?:changed to )?([A-Z][a-z ]+) \d", rules.partition("(precedents")[2])
    return str([*by_rule, *by_precedent, "General expenses"][0])


def write_rules() -> str:
    text = "\n".join(f"Book an invoice for {goods} to {account}." for goods, account in POLICY.items())
    rule = {"action": "add", "kind": "strategy", "title": "Accounts", "text": text, "when": list(POLICY)}
    return json.dumps({"operations": [rule | {"quote": POLICY["diesel"]}], "terms": list(POLICY.values())})


def chat_completion(request: Json) -> Json:
    system, *_, latest = map(text_of, request["messages"])
    reply = write_rules() if '"operations"' in system else book(latest)
    return {"choices": [{"index": 0, "message": {"role": "assistant", "content": reply}, "finish_reason": "stop"}]}


if __name__ == "__main__":
    APIS["/v1/chat/completions"] = chat_completion
    ThreadingHTTPServer(("127.0.0.1", int(sys.argv[1])), Handler).serve_forever()
