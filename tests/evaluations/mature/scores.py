"""Compares what conversations were given with what they needed."""

import math
from collections import Counter
from dataclasses import dataclass

from .labels import Team

CHARS_PER_TOKEN = 4


@dataclass
class Delivery:
    at: int  # the number of the event
    notes: set[int]  # those that the lesson holds
    chars: int


def share(part: int, whole: int) -> str:
    return f"{part}/{whole} ({100 * part / max(whole, 1):.0f} %)"


def score(name: str, team: Team, given: list[list[Delivery]], fixed_chars: int = 0) -> str:
    """`given` has a list for each conversation, and `fixed_chars` is what each pays besides."""
    count: Counter[str] = Counter()
    for conversation, deliveries in zip(team.conversations, given, strict=True):
        count["given"] += len(deliveries)
        count["relevant"] += sum(bool(it.notes & conversation.relevant) for it in deliveries)
        count["chars"] += fixed_chars + sum(it.chars for it in deliveries)
        for need in conversation.needs:
            first = min((it.at for it in deliveries if it.notes.intersection(need.any)), default=math.inf)
            count["needs"] += 1
            count["came"] += first < math.inf
            count["in time"] += first < need.before
            count["stumbles"] += need.stumbled
            count["spared"] += need.stumbled and first < need.before
    return (
        f"  {name:34} relevant {share(count['relevant'], count['given']):16}"
        f" came {share(count['came'], count['needs']):16}"
        f" in time {share(count['in time'], count['needs']):16}"
        f" before a stumble {count['spared']}/{count['stumbles']},"
        f" tokens {count['chars'] / CHARS_PER_TOKEN / len(given):.0f}"
    )
