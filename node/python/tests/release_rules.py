"""A fleet's rules while its sites upgrade. `tests/check-release.sh` runs it, with the release's program."""

from collections.abc import Callable

import pytest

from bundles import items_of, revisions_in
from claims import HEADING, Fleet, Site
from daemons import PROGRAM, RELEASED_PROGRAM, Daemon, wait_for
from gateways import Upstream
from routines import teach
from test_held_versions import FIRST, SECOND, THIRD, catch_up, given, write
from test_lost_rules import finish, rule_for_each_part
from test_many_sites import add_judges, is_cleared
from test_proposals import all_give
from test_routine_trust import edit, runs
from test_verdicts import JudgedFleet


@pytest.fixture
def fleet(new_daemon: Callable[[], Daemon], upstream: Upstream) -> Fleet:
    """Two sites on the release."""
    assert RELEASED_PROGRAM != PROGRAM, "set FOLKLORE_RELEASED_PROGRAM"

    def released_daemon() -> Daemon:
        daemon = new_daemon()
        daemon.program = RELEASED_PROGRAM
        return daemon

    fleet = Fleet(released_daemon, upstream)
    fleet.add_site()
    fleet.add_site()
    catch_up(fleet)
    return fleet


def upgrade(site: Site, is_cut_off: bool = False) -> None:
    ids = site.ids()
    site.daemon.stop()
    site.daemon.program = PROGRAM
    if is_cut_off:
        site.daemon.start_cut_off()
        assert site.ids() == ids
    else:
        site.daemon.start()


def rejoin(site: Site) -> None:
    site.daemon.stop()
    site.daemon.start()


def test_rewrites_travel_both_ways_and_an_upgrade_adds_no_revision(fleet: Fleet) -> None:
    new, old = fleet.sites
    write(old, "kettle", "repair")
    all_give(fleet, FIRST)
    upgrade(new)
    write(new, "toaster", "refund")
    all_give(fleet, SECOND)
    write(old, "mixer", "reject")
    all_give(fleet, THIRD)
    revisions = revisions_in(items_of(new.daemon))
    assert len(revisions) == 3, "one for each answer of a writer"
    upgrade(old)
    catch_up(fleet)
    fleet.agree_on(THIRD)
    assert revisions_in(items_of(new.daemon)) == revisions


@pytest.mark.parametrize("upgraded", [0, 1])
def test_removals_rollbacks_and_erasures_reach_the_release(fleet: Fleet, upgraded: int) -> None:
    new, old = fleet.sites[upgraded], fleet.sites[1 - upgraded]
    fleet.write = rule_for_each_part
    removed = write(new, "kettle", "repair")
    upgrade(new)
    first = write(new, "toaster", "refund")
    new.learn("toaster", "reject", name="again")
    write(new, "mixer", "reject")
    catch_up(fleet)
    assert old.ids() == new.ids()
    new.daemon.cli("remove", removed, "--reason", "Kettles are no longer sold.")
    new.daemon.cli("edit", first, "--restore", "--yes")
    new.daemon.cli("runs", "drop", "mixer", "--lessons")
    fleet.agree_on({"toaster": "refund"})
    wait_for(lambda: not old.daemon.has_on_disk(b"mixer: reject"), "the erasure")
    assert old.post("review")["lessons"] == []
    upgrade(old)
    fleet.agree_on({"toaster": "refund"})


def test_sites_that_upgrade_apart_agree_and_a_persons_edit_wins(fleet: Fleet) -> None:
    owner, member = fleet.sites
    first = write(owner, "kettle", "repair")
    all_give(fleet, FIRST)
    write(member, "toaster", "refund")
    all_give(fleet, SECOND)
    owner.daemon.cli("edit", first, "--restore", "--yes")
    all_give(fleet, FIRST)
    fleet.split([owner], [member])
    write(member, "mixer", "reject")
    owner.post("lessons/edit", id=owner.ids()[0], content=f"{HEADING}\n- kettle: reject")
    fleet.write = lambda _: []
    for site in fleet.sites:
        upgrade(site, is_cut_off=True)
    for site in fleet.sites:
        rejoin(site)
    fleet.heal()
    fleet.agree_on({"kettle": "reject"})
    assert owner.post("show/history", id=first)["total"] == 5


def test_an_erasure_at_the_release_takes_a_later_revision_along(fleet: Fleet) -> None:
    new, old = fleet.sites
    write(old, "kettle", "repair")
    all_give(fleet, FIRST)
    upgrade(new)
    write(new, "toaster", "refund")
    all_give(fleet, SECOND)
    old.daemon.cli("runs", "drop", "kettle", "--lessons")
    wait_for(lambda: "kettle" not in given(new), "the hold")
    upgrade(old)
    catch_up(fleet)
    finish(fleet)
    fleet.agree_on({"toaster": "refund"})
    wait_for(lambda: not new.daemon.has_on_disk(b"kettle: repair"), "the erasure")


def test_a_site_of_the_release_judges_for_itself_beside_panels(
    new_daemon: Callable[[], Daemon], upstream: Upstream
) -> None:
    def released_daemon() -> Daemon:
        daemon = new_daemon()
        daemon.program = RELEASED_PROGRAM
        return daemon

    fleet = JudgedFleet(new_daemon, upstream)
    *_, author = add_judges(fleet, 4)
    fleet.new_daemon = released_daemon
    old = fleet.add_site(screen="true")

    first = teach(author)
    wait_for(lambda: all(is_cleared(site, first) for site in fleet.sites), "the verdicts")
    assert 4 in fleet.judges_of("counted")
    assert runs(old, first)

    # It never volunteers, so the first three judge what it writes.
    second = edit(old, first, "found")
    wait_for(lambda: all(is_cleared(site, second) for site in fleet.sites), "the verdicts on its routine")
    assert fleet.judges_of("found") <= {0, 1, 2}
    assert runs(author, second)
