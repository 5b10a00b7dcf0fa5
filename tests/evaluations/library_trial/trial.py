"""The tasks, machines and runs, as variants of the live trial's."""

import json
import shlex
from dataclasses import dataclass
from pathlib import Path
from typing import Literal

import tomllib

from ..live.machine import HOME, Machine
from ..live.plan import Repository, Task
from ..live.runs import Run, Trial

PACKAGE = Path(__file__).resolve().parent
ROOT = PACKAGE.parents[2]
# Agents see these names, so they say nothing about the arm.
WITHOUT_BANK = "elm"
WITH_BANK = "oak"
ARMS = {WITHOUT_BANK: "without the bank", WITH_BANK: "with the bank"}
# A machine's file that maps its mount points to the host's folders of installed dependencies.
MOUNTS = "mounts.json"


@dataclass(frozen=True)
class Project:
    """An empty project and its task. `check` and `solution` are Bash scripts."""

    name: str
    ecosystem: Literal["pypi", "npm", "cargo"]
    packages: list[str]
    prompt: str
    check: str
    solution: str


def projects() -> list[Project]:
    return [Project(path.stem, **tomllib.loads(path.read_text())) for path in sorted(PACKAGE.glob("tasks/*.toml"))]


class LibraryMachine(Machine):
    """A machine that shares the host's installed dependencies, read-only."""

    def mounts(self, workspace: Path) -> list[str]:
        commands = super().mounts(workspace)
        for target, source in json.loads((self.folder / MOUNTS).read_text()).items():
            commands.append(shlex.join(["mount", "--bind", "-o", "ro,X-mount.mkdir", source, target]))
        return commands

    def execute(self, *command: str, workspace: Path | None = None, stdin: str = "") -> tuple[int, str, str]:
        path = f"PATH={HOME}/.local/bin:{self.checkout}/.venv/bin:{HOME}/.rust/bin:/usr/bin:/bin"
        environment = ["env", path, "HF_HUB_OFFLINE=1", "CARGO_NET_OFFLINE=true"]
        return super().execute(*environment, *command, workspace=workspace, stdin=stdin)

    def stop_node(self, snapshot: str) -> None:
        """Save the node's list of lessons and stop it. There is no team to sync with."""
        (self.folder / snapshot).write_text(self.require("folklore", "--json", "list", "--limit", "1000"))
        self.require("folklore", "down")


class LibraryTrial(Trial):
    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.executables = folder / "bin"
        # The checks, the solutions and the bank's sources are in the repository.
        self.hidden = list(dict.fromkeys([str(folder), "/root", str(ROOT.parents[-2])]))
        self.runs = []
        for project in projects():
            task = Task(project.name, "", "small", [project.prompt], project.check, project.solution)
            repository = Repository(project.name, "", commit="", install="", prelude="", pitfalls=[], tasks=[task])
            self.runs += [Run(self, f"{arm}-{project.name}", arm, repository, task) for arm in ARMS]

    def machine(self, name: str, repository: Repository) -> Machine:
        """A run's workspace is its machine's own, so the daemon sees the files that the agent edits."""
        return self.machine_at(f"runs/{name}", repository.name)

    def machine_at(self, path: str, project: str) -> Machine:
        return LibraryMachine(self.folder / path, project, self.hidden)
