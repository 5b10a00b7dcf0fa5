"""A fleet with default settings, whose links can be cut and whose daemons can be killed."""

import json
import logging
import os
import signal
import time
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Any, TypeVar

from folklore_memory import FolkloreError

from ..common.chat import Json, serve
from ..common.nodes import BANK, Node, SiteError
from ..many_steps.runs import open_player
from . import agent
from .model import RecordingModel
from .writer import TITLES, ScriptedWriter, marks_in

logger = logging.getLogger(__package__)

T = TypeVar("T")

POLL_S = 1.0
# A playbook is first written from five runs, and rewritten from fewer.
FIRST_RUNS = 5
Marks = set[tuple[str, str]]
"""Each mark with the title of a lesson that has it."""


@dataclass(frozen=True, order=True)
class Listed:
    title: str
    id: str
    is_pending_review: bool


class Site:
    def __init__(self, program: str, home: Path) -> None:
        self.name = home.name
        self.node = Node(program, home)

    def request(self, route: str, body: Json | None = None) -> Any:
        return self.node.memory.request(route, body)

    def playbook(self) -> tuple[Listed, ...]:
        lessons = self.request("lessons", {"bank": BANK, "limit": 500})["lessons"]
        return tuple(sorted(Listed(lesson["title"], lesson["id"], bool(lesson["held"])) for lesson in lessons))

    def marks(self) -> Marks:
        marks: Marks = set()
        for listed in self.playbook():
            content = self.request("show", {"bank": BANK, "id": listed.id})["lesson"]["content"]
            marks |= {(listed.title, mark) for mark in marks_in(content)}
        return marks

    def has_written(self, mark: str) -> bool:
        """Also releases the runs that wait for more of their kind."""
        self.request("jobs/retry", {"id": "attempts"})
        jobs = self.request("jobs")
        if jobs["waiting"] or jobs["held_tasks"]:
            return False
        return any(found == mark for _, found in self.marks())

    def kill_and_restart(self) -> None:
        os.kill(json.loads((self.node.home / "daemon.json").read_text())["pid"], signal.SIGKILL)
        while self._answers():
            time.sleep(0.05)
        self.node.cli("up", "--detach")

    def stop(self) -> None:
        self.node.memory.close()
        self.node.cli("down")

    def _answers(self) -> bool:
        try:
            self.request("jobs")
        except FolkloreError:
            return False
        return True


class Fleet:
    def __init__(self, program: str, folder: Path, writer: ScriptedWriter, timeout_s: float) -> None:
        self.folder = folder
        self.model = RecordingModel(writer, folder / "calls.jsonl")
        self.sites: list[Site] = []
        self.timeout_s = timeout_s
        self._program = program
        self._running = ExitStack()

    @contextmanager
    def started(self, first_mark: str) -> Iterator[None]:
        """Starts the first site, and has it write the playbook. Stops all sites at the end."""
        with self._running:
            self.rewrite(self.add_site(), first_mark, FIRST_RUNS)
            yield

    def add_site(self) -> Site:
        site = Site(self._program, self.folder / f"site-{len(self.sites)}")
        url = self._running.enter_context(serve(partial(self.model.answer, site.name)))
        self._running.callback(site.stop)
        action = ["join", self.sites[0].node.cli("fleet", "init")["ticket"]] if self.sites else ["init", "--name", BANK]
        site.node.cli("fleet", *action, "--model", "writer", "--model-url", url)
        self.sites.append(site)
        return site

    def rewrite(self, site: Site, mark: str, runs: int) -> None:
        with open_player(site.node) as player:
            for _ in range(runs):
                agent.work(player, mark)
            self.require(partial(site.has_written, mark), f"{site.name} to write its mark '{mark}'")

    def link(self, groups: Sequence[Sequence[Site]]) -> None:
        """Lets only the sites of one group reach each other. A daemon forgets this when it restarts."""
        ids = {site: site.request("status")["node"] for site in self.sites}
        group_of = {site: group for group in groups for site in group}

        def set_links(site: Site) -> None:
            for other in self.sites:
                if other is not site:
                    site.request("block", {"peer": ids[other], "blocked": other not in group_of[site]})

        self.at_each_site(set_links, at_once=len(self.sites))

    def at_each_site(self, action: Callable[[Site], T], at_once: int) -> list[T]:
        with ThreadPoolExecutor(at_once) as pool:
            return list(pool.map(action, self.sites))

    def has_one_playbook(self) -> bool:
        """Stops at the first site that differs, so that polling takes little from the daemons while they merge."""
        first, *others = self.sites
        playbook = first.playbook()
        if [listed.title for listed in playbook] != sorted(TITLES):
            return False
        if any(listed.is_pending_review for listed in playbook):
            return False
        return all(site.playbook() == playbook for site in others)

    def require(self, condition: Callable[[], bool], what: str) -> None:
        deadline = time.monotonic() + self.timeout_s
        while not condition():
            if time.monotonic() > deadline:
                self.log_state()
                raise SiteError(f"waited {self.timeout_s:.0f} s for {what}; --timeout allows more")
            time.sleep(POLL_S)

    def await_quiet(self, quiet_s: float) -> None:
        """Waits until `quiet_s` have passed without a model call."""
        began = time.monotonic()
        deadline = began + self.timeout_s
        while (left := max(began, self.model.busy_until) + quiet_s - time.monotonic()) > 0:
            if self.model.busy_until > deadline:
                raise SiteError(f"the sites still call their model after {self.timeout_s:.0f} s")
            time.sleep(left)

    def log_state(self) -> None:
        for site in self.sites:
            playbook = site.playbook()
            pending = sum(listed.is_pending_review for listed in playbook)
            jobs = {key: value for key, value in site.request("jobs").items() if value and key != "jobs"}
            logger.info("%s: %d lessons, %d pending review, jobs %s", site.name, len(playbook), pending, jobs)
