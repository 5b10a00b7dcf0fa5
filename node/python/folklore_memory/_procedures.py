"""Finds Reasoning Memory's procedures, in corpora that may be spread over several banks."""

from typing import NamedTuple

from ._memory import MAX_HITS, SPARE_HITS, Memory
from ._text import clip
from ._types import Context, Json, Lesson, decode


class Procedures(NamedTuple):
    found: list[tuple[Lesson, Context]]
    """Best first, each with its block for a prompt."""
    note: str | None
    """What the search lacks, such as a shard that did not answer."""


def nearest_procedures(memory: Memory, query: str, k: int) -> Procedures:
    """Up to `k` procedures that pass the rules of `context` in their own bank."""
    hits, note = _search(memory, query, min(k + SPARE_HITS, MAX_HITS))
    found: list[tuple[Lesson, Context]] = []
    for hit in hits:
        lesson = decode(Lesson, hit["lesson"])
        if len(found) == k or any(lesson.id in block.lessons for _, block in found):
            continue
        request = {"query": "", "candidates": [lesson.id], "bank": hit["bank"], "project": memory.project}
        if block := decode(Context, memory.request("context", {**request, "environment": memory.environment})):
            found.append((lesson, block))
    return Procedures(found, note)


def _search(memory: Memory, query: str, k: int) -> tuple[list[Json], str | None]:
    """One search for all banks, so that their hits are scored on one scale."""
    skipped = _other_private_banks(memory)
    request = {"task": clip(query), "k": k, "bank": memory.bank, "kinds": ["procedure"], "min_score": 0}
    response = memory.request("search", request)
    if any(hit["bank"] in skipped for hit in response["hits"]):
        response = memory.request("search", request | {"k": MAX_HITS})
    return [hit for hit in response["hits"] if hit["bank"] not in skipped][:k], response.get("note")


def _other_private_banks(memory: Memory) -> set[str]:
    """The private banks that the node holds beside the default one. They are other teams', not corpora."""
    if memory.bank:
        return set()
    listed = memory.request("banks")
    searched = {*listed.get("query_only", []), *listed.get("shards", [])}
    return {bank["id"] for bank in listed["banks"] if not (bank["default"] or bank["public"])} - searched
