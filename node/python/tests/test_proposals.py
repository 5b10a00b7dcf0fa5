"""With `bank policy --approval on`, changes wait for a curator while agents keep the approved rules."""

from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor

import pytest

from claims import HEADING, Fleet, Site, answers_in, lessons_in, one_rule, rule
from daemons import Daemon, wait_for
from gateways import Json, Upstream
from test_held_versions import FIRST, SECOND, THIRD, catch_up, given, review, risky_rule, write


@pytest.fixture
def fleet(new_daemon: Callable[[], Daemon], upstream: Upstream) -> Fleet:
    return Fleet(new_daemon, upstream)


def switch(owner: Site, value: str) -> str:
    """Returns the warnings."""
    change = owner.daemon.cli("bank", "policy", "--approval", value)
    assert change["approval"] == (value == "on")
    return "\n".join(change["warnings"])


def waiting(site: Site) -> list[str]:
    return [item["id"] for item in review(site)]


def refusal(site: Site, route: str, **body: object) -> str:
    response = site.client.post(f"{site.daemon.url}/v1/{route}", json=body, headers=site.daemon.headers)
    assert response.is_client_error, response.text
    return response.text


def all_give(fleet: Fleet, answers: dict[str, str]) -> None:
    catch_up(fleet)
    wait_for(lambda: all(given(site) == answers for site in fleet.sites), f"the rule with {answers}")


def retire(prompt: str) -> list[Json]:
    return [rule("", action="retire", id=label, runs=[1, 2, 3]) for label in lessons_in(prompt)]


def two_sites(fleet: Fleet) -> tuple[Site, Site, str]:
    """Returns the owner, a member, and the member's rule."""
    owner = fleet.add_site()
    member = fleet.add_site()
    catch_up(fleet)
    first = write(member, "kettle", "repair")
    all_give(fleet, FIRST)
    return owner, member, first


def frozen_site(fleet: Fleet) -> tuple[Site, str]:
    site = fleet.add_site()
    first = write(site, "kettle", "repair")
    assert switch(site, "on") == ""
    return site, first


def test_versions_wait_at_every_site_until_a_curator_approves_one(fleet: Fleet) -> None:
    owner, member, first = two_sites(fleet)
    assert "only the owner" in refusal(member, "bank/policy/set", approval=True)
    assert "Upgrade" not in switch(owner, "on")
    all_give(fleet, FIRST)
    second = write(member, "toaster", "refund")
    # A version's text no longer travels once it is replaced.
    wait_for(lambda: waiting(owner) == [second], "the first proposal")
    third = write(member, "mixer", "reject")
    assert [answers_in(text) for text in lessons_in(member.prompts[-1]).values()] == [SECOND]
    member.restart()
    fleet.add_site()
    all_give(fleet, FIRST)
    wait_for(lambda: waiting(owner) == [third], "the latest proposal")
    assert [hit["lesson"]["id"] for hit in member.post("recall", task=HEADING)["hits"]] == [first]
    assert "moderator" in refusal(member, "hook/approve", id=third)
    assert "--local" in refusal(owner, "hook/approve", id=third, local=True)

    # An approval covers the text that was read, although the writer has gone on.
    owner.daemon.cli("approve", second)
    all_give(fleet, SECOND)
    owner.daemon.cli("approve", third)
    fleet.agree_on(THIRD)
    assert waiting(owner) == []
    owner.daemon.cli("approve", third, "--revoke")
    all_give(fleet, SECOND)


def test_a_rejection_ends_the_drafts_too_and_an_approved_rule_leaves_none_behind(fleet: Fleet) -> None:
    site, first = frozen_site(fleet)
    write(site, "toaster", "refund")
    rejected = write(site, "mixer", "reject")
    site.daemon.cli("withdraw", rejected)
    assert site.ids() == [first]
    assert waiting(site) == []
    assert "withdrawn" in refusal(site, "hook/approve", id=rejected)

    drafts = [write(site, part, "refund") for part in ["whisk", "grater", "peeler", "ladle", "sieve"]]
    assert given(site) == FIRST
    site.daemon.cli("approve", drafts[-1])
    assert site.ids() == drafts[-1:]
    site.daemon.cli("withdraw", drafts[-1])
    assert site.ids() == []


def test_a_new_rule_waits_and_turning_approval_off_applies_it(fleet: Fleet) -> None:
    site = fleet.add_site()
    switch(site, "on")
    write(site, "kettle", "repair")
    second = write(site, "toaster", "refund")
    assert given(site) == {}
    assert "were pending review: 1" in switch(site, "off")
    assert given(site) == SECOND
    switch(site, "on")
    assert site.ids() == [second]
    assert given(site) == SECOND
    [warning] = site.daemon.cli("bank", "policy", "--review", "on")["warnings"]
    assert "hides the existing lessons" in warning
    assert given(site) == {}


