"""Each decision about rules is one revision, and sites follow each other's without writing anything."""

import json
from collections.abc import Callable

import pytest

from bundles import items_of, revisions_in
from claims import HEADING, Fleet, Site, answers_in, lessons_in, rule
from daemons import Daemon, wait_for
from gateways import Upstream
from operators import is_level
from test_held_versions import FIRST, SECOND, catch_up, given, review, write
from test_proposals import all_give, two_sites

REASON = "Only Quillfeather wanted this."


@pytest.fixture
def fleet(new_daemon: Callable[[], Daemon], upstream: Upstream) -> Fleet:
    return Fleet(new_daemon, upstream)


def edit(site: Site, version: str, answer: str) -> str:
    return site.post("lessons/edit", id=version, content=f"{HEADING}\n- kettle: {answer}")["id"]


def records(site: Site) -> set[bytes]:
    return {record for record, _ in items_of(site.daemon)}


def test_a_writers_answer_is_one_revision_and_a_restart_adds_none(fleet: Fleet) -> None:
    site = fleet.add_site()
    write(site, "kettle", "repair")
    before = len(revisions_in(items_of(site.daemon)))
    fleet.write = lambda prompt: [
        rule(f"{HEADING}\n- kettle: refund", action="replace", id=next(iter(lessons_in(prompt)))),
        *(rule(f"Check seal {number} of the valve first.", title=f"Seal {number}") for number in range(8)),
    ]
    site.learn("toaster", "refund")
    assert len(site.ids()) == 9
    site.daemon.cli("remove", site.ids()[0], "--reason", REASON)
    site.restart()
    assert len(revisions_in(items_of(site.daemon))) == before + 2


def test_a_rule_keeps_its_id_through_rewrites_edits_and_rollbacks(fleet: Fleet) -> None:
    site = fleet.add_site()
    first = write(site, "kettle", "repair")
    second = write(site, "toaster", "refund")
    edited = edit(site, second, "reject")
    site.daemon.cli("edit", second, "--restore", "--yes")
    assert {site.post("show/history", id=version)["rule"] for version in [first, second, edited, *site.ids()]} == {
        first
    }


def test_a_persons_edit_beats_a_concurrent_rewrite_whose_run_is_read_again(fleet: Fleet) -> None:
    owner, member, first = two_sites(fleet)
    fleet.split([owner], [member])
    rewrite = write(member, "toaster", "refund")
    edited = edit(owner, first, "reject")
    fleet.write = lambda _: []
    calls = len(member.prompts)
    fleet.heal()
    all_give(fleet, {"kettle": "reject"})
    assert owner.ids() == member.ids() == [edited]
    assert "did not know of a person's decision" in member.daemon.text("show", rewrite, "--why")
    wait_for(lambda: any("Part: toaster" in prompt for prompt in member.prompts[calls:]), "the run's second reading")


def test_two_peoples_concurrent_edits_are_a_conflict(fleet: Fleet) -> None:
    owner, member, first = two_sites(fleet)
    fleet.split([owner], [member])
    edits = sorted([edit(owner, first, "reject"), edit(member, first, "refund")])
    fleet.heal()
    catch_up(fleet)
    for site in fleet.sites:
        assert site.ids() == edits
        assert sorted(item["id"] for item in review(site) if item.get("conflict")) == edits
        assert "CONFLICT" in site.advice()


def test_no_site_writes_to_follow_a_rollback_that_overrules_a_merge(fleet: Fleet) -> None:
    owner, member, first = two_sites(fleet)
    write(owner, "toaster", "refund")
    fleet.write = lambda _: [rule("Ship the parcel of a warranty claim by rail.", title="Shipping")]
    shipping = write(owner, "parcel", "reject")
    catch_up(fleet)
    fleet.split([owner], [member])

    def merge(prompt: str) -> list[dict[str, object]]:
        label, *others = lessons_in(prompt)
        return [rule(f"{HEADING}\n- all: reject", action="replace", id=label, merges=others)]

    fleet.write = merge
    write(member, "mixer", "reject")
    fleet.write = lambda _: []
    owner.daemon.cli("edit", first, "--restore", "--yes")
    about_rules = {record for site in fleet.sites for record in revisions_in(items_of(site.daemon))}
    ids = sorted(owner.ids())
    fleet.heal()
    fleet.agree_on(FIRST, lessons=2)
    for site in fleet.sites:
        site.restart()
        assert site.ids() == ids
        assert shipping in ids
        assert set(revisions_in(items_of(site.daemon))) == about_rules


@pytest.mark.parametrize("erasure", [["--words", "Quillfeather", "--yes"], ["kettle", "--lessons"]])
def test_erasure_leaves_no_byte_of_a_removals_reason(fleet: Fleet, erasure: list[str]) -> None:
    owner, member, first = two_sites(fleet)
    member.daemon.cli("remove", first, "--reason", REASON)
    catch_up(fleet)
    assert REASON in json.dumps(owner.post("show", id=first))
    assert REASON in json.dumps(owner.post("show/history", id=first))
    assert owner.ids() == []
    for text in [b"Quillfeather", b"Quillfeather".hex().encode()]:
        assert not any(text in record for record in records(owner))

    member.daemon.cli("runs", "drop", *erasure)
    assert not member.daemon.has_on_disk(b"Quillfeather")
    wait_for(lambda: is_level(fleet.sites) and not owner.daemon.has_on_disk(b"Quillfeather"), "the erasure")


def test_a_late_site_has_the_text_of_a_version_that_returns_but_not_of_an_edited_one(fleet: Fleet) -> None:
    owner = fleet.add_site()
    first = write(owner, "kettle", "repair")
    write(owner, "toaster", "refund")
    late = fleet.add_site()
    catch_up(fleet)
    assert answers_in(late.post("show", id=first)["lesson"]["content"]) == FIRST

    edit(owner, owner.ids()[0], "reject")
    later = fleet.add_site()
    catch_up(fleet)
    assert given(later) == {"kettle": "reject"}
    assert not later.daemon.has_on_disk(b"kettle: repair")


def test_a_query_only_member_gets_a_version_that_has_returned(fleet: Fleet) -> None:
    owner = fleet.add_site()
    write(owner, "kettle", "repair")
    daemon = fleet.new_daemon().start()
    daemon.cli("bank", "join", owner.daemon.cli("fleet", "init")["ticket"], "--query-only")
    member = Site(daemon)

    def recalled() -> list[dict[str, str]]:
        member.post("sync")
        return [answers_in(hit["lesson"]["content"]) for hit in member.post("recall", task=HEADING)["hits"]]

    wait_for(lambda: recalled() == [FIRST], "the first version")
    write(owner, "toaster", "refund")
    wait_for(lambda: recalled() == [SECOND], "the second version")
    owner.daemon.cli("runs", "drop", "toaster", "--lessons")
    wait_for(lambda: recalled() == [FIRST], "the first version again")
    wait_for(lambda: not daemon.has_on_disk(b"toaster: refund"), "the erasure of the cached version")
    member.restart()
    wait_for(lambda: recalled() == [FIRST], "the first version after a restart")
    assert not member.post("review").get("lost_rules")
