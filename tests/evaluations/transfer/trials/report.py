"""The tables of a setting's results, with intervals over agents."""

import json
from collections.abc import Mapping
from pathlib import Path
from statistics import fmean

from ..benchmark import Attempt
from ..chat import text_of
from ..driver import LESSONS, NOTES, read_attempts
from ..formula import Question
from ..report import CHARS_PER_TOKEN, lead_over_agents, markdown, share_over_agents
from .experiment import ALL_ARMS, results_of
from .plan import CHANGE, Grader, evaluation_batches, grader_of


def report(questions: Mapping[str, Question], folder: Path, setting: str) -> str:
    """An arm that has not done all of the tasks is left out."""
    batches = evaluation_batches(questions)
    tasks = {task for batch in batches for task in batch}
    found = {arm: read_attempts(results_of(folder, setting, arm)) for arm in ALL_ARMS}
    by_arm = {arm: attempts for arm, attempts in found.items() if attempts.keys() >= tasks}
    grader = grader_of(questions, setting)
    # Stored answers are graded again, so one arm without memory serves every setting.
    solved = {
        arm: {task: grader.passes(questions[task], text_of(attempts[task].messages[-1])) for task in tasks}
        for arm, attempts in by_arm.items()
    }
    chars = {arm: {task: len(attempts[task].memory) for task in tasks} for arm, attempts in by_arm.items()}
    if "file" in chars:
        chars["file"] = dict.fromkeys(tasks, len((folder / setting / NOTES).read_text()))

    parts = [f"## {setting}", table(batches, solved, chars)]
    if setting == CHANGE:
        changed = [[task for task in batch if grader.has_changed(questions[task])] for batch in batches]
        if any(changed):
            parts += [changes(grader), table(changed, solved, chars)]
    if (folder / setting / LESSONS).exists():
        parts.append(lesson_counts(folder / setting, by_arm.get("folklore")))
    return "\n\n".join(parts)


def table(batches: list[list[str]], solved: dict[str, dict[str, bool]], chars: dict[str, dict[str, int]]) -> str:
    by_agent = {arm: [[grades[task] for task in batch] for batch in batches] for arm, grades in solved.items()}
    rows = [["arm", "solved", "%", "Folklore's lead, points", "tokens of memory a task"], ["---"] * 5]
    for arm, grades in by_agent.items():
        count = f"{sum(map(sum, grades))} of {sum(map(len, grades))}"
        lead = ""
        if arm != "folklore" and "folklore" in by_agent:
            lead = lead_over_agents(by_agent["folklore"], grades)
        tokens = fmean(chars[arm][task] for batch in batches for task in batch) / CHARS_PER_TOKEN
        rows.append([ALL_ARMS[arm], count, share_over_agents(grades), lead, f"{tokens:,.0f}"])
    return markdown(rows)


def changes(grader: Grader) -> str:
    percentages = "; ".join(map(formula_name, grader.now_percentages))
    fractions = "; ".join(map(formula_name, grader.now_fractions))
    return f"Only the changed formulas. Now percentages: {percentages}. Now fractions: {fractions}."


def formula_name(preamble: str) -> str:
    return preamble.removeprefix("Use formula ").partition(" to answer")[0]


def lesson_counts(folder: Path, folklore_arm: Mapping[str, Attempt] | None) -> str:
    lessons = [entry["lesson"] for entry in json.loads((folder / LESSONS).read_text())]
    replacements = sum(any(tag.startswith("supersedes:") for tag in lesson["tags"]) for lesson in lessons)
    text = f"Lessons: {len(lessons)} in the file, {replacements} of them replacements"
    if folklore_arm is not None:
        given = {lesson for attempt in folklore_arm.values() for lesson in attempt.lessons}
        text += f", {len(given)} given in the test"
    return f"{text}."
