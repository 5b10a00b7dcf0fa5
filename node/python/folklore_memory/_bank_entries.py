"""Teaches the entries of a ReasoningBank memory file as lessons, and ranks them."""

import hashlib
import json
import re
from collections.abc import Iterator, Sequence
from pathlib import Path

from ._errors import BadRequestError
from ._fail_open import logger
from ._memory import MAX_HITS, Memory
from ._text import clip
from ._types import Json, Kind

_ITEM_HEADING = re.compile(r"^#+ *Memory Item.*$", re.MULTILINE | re.IGNORECASE)
_FIELD_HEADING = re.compile(r"^#+ *(Title|Description|Content)\b:?", re.MULTILINE | re.IGNORECASE)
# In the ledger, this takes the place of the id of an invalid lesson.
_REFUSED = "-"
_DOMAIN = re.compile(r"reasoning-bank-[0-9a-f]{16}")
_MAX_LISTED = 1000
# A model wrote the items. Without this, they would count as a person's words.
_EVIDENCE = {"agent": "reasoning-bank"}
# The daemon's limits on a lesson's fields.
_MAX_BYTES = {"title": 200, "applies_when": 1024, "content": 8192, "task": 2048}


def lessons(entry: Json) -> Iterator[Json]:
    """The items of an entry, as fields of lessons."""
    # `memory_items` is a model's Markdown answer, split at blank lines and not between items.
    items = entry.get("memory_items") or []
    markdown = items if isinstance(items, str) else "\n\n".join(item for item in items if isinstance(item, str))
    preamble, *sections = _ITEM_HEADING.split(markdown)
    for section in sections or [preamble]:
        if section.count("```") % 2:  # The fence around the whole answer or item.
            section = section.rpartition("```")[0]
        plain, *parts = (part.strip() for part in _FIELD_HEADING.split(section))
        fields = {name.lower(): text for name, text in zip(parts[::2], parts[1::2], strict=True)}
        if content := fields.get("content") or plain:
            lesson = {
                "title": fields.get("title") or content.splitlines()[0],
                "applies_when": fields.get("description", ""),
                "content": content,
                "task": str(entry.get("query") or ""),
            }
            yield {name: clip(text, _MAX_BYTES[name]) for name, text in lesson.items()}


def teach_new(memory: Memory, entries: Sequence[Json], ledger: Path, *, shared: bool) -> tuple[str, list[list[str]]]:
    """Teach the items that `ledger` does not list. Return the lessons' domain, and each entry's lesson ids.

    Unless `shared`, the domain names the experiment: that of the first entry taught before, or else a new one.
    A line of the ledger has an item's key, its lesson's id and the domain. Earlier releases wrote only the key.
    """
    scope = [memory.request("status")["node"], memory.bank]
    keyed = [
        [(_hash([scope, item] if shared else [scope, item, entry.get("task_id")]), item) for item in lessons(entry)]
        for entry in entries
    ]
    keys = [key for items in keyed for key, _ in items]
    ledger.parent.mkdir(parents=True, exist_ok=True)
    with ledger.open("a+", errors="replace") as file:
        lines = [line.split() for line in ledger.read_text(errors="replace").splitlines()]
        domain = ""
        if not shared:
            domains = {line[0]: line[2] for line in lines if len(line) == 3 and _DOMAIN.fullmatch(line[2])}
            new = f"reasoning-bank-{_hash([str(ledger.resolve()), keys[:1]])[:16]}"
            domain = next((domains[key] for key in keys if key in domains), new)
        taught = {line[0]: "".join(line[1:2]) for line in lines if line and "".join(line[2:]) == domain}
        for entry, items in zip(entries, keyed, strict=True):
            kind: Kind = "pitfall" if entry.get("status") == "fail" else "strategy"
            for key, item in items:
                if key in taught:
                    continue
                try:
                    lesson = {"kind": kind, "domain": domain, "bank": memory.bank, "evidence": _EVIDENCE, **item}
                    reply = memory.request("teach", {**lesson, "environment": memory.environment})
                    taught[key] = reply["merged_into"] or reply["id"]
                except BadRequestError as error:
                    logger.warning("Skipping a memory item of task %s: %s", entry.get("task_id"), error)
                    taught[key] = _REFUSED
                # The line break comes first, so that a line torn by a crash does not spoil the next one.
                print(f"\n{key} {taught[key]} {domain}", end="", file=file, flush=True)
    return domain, [[taught[key] for key, _ in items if taught[key] != _REFUSED] for items in keyed]


def nearest(memory: Memory, entries: Sequence[Json], query: str, ledger: Path) -> list[Json]:
    """The entries that have one of the best lessons for `query`, best first, however distant they are.

    An entry is given whole, so it is left out while any of its lessons is held.
    """
    domain, ids = teach_new(memory, entries, ledger, shared=False)
    search = {"task": clip(query), "k": MAX_HITS, "bank": memory.bank, "domain": domain, "min_score": 0}
    hits = memory.request("search", search | {"scope": "local"})["hits"]
    ranks = {hit["lesson"]["id"]: rank for rank, hit in enumerate(hits)}
    best = [min((ranks.get(lesson, MAX_HITS) for lesson in own), default=MAX_HITS) for own in ids]
    held = _held(memory, domain)
    found = [at for at, own in enumerate(ids) if best[at] < MAX_HITS and held.isdisjoint(own)]
    return [entries[at] for at in sorted(found, key=best.__getitem__)]


def _held(memory: Memory, domain: str) -> set[str]:
    page = memory.request("lessons", {"bank": memory.bank, "domain": domain, "held": True, "limit": _MAX_LISTED})
    return {lesson for listed in page["lessons"] for lesson in [listed["id"], *listed["copies"]]}


def _hash(value: object) -> str:
    return hashlib.sha256(json.dumps(value).encode()).hexdigest()
