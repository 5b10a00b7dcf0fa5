"""Reads label files, and the notes and conversations that they refer to."""

import json
import re
import subprocess
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from functools import cache
from pathlib import Path

from ..replay.team_replay import Event, Json, claude_events

Log = Callable[..., None]
REACHES_NO_HOOK = re.compile(r"\s*(<bash-|<local-command|\[Request interrupted|<task-notification|/clear|/compact)")


@dataclass
class Note:
    id: int
    path: str
    text: str
    title: str
    when: list[str]  # trigger phrases
    files: list[str]  # parts of file names
    label: str  # at the later commit: holds, wrong, detail or never


@dataclass
class Need:
    any: list[int]  # the notes that meet it
    before: int  # the number of the event that needs it
    stumbled: bool  # its lack visibly cost something


@dataclass
class Conversation:
    root: str  # the folder in which it was recorded
    events: dict[int, Event]
    needs: list[Need]
    relevant: set[int]
    pulled: dict[int, list[int]]  # the notes that a model chose by their titles, for each prompt

    @property
    def start(self) -> int:
        return next(iter(self.events))


@dataclass
class Team:
    name: str
    repository: Path
    commit: str
    later: str  # the commit at which the notes were judged
    notes: list[Note]
    conversations: list[Conversation]


def git(repository: Path, *args: str) -> str:
    return subprocess.run(["git", "-C", repository, *args], capture_output=True, text=True, errors="replace").stdout


@cache
def show(repository: Path, name: str) -> str:
    if text := git(repository, "show", name):
        return text
    raise SystemExit(f"{repository} lacks {name}")


def words(text: str) -> list[str]:
    return re.findall(r"[a-z0-9]{2,}", text.lower())


def load_teams(folder: Path, kind: str, mirrors: Path) -> Iterator[Team]:
    paths = sorted(folder.glob(f"{kind}-*.json"))
    if not paths:
        raise SystemExit(f"{folder} has no {kind}-*.json")
    for path in paths:
        labels = json.loads(path.read_text())
        clone = mirrors.resolve() / labels["repo"].replace("/", "+")
        repository = clone / "repo" if (clone / "repo").is_dir() else clone
        notes = [load_note(repository, labels["commit"], note) for note in labels["notes"]]
        conversations = [load_conversation(repository, entry) for entry in labels.get("conversations", [])]
        yield Team(labels["repo"], repository, labels["commit"], labels.get("later", ""), notes, conversations)


def load_note(repository: Path, commit: str, labels: Json) -> Note:
    first, last = labels["lines"]
    lines = show(repository, f"{commit}:{labels['path']}").split("\n")[first - 1 : last]
    return Note(
        id=labels["id"],
        path=labels["path"],
        text="\n".join(lines).replace("**", "").lstrip("-> "),
        title=labels.get("title", ""),
        when=labels.get("when", []),
        files=labels.get("files", []),
        label=labels.get("label", ""),
    )


def load_conversation(repository: Path, labels: Json) -> Conversation:
    transcript = show(repository, labels["blob"])
    events = {}
    for at, event in enumerate(claude_events(transcript.encode())):
        prompt = event.hook.get("prompt", "")
        if command := re.findall(r"(?s)<command-(?:name|args)>(.*?)</", prompt):
            prompt = event.hook["prompt"] = " ".join(command)
        if prompt.startswith("This session is being continued"):
            event.hook = {"hook_event_name": "SessionStart", "source": "compact"}
        if not REACHES_NO_HOOK.match(prompt) and not event.output.startswith("<tool_use_error>"):
            events[at] = event
    root = min(re.findall(r'"cwd":\s*"([^"]+)"', transcript), key=len)
    needs = [Need(need["any"], need["before"], need["stumbled"]) for need in labels["needs"]]
    return Conversation(root, events, needs, set(labels["relevant"]), dict(labels["pulled"]))
