"""Erasures and removals of a rule that two sites have written in the same words, and that therefore has one id."""

from collections.abc import Callable

import pytest

from claims import Fleet, Site
from daemons import Daemon, wait_for
from gateways import Upstream
from operators import is_level
from test_held_versions import FIRST, SECOND, catch_up, review, write
from test_lost_rules import CUSTOMERS_RUN, erase, finish, rule_for_each_part, rules_of
from test_proposals import all_give, switch, two_sites


@pytest.fixture
def fleet(new_daemon: Callable[[], Daemon], upstream: Upstream) -> Fleet:
    return Fleet(new_daemon, upstream)


def await_empty_reviews(fleet: Fleet) -> None:
    wait_for(lambda: is_level(fleet.sites) and not any(review(site) for site in fleet.sites), "empty reviews")


def coauthors(fleet: Fleet) -> tuple[Site, Site]:
    """The owner and a member have written the same rule apart. Only the member's writer has read the customer's run."""
    owner, member = fleet.add_site(), fleet.add_site()
    catch_up(fleet)
    fleet.split([owner], [member])
    member.learn(CUSTOMERS_RUN)
    assert write(owner, "kettle", "repair") == write(member, "kettle", "repair")
    return owner, member


def test_a_rule_that_another_site_also_wrote_stays_at_the_site_that_erased_its_run(fleet: Fleet) -> None:
    owner, member = coauthors(fleet)
    fleet.heal()
    catch_up(fleet)
    ids = owner.ids()
    fleet.split([owner], [member])
    erase(member)
    assert member.ids() == ids
    fleet.heal()
    finish(fleet)
    fleet.agree_on(FIRST)
    await_empty_reviews(fleet)

    owner.daemon.cli("runs", "drop", "kettle", "--lessons")
    wait_for(lambda: is_level(fleet.sites) and not any(ids[0] in site.ids() for site in fleet.sites), "the erasure")


def test_a_coauthors_rewrite_is_no_leftover_and_its_base_returns_after_a_further_erasure(fleet: Fleet) -> None:
    owner, member = coauthors(fleet)
    fleet.heal()
    write(owner, "toaster", "refund")
    fleet.agree_on(SECOND)
    fleet.split([owner], [member])
    erase(member)
    fleet.heal()
    finish(fleet)
    fleet.agree_on(SECOND)
    await_empty_reviews(fleet)

    owner.daemon.cli("runs", "drop", "toaster", "--lessons")
    finish(fleet)
    fleet.agree_on(FIRST)


def test_an_approved_rule_needs_no_further_approval_after_a_coauthors_erasure(fleet: Fleet) -> None:
    owner, author, eraser = fleet.add_site(), fleet.add_site(), fleet.add_site()
    catch_up(fleet)
    fleet.split([owner, author], [eraser])
    eraser.learn(CUSTOMERS_RUN)
    assert write(author, "kettle", "repair") == write(eraser, "kettle", "repair")
    fleet.heal()
    catch_up(fleet)
    switch(owner, "on")
    all_give(fleet, FIRST)
    erase(eraser)
    all_give(fleet, FIRST)
    await_empty_reviews(fleet)


def test_a_rule_that_was_erased_for_its_words_does_not_return(fleet: Fleet) -> None:
    owner, member = fleet.add_site(), fleet.add_site()
    catch_up(fleet)
    fleet.split([owner], [member])
    fleet.write = rule_for_each_part
    for site in fleet.sites:
        site.learn("toaster", "refund")
        site.learn("kettle", "repair")
    assert owner.ids() == member.ids()
    fleet.heal()
    catch_up(fleet)
    assert member.daemon.cli("runs", "drop", "--words", "toaster", "--lessons")["rules"] == 2
    wait_for(lambda: rules_of(member) == [("kettle", "repair")], "the rule without the word")
    finish(fleet)
    catch_up(fleet)
    assert not member.daemon.has_on_disk(b"toaster")


def test_a_rule_returns_whole_if_its_coauthor_becomes_known_after_the_erasure(fleet: Fleet) -> None:
    _, member = coauthors(fleet)
    member.daemon.cli("runs", "drop", "kettle", "--lessons")
    fleet.heal()
    fleet.agree_on(FIRST)
    await_empty_reviews(fleet)


def test_a_rewrite_that_two_sites_wrote_ends_with_the_removed_rule(fleet: Fleet) -> None:
    owner, member, first = two_sites(fleet)
    third = fleet.add_site()
    all_give(fleet, FIRST)
    fleet.split([owner], [member], [third])
    assert write(member, "toaster", "refund") == write(third, "toaster", "refund")
    fleet.split([owner], [member, third])
    wait_for(lambda: is_level([member, third]), "equal records")
    owner.daemon.cli("remove", first)
    fleet.heal()
    fleet.agree_on({"toaster": "refund"})
