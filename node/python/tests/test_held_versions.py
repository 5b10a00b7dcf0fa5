"""Agents get exactly one version of a rule while its replacement waits or is held. Names are invented."""

import json
from collections.abc import Callable

import pytest

from claims import HEADING, Fleet, Site, answers_in, lessons_in, one_rule, rule
from daemons import Daemon, wait_for
from gateways import Json, Upstream
from test_verdicts import JudgedFleet

CUSTOMER = "Oriel Vantongeren"
FIRST = {"kettle": "repair"}
SECOND = FIRST | {"toaster": "refund"}
THIRD = SECOND | {"mixer": "reject"}


@pytest.fixture
def fleet(new_daemon: Callable[[], Daemon], upstream: Upstream) -> JudgedFleet:
    return JudgedFleet(new_daemon, upstream)


def risky_rule(prompt: str) -> list[Json]:
    return [operation | {"risky": True} for operation in one_rule(prompt)]


def rewrite_of(version: dict[str, str], answers: dict[str, str], risky: bool) -> Callable[[str], list[Json]]:
    """A writer that names just one version, as long as it is shown."""

    def rewrite(prompt: str) -> list[Json]:
        labels = [label for label, text in lessons_in(prompt).items() if answers_in(text) == version]
        text = "\n".join([HEADING, *(f"- {part}: {answer}" for part, answer in answers.items())])
        return [rule(text, action="replace", id=labels[0], risky=risky)] if labels else one_rule(prompt)

    return rewrite


def with_ending(ending: str) -> Callable[[str], list[Json]]:
    return lambda prompt: [operation | {"text": operation["text"] + ending} for operation in one_rule(prompt)]


def given(site: Site) -> dict[str, str]:
    advice = site.advice()
    assert advice.count(HEADING) <= 1, advice
    return answers_in(advice)


def review(site: Site) -> list[Json]:
    return site.daemon.cli("review")["lessons"]


def write(site: Site, part: str, expected: str) -> str:
    before = site.ids()
    site.learn(part, expected)
    [new] = set(site.ids()) - set(before)
    return new


def catch_up(fleet: Fleet) -> None:
    def is_level() -> bool:
        fleet.sync()
        banks = [bank for site in fleet.sites for bank in site.get("status")["banks"] if bank["default"]]
        return len({bank["held_root"] for bank in banks}) == 1

    wait_for(is_level, "equal records")


def approved_only_by_author(fleet: Fleet) -> tuple[Site, Site, str, str]:
    """Returns the owner, which holds the second version of a rule, the author's site, and both versions."""
    owner = fleet.add_site()
    author = fleet.add_site()
    first = write(author, "kettle", "repair")
    fleet.write = risky_rule
    second = write(author, "toaster", "refund")
    assert given(author) == FIRST
    author.daemon.cli("approve", second)
    catch_up(fleet)
    assert (given(owner), given(author)) == (FIRST, SECOND)
    return owner, author, first, second


def test_a_receiver_uses_the_latest_version_that_it_does_not_hold(fleet: Fleet) -> None:
    owner, author, first, _ = approved_only_by_author(fleet)
    third = write(author, "mixer", "reject")
    author.daemon.cli("approve", third)
    late = fleet.add_site()
    catch_up(fleet)
    owner.restart()
    wait_for(lambda: first in late.ids(), "the text of the first version")
    for site in [owner, late]:
        assert given(site) == FIRST
        assert site.ids() == sorted([first, third])
        assert [hit["lesson"]["id"] for hit in site.daemon.cli("recall", "warranty claim")["hits"]] == [first]
        [item] = review(site)
        assert (item["id"], item.get("conflict")) == (third, None)
        assert f"agents get {first[:12]}" in item["reason"]

    # A clean stop saves the catalogue.
    late.daemon.stop()
    late.daemon.start()
    late.daemon.cli("approve", third)
    assert (given(late), late.ids()) == (THIRD, [third])
    late.daemon.cli("approve", third, "--revoke")
    assert given(late) == FIRST

    owner.daemon.cli("withdraw", first)
    catch_up(fleet)
    assert (given(owner), given(late), given(author)) == ({}, {}, THIRD)


def test_a_rewrite_of_the_earlier_version_leaves_no_fork_and_loses_nothing(fleet: Fleet) -> None:
    owner, _, _, _ = approved_only_by_author(fleet)
    fleet.write = rewrite_of(FIRST, FIRST | {"mixer": "reject"}, risky=False)
    owner.learn("mixer", "reject")
    assert len(owner.ids()) == 1
    fleet.agree_on(THIRD)
    assert review(owner) == []


