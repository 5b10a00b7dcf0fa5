"""Simulates other ways to deliver a team's notes. None of them runs Folklore."""

import math
import re
from collections import Counter
from collections.abc import Callable, Iterator
from functools import partial

from .labels import Conversation, Team, words
from .scores import Delivery, score

# Pairs of an event's number and a note that comes with it.
Choices = Iterator[tuple[int, int]]
Method = Callable[[Team, Conversation], Choices]
FRAME_CHARS = 20
BRIEFING_CHARS = 1600


def everything(team: Team, conversation: Conversation) -> Choices:
    return ((conversation.start, note.id) for note in team.notes)


def bm25(team: Team, conversation: Conversation) -> Choices:
    bags = {note.id: Counter(words(" ".join([note.text, note.title, *note.when]))) for note in team.notes}
    spread = Counter(word for bag in bags.values() for word in bag)
    weights = {word: math.log(1 + (len(bags) - count + 0.5) / (count + 0.5)) for word, count in spread.items()}
    mean_length = sum(bag.total() for bag in bags.values()) / len(bags)
    for at, event in conversation.events.items():
        query = sorted(weights.keys() & words(event.hook.get("prompt", "")))
        if not query:
            continue
        scores = {}
        for note, bag in bags.items():
            saturation = 0.3 + 0.9 * bag.total() / mean_length
            scores[note] = sum(weights[word] * bag[word] / (bag[word] + saturation) for word in query)
        best = sorted(scores, key=scores.__getitem__, reverse=True)[:3]
        yield from ((at, note) for note in best if scores[note])


def files(team: Team, conversation: Conversation, tools: tuple[str, ...] = ("Read", "Edit", "Write")) -> Choices:
    for at, event in conversation.events.items():
        if event.hook.get("tool_name") in tools:
            path = event.hook["tool_input"].get("file_path", "")
            yield from ((at, note.id) for note in team.notes if any(has_part(path, part) for part in note.files))


def has_part(path: str, part: str) -> bool:
    return bool(re.search(re.escape(part) + (r"\b" if part[-1].isalnum() else ""), path))


def phrases(team: Team, conversation: Conversation, *, before_call: bool = False) -> Choices:
    for at, event in conversation.events.items():
        tool = event.hook.get("tool_name", "")
        command = event.action.split("<<")[0] if tool == "Bash" else tool
        places = [
            (at - 1 if before_call else at, command.lower()),
            (at, event.hook.get("prompt", "").lower()),
            (at, event.output.lower() if event.failed else ""),
        ]
        for time, text in places:
            if text:
                yield from ((time, note.id) for note in team.notes if any(it.lower() in text for it in note.when))


def pulled(_: Team, conversation: Conversation) -> Choices:
    return ((at, note) for at in conversation.events for note in conversation.pulled.get(at, []))


def briefed(team: Team, conversation: Conversation) -> Choices:
    """What earlier conversations needed most, even if they were never given it."""
    earlier = team.conversations[: team.conversations.index(conversation)]
    size = sizes(team)
    room = BRIEFING_CHARS
    for note, _ in Counter(need.any[0] for other in earlier for need in other.needs).most_common():
        if size[note] <= room:
            room -= size[note]
            yield conversation.start, note


def sizes(team: Team) -> dict[int, int]:
    return {note.id: len(note.text) + FRAME_CHARS for note in team.notes}


def simulate(team: Team, conversation: Conversation, methods: list[Method]) -> list[Delivery]:
    """Gives each note once."""
    first: dict[int, int] = {}
    for at, note in sorted(choice for method in methods for choice in method(team, conversation)):
        first.setdefault(note, at)
    size = sizes(team)
    return [Delivery(at, {note}, size[note]) for note, at in first.items()]


def measure(team: Team) -> Iterator[str]:
    early_phrases = partial(phrases, before_call=True)
    baselines: dict[str, list[Method]] = {
        "everything in context": [everything],
        "BM25, three a prompt": [bm25],
        "files read or edited": [files],
        "files edited": [partial(files, tools=("Edit", "Write"))],
        "phrases: prompt, command, failure": [phrases],
        "the same, before the call": [early_phrases],
        "briefing by earlier needs": [briefed],
        "that, files, phrases before call": [briefed, files, early_phrases],
        "index of titles, a model pulls": [pulled],
        "index and phrases before the call": [pulled, early_phrases],
    }
    index_chars = sum(len(note.title) + 5 for note in team.notes)
    for name, methods in baselines.items():
        given = [simulate(team, conversation, methods) for conversation in team.conversations]
        yield score(name, team, given, index_chars if pulled in methods else 0)
