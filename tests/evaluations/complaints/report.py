"""Compares what a site has found with the labels."""

from ..common.report import markdown
from .conversations import Conversation
from .trial import Result, agent_tokens, search_tokens


def report(conversations: list[Conversation], labelled: set[str], result: Result) -> str:
    flagged = {name for name, complaints in result.complaints.items() if complaints}
    ordinary = {it.id for it in conversations} - labelled
    searching = search_tokens(result.calls)
    working = sum(map(agent_tokens, conversations))
    rows = [
        ["", "count", "of", "share"],
        ["---"] * 4,
        _row("conversations with a complaint that were found", len(flagged & labelled), len(labelled)),
        _row("ordinary conversations that were flagged", len(flagged & ordinary), len(ordinary)),
        _row("tokens of the search, against the agents'", searching, working),
    ]
    lines = [
        markdown(rows),
        f"Calls: {len(result.calls)}",
        f"Missed: {', '.join(sorted(labelled - flagged)) or 'none'}",
        f"Flagged without a label: {', '.join(sorted(flagged & ordinary)) or 'none'}",
    ]
    return "\n\n".join(lines) + "\n"


def _row(name: str, count: int, total: int) -> list[str]:
    return [name, f"{count:,}", f"{total:,}", f"{100 * count / total:.1f} %" if total else ""]
