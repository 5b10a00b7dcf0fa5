"""Draws tasks solved against graded runs, as SVG."""

import math
from html import escape

from ..common.intervals import proportion
from .experiment import Arm, Result

STROKES = {
    Arm.FLEET: 'stroke="#0969da" stroke-width="3.5"',
    Arm.ALONE: 'stroke="#6cb0f0" stroke-width="2"',
    Arm.BM25: 'stroke="#c9820a" stroke-width="2"',
    Arm.COPY: 'stroke="#8250df" stroke-width="2"',
    Arm.NONE: 'stroke="#6e7781" stroke-width="2"',
}
WIDTH = 800
HEIGHT = 430
LEFT = 64
RIGHT = 510
TOP = 56
BOTTOM = 356
PADDING = 40
LINE_HEIGHT = 20
# The arms stand side by side at a point, so that their intervals do not cover each other.
ARM_SPACING = 7


def draw(results: list[Result]) -> str:
    size = f'width="{WIDTH}" height="{HEIGHT}"'
    style = 'font-family="sans-serif" font-size="14" fill="#24292f"'
    shapes = [f'<svg xmlns="http://www.w3.org/2000/svg" {size} {style}>', f'<rect {size} fill="white"/>']
    shapes += _axes(results)
    for position, arm in enumerate(reversed(STROKES)):
        shapes += _curve(results, arm, ARM_SPACING * (position - len(STROKES) // 2))
    shapes += _legend(results[-1])
    return "\n".join([*shapes, "</svg>\n"])


def _x(results: list[Result], runs: int) -> int:
    if len(results) == 1:
        return (LEFT + RIGHT) // 2
    share = math.log(runs / results[0].runs, results[-1].runs / results[0].runs)
    return round(LEFT + PADDING + share * (RIGHT - LEFT - 2 * PADDING))


def _y(share: float) -> int:
    return round(BOTTOM - share * (BOTTOM - TOP))


def _axes(results: list[Result]) -> list[str]:
    shapes = [
        label(LEFT, LINE_HEIGHT, "Banking77: tasks solved, with 95 % intervals", weight="bold"),
        label((LEFT + RIGHT) / 2, HEIGHT - LINE_HEIGHT, "graded runs at all ten sites (log scale)", "middle"),
    ]
    for percent in range(0, 101, 20):
        y = _y(percent / 100)
        shapes.append(f'<path d="M{LEFT} {y}H{RIGHT}" stroke="#e4e7eb"/>')
        shapes.append(label(LEFT - 8, y, f"{percent} %", "end"))
    for result in results:
        shapes.append(label(_x(results, result.runs), BOTTOM + LINE_HEIGHT, f"{result.runs:,}", "middle"))
    return shapes


def _curve(results: list[Result], arm: Arm, offset: int) -> list[str]:
    shapes = []
    corners = []
    for result in results:
        x = _x(results, result.runs) + offset
        mean, low, high = map(_y, proportion(result.solved[arm]))
        corners.append(f"{x},{mean}")
        shapes.append(f'<path d="M{x - 3} {low}h6m-3 0V{high}m-3 0h6" stroke-width="1"/>')
        shapes.append(f'<circle cx="{x}" cy="{mean}" r="2" stroke-width="4"/>')
    return [f'<g fill="none" {STROKES[arm]}>', *shapes, f'<polyline points="{" ".join(corners)}"/>', "</g>"]


def _legend(last: Result) -> list[str]:
    """Names each curve beside its end, or as near below it as there is room."""
    shares = {arm: proportion(last.solved[arm]).mean for arm in STROKES}
    shapes = []
    y = 0
    for arm in sorted(STROKES, key=lambda arm: -shares[arm]):
        y = max(_y(shares[arm]), y + LINE_HEIGHT)
        shapes.append(f'<path d="M{RIGHT + 6} {y}h18" {STROKES[arm]}/>')
        weight = "bold" if arm is Arm.FLEET else "normal"
        shapes.append(label(RIGHT + 30, y, f"{100 * shares[arm]:.0f} % {arm.value}", weight=weight))
    return shapes


def label(x: float, y: int, text: str, anchor: str = "start", weight: str = "normal") -> str:
    return f'<text x="{x:.0f}" y="{y + 5}" text-anchor="{anchor}" font-weight="{weight}">{escape(text)}</text>'
