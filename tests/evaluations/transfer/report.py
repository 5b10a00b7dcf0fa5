"""The table of a benchmark's results."""

from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from statistics import fmean

from ..agent_benchmark.intervals import over_agents, paired_difference, proportion
from .benchmark import ARMS
from .driver import NOTES, read_attempts

CHARS_PER_TOKEN = 4


@dataclass(frozen=True)
class Score:
    solved: list[bool]
    memory_tokens: float


def scores(folder: Path, split: str, tasks: list[str]) -> dict[str, Score]:
    """An arm that has not done all of the tasks is left out."""
    by_arm = {}
    for arm in ARMS:
        attempts = read_attempts(folder / split / arm)
        if not attempts.keys() >= set(tasks):
            continue
        chars = fmean(len(attempts[task].memory) for task in tasks)
        if arm == "file":
            chars = len((folder / NOTES).read_text())
        by_arm[arm] = Score([attempts[task].solved for task in tasks], chars / CHARS_PER_TOKEN)
    return by_arm


def table(by_arm: dict[str, Score]) -> str:
    rows = [["arm", "solved", "%", "Folklore's lead, points", "tokens of memory a task"], ["---"] * 5]
    for arm, score in by_arm.items():
        share = "{:.1f} ({:.0f} to {:.0f})".format(*(abs(100 * value) for value in proportion(score.solved)))
        lead = ""
        if arm != "folklore" and "folklore" in by_arm:
            difference = paired_difference(by_arm["folklore"].solved, score.solved)
            lead = "{:+.1f} ({:+.0f} to {:+.0f})".format(*(100 * value for value in difference))
        count = f"{sum(score.solved)} of {len(score.solved)}"
        rows.append([ARMS[arm], count, share, lead, f"{score.memory_tokens:,.0f}"])
    return markdown(rows)


def share_over_agents(outcomes: Sequence[Sequence[bool]]) -> str:
    """A percentage and its interval, from each agent's outcomes."""
    mean, low, high = (100 * value for value in over_agents(outcomes))
    return f"{mean:.1f} ({max(low, 0):.0f} to {min(high, 100):.0f})"


def lead_over_agents(treatment: Sequence[Sequence[bool]], control: Sequence[Sequence[bool]]) -> str:
    """A difference in points and its interval. The agents with the same position had the same batch."""
    differences = [
        [ours - theirs for ours, theirs in zip(*batch, strict=True)] for batch in zip(treatment, control, strict=True)
    ]
    mean, low, high = (100 * value for value in over_agents(differences))
    return f"{mean:+.1f} ({max(low, -100):+.0f} to {min(high, 100):+.0f})"


def markdown(rows: list[list[str]]) -> str:
    return "\n".join(f"| {' | '.join(row)} |" for row in rows)
