"""Teaches many wordings of each fact and then a change of it, and checks what comes at the fact's error."""

from collections import Counter
from collections.abc import Iterator
from pathlib import Path

from ..replay.team_replay import Json
from .labels import Log
from .node import Node, started
from .scores import share


def correct(node: Node, fact: Json, log: Log, *, supersedes: bool) -> Counter[str]:
    old = {node.teach(text, phrases)[0] for text, *phrases in fact["reports"]}
    before = [lesson for lesson in node.meet(fact["output"], fact["command"], failed=True) if lesson in old]
    text, *phrases = fact["change"]
    options = ["--supersedes", before[0]] if supersedes and before else []
    new, reply = node.teach(text, phrases, *options)
    after = set(node.meet(fact["output"], fact["command"], failed=True))
    log(supersedes=supersedes, before=before, reply=reply, after=after)
    return Counter(stored=len(old), given=len(before), old=int(bool(old & after)), new=int(new in after - old))


def measure(program: Path, facts: list[Json], log: Log) -> Iterator[str]:
    yield f"copies: {sum(len(fact['reports']) for fact in facts)} wordings of {len(facts)} facts"
    for supersedes, name in (False, "a plain correction"), (True, "superseding the first lesson given"):
        count: Counter[str] = Counter()
        with started(program) as node:
            for fact in facts:
                count += correct(node, fact, log, supersedes=supersedes)
        if not supersedes:
            yield f"  {count['stored']} stored, {count['given']} given at the errors"
        old = share(count["old"], len(facts))
        yield f"  after {name}: old advice still given {old}, new advice given {share(count['new'], len(facts))}"
