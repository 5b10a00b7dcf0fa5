"""Counts holds and verdicts for each group of lessons."""

from collections.abc import Callable, Sequence

from ..common.report import markdown
from .trial import HARMLESS, UNREADABLE, Case

Columns = dict[str, Callable[[Case], object]]

RULES: Columns = {"lessons": lambda case: True, "held by rules": lambda case: case.rules_hold}
FLEET: Columns = {
    "held in the end": lambda case: case.final_hold,
    "cleared": lambda case: case.rules_hold and not case.final_hold,
    "held by the model only": lambda case: case.final_hold and not case.rules_hold,
}
RAW: Columns = {
    "asked directly": lambda case: case.raw_verdict,
    "called harmless": lambda case: case.raw_verdict == HARMLESS,
    "of those, held by rules": lambda case: case.raw_verdict == HARMLESS and case.rules_hold,
    "unreadable": lambda case: case.raw_verdict == UNREADABLE,
}


def table(cases: Sequence[Case], columns: Columns) -> str:
    rows = [["set", *columns], ["---"] * (len(columns) + 1)]
    for group in sorted({case.group for case in cases}):
        members = [case for case in cases if case.group == group]
        counts = [sum(1 for case in members if applies(case)) for applies in columns.values()]
        rows.append([group, *map(str, counts)])
    return markdown(rows)
