"""Values that the daemon returns."""

from collections.abc import Iterable
from dataclasses import dataclass, field, fields
from typing import TYPE_CHECKING, Any, Literal, TypeVar

if TYPE_CHECKING:
    from _typeshed import DataclassInstance

Json = dict[str, Any]
Kind = Literal["strategy", "pitfall", "contrast", "procedure"]
Outcome = Literal["success", "failure", "partial", "unknown"]
Verdict = Literal["helped", "hurt"]

T = TypeVar("T", bound="DataclassInstance")
Item = TypeVar("Item")


def decode(cls: type[T], data: Json, **nested: Any) -> T:
    """Build a dataclass from a response, ignoring unknown fields."""
    return cls(**{each.name: data[each.name] for each in fields(cls) if each.name in data} | nested)


@dataclass(frozen=True)
class Lesson:
    """A piece of advice. Its text is untrusted: put a `Context` into prompts instead."""

    id: str
    kind: Kind
    title: str
    content: str
    applies_when: str = ""
    not_when: str = ""
    task: str = ""
    domain: str = ""
    tags: list[str] = field(default_factory=list)


@dataclass(frozen=True)
class LessonRequest:
    """A request for a lesson about an error that a run has just got past."""

    episode: str
    """Pass this to `Memory.answer`."""
    text: str
    """The request, for the agent's model."""


@dataclass(frozen=True)
class ClosestLesson:
    """A known lesson that resembles a new one. Its text is untrusted."""

    id: str
    content: str


@dataclass(frozen=True)
class Superseded:
    """A lesson that a new one was to replace."""

    id: str
    effect: str
    """`withdrawn` or `unchanged`."""
    reason: str | None = None
    """Why it is unchanged."""


@dataclass(frozen=True)
class Taught:
    """What became of a note."""

    id: str
    """The stored lesson, or the known one that it confirmed."""
    confirmed: bool = False
    closest: list[ClosestLesson] = field(default_factory=list)
    """Teach again with `supersedes` to replace some of these, or with `same_as` if one says the same."""
    held: str | None = None
    """The danger for which it waits for `folklore approve`."""
    redacted: list[str] = field(default_factory=list)
    """The rules that removed a part of the text."""
    ignored_phrases: list[str] = field(default_factory=list)
    """Phrases that are too general."""
    unstored_phrases: list[str] = field(default_factory=list)
    """After a confirmation, the phrases that the known lesson lacks."""
    warning: str | None = None
    """Why the bank's members will not get it."""
    superseded: list[Superseded] = field(default_factory=list)
    """The lessons named in `supersedes`, and their word-for-word copies."""
    echo: bool = False
    """It repeats a lesson that an agent of this node was just given, and so confirms nothing."""
    rivals: list[ClosestLesson] = field(default_factory=list)
    """Other corrections of the same lesson. To settle the conflict, supersede these and `id` with one text."""
    folded: list[ClosestLesson] = field(default_factory=list)
    """Lessons that seem to repeat the corrected advice. Agents no longer get them unasked."""
    dropped_characters: list[str] = field(default_factory=list)
    """Invisible characters that the text had and a lesson cannot hold, such as `U+200C` in Persian words."""


@dataclass(frozen=True)
class Standing:
    """A lesson's reputation. Each count is of distinct voters."""

    state: str
    taught_by: int
    helped: int
    hurt: int


@dataclass(frozen=True)
class Reported:
    """The result of `feedback`."""

    skipped: list[str]
    """The lessons that were not counted, because their bank is public or read-only."""
    to_correct: list[str]
    """The wrong lessons that agents still get. Correct each with `teach(..., supersedes=id)`."""


@dataclass(frozen=True)
class Rival:
    """Another correction of the lesson that a hit corrects. Its text and its author's name are untrusted."""

    id: str
    by: str
    """Who taught it and when, as in `ann, 2026-03-14`."""
    content: str


@dataclass(frozen=True)
class Hit:
    """A recalled lesson with its score and origin."""

    lesson: Lesson
    score: float
    standing: Standing
    authors: list[str]
    bank_name: str | None = None
    error_match: bool = False
    rivals: list[Rival] = field(default_factory=list)
    """The lessons that are in conflict with it. Show them wherever you show `lesson`."""


class Found(list[Item]):
    """A list of results, with the daemon's note on them."""

    note: str | None = None
    """What the answer lacks, such as a shard that was silent or a holder that is behind, or why it is empty."""

    def __init__(self, items: Iterable[Item] = (), note: str | None = None) -> None:
        super().__init__(items)
        self.note = note


@dataclass(frozen=True)
class Context:
    """Lessons from trusted sources, quoted for a prompt. False if there are none."""

    text: str = ""
    lessons: list[str] = field(default_factory=list)
    """Ids of the lessons in `text`."""
    held: list[str] = field(default_factory=list)
    """Ids of dangerous lessons, withheld until `folklore approve`."""
    note: str | None = None
    """What the answer lacks: the banks or shards that were silent, or whose holder is behind."""
    examples: list[str] = field(default_factory=list)
    """Ids of the examples that follow the lessons in `text`."""
    wants_prompt: bool = field(default=False, repr=False)
    """For adapters: a run that is not recorded yet gets precedents once it names its system prompt."""

    def __bool__(self) -> bool:
        return bool(self.text)

    def __str__(self) -> str:
        return self.text


@dataclass(frozen=True)
class Step:
    """An action and its result."""

    action: str
    observation: str = ""
    think: str = ""


@dataclass(frozen=True)
class RunResult:
    """A finished run."""

    digest: str
    outcome: Outcome
    steps: int
    lessons: list[str]
    """Ids of the new lessons. May be incomplete if the request had to be retried."""
    waiting: bool = False
    """The run's site is out of reach, so this site keeps the grade and delivers it later. The digest is then empty."""
