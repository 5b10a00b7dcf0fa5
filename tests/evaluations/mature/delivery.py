"""Replays a team's conversations through the hooks of a node that has its notes."""

import json
from collections import Counter, defaultdict
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path
from statistics import median

from .labels import Conversation, Log, Team, words
from .node import Node, started
from .scores import Delivery, score

# The notes that a lesson holds, given its id and its text.
NotesOf = Callable[[str, str], set[int]]
# An imported lesson holds a note if they share more than this part of the shorter one's four-word shingles.
MIN_OVERLAP = 0.35


@dataclass
class Replay:
    program: Path
    team: Team
    log: Log
    feedback: str  # which label makes a lesson `helped`: "needed" or "relevant"; "none" for no reports

    def taught(self, file_option: str | None) -> Iterator[str]:
        notes: dict[str, set[int]] = defaultdict(set)
        replies: Counter[str] = Counter()
        with started(self.program, self.team) as node:
            for note in self.team.notes:
                files = [f"--{file_option}=*{part}*" for part in note.files if file_option]
                lesson, reply = node.teach(note.text, note.when, *files)
                notes[lesson].add(note.id)
                if "held:" in reply:
                    replies["held"] += 1
                else:
                    replies[reply.split()[0] if lesson else "refused"] += 1
                self.log(note=note.id, reply=reply)
            yield from self.measure("teach", node, lambda lesson, _: notes[lesson])
        yield f"    {dict(replies)}"

    def imported(self) -> Iterator[str]:
        with started(self.program, self.team) as node:
            self.log(reply=import_notes(node, self.team))
            total = json.loads(node.run("list", "--json").stdout)["total"]
            yield from self.measure("import", node, notes_by_text(self.team))
        yield f"    {total} lessons"

    def measure(self, part: str, node: Node, notes_of: NotesOf) -> Iterator[str]:
        given = []
        briefings = []
        for number, conversation in enumerate(self.team.conversations):
            deliveries = self.converse(node, f"{part}{number}", conversation, notes_of)
            given.append(deliveries)
            briefings.append([it for it in deliveries if it.at == conversation.start])
        yield score(f"FOLKLORE {part}, feedback {self.feedback}", self.team, given)
        yield score("  its briefing alone", self.team, briefings)
        counts = [len(deliveries) for deliveries in given]
        yield f"    late hooks {node.late_hooks}; lessons a conversation: median {median(counts):g}, most {max(counts)}"

    def converse(self, node: Node, session: str, conversation: Conversation, notes_of: NotesOf) -> list[Delivery]:
        """No end of a turn is sent, so that the rules add no unlabelled lessons."""
        deliveries = []
        lessons = {}
        node.hook(session, {"hook_event_name": "SessionStart"})
        for at, event in conversation.events.items():
            hook = json.loads(json.dumps(event.hook).replace(conversation.root, str(node.work)))
            for lesson, text in node.hook(session, hook).items():
                lessons[lesson] = notes_of(lesson, text)
                deliveries.append(Delivery(at, lessons[lesson], len(lesson + text)))
                self.log(session=session, feedback=self.feedback, at=at, notes=lessons[lesson], text=text)
        if self.feedback != "none":
            self.report(node, conversation, lessons)
        return deliveries

    def report(self, node: Node, conversation: Conversation, lessons: dict[str, set[int]]) -> None:
        """Reports only on the lessons that the conversation was given, as its agent could."""
        needed = {note for need in conversation.needs for note in need.any}
        helpful = needed if self.feedback == "needed" else conversation.relevant
        options = []
        for lesson, notes in lessons.items():
            if notes & helpful:
                options.append(f"--helped={lesson}")
            elif not notes & conversation.relevant:
                options.append(f"--irrelevant={lesson}")
        if options:
            node.run("rate", *options).check_returncode()


def import_notes(node: Node, team: Team) -> str:
    # The files are renamed, because hooks leave out what the client has loaded it
    (node.work / "team-notes").mkdir()
    for number, path in enumerate(sorted({note.path for note in team.notes})):
        (node.work / path).rename(node.work / f"team-notes/{number}.md")
    return node.run("import", "--format", "notes", "team-notes").stdout


def notes_by_text(team: Team) -> NotesOf:
    known = {note.id: shingles(note.text) for note in team.notes}

    def notes_of(_: str, text: str) -> set[int]:
        given = shingles(text)
        return {note for note, own in known.items() if len(own & given) > MIN_OVERLAP * min(len(own), len(given))}

    return notes_of


def shingles(text: str) -> set[tuple[str, ...]]:
    found = words(text)
    return {tuple(found[start : start + 4]) for start in range(len(found) - 3)}
