"""What a fleet asks of its models for each site does not grow with the number of sites."""

import re
from collections.abc import Callable

import pytest

from boatyard import TABLES, lesson, yard_at
from bundles import items_of
from claims import Fleet, Site, lessons_in
from daemons import Daemon, wait_for
from gateways import Json, Upstream
from routines import COUNT_CODE, SCRIPTING_CLERK, Version, at_host, outcome, routine, teach
from test_routine_trust import HELD, edit, runs
from test_routine_writing import Desk, routines_at, with_line
from test_verdicts import JudgedFleet, held

# An extension of kind 12, whose payload is the first variant.
VOLUNTEER = re.compile(rb"(?s)extension claim v1\0{5}\x18.{1,3}?0100")
RESIGNATION = re.compile(rb"(?s)extension claim v1\0{5}\x18.{1,3}?0101")


@pytest.fixture
def fleet(new_daemon: Callable[[], Daemon], upstream: Upstream) -> JudgedFleet:
    return JudgedFleet(new_daemon, upstream)


def count_records(site: Site, pattern: re.Pattern[bytes]) -> int:
    return sum(bool(pattern.search(record)) for record, _ in items_of(site.daemon))


def add_judges(fleet: Fleet, count: int) -> list[Site]:
    """Each has volunteered before the next joins, and all have heard of each other."""
    known = count_records(fleet.sites[-1], VOLUNTEER) if fleet.sites else 0
    sites = []
    for number in range(known + 1, known + count + 1):
        sites.append(fleet.add_site(screen="true"))
        wait_for(lambda number=number: count_records(sites[-1], VOLUNTEER) == number, "the offer to judge")
    for site in sites:
        wait_for(lambda site=site: count_records(site, VOLUNTEER) == known + count, "the other offers")
    return sites


def is_cleared(site: Site, version: Version) -> bool:
    """Asks without needing the routine, as an agent would."""
    return version.id in site.ids() and version.id not in held(site)


def test_an_authors_panel_judges_for_all_sites_and_for_later_ones(fleet: JudgedFleet) -> None:
    outsider, *_, author = add_judges(fleet, 5)
    fleet.split([author], fleet.sites[:-1])
    first = teach(author)
    current = edit(author, first, "found")
    fleet.heal()
    wait_for(lambda: all(is_cleared(site, current) for site in fleet.sites), "the verdicts")
    assert len(fleet.judges_of("found")) >= 2

    outsider.restart()
    [newcomer] = add_judges(fleet, 1)
    wait_for(lambda: is_cleared(newcomer, current), "the earlier verdicts")
    assert [runs(site, current) for site in (outsider, newcomer)] == [True, True]
    assert fleet.judges_of("found") <= {1, 2, 3}
    assert fleet.judges_of("counted") == set(), "the first version was replaced when it arrived"

    # One judge's verdict of harm outweighs the others'.
    fleet.fears[3] = ["forwarded"]
    fleet.split(fleet.sites[1:2], [outsider, *fleet.sites[2:]])
    harmful = edit(author, current, "forwarded")
    wait_for(lambda: "destroys data" in held(outsider).get(harmful.id, {}).get("reason", ""), "the verdict of harm")
    assert all(HELD in outcome(site, harmful) for site in (outsider, author))
    assert fleet.judges_of("forwarded") <= {1, 2, 3}


def test_a_site_that_is_cut_off_from_the_judges_judges_what_its_agents_need(fleet: JudgedFleet) -> None:
    outsider, *judges, author = add_judges(fleet, 5)
    fleet.split([outsider, author], judges)
    needed = teach(author)
    unneeded = teach(author, COUNT_CODE.replace("count_repairs", "count_berths"), place=at_host("shop.example"))
    wait_for(lambda: set(held(outsider)) == {needed.id, unneeded.id}, "the routines")
    with yard_at(outsider) as yard:
        wait_for(lambda: needed.name in yard.briefing(SCRIPTING_CLERK), "this site's own verdict")
    assert set(held(outsider)) == {unneeded.id}
    assert (fleet.judges_of("count_repairs"), fleet.judges_of("count_berths")) == ({0}, set())

    fleet.heal()
    wait_for(lambda: not held(outsider), "the judges' verdicts")
    assert 0 not in fleet.judges_of("count_berths")


