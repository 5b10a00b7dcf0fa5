"""Returned versions and proposals whose earlier version a person has removed, rejected or undone at another site."""

from collections.abc import Callable

import pytest

from claims import Fleet, Site, answers_in
from daemons import Daemon, wait_for
from gateways import Upstream
from operators import is_level
from test_coauthors import await_empty_reviews
from test_held_versions import FIRST, SECOND, catch_up, given, review, write
from test_lost_rules import CUSTOMERS_RUN, erase, finish
from test_proposals import all_give, refusal, switch, two_sites, waiting
from test_removals import proposed

THIRD = SECOND | {"mixer": "reject"}


@pytest.fixture
def fleet(new_daemon: Callable[[], Daemon], upstream: Upstream) -> Fleet:
    return Fleet(new_daemon, upstream)


@pytest.mark.parametrize("removed", ["the version that returns", "the erased version"])
def test_a_returned_version_leaves_nothing_to_review_after_a_removal(fleet: Fleet, removed: str) -> None:
    owner, member, _ = two_sites(fleet)
    if removed == "the version that returns":
        fleet.split([owner], [member])
    write(member, CUSTOMERS_RUN, "refund")
    if removed == "the erased version":
        all_give(fleet, FIRST | {CUSTOMERS_RUN: "refund"})
        fleet.split([owner], [member])
    erase(member)
    wait_for(lambda: answers_in(member.advice()) == FIRST, "the earlier version")
    owner.daemon.cli("remove", *owner.ids())
    fleet.heal()
    fleet.agree_on({}, lessons=0)
    finish(fleet)
    await_empty_reviews(fleet)


def proposal_on_rejected_one(fleet: Fleet) -> tuple[Site, Site, Site, str]:
    """Returns the owner that has rejected, a curator, the author and its proposal. The owner is cut off."""
    owner, member, _ = two_sites(fleet)
    curator = fleet.add_site()
    catch_up(fleet)
    owner.daemon.cli("bank", "policy", "--curators", curator.node)
    switch(owner, "on")
    catch_up(fleet)
    rejected = write(member, "toaster", "refund")
    wait_for(lambda: waiting(owner) == waiting(curator) == [rejected], "the first proposal")
    fleet.split([owner], [curator, member])
    owner.daemon.cli("withdraw", rejected)
    proposal = write(member, "mixer", "reject")
    wait_for(lambda: waiting(curator) == [proposal], "the second proposal")
    return owner, curator, member, proposal


def test_a_proposal_on_a_rejected_one_ends_while_its_author_is_away(fleet: Fleet) -> None:
    owner, curator, member, proposal = proposal_on_rejected_one(fleet)
    fleet.split([owner, curator], [member])
    wait_for(lambda: is_level([owner, curator]), "equal records")
    assert review(curator) == []
    assert "withdrawn" in refusal(curator, "hook/approve", id=proposal)
    assert given(curator) == FIRST


def test_an_approval_that_is_concurrent_with_a_rejection_holds_for_later_versions(fleet: Fleet) -> None:
    owner, curator, member, proposal = proposal_on_rejected_one(fleet)
    curator.daemon.cli("approve", proposal)
    fleet.heal()
    all_give(fleet, THIRD)

    later = write(member, "oven", "credit")
    wait_for(lambda: later in waiting(owner), "the next proposal")
    switch(owner, "off")
    fleet.agree_on(THIRD | {"oven": "credit"})


def test_an_approved_proposal_returns_if_its_site_has_ended_it_meanwhile(fleet: Fleet) -> None:
    owner, curator, member, proposal = proposal_on_rejected_one(fleet)
    fleet.split([owner, member], [curator])
    wait_for(lambda: proposal not in waiting(member), "the end of the proposal")
    curator.daemon.cli("approve", proposal)
    assert given(curator) == THIRD
    fleet.heal()
    all_give(fleet, THIRD)


def test_a_proposal_on_a_removed_rule_gives_way_to_one_without_it(fleet: Fleet) -> None:
    owner, member, first = two_sites(fleet)
    switch(owner, "on")
    catch_up(fleet)
    fleet.split([owner], [member])
    write(member, "toaster", "refund")
    owner.daemon.cli("remove", first)
    fleet.heal()
    wait_for(lambda: proposed(owner) == {"toaster": "refund"}, "a proposal without the removed rule")
    all_give(fleet, {})


def test_a_proposal_on_an_undone_version_reaches_neither_review_nor_a_writer(fleet: Fleet) -> None:
    """Its author and the site that went back are both away."""
    owner, member, first = two_sites(fleet)
    reader, courier = fleet.add_site(), fleet.add_site()
    write(member, "toaster", "refund")
    all_give(fleet, SECOND)
    switch(owner, "on")
    catch_up(fleet)
    fleet.split([owner, courier], [member, reader])
    write(member, "mixer", "reject")
    owner.daemon.cli("edit", first, "--restore", "--yes")
    wait_for(lambda: given(courier) == FIRST and waiting(reader), "the rollback and the proposal")
    fleet.split([owner], [member], [reader, courier])
    wait_for(lambda: is_level([reader, courier]), "equal records")
    assert review(reader) == []
    reader.learn("oven", "credit")
    assert answers_in(reader.prompts[-1]) == FIRST


@pytest.mark.parametrize("author", [0, 1])
def test_a_rejection_holds_if_a_writer_has_just_built_on_the_proposal(fleet: Fleet, author: int) -> None:
    owner, _, _ = two_sites(fleet)
    switch(owner, "on")
    catch_up(fleet)
    write(fleet.sites[author], "oven", "credit")
    rejected = write(fleet.sites[author], "toaster", "refund")
    wait_for(lambda: waiting(owner) == [rejected], "the proposal")
    later = write(fleet.sites[author], "mixer", "reject")
    wait_for(lambda: waiting(owner) == [later], "the next proposal")
    owner.daemon.cli("withdraw", rejected)
    wait_for(lambda: proposed(owner) == FIRST | {"mixer": "reject"}, "a proposal without the rejected change")
    all_give(fleet, FIRST)
