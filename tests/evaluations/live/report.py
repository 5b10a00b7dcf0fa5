"""Prints the results of the finished runs as Markdown."""

import json
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from typing import Any

from .checks import RESULTS
from .machine import Machine
from .plan import repositories
from .runs import FINAL, RECEIVED, SITE_A, WITH_MEMORY, WITHOUT_MEMORY, Run, Trial

CHARACTERS_PER_TOKEN = 4
# Injected lessons are labelled with this much of their id.
SHORT_ID = 16
# A line that has this much of a lesson's text quotes the lesson.
QUOTE_LENGTH = 40

Lesson = dict[str, Any]


def tokens(texts: Iterable[str]) -> int:
    return sum(map(len, texts)) // CHARACTERS_PER_TOKEN


def snapshot(machine: Machine, name: str) -> list[Lesson]:
    path = machine.folder / name
    return json.loads(path.read_text()) if path.exists() else []


def content(lesson: Lesson) -> str:
    return str(lesson["details"]["lesson"]["content"])


def is_quoted(lesson: Lesson, text: str) -> bool:
    return lesson["id"][:SHORT_ID] in text or content(lesson)[:QUOTE_LENGTH] in text


def pitfalls_met(run: Run, lessons: list[Lesson]) -> list[str]:
    """Lessons quote errors and commands, so lines that write or show a lesson are left out."""
    quotes = [content(lesson)[:QUOTE_LENGTH] for lesson in lessons]

    def without_lessons(text: str) -> str:
        lines = text.split("\n")
        return "\n".join(line for line in lines if not any(quote in line for quote in [*quotes, "folklore teach"]))

    calls = [(without_lessons(call["command"]), without_lessons(call["output"])) for call in run.events("call")]
    return [pitfall.name for pitfall in run.repository.pitfalls if any(pitfall.shows_in(*call) for call in calls)]


@dataclass(frozen=True)
class Outcome:
    run: Run
    checks: dict[str, bool]
    counts: dict[str, int]
    pitfalls: list[str]
    given: list[Lesson]

    @classmethod
    def of(cls, run: Run) -> "Outcome":
        path = run.folder / RESULTS
        results = json.loads(path.read_text()) if path.exists() else {}
        known = snapshot(run.machine, RECEIVED) + snapshot(run.machine, FINAL)
        lessons = list({lesson["id"]: lesson for lesson in known}.values())
        calls = run.events("call", "tool")
        hooks = run.events("hook")
        injected = [hook["context"] for hook in hooks]
        recalled = [call["output"] for call in calls if "recall" in call["command"]]
        shown = "\n".join(injected + recalled)
        given = [lesson for lesson in lessons if is_quoted(lesson, shown)]
        counts = {
            "calls": len(calls),
            "of them to Folklore": sum(call["kind"] == "tool" or "folklore " in call["command"] for call in calls),
            "command tokens": tokens(call["command"] for call in calls),
            "output tokens": tokens(call["output"] for call in calls),
            "injected tokens": tokens(injected),
            "MCP definition tokens": tokens(event["text"] for event in run.events("instructions")),
            "lessons given": len(given),
            "hook errors": sum(bool(hook["stderr"]) for hook in hooks),
        }
        checks = {name: passed for name, (passed, _) in results.items()}
        return cls(run, checks, counts, pitfalls_met(run, lessons), given)

    def verdict(self) -> str:
        return ", ".join(f"{name} {'passed' if passed else 'FAILED'}" for name, passed in self.checks.items())


def table(title: str, header: Sequence[str], rows: Iterable[Sequence[object]]) -> None:
    print(f"\n## {title}\n")
    for row in (header, ["---"] * len(header), *rows):
        print("|", " | ".join(map(str, row)), "|")


def share(flags: list[bool]) -> str:
    return f"{sum(flags)} of {len(flags)}"


def totals(outcomes: list[Outcome]) -> dict[str, object]:
    figures: dict[str, object] = {"finished runs": len(outcomes)}
    for name in ("work", "decision"):
        figures[f"{name} checks passed"] = share([it.checks[name] for it in outcomes if name in it.checks])
    for name in outcomes[0].counts:
        figures[name] = sum(outcome.counts[name] for outcome in outcomes)
    figures["injected tokens a conversation"] = sum(it.counts["injected tokens"] for it in outcomes) // len(outcomes)
    figures["known pitfalls met"] = sum(len(outcome.pitfalls) for outcome in outcomes)
    return figures


