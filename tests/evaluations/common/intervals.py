"""95 % confidence intervals."""

import math
from collections.abc import Sequence
from typing import NamedTuple

# Student's t for 1 to 12 degrees of freedom. More degrees use the last value, which errs on the wide side.
T = (12.706, 4.303, 3.182, 2.776, 2.571, 2.447, 2.365, 2.306, 2.262, 2.228, 2.201, 2.179)


class Estimate(NamedTuple):
    mean: float
    low: float
    high: float


def over_agents(values_by_agent: Sequence[Sequence[float]]) -> Estimate:
    """The mean of all values, with a t interval whose units are the agents (a cluster-robust standard error).

    One agent gives no interval, and the bounds are then infinite.
    """
    agents = [values for values in values_by_agent if values]
    count = sum(map(len, agents))
    mean = sum(map(sum, agents)) / count
    if len(agents) == 1:
        return Estimate(mean, -math.inf, math.inf)
    squares = sum((sum(values) - mean * len(values)) ** 2 for values in agents)
    degrees = len(agents) - 1
    error = math.sqrt(squares * len(agents) / degrees) / count
    radius = T[min(degrees, len(T)) - 1] * error
    return Estimate(mean, mean - radius, mean + radius)