def test_the_rewrite_of_a_site_that_was_away_waits_and_its_rejection_lasts(fleet: Fleet) -> None:
    owner, member, _ = two_sites(fleet)
    fleet.split([owner], [member])
    wait_for(lambda: member.node in switch(owner, "on"), "the warning about the absent site")
    second = write(member, "toaster", "refund")
    assert given(member) == SECOND
    fleet.heal()
    fleet.add_site()
    all_give(fleet, FIRST)
    wait_for(lambda: waiting(owner) == [second], "the proposal")
    owner.daemon.cli("withdraw", second)
    switch(owner, "off")
    fleet.agree_on(FIRST)


def test_proposals_that_sites_wrote_apart_are_merged_into_one(fleet: Fleet) -> None:
    owner, member, _ = two_sites(fleet)
    switch(owner, "on")
    catch_up(fleet)
    fleet.split([owner], [member])
    owner.learn("toaster", "refund")
    member.learn("mixer", "reject")
    fleet.heal()
    catch_up(fleet)
    wait_for(lambda: [answers_in(item["text"]) for item in review(owner)] == [THIRD], "the merge")
    all_give(fleet, FIRST)
    owner.daemon.cli("approve", *waiting(owner))
    fleet.agree_on(THIRD)


def test_a_proposal_waits_although_the_queue_is_read_while_it_is_written(fleet: Fleet) -> None:
    site, _ = frozen_site(fleet)

    def read_until_done(learning: Future[str]) -> None:
        while not learning.done():
            site.post("review")

    with ThreadPoolExecutor(3) as pool:
        for part in ["toaster", "mixer", "grill", "oven"]:
            learning = pool.submit(write, site, part, "refund")
            list(pool.map(read_until_done, [learning, learning]))
            assert waiting(site) == [learning.result()]
    assert given(site) == FIRST


def test_a_writers_removal_waits_and_an_endorsement_keeps_the_rule(fleet: Fleet) -> None:
    site, first = frozen_site(fleet)
    write(site, "toaster", "refund")
    fleet.write = retire
    site.learn("mixer", "reject")
    assert given(site) == FIRST
    assert waiting(site) == [first]
    site.daemon.cli("endorse", first)
    assert waiting(site) == []
    assert given(site) == FIRST


def test_a_site_that_was_away_takes_its_removal_back(fleet: Fleet) -> None:
    owner, member, first = two_sites(fleet)
    fleet.split([owner], [member])
    switch(owner, "on")
    fleet.write = retire
    member.learn("mixer", "reject")
    assert given(member) == {}
    fleet.heal()
    all_give(fleet, FIRST)
    wait_for(lambda: waiting(owner) == [first], "the proposed removal")
    owner.daemon.cli("withdraw", first)
    all_give(fleet, {})


def test_a_members_edit_waits_and_a_curators_applies(fleet: Fleet) -> None:
    owner, member, first = two_sites(fleet)
    switch(owner, "on")
    catch_up(fleet)
    said = member.daemon.text("edit", first, f"{HEADING}\n- kettle: refund")
    assert said.startswith("pending review: ")
    assert "is unchanged" in said
    assert "is withdrawn" not in said
    all_give(fleet, FIRST)
    wait_for(lambda: waiting(owner), "the proposal")
    owner.post("lessons/edit", id=waiting(owner)[0], content=f"{HEADING}\n- kettle: reject")
    fleet.agree_on({"kettle": "reject"})


def test_one_approval_releases_a_dangerous_proposal_and_erasing_one_keeps_the_rule(fleet: Fleet) -> None:
    site, _ = frozen_site(fleet)
    write(site, "toaster", "refund")
    fleet.write = risky_rule
    third = write(site, "mixer", "reject")
    assert given(site) == FIRST
    site.daemon.cli("approve", third)
    assert site.ids() == [third]
    fleet.write = one_rule
    site.post("forget", id=write(site, "whisk", "refund"), everywhere=True)
    assert given(site) == THIRD


def test_a_rejection_does_not_hold_the_same_lesson_in_another_bank(fleet: Fleet) -> None:
    site = fleet.add_site()
    switch(site, "on")
    proposal = write(site, "kettle", "repair")
    lesson = site.post("show", id=proposal)["lesson"]
    site.daemon.cli("withdraw", proposal)
    site.daemon.cli("bank", "create", "other")
    assert site.post("teach", bank="other", **{key: lesson[key] for key in lesson if key != "id"})["id"] == proposal
    for bank, answers in [("other", FIRST), ("fleet", {})]:
        assert answers_in(site.post("context", query=HEADING, project="desk", bank=bank)["text"]) == answers


def test_a_query_only_member_gets_the_approved_version(fleet: Fleet) -> None:
    owner, _ = frozen_site(fleet)
    second = write(owner, "toaster", "refund")
    daemon = fleet.new_daemon().start()
    daemon.cli("bank", "join", owner.daemon.cli("fleet", "init")["ticket"], "--query-only")
    member = Site(daemon)

    def recalled() -> list[dict[str, str]]:
        return [answers_in(hit["lesson"]["content"]) for hit in member.post("recall", task=HEADING)["hits"]]

    wait_for(lambda: recalled() == [FIRST], "the approved version")
    owner.daemon.cli("approve", second)
    wait_for(lambda: recalled() == [SECOND], "the new version")
