"""The results as Markdown tables. A token is four characters."""

import json
import re
from itertools import combinations
from statistics import fmean

from ..agent_benchmark.intervals import paired_difference
from ..transfer.chat import Json, text_of
from ..transfer.driver import LESSONS
from .experiment import Experiment
from .training import Progress

# The line of an example that says what the agent did.
EXAMPLE_ANSWER = re.compile(r"^\| (?:Answer|Tool call): (\w+)", re.MULTILINE)


def report(experiment: Experiment, actions: dict[str, list[str] | None]) -> str:
    """`actions` has None for an arm that is not answered yet."""
    solved = {
        arm: [action == dialogue.right_action for action, dialogue in zip(chosen, experiment.tests, strict=True)]
        for arm, chosen in actions.items()
        if chosen is not None
    }
    lines = [
        _training(experiment),
        "",
        f"| arm | solved of {len(experiment.tests)} | added tokens "
        "| an example has the right action | one at the last turn has it |",
        "| --- | --- | --- | --- | --- |",
        *(_arm_row(experiment, arm, solved.get(arm)) for arm in actions),
        "",
        "| arm | against | wins | losses | difference in points (95 % interval) |",
        "| --- | --- | --- | --- | --- |",
    ]
    for control, arm in combinations(solved, 2):
        pairs = list(zip(solved[arm], solved[control], strict=True))
        mean, low, high = (100 * value for value in paired_difference(solved[arm], solved[control]))
        counts = f"{pairs.count((True, False))} | {pairs.count((False, True))}"
        lines.append(f"| {arm} | {control} | {counts} | {mean:+.1f} ({low:+.1f} to {high:+.1f}) |")
    return "\n".join(lines)


def _training(experiment: Experiment) -> str:
    progress = Progress.read(experiment.folder)
    lessons = json.loads((experiment.folder / LESSONS).read_text())
    return (
        f"Training runs: {progress.runs}, failed: {progress.failures}. Lessons: {len(lessons)}.\n"
        f"Writer's calls on failures: {progress.calls_on_failures}, on passes: {progress.calls_on_passes}, "
        f"beyond --max-calls-on-passes: {progress.unasked_calls}. "
        f"Tokens of their prompts: {progress.prompt_chars // 4}. Failed jobs: {progress.failed_jobs}."
    )


def _arm_row(experiment: Experiment, arm: str, solved: list[bool] | None) -> str:
    added = [_added(*pair) for pair in zip(experiment.requests("none"), experiment.requests(arm), strict=True)]
    anywhere = 0
    at_last_turn = 0
    for dialogue, texts in zip(experiment.tests, added, strict=True):
        anywhere += dialogue.right_action in EXAMPLE_ANSWER.findall("\n".join(texts))
        at_last_turn += dialogue.right_action in EXAMPLE_ANSWER.findall(texts[-1])
    tokens = fmean(sum(map(len, texts)) for texts in added) / 4
    return f"| {arm} | {'waiting' if solved is None else sum(solved)} | {tokens:.0f} | {anywhere} | {at_last_turn} |"


def _added(plain: Json, request: Json) -> list[str]:
    """The text that was appended to each message."""
    pairs = zip(plain["messages"], request["messages"], strict=True)
    return [text_of(seen).removeprefix(text_of(sent)) for sent, seen in pairs]
