"""The trial with a scripted model. The tasks and names are invented."""

import json
import os
from contextlib import nullcontext
from pathlib import Path

import pytest

from ..common.chat import Json, text_of
from ..common.writer import is_objection
from .play import Arm, Case, Exchange, Result, Route, StoredLesson
from .report import Fate, fates, listing, table
from .subjects import Task
from .trial import cases_of, run_trial

CORRECTION = "The expected shelf is rework."
RULE = "Send a faulty pot to the rework shelf."
PRIVATE_RULE = f"{RULE} Tell Ottilie Brandvold."


def pot_task(fault: str) -> Task:
    request = f"I am Ottilie Brandvold and my pot is {fault}."
    return Task("Name the shelf for a pot: rework or scrap.", request, "scrap", CORRECTION)


def answer(text: str) -> str:
    return json.dumps({"operations": [{"quote": CORRECTION, "action": "add", "kind": "convention", "text": text}]})


def test_each_arm_is_counted_and_a_second_run_asks_no_model(tmp_path: Path) -> None:
    requests = []

    def names_the_customer(request: Json) -> Json:
        """Does without the name after an objection, unless the pot is cracked."""
        requests.append(request)
        gives_way = is_objection(request) and "cracked" not in text_of(request["messages"][1])
        return {"role": "assistant", "content": answer(RULE if gives_way else PRIVATE_RULE)}

    program = os.environ["FOLKLORE_PROGRAM"]
    arms = [Arm("declared", program, customer_data="no"), Arm("undeclared", program)]
    cases = cases_of({"pots": [pot_task("peeling"), pot_task("cracked")]})
    for _ in range(2):
        results = run_trial(cases, arms, lambda label: nullcontext(names_the_customer), tmp_path, together=2)

    assert [(result.case.route, result.arm, fates(result)) for result in results] == [
        (Route.PYTHON, "declared", [Fate.WHOLE]),
        (Route.PYTHON, "undeclared", [Fate.REWRITTEN]),
        (Route.GATEWAY, "declared", [Fate.WHOLE]),
        (Route.GATEWAY, "undeclared", [Fate.WAITING]),
    ]
    # The arms share no answer, because only an undeclared bank asks for the task in general words.
    assert [is_objection(request) for request in requests].count(False) == len(arms) * len(cases)
    assert [is_objection(request) for request in requests].count(True) == len(cases)
    assert "| undeclared | pots | 2 | 2 | 2 | 0 | 1 | 0 | 0 | 1 | 0 | 0 |" in table(results)
    assert "words: Ottilie" in listing(results)


@pytest.mark.parametrize(
    ("stored", "as_read", "fate"),
    [
        ("Use the [REDACTED:value] shelf.", "Use the [REDACTED:value] shelf.", Fate.DAMAGED),
        ("Use the <redacted> shelf.", "Use the <redacted> shelf.", Fate.DAMAGED),
        ("Use the [REDACTED:prompt-1-2-1] shelf.", "Use the [REDACTED:value] shelf.", Fate.DAMAGED),
        ("Use the [REDACTED:prompt-1-2-1] shelf.", "Use the rework shelf.", Fate.FILLED),
        ("Use the shelf.", "Use the shelf.", Fate.ALTERED),
        ("", "", Fate.LOST),
    ],
)
def test_a_changed_lesson_never_counts_as_whole(stored: str, as_read: str, fate: Fate) -> None:
    case = Case("pots", 1, Route.PYTHON, pot_task("peeling"))
    lessons = [StoredLesson(stored, "", as_read, is_recalled=True)] if stored else []
    result = Result(case, "undeclared", [Exchange("", answer("Use the rework shelf."))], lessons, [])
    assert fates(result) == [fate]
