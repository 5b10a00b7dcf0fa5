"""The trial's folder, and the runs in it. A run is one conversation about one task."""

import json
import time
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from .machine import Machine
from .plan import Repository, Task, repositories

SITE_A = "a"
WITH_MEMORY = "b-with"
WITHOUT_MEMORY = "b-without"
# Snapshots of a node's lessons: after it joined, and after its last conversation.
RECEIVED = "received.json"
FINAL = "final.json"


class Trial:
    def __init__(self, folder: Path) -> None:
        self.folder = folder
        settings = json.loads((folder / "settings.json").read_text())
        self.executables = Path(settings["executables"])
        self.hidden: list[str] = settings["hidden"]
        self.runs = []
        for entry in settings["runs"]:
            repository = repositories()[entry["repository"]]
            task = next(task for task in repository.tasks if task.name == entry["task"])
            self.runs.append(Run(self, entry["name"], entry["arm"], repository, task))

    def machine(self, name: str, repository: Repository) -> Machine:
        return Machine(self.folder / "machines" / name, repository.name, self.hidden)

    def template(self, repository: Repository) -> Machine:
        return self.machine(f"template-{repository.name}", repository)

    def site_a(self, repository: Repository) -> Machine:
        return self.machine(f"first-{repository.name}", repository)

    def select(self, arm: str, repository: Repository | None = None) -> list["Run"]:
        return [run for run in self.runs if run.arm == arm and repository in (None, run.repository)]


@dataclass(frozen=True)
class Run:
    trial: Trial
    name: str
    arm: str
    repository: Repository
    task: Task

    @property
    def folder(self) -> Path:
        """The run's workspace, which also holds its log and the results of its checks."""
        return self.trial.folder / "runs" / self.name

    @property
    def executable(self) -> Path:
        return self.trial.executables / self.name / "sh"

    @property
    def has_memory(self) -> bool:
        return self.arm != WITHOUT_MEMORY

    @property
    def machine(self) -> Machine:
        """Site A's runs in one repository share a machine. Each run of site B has its own."""
        if self.arm == SITE_A:
            return self.trial.site_a(self.repository)
        return self.trial.machine(self.name, self.repository)

    def log(self, kind: str, **fields: Any) -> None:
        with (self.folder / "log.jsonl").open("a") as file:
            file.write(json.dumps({"kind": kind, "time": time.time(), **fields}) + "\n")

    def events(self, *kinds: str) -> list[dict[str, Any]]:
        path = self.folder / "log.jsonl"
        if not path.exists():
            return []
        events = map(json.loads, path.read_text().splitlines())
        return [event for event in events if event["kind"] in kinds]

    def state(self) -> str:
        if self.events("end"):
            return "over"
        return "open" if self.events("start") else "new"
