"""Results as Markdown tables and an SVG plot."""

from collections.abc import Callable
from html import escape
from statistics import fmean

from .agent import Episode
from .baselines import transcript
from .experiment import ARMS, FOLKLORE, IRRELEVANT, NO_MEMORY, RAG, Results
from .intervals import paired_difference, proportion

# Each with its number of decimals.
METRICS: dict[str, tuple[Callable[[Episode], float], int]] = {
    "first try, %": (lambda episode: 100 * episode.first_try, 0),
    "solved, %": (lambda episode: 100 * episode.solved, 0),
    "steps": (lambda episode: len(episode.steps), 2),
    "tokens": (lambda episode: episode.tokens, 0),
}
PLOT_LEFT, PLOT_WIDTH = 140, 440


def markdown(results: Results) -> str:
    return "\n\n".join(table(rows(results)) for rows in (_means, _differences, _funnel)) + "\n"


def _means(results: Results) -> list[list[str]]:
    rows = [["arm", *METRICS, "tokens per note"]]
    for arm in ARMS:
        means = [f"{fmean(map(metric, results.arms[arm])):.{decimals}f}" for metric, decimals in METRICS.values()]
        pairs = zip(results.arms[arm], results.arms[NO_MEMORY], strict=True)
        added = [noted.first_prompt_tokens - plain.first_prompt_tokens for noted, plain in pairs if noted.notes[0]]
        rows.append([arm, *means, f"{fmean(added or [0]):.0f}"])
    return rows


def _differences(results: Results) -> list[list[str]]:
    rows = [["Folklore minus", *METRICS]]
    for arm in (NO_MEMORY, IRRELEVANT, RAG):
        row = [arm]
        for metric, decimals in METRICS.values():
            estimate = paired_difference(*([metric(each) for each in results.arms[name]] for name in (FOLKLORE, arm)))
            row.append("{} ({} to {})".format(*(f"{value:+.{decimals}f}" for value in estimate)))
        rows.append(row)
    return rows


def _funnel(results: Results) -> list[list[str]]:
    """Where traps are lost between site A's error and site B's success."""
    site_a, lessons, folklore, rag = results.site_a, results.lessons, results.arms[FOLKLORE], results.arms[RAG]
    noted = [each for each in folklore if each.notes[0]]
    stages = {
        "total": site_a,
        "site A failed, then recovered": [each for each in site_a if each.solved and not each.first_try],
        "Folklore extracted a lesson": [each for each in site_a if each.trap in lessons],
        "site B's task recalled it": [each for each in noted if each.notes[0] == lessons.get(each.trap)],
        "site B's task recalled another lesson": [each for each in noted if each.notes[0] != lessons.get(each.trap)],
        "first try with Folklore": [each for each in folklore if each.first_try],
        "RAG found the trap's trajectory": [b for a, b in zip(site_a, rag, strict=True) if b.notes[0] == transcript(a)],
        "first try with RAG": [each for each in rag if each.first_try],
    }
    groups = list(dict.fromkeys(each.group for each in site_a))
    return [["traps", "all", *groups]] + [
        [stage, str(len(episodes)), *(str(sum(each.group == group for each in episodes)) for group in groups)]
        for stage, episodes in stages.items()
    ]


def table(rows: list[list[str]]) -> str:
    return "\n".join(f"| {' | '.join(row)} |" for row in (rows[0], ["---"] * len(rows[0]), *rows[1:]))


def plot(results: Results, model: str) -> str:
    """A bar chart of first-try success."""
    parts = [
        '<svg xmlns="http://www.w3.org/2000/svg" width="680" height="260" font-family="sans-serif" font-size="14">',
        '<rect width="680" height="260" fill="white"/>',
        '<text x="16" y="26" font-weight="bold">Tasks at site B solved without a failed command</text>',
        f'<text x="16" y="46" fill="#555">{escape(model)}, 95 % Wilson intervals</text>',
    ]
    for percent in range(0, 101, 25):
        x = _x(percent / 100)
        parts.append(f'<path d="M{x} 62V226" stroke="#ddd"/>')
        parts.append(f'<text x="{x}" y="244" text-anchor="middle" fill="#555">{percent} %</text>')
    for row, arm in enumerate(ARMS):
        outcomes = [each.first_try for each in results.arms[arm]]
        mean, low, high = map(_x, proportion(outcomes))
        y, colour = 84 + 40 * row, "#4c9be8" if arm == FOLKLORE else "#b4bac2"
        parts += [
            f'<text x="{PLOT_LEFT - 10}" y="{y + 5}" text-anchor="end">{arm}</text>',
            f'<path d="M{PLOT_LEFT} {y}H{mean}" stroke="{colour}" stroke-width="24"/>',
            f'<path d="M{low} {y - 5}v10m0 -5H{high}m0 -5v10" stroke="black" fill="none"/>',
            f'<text x="664" y="{y + 5}" text-anchor="end">{sum(outcomes)} of {len(outcomes)}</text>',
        ]
    return "\n".join([*parts, "</svg>\n"])


def _x(share: float) -> int:
    return round(PLOT_LEFT + share * PLOT_WIDTH)
