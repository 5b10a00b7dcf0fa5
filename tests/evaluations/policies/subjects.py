"""One agent with a dozen subjects. Each has about five training cases, so its rule is a small one."""

from random import Random

from .project import CASES, Case, Project, make_project

ANSWERS = ["front office", "back office", "line manager", "service partner", "self service"]
# Each subject's request, and the two circumstances that its rule tells apart.
SUBJECTS = [
    ("I need a parking permit", "for a car", "for a motorbike"),
    ("Please replace my laptop", "because it is broken", "because it is slow"),
    ("I want to take leave", "with pay", "without pay"),
    ("Please book a trip", "by train", "by plane"),
    ("I need a new door badge", "since mine is lost", "since mine has expired"),
    ("I would like to attend a course", "online", "in a classroom"),
    ("Please correct my payslip", "for overtime", "for tax"),
    ("I need a software licence", "as a renewal", "as a first purchase"),
    ("Please reserve a meeting room", "with catering", "without catering"),
    ("I want to move my desk", "on the same floor", "to another building"),
    ("Please check a contract", "with a supplier", "with a customer"),
    ("I have a parcel to send", "within the country", "abroad"),
]
DEPARTMENTS = ["sales", "legal", "research", "support", "design"]


def help_desk(seed: int) -> Project:
    rng = Random(f"subjects {seed}")
    rules = []
    for request, *circumstances in SUBJECTS:
        for circumstance, answer in zip(circumstances, rng.sample(ANSWERS, 2), strict=True):
            rules.append((f"{request} {circumstance}", answer))
    cases: list[Case] = []
    while len(cases) < CASES:
        for request, answer in rng.sample(rules, len(rules)):
            details = f"I work in {rng.choice(DEPARTMENTS)}, and need an answer within {rng.randint(2, 30)} days."
            cases.append(Case(f"Request H-{rng.randint(10000, 99999)}: {request}. {details}", answer))
    policy = "\n".join(f"- {request}: {answer}" for request, answer in rules)
    return make_project("subjects", "help_desk", policy, ANSWERS, cases)
