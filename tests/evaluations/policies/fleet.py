"""Trains one project's fleet on the runner, and saves what its gateways add to the test cases."""

import json
import logging
import time
from contextlib import ExitStack
from functools import cached_property
from pathlib import Path

from ..common.calls import RecordedWriter
from ..common.chat import Chat, Json, serve
from ..common.jobs import write_whole
from ..common.nodes import SiteError
from ..common.runner import Runner
from .program import DRIVER_VARIABLE
from .project import Project
from .scenario import ARMS_OF_FLEET, HEALED, SITES, write_scenario
from .site import Playback, Site, connect

logger = logging.getLogger(__package__)

# A merge is queued a few seconds after the other sites' lessons arrive.
QUIET_S = 10.0
POLL_S = 1.0


def snapshot_file(project_folder: Path, arm: str) -> Path:
    return project_folder / "snapshots" / f"{arm}.json"


class Fleet:
    """`folder` is named after the kind of fleet. `replies` are the agent's to the training cases, without memory."""

    def __init__(self, program: str, folder: Path, project: Project, replies: list[str], writer: Chat) -> None:
        self._program = program
        self._folder = folder
        self._kind = folder.name
        self._project = project
        self._replies = replies
        self._writer = RecordedWriter(writer, folder / "calls")
        self._playback = Playback()
        self._connections = ExitStack()

    def run(self, round_size: int) -> None:
        last_snapshot = snapshot_file(self._folder.parent, ARMS_OF_FLEET[self._kind][-1])
        if last_snapshot.exists():
            return
        runner = Runner(self._respond)
        with self._connections, serve(runner.ask) as url:
            scenario = write_scenario(self._folder, self._kind, len(self._replies), round_size, url)
            try:
                runner.run(self._program, scenario, {DRIVER_VARIABLE: url.removeprefix("http://")})
            except SiteError as error:
                if not last_snapshot.exists():
                    raise
                # A failed job of the writer fails the runner too. The report counts those.
                logger.warning("%s", error)

    def _respond(self, request: Json) -> Json:
        match request:
            case {"model": "writer"}:
                return self._writer(request)
            case {"model": "agent"}:
                return self._playback(request)
            case {"step": "play"}:
                self._play()
            case {"step": "grade", "start": start, "end": end}:
                self._grade(range(start, end))
            case {"step": "test", "arm": arm}:
                self._test(arm)
        return {}

    @cached_property
    def _sites(self) -> list[Site]:
        sites = []
        for name in SITES[self._kind]:
            folder = self._folder / "runs/folklore-1/sites" / name
            connection = connect(self._program, folder, self._project.domain, self._playback)
            sites.append(self._connections.enter_context(connection))
        return sites

    def _site_of(self, index: int) -> Site:
        return self._sites[index % len(self._sites)]

    def _play(self) -> None:
        """All runs precede the first grade, or a failure would count against a lesson that its agent never saw."""
        for index, case in enumerate(self._project.training):
            self._site_of(index).play(f"run-{index + 1}", self._project.request(case), self._replies[index])

    def _grade(self, indices: range) -> None:
        for index in indices:
            grade = self._project.grade(self._project.training[index], self._replies[index])
            self._site_of(index).grade(f"run-{index + 1}", grade)
        logger.info("%s, %s: %d runs are graded", self._project.name, self._kind, indices.stop)

    def _test(self, arm: str) -> None:
        if arm == HEALED:
            self._await_merges()
        cases = self._project.test
        surveys = []
        for offset, site in enumerate(self._sites):
            indices = list(range(offset, len(cases), len(self._sites)))
            requests = site.with_lessons([self._project.request(cases[index]) for index in indices])
            surveys.append({**site.survey(), "cases": indices, "requests": requests})
        snapshot = {"sites": surveys, "writer": self._writer.counts()}
        write_whole(snapshot_file(self._folder.parent, arm), json.dumps(snapshot, indent=1))

    def _await_merges(self) -> None:
        """Waits until all sites have had the same records, and no work, for `QUIET_S`."""
        previous: set[str] = set()
        quiet_since = time.monotonic()
        while True:
            roots = {site.root() for site in self._sites}
            is_idle = self._writer.is_idle() and all(site.is_idle() for site in self._sites)
            if not is_idle or len(roots) > 1 or roots != previous:
                quiet_since = time.monotonic()
            elif time.monotonic() - quiet_since >= QUIET_S:
                return
            previous = roots
            time.sleep(POLL_S)
