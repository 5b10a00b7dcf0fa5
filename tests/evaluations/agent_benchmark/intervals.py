"""95 % confidence intervals. The unit of sampling is the trap."""

import math
import random
from collections.abc import Sequence
from statistics import NormalDist, fmean, quantiles
from typing import NamedTuple

RESAMPLES = 10_000
Z = NormalDist().inv_cdf(0.975)


class Estimate(NamedTuple):
    mean: float
    low: float
    high: float


def proportion(outcomes: Sequence[bool]) -> Estimate:
    """The Wilson score interval."""
    n, hits = len(outcomes), sum(outcomes)
    centre = (hits + Z**2 / 2) / (n + Z**2)
    radius = Z * math.sqrt(hits * (n - hits) / n + Z**2 / 4) / (n + Z**2)
    return Estimate(hits / n, centre - radius, centre + radius)


def paired_difference(treatment: Sequence[float], control: Sequence[float]) -> Estimate:
    """The percentile bootstrap over pairs, with a fixed seed."""
    differences = [a - b for a, b in zip(treatment, control, strict=True)]
    generator = random.Random(0)
    cuts = quantiles((fmean(generator.choices(differences, k=len(differences))) for _ in range(RESAMPLES)), n=40)
    return Estimate(fmean(differences), cuts[0], cuts[-1])
