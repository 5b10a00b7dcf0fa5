"""Draws hidden policies. No model can know one, and no single case shows a limit."""

from collections.abc import Callable
from dataclasses import dataclass
from random import Random

from ..common.chat import Json
from .domains import Domain


@dataclass(frozen=True)
class Policy:
    text: str
    decide: Callable[[Json], str]


def ordered_rules(domain: Domain, rng: Random, is_halved: bool = False) -> Policy:
    """An exception, a limit that a flag raises, and a second limit. `is_halved` halves the first limit."""
    first, second = rng.sample(sorted(domain.numbers), 2)
    choice = rng.choice(sorted(domain.choices))
    flag = rng.choice(domain.flags)
    special = rng.choice(domain.choices[choice])
    low = domain.draw_limit(rng, first, 8, 11)
    high = domain.draw_limit(rng, first, 15, 17)
    limit = domain.draw_limit(rng, second, 9, 14)
    if is_halved:
        low //= 2
        high //= 2
    usual, over_second, over_first, exception = domain.answers

    def decide(facts: Json) -> str:
        if facts[choice] == special:
            return exception
        if facts[first] > (high if facts[flag] else low):
            return over_first
        return over_second if facts[second] > limit else usual

    text = (
        f"The first rule that fits decides. If {choice} is {special}: {exception}. "
        f"If {first} is over {low}, or over {high} where {flag} is true: {over_first}. "
        f"If {second} is over {limit}: {over_second}. Otherwise: {usual}."
    )
    return Policy(text, decide)


def points(domain: Domain, rng: Random) -> Policy:
    """The number of conditions that hold decides."""
    number = rng.choice(sorted(domain.numbers))
    limit = domain.draw_limit(rng, number, 8, 12)
    first, second = rng.sample(domain.flags, 2)

    def decide(facts: Json) -> str:
        conditions: list[bool] = [facts[number] > limit, not facts[first], not facts[second]]
        return domain.answers[sum(conditions)]

    text = (
        f"Count a point each if {number} is over {limit}, if {first} is false, and if {second} is false. "
        f"For 0 to 3 points: {', '.join(domain.answers)}."
    )
    return Policy(text, decide)


def table(domain: Domain, rng: Random) -> Policy:
    """Each pair of a choice and a flag has its own answer."""
    choice = rng.choice(sorted(domain.choices))
    flag = rng.choice(domain.flags)
    rows = {value: rng.sample(domain.answers, 2) for value in domain.choices[choice]}
    rules = [f"If {choice} is {value}: {row[0]}, or {row[1]} where {flag} is true." for value, row in rows.items()]
    return Policy(" ".join(rules), lambda facts: rows[facts[choice]][int(facts[flag])])


def comparison(domain: Domain, rng: Random) -> Policy:
    """Two numbers are compared with each other, and the third with a band."""
    first, second, third = domain.numbers
    low = domain.draw_limit(rng, third, 5, 7)
    high = domain.draw_limit(rng, third, 13, 15)
    exceeding, inside, outside = rng.sample(domain.answers, 3)

    def decide(facts: Json) -> str:
        if facts[first] > facts[second]:
            return exceeding
        return inside if low <= facts[third] <= high else outside

    text = f"If {first} is over {second}: {exceeding}. Else if {third} is {low} to {high}: {inside}. Else: {outside}."
    return Policy(text, decide)
