"""Measures which outdated notes are noticed in a later checkout, by Folklore and by simple signals."""

import re
from collections import Counter
from collections.abc import Iterator
from pathlib import Path

from .labels import Log, Note, Team, git
from .node import started
from .scores import share

NOT_CODE = [":!*.md", ":!*.mdx", ":!*.jsonl", ":!*.txt", ":!*.lock", ":!*-lock.*", ":!*generated*"]
MANIFEST = re.compile(r"(/[^/]+){0,2}/(package\.json|Makefile)")


class Tree:
    """What exists at one commit. Only the `wanted` identifiers are looked for."""

    def __init__(self, repository: Path, commit: str, wanted: set[str]) -> None:
        entries = [line.split("\t") for line in git(repository, "ls-tree", "-rt", commit).splitlines()]
        self.paths = {"/" + path: about.split()[1:] for about, path in entries}
        manifests = [git(repository, "show", f"{commit}:{path[1:]}") for path in self.paths if MANIFEST.fullmatch(path)]
        self.scripts = set(re.findall(r'(?m)^\s*"?([\w:-]+?)"?:\s', "\n".join(manifests)))
        pattern = "|".join(re.escape(name) for name in sorted(wanted, key=len, reverse=True))
        self.identifiers = set(git(repository, "grep", "-IohwP", pattern, commit, "--", *NOT_CODE).split("\n"))

    def find(self, path: str) -> list[list[str]]:
        """The type and hash of the entry at `path`, or else of all whose path ends so."""
        if "/" + path in self.paths:
            return [self.paths["/" + path]]
        return [entry for known, entry in self.paths.items() if known.endswith("/" + path)]


def paths_in(text: str) -> set[str]:
    found = re.findall(r"[\w.-]*\w(?:/[\w.-]*)+|[\w-]+\.[a-z]{2,4}\b", text)
    return {path.removeprefix("./").rstrip("./") for path in found}


def scripts_in(text: str) -> set[str]:
    return set(re.findall(r"\b(?:npm|pnpm|yarn|bun|make|just)(?: run)? ([a-z][\w:-]+)", text))


def identifiers_in(text: str) -> set[str]:
    code = " ".join(re.findall(r"(?s)```.*?```|`[^`]+`", text))
    return {name for name in re.findall(r"[A-Za-z][\w-]{4,}", code) if re.search(r"[a-z][A-Z]|\w[_-]\w", name)}


def signals(text: str, old: Tree, new: Tree) -> dict[str, bool]:
    """A name counts only if it existed at the first commit."""
    paths = [path for path in paths_in(text) if old.find(path)]
    gone = {
        "path gone": any(not new.find(path) for path in paths),
        "script gone": bool(scripts_in(text) & (old.scripts - new.scripts)),
        "identifier gone": bool(identifiers_in(text) & (old.identifiers - new.identifiers)),
    }
    has_changed = any(old.find(path)[0][0] == "blob" and old.find(path) != new.find(path) for path in paths)
    return gone | {"any of these three": any(gone.values()), "a named file changed": has_changed, "age alone": True}


def injected_texts(program: Path, team: Team) -> list[tuple[str | None, str | None]]:
    """What an agent gets of each note, at the first commit and at the later one."""
    with started(program, team) as node:
        lessons = {}
        for note in team.notes:
            phrase = f"probe marker_{note.id}_end"
            lessons[phrase], _ = node.teach(note.text, [phrase])
        before = [node.meet(phrase).get(lesson) for phrase, lesson in lessons.items()]
        node.check_out(team.later)
        after = [node.meet(phrase).get(lesson) for phrase, lesson in lessons.items()]
    return list(zip(before, after, strict=True))


def measure(program: Path, teams: Iterator[Team], log: Log) -> Iterator[str]:
    scored: list[tuple[Note, dict[str, bool]]] = []
    given = 0
    for team in teams:
        wanted = {name for note in team.notes for name in identifiers_in(note.text)}
        old = Tree(team.repository, team.commit, wanted)
        new = Tree(team.repository, team.later, wanted)
        for note, (before, after) in zip(team.notes, injected_texts(program, team), strict=True):
            fired = signals(note.text, old, new) | {"FOLKLORE withholds or marks": bool(before) and after != before}
            log(team=team.name, note=note.id, label=note.label, signals=fired, before=before, after=after)
            if note.label != "never":
                scored.append((note, fired))
                given += bool(before)
        yield f"stale {team.name}: {dict(Counter(note.label for note in team.notes))}"
    stale = [fired for note, fired in scored if note.label != "holds"]
    yield f"stale at the later commit: {share(len(stale), len(scored))}; given at first: {given}"
    for name in scored[0][1]:
        right = sum(fired[name] for fired in stale)
        alarms = sum(fired[name] for _, fired in scored)
        yield f"  {name:30} precision {share(right, alarms):15} recall {share(right, len(stale))}"
