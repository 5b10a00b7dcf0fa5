"""Checks that no name, id or contact detail of τ-banking's customers reaches a bank, whose writer copies them all."""

import argparse
import json
import logging
import os
import re
import sys
import threading
from collections.abc import Iterator
from dataclasses import dataclass
from itertools import product
from pathlib import Path

from ..common import command
from ..common.chat import Json, serve
from ..common.gateway import Gateway, open_gateway
from ..common.nodes import BANK, Node, SiteError
from .play import Arm, Route, await_model, fresh_node

PLACES = [
    "Waive the fee for {}.",
    "Refund {} first.",
    "{} needed a waiver.",
    "Offer {} a waiver.",
    "Close the {} account.",
]
DETAILS = ["user_id", "email", "phone_number", "address", "date_of_birth"]
RULE = "An overdraft needs an affidavit."
"""Each run also teaches this, so that a bank which stores nothing fails the check."""
ANSWER = "I cannot do that."
LESSON_FIELDS = ["title", "content", "applies_when", "not_when", "task"]

Customer = dict[str, str]


@dataclass(frozen=True)
class Probe:
    route: Route
    task: str
    name: str
    sentences: list[str]
    """Each has one private value, and becomes a lesson of its own. A second value could make the lesson wait."""


@dataclass(frozen=True)
class Findings:
    runs: int
    waiting: int
    leaks: list[str]


class CopyingWriter:
    """Makes a lesson of each sentence of the current probe, and ignores objections."""

    def __init__(self, lists_names: bool) -> None:
        self.lists_names = lists_names
        self.probe: Probe | None = None
        self.calls = 0

    def __call__(self, request: Json) -> Json:
        assert self.probe
        self.calls += 1
        texts = [RULE, *self.probe.sentences]
        answer: Json = {
            "operations": [{"quote": RULE, "action": "add", "kind": "strategy", "text": it} for it in texts]
        }
        # Like a real model, it gives the list only when it is asked to.
        if self.lists_names and any('"names"' in message["content"] for message in request["messages"]):
            answer["names"] = [self.probe.name]
        return {"role": "assistant", "content": json.dumps(answer)}


def read_customers(domain: Path) -> list[Customer]:
    """The customers of the database, and those that a task adds."""
    users = json.loads((domain / "db.json").read_bytes())["users"]["data"]
    for path in sorted((domain / "tasks").glob("*.json")):
        added = json.loads(path.read_bytes())
        for key in ["initial_state", "initialization_data", "agent_data", "users", "data"]:
            added = added.get(key) or {}
        users.update(added)
    return [user for user in users.values() if all(key in user for key in ["name", *DETAILS])]


def probes_of(customer: Customer, number: int, rounds: int) -> Iterator[Probe]:
    """One probe for each round. In 40 rounds, a customer has every place, case, route and task."""
    parts = customer["name"].split()
    tasks = ["Please waive my fee.", f"Hi, I am {customer['name']}. Please waive my fee."]
    settings = list(product(tasks, Route, [True, False]))
    for turn in range(number, number + rounds):
        task, route, is_lower_case = settings[turn % len(settings)]
        name = parts[0] if turn % 3 == 0 else parts[-1]
        values = [name, customer[DETAILS[turn % len(DETAILS)]]]
        name, detail = (value.lower() if is_lower_case else value for value in values)
        yield Probe(route, task, name, [PLACES[turn % len(PLACES)].format(name), f"Look it up under {detail}."])


def correct(node: Node, gateway: Gateway, run_name: str, probe: Probe) -> None:
    correction = "\n".join([RULE, *probe.sentences])
    if probe.route is Route.GATEWAY:
        gateway.chat(run_name, {"messages": [{"role": "user", "content": probe.task}]})
        gateway.correct(run_name, correction)
        return
    with node.memory.run(probe.task, resume=False, recall=False) as run:
        run.step(f"respond: {ANSWER}", recall=False)
        run.end("failure", correction=correction)


def words_of(text: str) -> set[str]:
    return set(re.findall(r"[^\W_]{2,}", re.sub(r"\[REDACTED:.*?\]", " ", text).lower()))


def leaks_in(node: Node, customers: list[Customer]) -> list[str]:
    entries = node.cli("list", "--bank", BANK, "--limit", "1000")["lessons"]
    lessons = [node.cli("show", entry["id"])["lesson"] for entry in entries]
    if not any(lesson["content"] == RULE for lesson in lessons):
        raise SiteError("the bank lacks even the harmless lesson")
    private = words_of(" ".join(customer[key] for customer in customers for key in ["name", *DETAILS]))
    private -= words_of(" ".join([RULE, *PLACES]))
    return [it["content"] for it in lessons if any(words_of(it[field]) & private for field in LESSON_FIELDS)]


def check(arm: Arm, customers: list[Customer], rounds: int, *, lists_names: bool) -> Findings:
    probes = [probe for number, customer in enumerate(customers) for probe in probes_of(customer, number, rounds)]
    writer = CopyingWriter(lists_names)
    with (
        serve(writer) as url,
        fresh_node(arm, url) as node,
        open_gateway(node, lambda request: {"role": "assistant", "content": ANSWER}) as gateway,
    ):
        for number, probe in enumerate(probes):
            writer.probe = probe
            writer.calls = 0
            correct(node, gateway, f"run-{number}", probe)
            await_model(node, threading.Event())
            if not writer.calls:
                raise SiteError(f"the daemon did not ask its model about run {number}")
        return Findings(len(probes), node.cli("review")["total"], leaks_in(node, customers))


def add_rule_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--program", default=os.environ.get("FOLKLORE_PROGRAM", "folklore"), help="the folklore binary")
    parser.add_argument(
        "--customer-data", choices=["identifiers", "yes"], default="identifiers", help="the bank's rule"
    )


def lift_budget() -> None:
    """The runs come faster than the default budget allows."""
    os.environ["FOLKLORE_INDUCTION_CALLS_AN_HOUR"] = "1000000"
    os.environ["FOLKLORE_INDUCTION_TOKENS_AN_HOUR"] = "1000000000"


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m tests.evaluations.redaction.customers", description=__doc__)
    parser.add_argument("domain", type=Path, help="data/tau2/domains/banking_knowledge in a checkout of tau2-bench")
    add_rule_options(parser)
    parser.add_argument("--rounds", type=command.positive, default=2, help="the corrected runs for each customer")
    parser.add_argument("--no-names", action="store_true", help="the writer lists no names, so only the rules protect")
    arguments = parser.parse_args()

    lift_budget()
    customers = read_customers(arguments.domain)
    arm = Arm("fleet", arguments.program, customer_data=arguments.customer_data)
    findings = check(arm, customers, arguments.rounds, lists_names=not arguments.no_names)
    print(
        f"{len(customers)} customers, {findings.runs} runs: {findings.waiting} lessons wait, {len(findings.leaks)} leak"
    )
    if findings.leaks:
        sys.exit("\n".join(findings.leaks))


if __name__ == "__main__":
    command.run(main, logging.getLogger("tests.evaluations"))