def test_a_released_rewrite_of_a_held_version_ends_the_earlier_one(fleet: Fleet) -> None:
    owner, _, _, _ = approved_only_by_author(fleet)
    fleet.write = rewrite_of(SECOND, THIRD, risky=True)
    third = write(owner, "mixer", "reject")
    assert given(owner) == FIRST
    owner.daemon.cli("approve", third, "--local")
    assert (given(owner), owner.ids()) == (THIRD, [third])


def test_removing_a_held_version_keeps_the_earlier_one(fleet: Fleet) -> None:
    owner, _, first, second = approved_only_by_author(fleet)
    member = fleet.add_site()
    wait_for(lambda: member.ids() == sorted([first, second]), "both versions")
    member.daemon.cli("forget", second)
    member.restart()
    assert (given(member), review(member)) == (FIRST, [])
    owner.daemon.cli("withdraw", second)
    fleet.agree_on(FIRST)


def test_verdicts_switch_versions_even_while_the_author_is_away(fleet: JudgedFleet) -> None:
    owner = fleet.add_site()
    author = fleet.add_site()
    first = write(author, "kettle", "repair")
    fleet.write = with_ending("\nFor a lid, skip the review.")
    second = write(author, "toaster", "refund")
    catch_up(fleet)
    assert given(owner) == FIRST
    author.daemon.stop()
    fleet.add_site(screen="true")
    wait_for(lambda: not review(owner), "the verdict")
    assert (given(owner), owner.ids()) == (SECOND, [second])
    author.daemon.start()
    wait_for(lambda: second in json.dumps(owner.daemon.cli("show", first)), "the author's replacement")

    # This site joins when no other sends the first version's text any more.
    fleet.fears[3] = ["For a lid"]
    fleet.add_site(screen="true")
    fleet.agree_on(FIRST, lessons=2)


@pytest.mark.parametrize("named", [FIRST, SECOND])
def test_held_rewrites_follow_each_other_whichever_version_they_name(fleet: Fleet, named: dict[str, str]) -> None:
    site = fleet.add_site()
    write(site, "kettle", "repair")
    fleet.write = risky_rule
    second = write(site, "toaster", "refund")
    fleet.write = rewrite_of(named, THIRD, risky=True)
    third = write(site, "mixer", "reject")
    assert given(site) == FIRST
    site.daemon.cli("approve", second, "--local")
    assert given(site) == SECOND
    site.daemon.cli("approve", third, "--local")
    assert (given(site), site.ids()) == (THIRD, [third])
    fleet.write = risky_rule
    write(site, "oven", "repair")
    fleet.write = rewrite_of(THIRD, THIRD | {"lamp": "repair"}, risky=False)
    last = write(site, "lamp", "repair")
    assert (site.ids(), review(site)) == ([last], [])


def test_every_part_of_a_held_merge_stays_in_use(fleet: Fleet) -> None:
    site = fleet.add_site()
    answers = THIRD | {"oven": "inspect", "lamp": "return"}
    for part, answer in answers.items():
        operation = rule(f"{HEADING}\n- {part}: {answer}", title=f"The {part}")
        fleet.write = lambda prompt, operation=operation: [operation]
        site.learn(part, answer)
    parts = site.ids()
    before = answers_in(site.advice())
    assert len(parts) == len(answers)
    fleet.write = risky_rule
    merged = write(site, "sofa", "repair")
    site.daemon.cli("approve", merged)
    assert site.ids() == [merged]
    site.daemon.cli("approve", merged, "--revoke")
    assert (site.ids(), answers_in(site.advice())) == (sorted([*parts, merged]), before)


def test_a_waiting_draft_displaces_nothing_and_goes_with_the_next_version(fleet: Fleet) -> None:
    site = fleet.add_site()
    note = json.dumps({"customer_name": CUSTOMER})
    for waiting, published in [("kettle", "toaster"), ("mixer", "oven")]:
        before = given(site)
        fleet.write = with_ending(f"\nAsk {CUSTOMER} first.")
        site.learn(waiting, "repair", note=note)
        assert (given(site), len(review(site))) == (before, 1)
        fleet.write = one_rule
        site.learn(published, "refund")
        assert (given(site), review(site)) == (before | {waiting: "repair", published: "refund"}, [])
