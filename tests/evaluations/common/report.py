"""Cells and tables for reports."""

from collections.abc import Sequence

from .intervals import over_agents

CHARS_PER_TOKEN = 4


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
