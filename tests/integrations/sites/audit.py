"""Asks every node the same queries, and counts what is wrong with the answers."""

import uuid
from collections import Counter
from dataclasses import dataclass, field

from .daemon import BANK, Daemon
from .workload import PROJECTS, Fate, Topic, Workload

# With the two briefings of each project, these make 100 queries.
ERRORS_PER_ROUTE = 40
TASK = "Add a page"
ATTEMPTS = 10


@dataclass(frozen=True)
class Query:
    is_hook: bool
    project: str
    # The topic whose error occurs, or None for a briefing.
    topic: Topic | None = None

    def kind(self) -> str:
        subject = f"lesson {self.topic.fate.value}" if self.topic else "briefing"
        return f"{'hook' if self.is_hook else 'context'}, {subject}"

    def ask(self, node: Daemon) -> str:
        """A query-only member is asked again while it says that its answer is incomplete."""
        for _ in range(ATTEMPTS):
            text, is_complete = self._ask_once(node)
            if is_complete:
                return text
        raise AssertionError(f"{node.name} got no complete answer in {ATTEMPTS} attempts: {self.kind()}")

    def _ask_once(self, node: Daemon) -> tuple[str, bool]:
        text = f"Error: {self.topic.phrase}" if self.topic else TASK
        if not self.is_hook:
            reply = node.call("context", bank=BANK, project=self.project, query=text, error=bool(self.topic))
            return reply["text"], not reply.get("note")
        kind = {"type": "prompt", "text": text}
        if self.topic:
            kind = {"type": "tool", "action": "make check", "observation": f"<returncode>1</returncode>\n{text}"}
        origin = {"agent": "claude-code", "session": uuid.uuid4().hex, "project": self.project, "bank": BANK}
        reply = node.call("hook", id="1", origin=origin, kind=kind)
        return reply["context"] or "", not any(line.startswith("Folklore got") for line in reply.get("notices", []))


def queries(workload: Workload) -> list[Query]:
    """Consecutive topics have different fates, so each route meets every fate."""
    briefings = [Query(is_hook, project) for is_hook in (False, True) for project in PROJECTS]
    topics = workload.topics[: 2 * ERRORS_PER_ROUTE]
    return briefings + [Query(n >= ERRORS_PER_ROUTE, topic.project, topic) for n, topic in enumerate(topics)]


@dataclass
class Figure:
    """How often one check failed, by the kind of case."""

    title: str
    checked: int = 0
    failures: Counter[str] = field(default_factory=Counter)

    def count(self, kind: str, is_right: bool) -> None:
        self.checked += 1
        if not is_right:
            self.failures[kind] += 1

    def passed(self) -> bool:
        return self.checked > 0 and not self.failures

    def __str__(self) -> str:
        details = "".join(f"\n{count:22}  {kind}" for kind, count in self.failures.most_common())
        return f"{self.failures.total():5} of {self.checked:5}  {self.title}{details}"


class Audit:
    def __init__(self, workload: Workload) -> None:
        self.workload = workload
        self.texts = [version.text for topic in workload.topics for version in topic.versions]
        self.retired = {version.text for topic in workload.topics for version in topic.retired}
        self.rivals = [{it.text for it in topic.current} for topic in workload.topics if topic.fate is Fate.RIVALS]
        self.lost = Figure("current lessons that a node lacks, or that were discarded as copies")
        self.unequal = Figure("queries on which the nodes disagree")
        self.unlike = Figure("answers of query-only members that differ from the holders'")
        self.stale = Figure("answers with a replaced or removed text")
        self.missed = Figure("answers to an error without its current lessons")
        self.unmarked = Figure("rival corrections given alone or unmarked")
        self.unpinned = Figure("briefings that do not start with the owner's pin")

    def figures(self) -> list[Figure]:
        return [self.lost, self.unequal, self.unlike, self.stale, self.missed, self.unmarked, self.unpinned]

    def check_store(self, node: Daemon, label: str) -> None:
        stored = node.stored_ids()
        for topic in self.workload.topics:
            for version in topic.current:
                self.lost.count(
                    f"{label}, lesson {topic.fate.value}", version.id in stored and not version.is_discarded
                )

    def check_answers(self, query: Query, of_holders: list[str], of_readers: list[str]) -> None:
        kind = query.kind()
        answers = of_holders + of_readers
        advice = [tuple(sorted((text for text in self.texts if text in it), key=it.find)) for it in answers]
        self.unequal.count(kind, len(set(advice[: len(of_holders)])) == 1)
        for given in advice[len(of_holders) :]:
            self.unlike.count(kind, given == advice[0])
        for answer, given in zip(answers, advice, strict=True):
            self.stale.count(kind, self.retired.isdisjoint(given))
            for rivals in self.rivals:
                if not rivals.isdisjoint(given):
                    self.unmarked.count(kind, rivals.issubset(given) and "conflict" in answer.lower())
            if query.topic is None:
                if pin := self.workload.pins.get(query.project):
                    self.unpinned.count(kind, given[:1] == (pin.text,))
            elif query.topic.current and query.topic.fate is not Fate.HURT:
                self.missed.count(kind, all(version.text in given for version in query.topic.current))