def meetings(outcomes: list[Outcome], repository: str, pitfall: str) -> list[bool]:
    """Return for each run in the repository whether it met the pitfall."""
    return [pitfall in outcome.pitfalls for outcome in outcomes if outcome.run.repository.name == repository]


def print_pitfalls(arms: dict[str, list[Outcome]]) -> None:
    known = [(name, pitfall.name) for name, repository in repositories().items() for pitfall in repository.pitfalls]
    rows = [[*pair, *(share(meetings(outcomes, *pair)) for outcomes in arms.values())] for pair in known]
    table("Runs that met each known pitfall", ["repository", "pitfall", *arms], rows)
    found = [pair for pair in known if any(meetings(arms.get(SITE_A, []), *pair))]
    rows = []
    for arm in (WITHOUT_MEMORY, WITH_MEMORY):
        again = [meetings(arms.get(arm, []), *pair) for pair in found]
        rows.append([arm, share([any(runs) for runs in again]), share([met for runs in again for met in runs])])
    table("What site A met and site B met again", ["arm", "pitfalls", "pairs of a pitfall and a run"], rows)


def describe(lesson: Lesson) -> str:
    details = lesson["details"]["lesson"]
    text = f"- `{lesson['id'][:SHORT_ID]}` ({lesson['state']}): {json.dumps(content(lesson), ensure_ascii=False)}"
    if details["applies_when"]:
        text += f" When: {' '.join(details['applies_when'].split())}"
    if lesson["held"]:
        text += f" Held: {lesson['held']}"
    return text


def print_lessons(trial: Trial, outcomes: list[Outcome]) -> None:
    print("\n## Lessons written")
    for name, repository in repositories().items():
        lessons = snapshot(trial.site_a(repository), FINAL)
        print(f"\nSite A, {name}: {len(lessons)}", *map(describe, lessons), sep="\n")
    for run in trial.select(WITH_MEMORY):
        received = {lesson["id"] for lesson in snapshot(run.machine, RECEIVED)}
        if lessons := [lesson for lesson in snapshot(run.machine, FINAL) if lesson["id"] not in received]:
            print(f"\nSite B, {run.task.name}: {len(lessons)}", *map(describe, lessons), sep="\n")
    print("\n## Lessons given at site B\n")
    for outcome in outcomes:
        if outcome.run.arm == WITH_MEMORY:
            received = {lesson["id"] for lesson in snapshot(outcome.run.machine, RECEIVED)}
            ids = ", ".join(f"`{lesson['id'][:SHORT_ID]}`" for lesson in outcome.given) or "none"
            print(f"- {outcome.run.task.name}, whose node received {len(received)}: {ids}")


def print_faults(trial: Trial) -> None:
    print("\n## Faults and unfinished runs\n")
    for run in trial.runs:
        faults = [event["text"] for event in run.events("fault")]
        faults += [f"{hook['event']}: {hook['stderr']}" for hook in run.events("hook") if hook["stderr"]]
        if run.state() != "over":
            faults.append("not finished")
        elif not (run.folder / RESULTS).exists():
            faults.append("not checked")
        for fault in faults:
            print(f"- {run.name} ({run.arm}, {run.task.name}): {' '.join(fault.split())}")


def report(trial: Trial) -> None:
    outcomes = [Outcome.of(run) for run in trial.runs if run.state() == "over"]
    arms: dict[str, list[Outcome]] = {}
    for outcome in outcomes:
        arms.setdefault(outcome.run.arm, []).append(outcome)
    print("# Live trial")
    if outcomes:
        columns = [totals(arm) for arm in arms.values()]
        table("Totals", ["", *arms], [[name, *(column[name] for column in columns)] for name in columns[0]])
        header = ["run", "task", "arm", "checks", *outcomes[0].counts, "pitfalls"]
        rows = [
            [it.run.name, it.run.task.name, it.run.arm, it.verdict(), *it.counts.values(), ", ".join(it.pitfalls)]
            for it in sorted(outcomes, key=lambda it: (it.run.task.site, it.run.repository.name, it.run.task.name))
        ]
        table("Runs", header, rows)
        print_pitfalls(arms)
        print_lessons(trial, outcomes)
    print_faults(trial)
