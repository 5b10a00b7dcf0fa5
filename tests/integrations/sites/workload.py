"""What the members teach and amend, and which texts must be current afterwards."""

import itertools
import random
from collections import Counter
from dataclasses import dataclass, field
from enum import Enum

from .daemon import BANK, Daemon

PROJECTS = [f"example.com/acme/depot-{number}" for number in range(10)]
TOPICS = 240
# The lessons of one author that are rated hurt.
MAX_COMPLAINTS = 2
TEMPLATES = [
    "Send at most {value} {0} rows to {1}, because {2} drops larger {3} batches.",
    "Give the {0} export {value} seconds, since {1} waits for {2} and {3}.",
    "The {0} stub listens on port {value} once {1} has loaded {2} from {3}.",
    "Keep {value} {0} workers for {1} while {2} replays the {3} queue.",
    "Build {0} against revision {value} of {1}, which {2} shares with {3}.",
]


class Fate(Enum):
    KEPT = "left alone"
    HELPED = "rated helped"
    HURT = "rated hurt"
    SUPERSEDED = "superseded by its author"
    NEW_VALUE = "given a new value without supersedes"
    EXTENDED = "extended without supersedes"
    CORRECTED = "corrected by another member"
    RIVALS = "corrected at two sites"
    REMOVED = "removed by its author"
    OVERRULED = "removed by the owner"


@dataclass(frozen=True)
class Version:
    id: str
    text: str
    # The node took it for a copy of the lesson `id`.
    is_discarded: bool


@dataclass
class Topic:
    """One error, and the versions of its lesson. No version's text contains another's."""

    fate: Fate
    project: str
    phrase: str
    template: str
    author: Daemon
    # One member in each of the other two sites.
    others: list[Daemon]
    versions: list[Version] = field(default_factory=list)
    current: list[Version] = field(default_factory=list)
    # Replaced with `supersedes`, or removed.
    retired: list[Version] = field(default_factory=list)

    def teach(self, node: Daemon, text: str = "", **options: str) -> Version:
        text = text or self.template.format(value=2000 + 100 * len(self.versions))
        reply = node.call("teach", bank=BANK, project=self.project, when=[self.phrase], content=text, **options)
        stored = reply.get("merged_into") or reply["id"]
        is_discarded = stored != reply["id"] or any(version.id == stored for version in self.versions)
        self.versions.append(Version(stored, text, is_discarded))
        return self.versions[-1]

    def supersede(self, *nodes: Daemon) -> None:
        [old] = self.current
        self.current = [self.teach(node, supersedes=old.id) for node in nodes]
        self.retired.append(old)

    def remove(self, node: Daemon) -> None:
        self.retired.append(self.current.pop())
        node.call("lessons/remove", bank=BANK, ids=[self.retired[-1].id])

    def rate(self, node: Daemon, verdict: str) -> None:
        node.call("rate", id=self.versions[0].id, verdict=verdict)


class Workload:
    def __init__(self, owner: Daemon, members: list[Daemon], released: list[Daemon], seed: int) -> None:
        self.owner = owner
        self.random = random.Random(seed)
        self.pins: dict[str, Version] = {}
        self.topics: list[Topic] = []
        self._critics: set[Daemon] = set()
        self._complaints: Counter[Daemon] = Counter()
        for number, fate in zip(range(TOPICS), itertools.cycle(Fate)):
            # A release may take such an amendment for a copy, and never store it.
            unfit = released if fate in (Fate.NEW_VALUE, Fate.EXTENDED) else []
            author = self.random.choice([node for node in members if node not in unfit])
            sites = sorted({node.site for node in members} - {author.site})
            others = [self.random.choice([node for node in members if node.site == site]) for site in sites]
            self.random.shuffle(others)
            words = [self._word() for _ in range(4)]
            template = self.random.choice(TEMPLATES).format(*words, value="{value}")
            project = PROJECTS[number // len(Fate) % len(PROJECTS)]
            self.topics.append(Topic(fate, project, f"{words[0]} refused by {words[1]}", template, author, others))

    def teach(self) -> None:
        for topic in self.topics:
            topic.current = [topic.teach(topic.author)]

    def amend(self, topic: Topic, is_first_round: bool) -> Daemon | None:
        """Return the node that wrote last, if any did."""
        writer = topic.author
        match topic.fate:
            case Fate.SUPERSEDED:
                topic.supersede(writer)
            case Fate.NEW_VALUE:
                topic.current = [topic.teach(writer)]
            case Fate.EXTENDED:
                topic.current = [topic.teach(writer, f"{topic.current[0].text[:-1]}, also for {self._word()}.")]
            case Fate.CORRECTED:
                writer, admirer = topic.others
                if is_first_round:
                    topic.rate(admirer, "helped")
                topic.supersede(writer)
            case Fate.RIVALS if is_first_round:
                first, writer = self.random.sample([topic.author, *topic.others], 2)
                topic.supersede(first, writer)
            case Fate.HELPED:
                writer = topic.others[0 if is_first_round else 1]
                topic.rate(writer, "helped")
            # A node that is hurt twice, or trusts three that were, may distrust the author. It then rightly gives other
            # advice than its peers.
            case Fate.HURT if topic.others[0] not in self._critics and self._complaints[topic.author] < MAX_COMPLAINTS:
                writer = topic.others[0]
                self._critics.add(writer)
                self._complaints[topic.author] += 1
                topic.rate(writer, "hurt")
            case Fate.REMOVED if not is_first_round:
                topic.remove(writer)
            case Fate.OVERRULED if is_first_round:
                writer = self.owner
                topic.rate(topic.others[0], "helped")
                topic.remove(writer)
            case _:
                return None
        return writer

    def pin(self) -> None:
        topic = next(topic for topic in self.topics if topic.fate is Fate.KEPT)
        self.owner.call("briefing/pin", project=topic.project, id=topic.current[0].id)
        self.pins[topic.project] = topic.current[0]

    def _word(self) -> str:
        """An invented name, so that no two topics are about the same thing."""
        return "".join(self.random.choice("bdfgklmnprstvz") + self.random.choice("aeiou") for _ in range(4))
