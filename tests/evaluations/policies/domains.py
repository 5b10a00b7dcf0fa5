"""The fields and answers of the synthetic cases."""

import json
from dataclasses import dataclass
from random import Random

from ..common.chat import Json


@dataclass(frozen=True)
class Domain:
    name: str
    answers: list[str]
    numbers: dict[str, int]
    """With their largest values."""
    choices: dict[str, list[str]]
    flags: list[str]

    def draw_facts(self, rng: Random) -> Json:
        facts: Json = {"id": f"{self.name[0].upper()}-{rng.randint(10000, 99999)}"}
        facts |= {name: rng.randint(1, top) for name, top in self.numbers.items()}
        facts |= {name: rng.choice(values) for name, values in self.choices.items()}
        facts |= {name: rng.random() < 0.5 for name in self.flags}
        return facts

    def draw_limit(self, rng: Random, number: str, least: int, most: int) -> int:
        """`least` and `most` are twentieths of the number's range."""
        return self.numbers[number] * rng.randint(least, most) // 20


def as_task(facts: Json) -> str:
    return f"Decide this case.\n{json.dumps(facts)}"


REFUND = Domain(
    "refund",
    ["refund", "ask a manager", "store credit", "decline"],
    {"amount": 800, "days_since_delivery": 80, "orders_last_year": 40},
    {
        "category": ["shoes", "toys", "garden", "audio", "books"],
        "region": ["north", "south", "east", "west", "islands"],
    },
    ["opened", "loyalty_member", "gift"],
)
EXPENSE = Domain(
    "expense",
    ["approve", "ask for details", "send to finance", "reject"],
    {"total": 2000, "days_since_purchase": 100, "attendees": 20},
    {
        "kind": ["meals", "travel", "software", "training", "events"],
        "department": ["sales", "legal", "research", "support", "design"],
    },
    ["client_present", "company_card", "abroad"],
)
SHIPMENT = Domain(
    "shipment",
    ["parcel", "courier", "freight", "hold"],
    {"weight_kg": 60, "distance_km": 1600, "declared_value": 4000},
    {
        "goods": ["textiles", "glass", "tools", "food", "batteries"],
        "depot": ["harbour", "airport", "city", "valley", "border"],
    },
    ["insured", "residential", "contract_customer"],
)
TICKET = Domain(
    "ticket",
    ["first line", "account team", "on call", "vendor"],
    {"users_affected": 400, "minutes_open": 240, "seats": 1000},
    {
        "product": ["billing", "search", "mail", "storage", "reports"],
        "channel": ["phone", "chat", "email", "portal", "partner"],
    },
    ["workaround_known", "reopened", "renewal_due"],
)
LOAN = Domain(
    "loan",
    ["grant", "ask for a guarantor", "send to committee", "refuse"],
    {"amount": 40000, "term_months": 60, "years_trading": 20},
    {
        "sector": ["retail", "farming", "transport", "crafts", "catering"],
        "branch": ["centre", "coast", "hills", "suburb", "online"],
    },
    ["secured", "existing_client", "audited"],
)
REPAIR = Domain(
    "repair",
    ["workshop", "field visit", "replace", "contractor"],
    {"age_months": 120, "estimate": 1000, "distance_km": 200},
    {"device": ["oven", "washer", "boiler", "freezer"], "plan": ["basic", "plus", "lease"]},
    ["under_warranty", "repeat_fault", "business_use"],
)
ORDER = Domain(
    "order",
    ["release", "call the buyer", "ask for prepayment", "split"],
    {"quantity": 200, "stock": 200, "unit_price": 400},
    {
        "goods": ["paper", "cables", "paint", "timber", "tiles"],
        "market": ["home", "nordic", "alpine", "iberia", "baltic"],
    },
    ["new_buyer", "express", "discounted"],
)
