"""Draws the README's chart: python -m tests.evaluations.transfer.chart target/transfer > docs/results.svg"""

import sys
from pathlib import Path

from ..agent_benchmark.intervals import proportion
from .benchmark import ARMS, DEVELOPMENT, TEST
from .driver import read_attempts
from .report import Score, scores

TITLES = {
    ("formula", TEST): "Formula's test set",
    ("formula", DEVELOPMENT): "Formula's validation set",
    ("sde-bench", TEST): "sde-bench",
    ("tau-banking", TEST): "τ-banking",
}
COLOURS = {"none": "#b6bcc4", "file": "#e3b566", "folklore": "#4c9be8"}
WIDTH = 760
MARGIN = 16
ROW_HEIGHT = 24
BAR_LEFT = 170
BAR_WIDTH = 400


def label(x: int, y: int, text: str, anchor: str = "start", weight: str = "normal") -> str:
    return f'<text x="{x}" y="{y + 5}" text-anchor="{anchor}" font-weight="{weight}">{text}</text>'


def bar(y: int, arm: str, score: Score) -> list[str]:
    share = proportion(score.solved)
    low = BAR_LEFT + BAR_WIDTH * share.low
    high = BAR_LEFT + BAR_WIDTH * share.high
    return [
        label(BAR_LEFT - 10, y, ARMS[arm], "end"),
        f'<path d="M{BAR_LEFT} {y}h{BAR_WIDTH}" stroke="#f1f3f5" stroke-width="18"/>',
        f'<path d="M{BAR_LEFT} {y}h{BAR_WIDTH * share.mean:.0f}" stroke="{COLOURS[arm]}" stroke-width="18"/>',
        f'<path d="M{low:.0f} {y - 4}v8m0 -4H{high:.0f}m0 -4v8" stroke="#24292f" fill="none"/>',
        label(BAR_LEFT + BAR_WIDTH + 72, y, f"{100 * share.mean:.1f} %", "end"),
        label(WIDTH - MARGIN, y, f"{score.memory_tokens:,.0f}", "end"),
    ]


def draw(output: Path) -> str:
    y = ROW_HEIGHT
    shapes = [
        label(BAR_LEFT, y, "tasks solved, with a 95 % interval"),
        label(WIDTH - MARGIN, y, "tokens of memory a task", "end"),
    ]
    for (name, split), title in TITLES.items():
        tasks = list(read_attempts(output / name / split / "none"))
        if not tasks:
            sys.exit(f"error: {output / name / split} has no results")
        y += ROW_HEIGHT + 8
        shapes.append(label(MARGIN, y, f"{title}, {len(tasks)} tasks", weight="bold"))
        for arm, score in scores(output / name, split, tasks).items():
            y += ROW_HEIGHT
            shapes += bar(y, arm, score)
    size = f'width="{WIDTH}" height="{y + ROW_HEIGHT}"'
    style = 'font-family="sans-serif" font-size="14" fill="#24292f"'
    frame = [f'<svg xmlns="http://www.w3.org/2000/svg" {size} {style}>', f'<rect {size} fill="white"/>']
    return "\n".join([*frame, *shapes, "</svg>"])


if __name__ == "__main__":
    print(draw(Path(sys.argv[1])))
