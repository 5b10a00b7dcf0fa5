"""Runs one project's arms. Each result is saved as it comes, so a repeated command resumes."""

import hashlib
import json
import logging
from dataclasses import dataclass
from functools import partial
from pathlib import Path

from ..common.chat import Json, added_text
from ..common.jobs import side_by_side, write_whole
from ..common.locks import lock_any
from ..common.models import Models
from .agents import Agent
from .fleet import Fleet, snapshot_file
from .project import Project
from .scenario import ARMS_OF_FLEET, ISOLATED, NO_MEMORY

logger = logging.getLogger(__package__)


def result_file(project_folder: Path, arm: str) -> Path:
    return project_folder / "results" / f"{arm}.json"


@dataclass(frozen=True)
class Experiment:
    folder: Path
    cache: Path
    """The agent's replies, by their requests. Those without memory serve every build."""
    agent: Agent
    writers: Models
    program: str
    round_size: int

    def run(self, project: Project, fleets: list[str]) -> None:
        requests = [project.request(case) for case in project.training + project.test]
        replies = self._ask(project, requests)
        split = len(project.training)
        self._save(project, NO_MEMORY, requests[split:], replies[split:])
        side_by_side([partial(self._run_fleet, project, fleet, replies[:split]) for fleet in fleets])

    def _run_fleet(self, project: Project, fleet: str, replies: list[str]) -> None:
        with self.writers(project.name) as writer:
            Fleet(self.program, self.folder / project.name / fleet, project, replies, writer).run(self.round_size)
        logger.info("%s, %s: the test cases are ready for the agent", project.name, fleet)
        side_by_side([partial(self._test, project, arm) for arm in ARMS_OF_FLEET[fleet]])

    def _test(self, project: Project, arm: str) -> None:
        sites = json.loads(snapshot_file(self.folder / project.name, arm).read_text())["sites"]
        requests: dict[int, Json] = {}
        for site in sites:
            requests.update(zip(site["cases"], site["requests"], strict=True))
        order = sorted(requests)
        replies: dict[int, str] = {}

        def answer(batch: list[int]) -> None:
            replies.update(zip(batch, self._ask(project, [requests[index] for index in batch]), strict=True))

        # An agent that answered for several isolated sites would pool their lessons.
        batches = [site["cases"] for site in sites] if arm == ISOLATED else [order]
        side_by_side([partial(answer, batch) for batch in batches])
        self._save(project, arm, [requests[index] for index in order], [replies[index] for index in order])

    def _ask(self, project: Project, requests: list[Json]) -> list[str]:
        digest = hashlib.sha256(json.dumps(requests, sort_keys=True).encode()).hexdigest()[:16]
        entry = self.cache / f"{project.name}-{digest}.json"
        if not entry.exists():
            replies = self.agent(project.name, requests)
            with lock_any([self.cache / "lock"]):  # Two arms can have equal requests.
                write_whole(entry, json.dumps(replies))
        return list(json.loads(entry.read_text()))

    def _save(self, project: Project, arm: str, requests: list[Json], replies: list[str]) -> None:
        results = [
            {
                "reply": reply,
                "expected": case.answer,
                "solved": case.is_solved_by(reply),
                "is_changed": case.is_changed,
                "added_chars": len(added_text(project.request(case)["messages"], request["messages"])),
            }
            for case, request, reply in zip(project.test, requests, replies, strict=True)
        ]
        write_whole(result_file(self.folder / project.name, arm), json.dumps(results, indent=1))
        logger.info("%s, %s: done", project.name, arm)
