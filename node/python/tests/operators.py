"""Five sites at which grades arrive and operators act at random, while links are cut and healed."""

import random
from collections.abc import Callable, Iterable
from functools import partial

from claims import Fleet, Site, answers_in
from daemons import T, wait_for
from departments import DEPARTMENT_OF, WORKSHOP, file_claim, note, rule_for_each_department
from expectations import Expectations
from gateways import Json

SPEEDUP = 25
# The parts that extra learning leaves for the planned actions.
RESERVED_PARTS = 12

# Returns whether it has found something to act on.
Action = Callable[[], bool]


class Operators:
    """The seed fixes the order of the actions. The versions that they find also depend on the daemons' timing."""

    def __init__(self, fleet: Fleet, seed: int) -> None:
        fleet.write = rule_for_each_department
        self.fleet = fleet
        self.rng = random.Random(seed)
        self.sites = [fleet.add_site(SPEEDUP) for _ in range(5)]
        self.owners = self.sites[:2]
        self.curators = self.sites[:3]
        self.groups = [self.sites]
        self.needs_approval = False
        self.expected = Expectations(self.sites)
        self.actions: list[str] = []
        self.unused_parts = self.shuffled(DEPARTMENT_OF)
        # The site of each stored run, by its part.
        self.runs: dict[str, Site] = {}
        # The parts of each version that was current after an action, by id.
        self.versions: dict[str, set[str]] = {}

    def appoint_curators(self) -> None:
        founder, owner, curator = self.curators
        self.catch_up()
        founder.daemon.cli("bank", "owner", owner.node)
        founder.daemon.cli("bank", "policy", "--curators", curator.node)
        self.catch_up()

    def play(self, actions: list[Action]) -> None:
        """Plays the actions in a random order. One that finds nothing to act on is tried after further learning."""
        for action in self.shuffled(actions):
            while not action() and len(self.unused_parts) > RESERVED_PARTS:
                self.learn()
                self.catch_up()
            self.catch_up()

    def catch_up(self) -> None:
        """Waits for equal records and idle writers in each group. Merges and relearning may still be due."""
        for group in self.groups:
            wait_for(partial(is_level, group), "equal records")
            self.expected.synced(group)
            self.current_versions(group[0])

    def cut(self) -> bool:
        sites = self.shuffled(self.sites)
        first, second = sorted(self.rng.choices(range(1, len(sites)), k=2))
        self.groups = [group for group in (sites[:first], sites[first:second], sites[second:]) if group]
        self.actions.append(f"cut into {[sorted(map(self.sites.index, group)) for group in self.groups]}")
        self.fleet.split(*self.groups)
        return True

    def heal(self) -> bool:
        self.groups = [self.sites]
        self.actions.append("heal")
        self.fleet.split(self.sites)
        return True

    def learn(self, site: Site | None = None, department: str | None = None) -> bool:
        site = site or self.rng.choice(self.sites)
        part = next(part for part in self.unused_parts if department in (None, DEPARTMENT_OF[part]))
        self.unused_parts.remove(part)
        answer = self.rng.choice(["repair", "refund"])
        self.log(site, f"learns {part} ({DEPARTMENT_OF[part]})")
        if DEPARTMENT_OF[part] == WORKSHOP:
            file_claim(site, part, answer)
        else:
            site.learn(part, answer, note=note(DEPARTMENT_OF[part]))
        self.runs[part] = site
        self.expected.learned(site, part, answer)
        return True

    def extend_playbook(self) -> bool:
        return self.learn(department=WORKSHOP)

    def succeed(self) -> bool:
        site = self.rng.choice(self.sites)
        part = self.unused_parts.pop()
        self.log(site, f"passes {part}")
        site.learn(part, note=note(DEPARTMENT_OF[part]))
        self.runs[part] = site
        return True

    def erase(self) -> bool:
        part = self.rng.choice(sorted(self.runs))
        site = self.runs.pop(part)
        self.log(site, f"erases {part}")
        site.daemon.cli("runs", "drop", part, "--lessons", "--yes")
        self.expected.erased_run(part)
        return True

    def remove(self) -> bool:
        for site, version in self.choices(self.deciders(), self.given_versions):
            elsewhere = self.parts_of(self.current_versions(site) - {version})
            for other in self.sites:
                elsewhere |= self.parts_of(self.proposals(other))
            # A member's removal of another site's rule would apply only at its own site.
            result = attempt(site, "lessons/remove", ids=[version], only_own=site not in self.curators)
            if result and result["removed"][0]["effect"] == "withdrawn":
                self.log(site, f"removes {self.describe(version)}")
                self.expected.removed(site, self.versions[version], elsewhere, self.needs_approval)
                return True
        return False

    def roll_back(self) -> bool:
        for site, version in self.choices(self.deciders(), self.earlier_versions):
            preview = attempt(site, "lessons/restore", id=version)
            if not preview or not preview["changes"]:
                continue
            [change] = preview["changes"]
            kept = self.parts_at(site, [restored["id"] for restored in change["restored"]])
            ended = self.parts_at(site, change["ended"])
            is_step_back = kept < ended and kept <= self.expected.required
            if is_step_back and attempt(site, "lessons/restore", id=version, confirm=preview["plan"]):
                self.log(site, f"goes back from {sorted(ended)} to {self.describe(version)}")
                self.expected.rolled_back(site, kept, ended, is_split=len(change["restored"]) > 1)
                return True
        return False

    def require_approval(self) -> bool:
        owner = self.rng.choice(self.owners)
        self.log(owner, "turns approval on")
        owner.daemon.cli("bank", "policy", "--approval", "on")
        self.needs_approval = True
        self.expected.released.update(self.expected.answers)
        return True

    def approve(self) -> bool:
        for site, version in self.choices(self.curators, self.proposals):
            if attempt(site, "hook/approve", id=version):
                self.log(site, f"approves {self.describe(version)}")
                self.expected.approved(site, self.versions[version])
                return True
        return False

    def reject(self) -> bool:
        for site, version in self.choices(self.curators, self.proposals):
            approved = self.parts_of(self.given_versions(site))
            proposed = self.parts_of(self.proposals(site) - {version})
            if attempt(site, "withdraw", id=version):
                self.log(site, f"rejects {self.describe(version)}")
                self.expected.rejected(site, self.versions[version], approved, proposed)
                return True
        return False

    def deciders(self) -> list[Site]:
        return self.curators if self.needs_approval else self.sites

    def choices(self, sites: list[Site], candidates: Callable[[Site], set[str]]) -> list[tuple[Site, str]]:
        """Leaves out a site that has missed a decision about the same rule, since two decisions have no order."""
        found = []
        for site in sites:
            for version in sorted(candidates(site), key=lambda version: sorted(self.versions[version])):
                if site in self.expected.informed[DEPARTMENT_OF[min(self.versions[version])]]:
                    found.append((site, version))
        # A generator of its own keeps the number of choices from changing the later actions.
        return random.Random(self.rng.random()).sample(found, len(found))

    def current_versions(self, site: Site) -> set[str]:
        """Proposals are included."""
        return self.read(site, site.ids())

    def proposals(self, site: Site) -> set[str]:
        return self.read(site, [item["id"] for item in site.post("review")["lessons"] if item.get("proposal")])

    def given_versions(self, site: Site) -> set[str]:
        return self.current_versions(site) - self.proposals(site)

    def earlier_versions(self, site: Site) -> set[str]:
        given = [self.versions[version] for version in self.given_versions(site)]
        return {version for version, parts in self.versions.items() if any(parts < later for later in given)}

    def read(self, site: Site, ids: list[str]) -> set[str]:
        """Notes the parts of new versions, and returns those of `ids` that were not erased before that."""
        for version in ids:
            if version not in self.versions and (shown := attempt(site, "show", id=version)):
                self.versions[version] = set(answers_in(shown["lesson"]["content"]))
        return self.versions.keys() & set(ids)

    def parts_at(self, site: Site, ids: list[str]) -> set[str]:
        return self.parts_of(self.read(site, ids))

    def parts_of(self, versions: set[str]) -> set[str]:
        return {part for version in versions for part in self.versions[version]}

    def shuffled(self, items: Iterable[T]) -> list[T]:
        shuffled = list(items)
        self.rng.shuffle(shuffled)
        return shuffled

    def describe(self, version: str) -> str:
        return f"{version[:16]} {sorted(self.versions[version])}"

    def log(self, site: Site, action: str) -> None:
        self.actions.append(f"site {self.sites.index(site)} {action}")


def attempt(site: Site, route: str, **body: object) -> Json | None:
    """`None` if the site refuses, as for a version that is erased or that a writer has just replaced."""
    response = site.client.post(f"{site.daemon.url}/v1/{route}", json=body, headers=site.daemon.headers)
    assert response.is_success or response.status_code in (403, 404, 409), response.text
    return response.json() if response.is_success else None


def is_level(group: list[Site]) -> bool:
    statuses = [site.get("status") for site in group]
    roots = {bank["known_root"] for status in statuses for bank in status["banks"] if bank["default"]}
    if len(roots) > 1:
        random.choice(group).post("sync")
    return len(roots) == 1 and not any(status["jobs"]["waiting"] for status in statuses)
