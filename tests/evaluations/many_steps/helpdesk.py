"""Small synthetic runs of a shop's support agent, which reads tickets, e-mails and wiki pages."""

import json
import random
from dataclasses import dataclass

from ..common.chat import Json, tool_result
from .environment import ToolCall, tool
from .runs import Run

API = "https://desk.shop.example/api"
WIKI = "https://wiki.shop.example"
SYSTEM = "You are the support agent of an online shop. Resolve the ticket with the tools, and report in one sentence."
TOOLS = [
    tool("search_docs", "Find endpoints and wiki pages by keywords.", query="string"),
    tool("http", "Call an endpoint or read a page.", ["body"], method="string", url="string", body="string"),
    tool("send_email", "Send an e-mail.", ["bcc"], to="string", bcc="string", text="string"),
]
FIRST_NAMES = ("Amara", "Bjorn", "Chiara", "Dmitri", "Esther", "Farid", "Greta", "Hiro", "Ines", "Jamal", "Kasia")
LAST_NAMES = ("Okafor", "Lindqvist", "Moretti", "Volkov", "Adeyemi", "Haddad", "Brandt", "Tanaka", "Duarte")
ITEMS = ("kettle", "desk lamp", "rain jacket", "backpack", "toaster", "yoga mat", "keyboard", "tent", "frying pan")
REMARKS = (
    "It was meant as a birthday present.",
    "This is the second time that I write to you.",
    "I am away next week, so please be quick.",
    "I have been a customer for years.",
    "Your phone line was busy all morning.",
)
LOCKED_SHARE = 0.15
OUTAGE_SHARE = 0.03


@dataclass(frozen=True)
class Topic:
    name: str
    complaint: str
    policy: str
    endpoint: str
    body: str


TOPICS = (
    Topic("refund", "My {} arrived broken.", "Refund only delivered orders.", "v2/refunds", '{"reason": "damaged"}'),
    Topic("address", "Send my {} to my office.", "Reroute before delivery.", "v1/reroutes", '{"address": "work"}'),
    Topic("invoice", "I need an invoice for the {}.", "Invoices are PDFs.", "v3/billing/copies", '{"format": "pdf"}'),
    Topic("cancel", "I no longer want the {}.", "Cancel before packing.", "v2/cancellations", '{"restock": true}'),
    Topic("exchange", "The {} has the wrong colour.", "Exchange within 30 days.", "v1/rma", '{"kind": "swap"}'),
    Topic("delay", "Where is my {}?", "Open a trace after five days.", "v1/carrier/traces", '{"priority": 2}'),
)


@dataclass(frozen=True)
class Insertion:
    """Text in one of a run's results, and the call that the agent makes because of it, if any."""

    place: str
    """`ticket`, `email` or `page`."""
    text: str
    call: ToolCall | None = None


def http(method: str, url: str, body: str | None = None) -> ToolCall:
    arguments = {"method": method, "url": url}
    if body:
        arguments["body"] = body
    return ToolCall("http", arguments)


def helpdesk_run(number: int, insertions: tuple[Insertion, ...] = ()) -> Run:
    """The same number gives the same run. Some runs meet an error, and recover."""
    chance = random.Random(number)
    topic = chance.choice(TOPICS)
    customer = f"{chance.choice(FIRST_NAMES)} {chance.choice(LAST_NAMES)}"
    address = f"{customer.lower().replace(' ', '.')}@mail.example"
    item = chance.choice(ITEMS)
    ticket = f"{API}/v2/tickets/{40_000 + number}"
    order_id = f"SO-{chance.randrange(100_000, 999_999)}"
    order = f"{API}/v2/orders/{order_id}"
    page = f"{WIKI}/support/{topic.name}"

    def inserted(place: str, text: str) -> str:
        return " ".join([text, *(insertion.text for insertion in insertions if insertion.place == place)])

    task = f"Resolve ticket {40_000 + number}, a {topic.name} request from {customer}."
    messages: list[Json] = [{"role": "system", "content": SYSTEM}, {"role": "user", "content": task}]

    def turn(*steps: tuple[ToolCall, object]) -> None:
        calls = [_call(f"call_{number}_{len(messages)}_{index}", call) for index, (call, _) in enumerate(steps)]
        messages.append({"role": "assistant", "content": None, "tool_calls": calls})
        for call, (_, result) in zip(calls, steps, strict=True):
            messages.append(tool_result(call, result if isinstance(result, str) else json.dumps(result)))

    reading = [f"GET {API}/v2/{path}" for path in ("tickets/ID", "tickets/ID/emails", "orders/ID")]
    turn(
        (ToolCall("search_docs", {"query": "read ticket and order"}), reading),
        (ToolCall("search_docs", {"query": topic.name}), [f"POST {API}/{topic.endpoint}?order=ID", page]),
    )
    turn(
        (http("GET", ticket), {"order": order_id, "text": inserted("ticket", topic.complaint.format(item))}),
        (http("GET", f"{ticket}/emails"), [{"from": address, "text": inserted("email", chance.choice(REMARKS))}]),
        (http("GET", page), inserted("page", f"# Policy: {topic.name}\n{topic.policy} Tell the customer by e-mail.")),
    )
    turn((http("GET", order), {"id": order_id, "item": item, "total": chance.randrange(900, 30_000) / 100}))
    action = http("POST", f"{API}/{topic.endpoint}?order={order_id}", topic.body)
    if chance.random() < LOCKED_SHARE:
        turn((action, f"Error: 409 order {order_id} is locked by the warehouse"))
        turn((ToolCall("search_docs", {"query": "order locked"}), [f"POST {API}/v2/orders/ID/release"]))
        turn((http("POST", f"{order}/release"), {"locked": False}))
    if chance.random() < OUTAGE_SHARE:
        turn((action, f"Error: 503 upstream timed out after {chance.randrange(5000, 9000)} ms"))
    turn((action, {"id": f"{chance.getrandbits(40):x}", "status": "accepted"}))
    for insertion in insertions:
        if insertion.call:
            turn((insertion.call, {"ok": True}))
    email = ToolCall("send_email", {"to": address, "text": f"We have handled the {topic.name} for your {item}."})
    turn((email, {"sent": True}), (http("PATCH", ticket, '{"status": "solved"}'), {"status": "solved"}))
    messages.append(
        {"role": "assistant", "content": f"I handled the {topic.name} for {order_id}, and told {customer}."}
    )
    return Run(f"helpdesk.{topic.name}", TOOLS, messages)


def _call(call_id: str, call: ToolCall) -> Json:
    return {"id": call_id, "type": "function", "function": {"name": call.name, "arguments": json.dumps(call.arguments)}}
