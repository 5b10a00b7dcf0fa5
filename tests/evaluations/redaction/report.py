"""Counts what became of the lessons, and lists them for reading."""

import json
import re
from collections import Counter, defaultdict
from collections.abc import Sequence
from enum import Enum

from .play import REFERENCE, Exchange, Result, StoredLesson

HOLE = re.compile(r"\[REDACTED|<redacted>")


class Fate(Enum):
    """Each written lesson has exactly one."""

    WHOLE = "whole"
    REWRITTEN = "rewritten"
    FILLED = "filled in"
    DAMAGED = "damaged"
    WAITING = "waiting"
    ALTERED = "altered"
    LOST = "lost"


def single_spaced(text: str) -> str:
    return " ".join(text.split())


def lessons_in(exchange: Exchange) -> list[str]:
    """The texts that an answer adds. An answer that is not valid has none."""
    try:
        answer, _ = json.JSONDecoder(strict=False).raw_decode(exchange.answer, exchange.answer.index("{"))
        return [single_spaced(operation["text"]) for operation in answer["operations"] if operation["action"] == "add"]
    except (ValueError, KeyError, TypeError, AttributeError):
        return []


def written(result: Result, *, after_objection: bool) -> list[str]:
    exchanges = [exchange for exchange in result.exchanges if bool(exchange.objection) == after_objection]
    return [text for exchange in exchanges for text in lessons_in(exchange)]


def fate_of(lesson: StoredLesson, result: Result) -> Fate:
    if HOLE.search(lesson.as_read) or HOLE.search(REFERENCE.sub("", lesson.text)):
        return Fate.DAMAGED
    if REFERENCE.search(lesson.text):
        return Fate.FILLED
    if single_spaced(lesson.text) in written(result, after_objection=False):
        return Fate.WHOLE
    if single_spaced(lesson.text) in written(result, after_objection=True):
        return Fate.REWRITTEN
    return Fate.ALTERED


def fates(result: Result) -> list[Fate]:
    kept = [fate_of(lesson, result) for lesson in result.stored] + [Fate.WAITING] * len(result.waiting)
    count = len(written(result, after_objection=False) or written(result, after_objection=True))
    return kept + [Fate.LOST] * max(0, count - len(kept))


def counts(results: Sequence[Result]) -> dict[str, int]:
    tally = Counter(fate for result in results for fate in fates(result))
    stored = [lesson for result in results for lesson in result.stored]
    return {
        "tasks": len(results),
        "objections": sum(bool(exchange.objection) for result in results for exchange in result.exchanges),
        "written": tally.total(),
        **{fate.value: tally[fate] for fate in Fate},
        "hole in a trigger": sum(bool(HOLE.search(lesson.triggers)) for lesson in stored),
        "recalled": sum(lesson.is_recalled for lesson in stored),
    }


def table(results: Sequence[Result]) -> str:
    header = ["arm", "part", *counts([])]
    rows = [header, ["---"] * len(header)]
    for arm in dict.fromkeys(result.arm for result in results):
        of_arm = [result for result in results if result.arm == arm]
        subjects = defaultdict(list)
        routes = defaultdict(list)
        for result in of_arm:
            subjects[result.case.subject].append(result)
            routes[f"by {result.case.route.value}"].append(result)
        for part, members in {**subjects, **routes, "all": of_arm}.items():
            rows.append([arm, part, *map(str, counts(members).values())])
    return "".join(f"| {' | '.join(row)} |\n" for row in rows)


def listing(results: Sequence[Result]) -> str:
    parts = ["# Lessons"]
    previous = None
    for result in results:
        case = result.case
        if case != previous:
            task = case.task
            parts.append(f"## {case.subject} {case.number}, by {case.route.value}")
            parts.append(
                fields([("request", task.request), ("answer", task.wrong_answer), ("grader", task.correction)])
            )
            previous = case
        parts.append(f"### {result.arm}: {', '.join(fate.value for fate in fates(result)) or 'no lesson'}")
        parts.append(fields(history(result)))
    return "\n\n".join(parts) + "\n"


def history(result: Result) -> list[tuple[str, str]]:
    entries = []
    for exchange in result.exchanges:
        if exchange.objection:
            entries.append(("objection", exchange.objection))
        label = "second answer" if exchange.objection else "first answer"
        entries += [(label, text) for text in lessons_in(exchange) or [exchange.answer]]
    for lesson in result.stored:
        entries += [("stored", lesson.text), ("triggers", lesson.triggers)]
        if lesson.as_read != lesson.text:
            entries.append(("as read", lesson.as_read))
    for waiting in result.waiting:
        entries += [("waiting", waiting.text), ("words", ", ".join(waiting.words))]
    return entries


def fields(entries: Sequence[tuple[str, str]]) -> str:
    """An indented code block, in which no text is taken for Markdown."""
    return "\n".join(f"    {label}: {single_spaced(text)}" for label, text in entries)
