"""Compares the runs of several arms to those of the same tasks in a baseline."""

import math
import statistics
from collections.abc import Callable

from ..common.chat import Json
from ..common.report import markdown
from .cost import Cost, cost_with_caching
from .runs import Run


def tool_calls(run: Run) -> int:
    """The calls that reached the environment: a script counts as its inner calls."""
    asked = sum(message["role"] == "tool" for message in run.messages)
    inner = sum(len(calls) for rounds in run.scripts.values() for calls in rounds)
    return asked - len(run.scripts) + inner


# Each measure of a run, and its format.
MEASURES: dict[str, tuple[Callable[[Run], float], str]] = {
    "turns": (lambda run: len(run.sizes), ".1f"),
    "cost with caching": (cost_with_caching, ",.0f"),
    "tokens read": (lambda run: sum(run.sizes), ",.0f"),
    "tool calls": (tool_calls, ".1f"),
    "passed, %": (lambda run: 100 * run.passed, ".1f"),
    "partial credit, %": (lambda run: 100 * run.score, ".1f"),
}
HEADER = ["a task's", "arm", "mean", "median", "difference ± 2 SE", "change", "median ratio"]


def comparison(arms: dict[str, dict[str, Run]]) -> str:
    """The first arm is the baseline. Only the tasks that all arms have done count."""
    tasks = sorted(set.intersection(*map(set, arms.values())))
    if not tasks:
        return "No task has a run in every arm."
    paired = {arm: [runs[task] for task in tasks] for arm, runs in arms.items()}
    baseline = next(iter(paired))
    rows = [HEADER, ["---"] * len(HEADER)]
    for title, (measure, style) in MEASURES.items():
        before = list(map(measure, paired[baseline]))
        for arm, runs in paired.items():
            values = list(map(measure, runs))
            centres = [f"{statistics.fmean(values):{style}}", f"{statistics.median(values):{style}}"]
            change = ["", "", ""] if arm == baseline else _change(before, values, style)
            rows.append([title, arm, *centres, *change])
    return "\n".join([markdown(rows), "", *(f"{arm}: {_counts(runs)}" for arm, runs in paired.items())])


def _change(before: list[float], after: list[float], style: str) -> list[str]:
    pairs = list(zip(before, after, strict=True))
    differences = [new - old for old, new in pairs]
    difference = statistics.fmean(differences)
    error = statistics.stdev(differences) / math.sqrt(len(pairs)) if len(pairs) > 1 else math.inf
    change = f"{100 * sum(differences) / sum(before):+.0f} %" if any(before) else ""
    ratio = f"{statistics.median(new / old for old, new in pairs):.2f}" if all(before) else ""
    return [f"{difference:+{style}} ± {2 * error:{style}}", change, ratio]


def _counts(runs: list[Run]) -> str:
    passed = sum(run.passed for run in runs)
    informed = sum(bool(run.added) for run in runs)
    scripts = sum(len(run.scripts) for run in runs)
    stopped = sum(len(run.stopped_scripts()) for run in runs)
    return f"{passed} of {len(runs)} tasks passed, and {informed} got any text. {stopped} of {scripts} scripts stopped."


def learning_summary(summary: Json) -> str:
    waiting = summary["waiting_lines"]
    share = 100 * len(waiting) / max(summary["lines"], 1)
    lines = [
        f"The writer, for {summary['runs']} runs: {Cost(**summary['writer'])}.",
        f"Of those, after the heal: {Cost(**summary['writer_after_heal'])}.",
        f"Failed jobs: {summary['failed_jobs']}.",
        f"The sites give {'the same text' if summary['playbooks_are_equal'] else 'different texts'}.",
        f"{len(waiting)} of {summary['lines']} lines wait for review ({share:.1f} %).",
        *(f"  {line}" for line in waiting),
        f"{len(summary['waiting_routines'])} of {summary['routines']} routines wait for review.",
        *summary["waiting_routines"],
        *(f"Question: {question['text']}" for question in summary.get("questions", [])),
    ]
    return "\n".join(lines)
