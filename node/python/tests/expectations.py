"""What a fleet's rules must and must not say after its operators' decisions. Each case has a part of its own."""

from claims import Site, answers_in
from departments import DEPARTMENT_OF, PARTS, heading


class Expectations:
    """A part that is neither `required` nor `banned` may go either way, but must do so at all sites."""

    def __init__(self, sites: list[Site]) -> None:
        self.sites = set(sites)
        self.answers: dict[str, str] = {}
        self.required: set[str] = set()
        self.banned: set[str] = set()
        self.erased: set[str] = set()
        # The parts that needed no approval, or got one.
        self.released: set[str] = set()
        # The departments whose merged rule a person has split by going back.
        self.split: set[str] = set()
        # For each department, the sites that have heard of the latest decision about its rule.
        self.informed = {department: set(sites) for department in PARTS}
        # For each department, the parts that are left open if a site adds to its rule before it has heard.
        self.contested: dict[str, set[str]] = {department: set() for department in PARTS}

    def synced(self, group: list[Site]) -> None:
        for department, informed in self.informed.items():
            if informed.intersection(group):
                informed.update(group)
            if informed == self.sites:
                self.contested[department] = set()

    def learned(self, site: Site, part: str, answer: str) -> None:
        department = DEPARTMENT_OF[part]
        self.answers[part] = answer
        self.required.add(part)
        if site not in self.informed[department]:
            self.leave_open(self.contested[department] & self.answers.keys())

    def erased_run(self, part: str) -> None:
        self.erased.add(part)
        self.ban({part})

    def removed(self, site: Site, parts: set[str], elsewhere: set[str], needs_approval: bool) -> None:
        """`elsewhere` has the parts of the other versions that a person can see, and may keep or approve."""
        department = self.decided(site, parts)
        self.required -= parts
        self.ban(parts - elsewhere)
        if needs_approval:
            # A site that has not heard proposes the rule again with its addition, and a curator may approve that.
            self.contested[department] |= parts - elsewhere

    def rolled_back(self, site: Site, kept: set[str], ended: set[str], is_split: bool) -> None:
        """A rollback also overrules the rewrites that its site has not seen, but no rule that began apart."""
        department = self.decided(site, ended)
        if is_split:
            self.split.add(department)
        self.required -= set(PARTS[department]) - kept
        self.ban(ended - kept)
        self.contested[department] |= set(PARTS[department]) - self.answers.keys()

    def approved(self, site: Site, parts: set[str]) -> None:
        self.decided(site, parts)
        self.released |= parts

    def rejected(self, site: Site, parts: set[str], approved: set[str], proposed: set[str]) -> None:
        """`approved` and `proposed` have the parts of the site's other versions."""
        self.decided(site, parts)
        self.required -= parts - approved
        # After an erasure, another site may have put back the approved version of a part that is proposed here.
        self.ban(parts - approved - proposed - self.released)

    def decided(self, site: Site, parts: set[str]) -> str:
        department = DEPARTMENT_OF[min(parts)]
        self.informed[department] = {site}
        return department

    def ban(self, parts: set[str]) -> None:
        self.banned |= parts
        self.required -= parts

    def leave_open(self, parts: set[str]) -> None:
        self.banned -= parts - self.erased
        self.required -= parts

    def faults_in(self, department: str, advice: str) -> list[str]:
        given = answers_in(advice)
        faults = [f"{part} is given" for part in sorted(self.banned.intersection(given))]
        for part in sorted(self.required.intersection(PARTS[department])):
            if given.get(part) != self.answers[part]:
                faults.append(f"{part} is missing")
        if advice.count(heading(department)) > 1 and department not in self.split:
            faults.append(f"{department} has several rules")
        faults += [f"{part} is given twice" for part in sorted(given) if advice.count(f"- {part}: ") > 1]
        return faults