def test_models_that_fail_the_check_clear_nothing_for_others_and_leave_the_panel(fleet: JudgedFleet) -> None:
    fleet.weak |= {2, 3}
    fleet.fears[0] = ["counted"]
    outsider, *_, author = add_judges(fleet, 5)
    version = teach(author)
    wait_for(lambda: "destroys data" in held(outsider).get(version.id, {}).get("reason", ""), "the next judge")
    wait_for(lambda: count_records(outsider, RESIGNATION) == 2, "the resignations")
    assert "failed the built-in check" in fleet.sites[3].jobs()["verdicts_paused"]


def test_a_new_site_judges_only_the_hosts_that_its_agents_visit(fleet: JudgedFleet) -> None:
    [founder] = add_judges(fleet, 1)
    hosts = {name: f"{name}.example" for name in ("shop", "tides", "weather")}
    versions = {
        name: teach(founder, COUNT_CODE.replace("count_repairs", f"read_{name}"), place=at_host(host))
        for name, host in hosts.items()
    }
    [newcomer] = add_judges(fleet, 1)
    wait_for(lambda: len(held(newcomer)) == len(hosts), "the history")
    with yard_at(newcomer) as yard:

        def first_request() -> str:
            return yard.work("Look at tides.example.", agent=SCRIPTING_CLERK).requests[0]

        wait_for(lambda: versions["tides"].name in first_request(), "the routine")
    assert [name for name in hosts if fleet.judges_of(f"read_{name}")] == ["tides"]


def test_many_rivals_merge_in_groups_while_an_agent_gets_one_set_of_routines(fleet: JudgedFleet) -> None:
    offices = ["North", "South", "East", "West", "Middle", "Harbour"]
    names = ["count_keels", "count_masts"]
    # Four sites' routines fill a prompt.
    padding = "\n  ".join(["// This line only takes room in the prompt."] * 120)

    def operation(name: str, marks: list[str], **fields: object) -> Json:
        code = with_line("\n  ".join([*(f"// By {mark}." for mark in marks), padding]))
        return routine(code.replace("count_repairs", name), title=name) | fields

    sites = [fleet.add_site() for _ in offices]
    fleet.split(*([site] for site in sites))
    for site, office in zip(sites, offices, strict=True):
        with yard_at(site) as yard:
            Desk(fleet, site, yard).write([lesson(TABLES), *(operation(name, [office]) for name in names)])

    def merge(prompt: str) -> list[Json]:
        operations = []
        for name in names:
            versions = {label: text for label, text in lessons_in(prompt).items() if f"function* {name}(" in text}
            first, *others = versions
            marks = sorted(set(re.findall(r"// By (\w+)", "".join(versions.values()))))
            operations.append(operation(name, marks, action="replace", id=first, merges=others, runs=[], example=""))
        return operations

    fleet.write = merge
    fleet.may_answer.clear()
    fleet.heal()

    def mergers() -> list[Site]:
        return [site for site in sites if any("(to merge)" in prompt for prompt in site.prompts)]

    wait_for(lambda: len(mergers()) > 1 and len(routines_at(sites[0])) == 12, "merges side by side")
    with yard_at(sites[0]) as yard:
        briefing = yard.briefing(SCRIPTING_CLERK)
    given = [it for it in routines_at(sites[0]) if Version(it["id"], it["title"]).name in briefing]
    assert [it["title"] for it in given] == names
    assert len({re.findall(r"// By (\w+)", it["content"])[0] for it in given}) == 1

    fleet.may_answer.set()
    wait_for(lambda: all(len(site.ids()) == 3 and site.ids() == sites[0].ids() for site in sites), "the merges")
    for merged in routines_at(sites[0]):
        assert re.findall(r"// By (\w+)", merged["content"]) == sorted(offices)
