"""Derives the evaluation's queries, which are real failures, from the sources of the replays."""

import hashlib
import json
import re
import subprocess
from collections.abc import Iterator
from dataclasses import asdict, dataclass
from itertools import pairwise
from pathlib import Path
from typing import Any

from ..replay import replay, team_replay

TEAMS = {"entireio/cli": "394f81fab8", "marcus-sa/brain": "736359fdbc", "FSM1/cipher-box": "e227f1183b"}
FLEET = "django"
FLEET_RUNS = "django__*.traj.json"
# The fleet's error lines that differ only in a name that the agent chose, or in a setting's.
FLEET_CAUSES = {
    "missing app": re.compile(r"modulenotfounderror no module named \w*(app|repro)"),
    "settings not configured": re.compile(r"improperlyconfigured requested setting"),
    "ascii encode": re.compile(r"unicodeencodeerror ascii"),
}


@dataclass
class Failure:
    client: str
    hook: dict[str, Any]  # the hook's input, without session and folder
    action: str
    output: str
    kind: str
    error: str  # the hash of its normalised error line, or of its output if it has none
    also: list[str]  # the hashes of the other lint rules in its output
    is_later: bool  # another conversation had the error's first episode before


def digest(text: str) -> str:
    return hashlib.sha256(text.encode(errors="replace")).hexdigest()[:12]


def team_failures(repository: Path, commit: str) -> Iterator[Failure]:
    events = team_replay.mark_failures(team_replay.load(repository, commit))
    # The episode that the lesson's author read: the earliest with a recovery, or else the earliest.
    firsts = {event.error: event for event in reversed(events)}
    firsts |= {event.error: event for event in reversed(events) if event.recovery}
    for event in events:
        if event.output.startswith("<tool_use_error>"):  # rejected by the client, so it reaches no hook
            continue
        first, lines = firsts[event.error], re.sub(r"\x1b\[[\d;]*m", "", event.output).splitlines()
        rules = filter(None, (team_replay.LINT_RULE.search(line.strip()) for line in lines))
        also = sorted({digest("lint rule " + next(filter(None, rule.groups()))) for rule in rules})
        is_later = event.session != first.session and event.time > first.time
        error = digest(event.error or event.output)
        yield Failure(event.client, event.hook, event.action, event.output, event.kind, error, also, is_later)


def fleet_failures(folder: Path) -> Iterator[Failure]:
    """The failed commands of mini-swe-agent runs, as Claude Code would report them."""
    firsts: dict[str, Path] = {}
    for path in sorted(folder.glob(FLEET_RUNS)):
        messages = json.loads(path.read_text())["messages"]
        for call, result in pairwise(messages[2:]):
            status = re.match(r"<returncode>([1-9]\d*)</returncode>", str(result["content"]))
            command = re.search(r"```bash\n(.*?)\n```", str(call["content"]), re.S)
            if not (status and command):
                continue
            output = (
                f"Exit code {status[1]}\n" + re.sub(r"</?output\w*>", "", result["content"][status.end() :]).strip()
            )
            line = next(iter(replay.errors({"messages": [call, call, result]})), "")
            error = digest(next((name for name, it in FLEET_CAUSES.items() if it.match(line)), line or output))
            tool = {"id": digest(output), "name": "Bash", "input": {"command": command[1]}}
            hook = team_replay.tool_event("", "claude-code", tool, output, True, None).hook
            is_later = firsts.setdefault(error, path) != path
            yield Failure(
                "claude-code", hook, command[1], output, "exception" if line else "other", error, [], is_later
            )


def identify(source: Path) -> str | None:
    """The team whose pinned commit, or whose runs, `source` holds."""
    if any(source.glob(FLEET_RUNS)):
        return FLEET
    for team, commit in TEAMS.items():
        if subprocess.run(["git", "-C", source, "cat-file", "-e", commit], capture_output=True).returncode == 0:
            return team
    return None


def load(team: str, source: Path, cache: Path) -> list[Failure]:
    """Parsing a team takes up to a minute, so the result is kept until the code that derives it changes."""
    code = "".join(Path(str(file)).read_text() for file in (__file__, replay.__file__, team_replay.__file__))
    path = cache / f"{digest(team + code)}.json"
    if not path.exists():
        failures = fleet_failures(source) if team == FLEET else team_failures(source, TEAMS[team])
        cache.mkdir(mode=0o700, parents=True, exist_ok=True)
        path.with_suffix(".part").write_text(json.dumps([asdict(failure) for failure in failures]))
        path.with_suffix(".part").replace(path)
    return [Failure(**fields) for fields in json.loads(path.read_text())]
