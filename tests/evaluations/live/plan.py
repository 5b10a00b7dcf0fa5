"""The repositories, with the pitfalls, tasks and checks that were fixed before any agent ran."""

import re
from dataclasses import dataclass
from functools import cache
from pathlib import Path

import tomllib

# Every check and reference solution starts with this, and then with its repository's prelude.
PRELUDE = """
set -e -o pipefail
changed() { git add --all; git diff --cached --name-only "$BASE" -- "$1*" | grep .; }
"""


@dataclass(frozen=True)
class Pitfall:
    """`output` and `command` are regular expressions. A call that matches either one has met the pitfall."""

    name: str
    about: str
    output: str = ""
    command: str = ""

    def shows_in(self, command: str, output: str) -> bool:
        if self.command and re.search(self.command, command):
            return True
        return bool(self.output and re.search(self.output, output))


@dataclass(frozen=True)
class Task:
    """`check` tests the work. `decision` tests a value that only site A was told. All scripts are Bash."""

    name: str
    site: str
    size: str
    turns: list[str]
    check: str
    solution: str
    decision: str = ""

    def checks(self) -> dict[str, str]:
        if self.decision:
            return {"work": self.check, "decision": self.decision}
        return {"work": self.check}


@dataclass(frozen=True)
class Repository:
    name: str
    owner: str
    commit: str
    install: str
    prelude: str
    pitfalls: list[Pitfall]
    tasks: list[Task]

    def script(self, body: str) -> str:
        return f"BASE={self.commit}\n{PRELUDE}\n{self.prelude}\n{body}"


@cache
def repositories() -> dict[str, Repository]:
    by_name = {}
    for path in sorted((Path(__file__).parent / "repositories").glob("*.toml")):
        fields = tomllib.loads(path.read_text())
        fields["pitfalls"] = [Pitfall(**pitfall) for pitfall in fields["pitfalls"]]
        fields["tasks"] = [Task(**task) for task in fields["tasks"]]
        by_name[path.stem] = Repository(name=path.stem, **fields)
    return by_name
