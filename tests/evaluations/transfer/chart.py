"""Draws the README's chart from the manual's table: python -m tests.evaluations.transfer.chart > docs/results.svg"""

import math
import re
from dataclasses import dataclass
from html import escape
from pathlib import Path

DOCS = Path(__file__).parents[3] / "docs"
PAGE = DOCS / "internals/benchmarks.md"
HEADING = "### Four public benchmarks"
ROW = re.compile(
    r"^\|(?P<tasks>[^|]*)\| (?P<arm>[^|]+) \| \d+ \| (?P<solved>[\d.]+) \((?P<low>\d+) to (?P<high>\d+)\) \|"
    r"[^|]*\| (?P<tokens>[\d,]+) \|$",
    re.MULTILINE,
)
COLOURS = {"no memory": "#b6bcc4", "file": "#e3b566", "Folklore": "#4c9be8", "Folklore, trials off": "#9cc7f2"}
WIDTH = 800
MARGIN = 16
ROW_HEIGHT = 22
SOLVED_LEFT = 170
SOLVED_WIDTH = 290
TOKENS_LEFT = 545
TOKENS_WIDTH = 185


@dataclass(frozen=True)
class Result:
    """`tasks` is empty in all but a benchmark's first row. The shares are percentages."""

    tasks: str
    arm: str
    solved: float
    low: int
    high: int
    tokens: int


def read_table() -> str:
    """Returns the first table below `HEADING`, from its rule on. Other tables of the page have the same columns."""
    section = PAGE.read_text(encoding="utf-8").partition(HEADING)[2]
    return section.partition("\n| --- ")[2].partition("\n\n")[0]


def read_results(table: str) -> list[Result]:
    results = []
    for row in ROW.finditer(table):
        tokens = int(row["tokens"].replace(",", ""))
        low, high = int(row["low"]), int(row["high"])
        results.append(Result(row["tasks"].strip(), row["arm"], float(row["solved"]), low, high, tokens))
    return results


def label(x: float, y: int, text: str, anchor: str = "start", weight: str = "normal") -> str:
    return f'<text x="{x:.0f}" y="{y + 5}" text-anchor="{anchor}" font-weight="{weight}">{escape(text)}</text>'


def bar(x: int, y: int, length: float, colour: str) -> str:
    return f'<path d="M{x} {y}h{math.ceil(length)}" stroke="{colour}" stroke-width="16"/>'


def draw_row(y: int, result: Result, most_tokens: int) -> list[str]:
    colour = COLOURS[result.arm]
    low = SOLVED_LEFT + SOLVED_WIDTH * result.low / 100
    high = SOLVED_LEFT + SOLVED_WIDTH * result.high / 100
    tokens_length = TOKENS_WIDTH * result.tokens / most_tokens
    return [
        label(SOLVED_LEFT - 10, y, result.arm, "end"),
        bar(SOLVED_LEFT, y, SOLVED_WIDTH, "#f1f3f5"),
        bar(SOLVED_LEFT, y, SOLVED_WIDTH * result.solved / 100, colour),
        f'<path d="M{low:.0f} {y - 4}v8m0 -4H{high:.0f}m0 -4v8" stroke="#24292f" fill="none"/>',
        label(SOLVED_LEFT + SOLVED_WIDTH + 64, y, f"{result.solved:.1f} %", "end"),
        bar(TOKENS_LEFT, y, tokens_length, colour),
        label(TOKENS_LEFT + tokens_length + 6, y, f"{result.tokens:,}"),
    ]


def draw(results: list[Result]) -> str:
    most_tokens = max(result.tokens for result in results)
    y = ROW_HEIGHT
    shapes = [
        label(SOLVED_LEFT, y, "tasks solved, with a 95 % interval"),
        label(TOKENS_LEFT, y, "tokens of memory a task"),
    ]
    for result in results:
        if result.tasks:
            y += ROW_HEIGHT + 8
            shapes.append(label(MARGIN, y, result.tasks, weight="bold"))
        y += ROW_HEIGHT
        shapes += draw_row(y, result, most_tokens)
    size = f'width="{WIDTH}" height="{y + ROW_HEIGHT}"'
    style = 'font-family="sans-serif" font-size="14" fill="#24292f"'
    frame = [f'<svg xmlns="http://www.w3.org/2000/svg" {size} {style}>', f'<rect {size} fill="white"/>']
    return "\n".join([*frame, *shapes, "</svg>"])


if __name__ == "__main__":
    print(draw(read_results(read_table())))
