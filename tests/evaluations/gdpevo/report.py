"""The results so far, for each half and for both."""

import json
import math
from collections import Counter
from dataclasses import asdict, dataclass
from pathlib import Path
from statistics import fmean, stdev

from ..common.chat import Json
from ..common.jobs import write_whole
from ..common.locks import lock_any
from ..common.report import CHARS_PER_TOKEN, markdown
from .experiment import NO_MEMORY, SKILLS, TRAINING, Trial
from .lessons import LEARNING

SCORE_COLUMNS = ["arm", "tasks", "score, %", "lead over no memory, ± two standard errors", "added tokens", "ungraded"]
LEARNING_COLUMNS = {
    "drafts": "drafts",
    "at_b": "lessons at B",
    "waiting": "wait",
    "held": "held",
    "with_hole": "with a hole",
    "calls": "writer's calls",
    "second_calls": "second calls",
    "failed_jobs": "failed jobs",
}


@dataclass(frozen=True)
class Lead:
    points: float
    two_standard_errors: float
    pairs: int


@dataclass(frozen=True)
class Result:
    planned_tasks: int
    percent: float
    lead: Lead | None
    added_tokens: float
    ungraded: int
    scores: dict[str, float]

    def cells(self) -> list[str]:
        lead = ""
        if self.lead:
            lead = f"{self.lead.points:+.1f} ± {self.lead.two_standard_errors:.1f}"
            if self.lead.pairs < len(self.scores):
                lead += f" on {self.lead.pairs} tasks"
        tasks = f"{len(self.scores)} of {self.planned_tasks}"
        return [tasks, f"{self.percent:.1f}", lead, f"{self.added_tokens:,.0f}", str(self.ungraded)]


def paired_lead(scores: dict[str, float], controls: list[dict[str, float]]) -> Lead | None:
    """The lead over the mean of the controls, on the tasks that all arms have done."""
    tasks = sorted(set(scores).intersection(*controls))
    if not controls or len(tasks) < 2:
        return None
    differences = [100 * (scores[task] - fmean(control[task] for control in controls)) for task in tasks]
    return Lead(fmean(differences), 2 * stdev(differences) / math.sqrt(len(tasks)), len(tasks))


def write_report(output: Path, trials: list[Trial]) -> str:
    """Writes report.md and report.json, and returns the former."""
    sections: dict[str, list[Trial]] = {}
    for trial in trials:
        if trial.folder.exists():
            sections.setdefault(trial.half, []).append(trial)
    if len(sections) > 1:
        sections["all"] = trials
    parts = []
    figures = {}
    with lock_any([output / "lock"]):
        for title, members in sections.items():
            results = _results(members)
            learning = _learning(members)
            figures[title] = {"arms": {arm: asdict(result) for arm, result in results.items()}, "learning": learning}
            parts += [f"## {title}", _table(SCORE_COLUMNS, [[arm, *result.cells()] for arm, result in results.items()])]
            if learning:
                rows = [[arm, *(str(counts[key]) for key in LEARNING_COLUMNS)] for arm, counts in learning.items()]
                parts.append(_table(["arm", *LEARNING_COLUMNS.values()], rows))
        text = "\n\n".join(parts) + "\n"
        write_whole(output / "report.json", json.dumps(figures, indent=1))
        write_whole(output / "report.md", text)
    return text


def _results(trials: list[Trial]) -> dict[str, Result]:
    controls = [_scores(done) for arm in NO_MEMORY if (done := _attempts(trials, arm))]
    results = {}
    for arm in _arms_with(trials, "runs"):
        attempts = _attempts(trials, arm)
        if not attempts:
            continue
        scores = _scores(attempts)
        results[arm] = Result(
            planned_tasks=sum(len(trial.scored_tasks(arm)) for trial in trials),
            percent=100 * fmean(scores.values()),
            lead=None if arm in NO_MEMORY else paired_lead(scores, controls),
            added_tokens=fmean(attempt["added_chars"] for attempt in attempts.values()) / CHARS_PER_TOKEN,
            ungraded=sum(attempt["grader_failed"] for attempt in attempts.values()),
            scores=scores,
        )
    return results


def _learning(trials: list[Trial]) -> dict[str, Counter[str]]:
    totals: dict[str, Counter[str]] = {}
    for arm in _arms_with(trials, LEARNING):
        totals[arm] = Counter()
        for trial in trials:
            totals[arm].update(json.loads((trial.folder / arm / LEARNING).read_text()))
    return totals


def _arms_with(trials: list[Trial], file: str) -> list[str]:
    """The arms that have this file for every company, with the baselines first."""
    found = sorted(path.name for path in trials[0].folder.iterdir())
    arms = dict.fromkeys([TRAINING, *NO_MEMORY, *SKILLS, *found])
    return [arm for arm in arms if all((trial.folder / arm / file).exists() for trial in trials)]


def _attempts(trials: list[Trial], arm: str) -> dict[str, Json]:
    """What the agent reported for each task, without the replays."""
    entries = [entry for trial in trials for entry in trial.journal(arm)]
    reports = [entry["report"] for entry in entries if entry["is_held_out"] and entry["status"] == "graded"]
    return {report["task"]: report for report in reports}


def _scores(attempts: dict[str, Json]) -> dict[str, float]:
    return {task: attempt["score"] for task, attempt in attempts.items()}


def _table(columns: list[str], rows: list[list[str]]) -> str:
    return markdown([columns, ["---"] * len(columns), *rows])
