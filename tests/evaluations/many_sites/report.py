"""The results, as Markdown tables and as reasons to fail."""

from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass

from ..common.report import markdown
from .model import Call, Purpose


@dataclass(frozen=True)
class Round:
    name: str
    agreement_s: float | None
    """The time from the heal to one playbook. None if the sites did not get there."""
    calls: Sequence[Call]
    lost_marks: Sequence[str]
    most_routines: int

    def cells(self, sites: int) -> dict[str, str]:
        cells = {"time to one playbook, s": "never" if self.agreement_s is None else f"{self.agreement_s:.0f}"}
        kinds = {purpose.value: [call for call in self.calls if call.purpose is purpose] for purpose in Purpose}
        for kind, calls in {**kinds, "all": self.calls}.items():
            tokens: Counter[str] = Counter()
            for call in calls:
                tokens[call.site] += call.tokens
            cells[f"{kind}: calls"] = _spread(Counter(call.site for call in calls), sites, decimals=1)
            cells[f"{kind}: tokens"] = _spread(tokens, sites, decimals=0)
        cells["marks lost"] = str(len(self.lost_marks))
        cells["most routines in a prompt"] = str(self.most_routines)
        return cells


@dataclass(frozen=True)
class HealResult:
    sites: int
    rounds: Sequence[Round]
    idle_s: float
    idle_calls: int
    ends_agreed: bool

    def table(self) -> str:
        columns = [each.cells(self.sites) for each in self.rounds]
        rows = [[label, *(column[label] for column in columns)] for label in columns[0]]
        if self.idle_s:
            earlier_rounds = [""] * (len(columns) - 1)
            rows.append([f"calls in {self.idle_s:.0f} idle s", *earlier_rounds, str(self.idle_calls)])
        table = _table([f"{self.sites} sites", *(each.name for each in self.rounds)], rows)
        return f"{table}\n\nCalls and tokens after the heal: total (mean, maximum for a site)."

    def failures(self) -> list[str]:
        failures = []
        if not self.ends_agreed:
            failures.append("the sites did not end with one playbook")
        if lost := sorted({mark for each in self.rounds for mark in each.lost_marks}):
            failures.append(f"marks were lost: {', '.join(lost)}")
        if self.idle_calls:
            failures.append(f"model calls in the idle period: {self.idle_calls}")
        return failures


@dataclass(frozen=True)
class JoinResult:
    """The new site's safety checks since it joined."""

    hosts: int
    after_sync: Sequence[Call]
    after_visits: Sequence[Call]

    def table(self) -> str:
        moments = {"after the sync": self.after_sync, "after visits to two hosts": self.after_visits}
        rows = [[name, f"{len(calls):,}", f"{sum(it.tokens for it in calls):,}"] for name, calls in moments.items()]
        return _table([f"a new site, {self.hosts:,} hosts", "safety checks so far", "their tokens"], rows)


def _spread(by_site: Counter[str], sites: int, decimals: int) -> str:
    total = by_site.total()
    return f"{total:,} ({total / sites:,.{decimals}f}, {max(by_site.values(), default=0):,})"


def _table(header: list[str], rows: list[list[str]]) -> str:
    return markdown([header, ["---"] * len(header), *rows])
