"""Every site rewrites the playbook during a partition, and the fleet merges the versions afterwards."""

import logging
import math
import random
import time
from collections.abc import Sequence
from contextlib import ExitStack
from dataclasses import dataclass

from ..common.nodes import SiteError
from ..many_steps.runs import Player, open_player
from . import agent
from .fleet import POLL_S, Fleet, Marks, Site
from .report import HealResult, Round
from .writer import all_marks

logger = logging.getLogger(__package__)

SHAPES = ("alone", "halves", "whole")
RUNS_PER_REWRITE = 2
GATEWAYS_AT_ONCE = 6
# An agent's request can make its site judge routines, so fleets of all sizes must have the same share of agents.
SITES_PER_AGENT = 6
SAMPLE_INTERVAL_S = 3.0
# The mean pauses between the kills of one round add up to this.
KILL_PERIOD_S = 6.0


@dataclass(frozen=True)
class Plan:
    sites: int
    rounds: Sequence[str]
    kill: bool
    quiet_s: float
    idle_s: float


class PromptSampler:
    """Finds the largest number of routines that some sites' agents are offered."""

    def __init__(self, players: Sequence[Player]) -> None:
        self._players = players
        self._due = time.monotonic()
        self.most_routines = 0

    def sample(self) -> None:
        for player in self._players:
            self.most_routines = max(self.most_routines, len(agent.offered_routines(player)))
        self._due = time.monotonic() + SAMPLE_INTERVAL_S

    def sample_if_due(self) -> None:
        if time.monotonic() >= self._due:
            self.sample()


class Experiment:
    def __init__(self, fleet: Fleet, plan: Plan) -> None:
        self._fleet = fleet
        self._plan = plan
        self._unused_marks = all_marks()
        self._written: Marks = set()
        self._random = random.Random(0)

    def run(self) -> HealResult:
        fleet = self._fleet
        with fleet.started(next(self._unused_marks)):
            self._written = fleet.sites[0].marks()
            while len(fleet.sites) < self._plan.sites:
                fleet.add_site()
            fleet.require(fleet.has_one_playbook, "all sites to get the first playbook")
            fleet.await_quiet(self._plan.quiet_s)
            logger.info("%d sites have joined, with %d model calls", len(fleet.sites), len(fleet.model.calls))
            rounds = []
            for shape in self._plan.rounds:
                rounds.append(self._round(shape))
                if rounds[-1].agreement_s is None:
                    fleet.log_state()
                    return HealResult(self._plan.sites, rounds, idle_s=0, idle_calls=0, ends_agreed=False)
            before = len(fleet.model.calls)
            time.sleep(self._plan.idle_s)
            idle_calls = len(fleet.model.calls) - before
            return HealResult(self._plan.sites, rounds, self._plan.idle_s, idle_calls, fleet.has_one_playbook())

    def _round(self, shape: str) -> Round:
        fleet = self._fleet
        sites = self._random.sample(fleet.sites, len(fleet.sites))
        groups = {"alone": [[site] for site in sites], "halves": [sites[::2], sites[1::2]], "whole": [sites]}[shape]
        fleet.link(groups)
        self._rewrite_apart(groups)
        logger.info("%s: every site has rewritten the playbook", shape)
        with ExitStack() as gateways:
            sampled = sites[: math.ceil(len(sites) / SITES_PER_AGENT)]
            sampler = PromptSampler([gateways.enter_context(open_player(site.node)) for site in sampled])
            before = len(fleet.model.calls)
            agreement_s = self._heal(sampler)
        if agreement_s is not None:
            logger.info("%s: one playbook after %.0f s", shape, agreement_s)
            fleet.await_quiet(self._plan.quiet_s)
        lost = {mark for _, mark in self._written - fleet.sites[0].marks()}
        name = f"{shape}, with kills" if self._plan.kill else shape
        return Round(name, agreement_s, fleet.model.calls[before:], sorted(lost), sampler.most_routines)

    def _rewrite_apart(self, groups: Sequence[Sequence[Site]]) -> None:
        fleet = self._fleet
        own_mark = {site: next(self._unused_marks) for site in fleet.sites}

        def rewrite(site: Site) -> Marks:
            fleet.rewrite(site, own_mark[site], RUNS_PER_REWRITE)
            return site.marks()

        seen = dict(zip(fleet.sites, fleet.at_each_site(rewrite, GATEWAYS_AT_ONCE), strict=True))
        for group in groups:
            foreign = {mark for site, mark in own_mark.items() if site not in group}
            for site in group:
                if any(mark in foreign for _, mark in seen[site]):
                    raise SiteError(f"{site.name} got a mark from across the partition")
                self._written |= seen[site]

    def _heal(self, sampler: PromptSampler) -> float | None:
        """Returns the time to one playbook, or None after the timeout."""
        fleet = self._fleet
        began = time.monotonic()
        fleet.link([fleet.sites])
        if self._plan.kill:
            for site in self._random.choices(fleet.sites, k=len(fleet.sites)):
                time.sleep(self._random.uniform(0, 2 * KILL_PERIOD_S / len(fleet.sites)))
                site.kill_and_restart()
                sampler.sample_if_due()
        while not fleet.has_one_playbook():
            if time.monotonic() - began > fleet.timeout_s:
                return None
            sampler.sample_if_due()
            time.sleep(POLL_S)
        agreement_s = time.monotonic() - began
        sampler.sample()
        return agreement_s
