"""Compares runs with memory to runs of the same tasks without it."""

import math
import statistics
from collections.abc import Callable

from ..common.chat import Json
from ..common.report import markdown
from .cost import Cost
from .runs import Run

# Each measure of a run, and its format.
MEASURES: dict[str, tuple[Callable[[Run], float], str]] = {
    "turns": (lambda run: len(run.sizes), ".1f"),
    "tokens read": (lambda run: sum(run.sizes), ",.0f"),
    "passed, %": (lambda run: 100 * run.passed, ".1f"),
    "partial credit, %": (lambda run: 100 * run.score, ".1f"),
}


def comparison(runs: dict[str, Run], baseline: dict[str, Run]) -> str:
    """Only the tasks that both arms have done count."""
    names = sorted(runs.keys() & baseline.keys())
    if not names:
        return "No task has a run both with and without memory."
    rows = [["mean of a task", "without", "with memory", "difference ± 2 SE", "change"], ["---"] * 5]
    for title, (measure, style) in MEASURES.items():
        before = statistics.fmean(measure(baseline[name]) for name in names)
        differences = [measure(runs[name]) - measure(baseline[name]) for name in names]
        difference = statistics.fmean(differences)
        error = statistics.stdev(differences) / math.sqrt(len(names)) if len(names) > 1 else math.inf
        change = f"{100 * difference / before:+.0f} %" if before else ""
        interval = f"{difference:+{style}} ± {2 * error:{style}}"
        rows.append([title, f"{before:{style}}", f"{before + difference:{style}}", interval, change])
    passed = sum(runs[name].passed for name in names)
    passed_before = sum(baseline[name].passed for name in names)
    informed = sum(bool(runs[name].added) for name in names)
    counts = f"Of {len(names)} tasks, {passed} passed with memory and {passed_before} without. {informed} got any text."
    return f"{markdown(rows)}\n\n{counts}"


def learning_summary(summary: Json) -> str:
    waiting = summary["waiting_lines"]
    share = 100 * len(waiting) / max(summary["lines"], 1)
    lines = [
        f"The writer, for {summary['runs']} runs: {Cost(**summary['writer'])}.",
        f"Of those, after the heal: {Cost(**summary['writer_after_heal'])}.",
        f"Failed jobs: {summary['failed_jobs']}.",
        f"The sites give {'the same text' if summary['playbooks_are_equal'] else 'different texts'}.",
        f"{len(waiting)} of {summary['lines']} lines wait for review ({share:.1f} %).",
    ]
    return "\n".join(lines + [f"  {line}" for line in waiting])
