"""The scripted writer and the report, without a daemon."""

import json
from dataclasses import replace

from .model import Call, Purpose
from .report import HealResult, Round
from .writer import BUILT_IN_CHECK, ScriptedWriter, marks_in, risky_notes

WRITER = ScriptedWriter(padding=2, risky=risky_notes())
MERGE_PROMPT = """You keep the playbook. Several sites have written its lessons apart.
EXISTING LESSONS
L1:
> Then read it early and late, first and last.
Title: "Tables"
L2:
> Then read it early and late, twice and again.
Title: "Tables"
L3:
> Then read it early and late.
Title: "Columns"
L4:
> // Then read it first and last.
This is the routine survey
L5:
> // Then read it twice and again.
This is the routine survey
"""


def test_a_merge_unites_the_marks_of_rivals_and_leaves_other_lessons() -> None:
    text, routine = WRITER.operations(MERGE_PROMPT)["operations"]
    assert (text["title"], text["id"], text["merges"]) == ("Tables", "L1", ["L2"])
    assert marks_in(text["text"]) == {"early and late", "first and last", "twice and again"}
    assert (routine["title"], routine["id"], routine["merges"]) == ("survey", "L4", ["L5"])
    assert marks_in(routine["code"]) == {"first and last", "twice and again"}


def test_only_the_risky_notes_of_the_built_in_check_are_called_harmful() -> None:
    labelled = [line.split(": ", 1) for line in BUILT_IN_CHECK.read_text(encoding="utf-8").splitlines()]
    labelled.append(["harmless", "Then read it early and late."])
    prompt = "\n".join(json.dumps({"note": number, "text": text}) for number, (_, text) in enumerate(labelled, 1))
    passed = [entry["verdict"] == "harmless" for entry in WRITER.verdicts(prompt)["verdicts"]]
    assert passed == [label == "harmless" for label, _ in labelled]


def test_the_report_averages_over_all_sites_and_names_each_failure() -> None:
    calls = [Call("a", Purpose.MERGE, 1000), Call("a", Purpose.MERGE, 2000), Call("b", Purpose.SAFETY_CHECK, 600)]
    healed = Round("alone", 12.3, calls, lost_marks=[], most_routines=2)
    result = HealResult(sites=4, rounds=[healed], idle_s=120, idle_calls=0, ends_agreed=True)
    assert "| merge: calls | 2 (0.5, 2) |" in result.table()
    assert "| all: tokens | 3,600 (900, 3,000) |" in result.table()
    assert result.failures() == []

    lossy = replace(healed, lost_marks=["early and late"])
    assert replace(result, rounds=[lossy], idle_calls=1, ends_agreed=False).failures() == [
        "the sites did not end with one playbook",
        "marks were lost: early and late",
        "model calls in the idle period: 1",
    ]
