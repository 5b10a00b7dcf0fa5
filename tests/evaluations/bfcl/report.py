"""Results as Markdown tables."""

import re
from collections import Counter
from collections.abc import Callable
from itertools import pairwise
from statistics import fmean

from ..agent_benchmark.intervals import paired_difference
from ..agent_benchmark.report import table
from .agent import Episode, Result
from .experiment import FOLKLORE, Results
from .simulator import Call, is_error

# Each with its number of decimals. Fewer failed calls mean little if the agent also tries less.
METRICS: dict[str, tuple[Callable[[Episode], float], int]] = {
    "failed calls": (lambda episode: episode.failed_calls, 2),
    "all calls": (lambda episode: len(episode.results), 1),
    "turns without a call": (lambda episode: episode.turns_without_call, 2),
    "solved, %": (lambda episode: 100 * episode.solved, 0),
    "tokens": (lambda episode: sum(step.tokens for step in episode.steps), 0),
}
ERRORS, ANSWERED, FROM_A, BEFORE = COVERAGE = (
    "errors at site B",
    "answered",
    "by a lesson of site A",
    "before the error",
)


def markdown(results: Results) -> str:
    site_a, site_b = results.site_a, results.arms[FOLKLORE]
    rows = [["per task", *METRICS, "calls that failed, %"]]
    for arm, episodes in results.arms.items():
        means = (f"{fmean(map(metric, episodes)):.{digits}f}" for metric, digits in METRICS.values())
        rows.append([arm, *means, f"{_failed_percent(episodes):.0f}"])
    for arm, episodes in results.arms.items():
        if arm == FOLKLORE:
            continue
        row = [f"Folklore minus {arm}"]
        for metric, digits in METRICS.values():
            estimate = paired_difference(list(map(metric, site_b)), list(map(metric, episodes)))
            row.append("{} ({} to {})".format(*(f"{value:+.{digits}f}" for value in estimate)))
        rows.append([*row, f"{_failed_percent(site_b) - _failed_percent(episodes):+.0f}"])
    with_note = sum(any(step.note for step in episode.steps) for episode in site_b)
    return (
        f"Site A: {len(site_a)} tasks, {sum(each.failed_calls for each in site_a)} failed calls, "
        f"{len(results.lessons)} lessons, {results.failed_reflections} failed reflections. "
        f"Site B: {len(site_b)} tasks, {with_note} with a note from Folklore.\n\n{table(rows)}\n"
    )


def _failed_percent(episodes: list[Episode]) -> float:
    calls = sum(len(episode.results) for episode in episodes)
    return 100 * sum(episode.failed_calls for episode in episodes) / max(calls, 1)


PLACEHOLDER = r"…|<\w+>|\[REDACTED:\w+\]"


def coverage(results: Results) -> Counter[str]:
    """For the scripted agent, whose step after an error is the call that it forgot."""
    counts: Counter[str] = Counter()
    for episode in results.arms[FOLKLORE]:
        notes: list[str] = []
        for step, following in pairwise(episode.steps):
            notes += step.note.splitlines()
            for failure in (result for result in step.results if is_error(result.output)):
                before, after = (
                    [line for line in lines if _answers(line, failure, following.results[0].call)]
                    for lines in (notes, following.note.splitlines())
                )
                from_a = any(line.removeprefix("| ") in results.lessons for line in before + after)
                counts.update({ERRORS: 1, ANSWERED: bool(before + after), FROM_A: from_a, BEFORE: bool(before)})
    return counts


def _answers(line: str, failure: Result, forgotten: Call) -> bool:
    """Whether a lesson quotes this very error, with a placeholder for any text, and names the forgotten call."""
    lesson = re.match(rf"\| If `{failure.call.name}` fails with `(.+?)`.*`{forgotten.name}`", line)
    return bool(lesson and re.search(".*".join(map(re.escape, re.split(PLACEHOLDER, lesson[1]))), failure.output))


def scripted_markdown(results: Results) -> str:
    counts = coverage(results)
    return f"{markdown(results)}\n{table([list(COVERAGE), [f'{counts[column]:d}' for column in COVERAGE]])}\n"
