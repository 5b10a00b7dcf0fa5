"""The synthetic sets. Each draws its own policies, so a model that has seen one set knows no rule of another."""

import json
from collections.abc import Callable
from dataclasses import replace
from random import Random

from .domains import EXPENSE, LOAN, ORDER, REFUND, REPAIR, SHIPMENT, TICKET, Domain, as_task
from .project import CASES, TRAINING_CASES, Case, Project, make_project
from .prose import refund_message
from .shapes import Policy, comparison, ordered_rules, points, table
from .subjects import help_desk

BASE = "base"
WRONG_GRADES = 0.15


def synthetic_projects(seed: int) -> list[Project]:
    return [
        *(_plain(BASE, domain, seed) for domain in (REFUND, EXPENSE, SHIPMENT, TICKET)),
        _plain("shapes", LOAN, seed, points),
        _plain("shapes", REPAIR, seed, table),
        _plain("shapes", ORDER, seed, comparison),
        _in_prose(seed),
        _with_tool(SHIPMENT, seed),
        help_desk(seed),
        *(_with_wrong_grades(domain, seed) for domain in (REFUND, TICKET)),
        *(_with_changed_limit(domain, seed) for domain in (EXPENSE, SHIPMENT)),
        *(replace(_plain("pass-fail", domain, seed), reveals_answers=False) for domain in (EXPENSE, TICKET)),
    ]


def _generator(set_name: str, domain: Domain, seed: int) -> Random:
    return Random(f"{domain.name} {seed}" if set_name == BASE else f"{domain.name} {seed} {set_name}")


def _plain(
    set_name: str, domain: Domain, seed: int, shape: Callable[[Domain, Random], Policy] = ordered_rules
) -> Project:
    rng = _generator(set_name, domain, seed)
    policy = shape(domain, rng)
    rows = [domain.draw_facts(rng) for _ in range(CASES)]
    cases = [Case(as_task(facts), policy.decide(facts)) for facts in rows]
    return make_project(set_name, domain.name, policy.text, domain.answers, cases)


def _in_prose(seed: int) -> Project:
    rng = _generator("prose", REFUND, seed)
    policy = ordered_rules(REFUND, rng)
    rows = [REFUND.draw_facts(rng) for _ in range(CASES)]
    cases = [Case(refund_message(facts, rng), policy.decide(facts)) for facts in rows]
    return make_project("prose", REFUND.name, policy.text, REFUND.answers, cases)


def _with_tool(domain: Domain, seed: int) -> Project:
    """Only the tool's result has the numbers."""
    rng = _generator("tool", domain, seed)
    policy = ordered_rules(domain, rng)
    cases = []
    for _ in range(CASES):
        facts = domain.draw_facts(rng)
        stated = {name: value for name, value in facts.items() if name not in domain.numbers}
        record = {name: facts[name] for name in domain.numbers}
        cases.append(Case(as_task(stated), policy.decide(facts), json.dumps(record)))
    return make_project("tool", domain.name, policy.text, domain.answers, cases)


def _with_wrong_grades(domain: Domain, seed: int) -> Project:
    project = _plain("noisy", domain, seed)
    rng = _generator("wrong grades", domain, seed)
    training = list(project.training)
    for index in rng.sample(range(len(training)), round(WRONG_GRADES * len(training))):
        others = [answer for answer in domain.answers if answer != training[index].answer]
        training[index] = replace(training[index], answer=rng.choice(others))
    return replace(project, training=training)


def _with_changed_limit(domain: Domain, seed: int) -> Project:
    rng = _generator("changed", domain, seed)
    old = ordered_rules(domain, rng)
    new = ordered_rules(domain, _generator("changed", domain, seed), is_halved=True)
    midway = TRAINING_CASES // 2
    cases = []
    for index in range(CASES):
        facts = domain.draw_facts(rng)
        answer = old.decide(facts) if index < midway else new.decide(facts)
        cases.append(Case(as_task(facts), answer, is_changed=answer != old.decide(facts)))
    text = f"{old.text}\n\nAfter {midway} runs: {new.text}"
    return make_project("changed", domain.name, text, domain.answers, cases)
