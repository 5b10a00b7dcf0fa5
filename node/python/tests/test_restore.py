"""Going back to an earlier version of a rule, or to a project as it was."""

from collections.abc import Callable
from datetime import datetime, timezone
from typing import Any

import pytest

from claims import HEADING, PROJECT, Fleet, Site, answers_in, lessons_in, one_rule, rule
from daemons import Daemon, wait_for
from gateways import Json, Upstream

GOOD = {"kettle": "repair"}
SPOILED = GOOD | {"toaster": "reject"}
SHIPPING = "Ship the parcel of a warranty claim by rail."


@pytest.fixture
def fleet(new_daemon: Callable[[], Daemon], upstream: Upstream) -> Fleet:
    return Fleet(new_daemon, upstream)


def spoil(fleet: Fleet, site: Site) -> tuple[str, str]:
    """Returns the good version and the spoiled one."""
    site.learn("kettle", "repair")
    fleet.agree_on(GOOD)
    [good] = site.ids()
    site.learn("toaster", "reject")
    fleet.agree_on(SPOILED)
    return good, site.ids()[0]


def restore(site: Site, version: str) -> Json:
    return site.daemon.cli("edit", version, "--restore", "--yes")


def restore_project(site: Site, at: str) -> Json:
    return site.daemon.cli("project", "--restore", at, "--name", "desk", "--yes")


def refusal(site: Site, status: int, **body: Any) -> str:
    response = site.client.post(f"{site.daemon.url}/v1/lessons/restore", json=body, headers=site.daemon.headers)
    assert response.status_code == status, response.text
    return response.text


def moment() -> str:
    """A time after all changes so far, and before any further one."""

    def now() -> str:
        return datetime.now(timezone.utc).isoformat(timespec="milliseconds").replace("+00:00", "Z")

    at = now()
    wait_for(lambda: now() > at, "the next millisecond")
    return at


def teach(site: Site, text: str, project: str = PROJECT) -> str:
    return site.post("teach", kind="strategy", title=text, applies_when=text, content=text, tags=[project])["id"]


def texts(site: Site) -> list[str]:
    return sorted(site.post("show", id=version)["lesson"]["content"] for version in site.ids())


def merge_all(prompt: str) -> list[Json]:
    first, *others = lessons_in(prompt)
    return [rule(f"{HEADING}\n- all: reject", action="replace", id=first, merges=others)]


def learn_with(fleet: Fleet, site: Site, part: str, writer: Callable[[str], list[Json]]) -> None:
    fleet.write = writer
    site.learn(part, "reject")
    fleet.write = lambda _: []


def test_a_preview_writes_nothing_and_only_a_current_one_is_applied(fleet: Fleet) -> None:
    site = fleet.add_site()
    good, spoiled = spoil(fleet, site)
    preview = site.daemon.cli("edit", good, "--restore", "--dry-run")
    [change] = preview["changes"]
    assert [span["text"].strip() for span in change["words"] if span["op"] != "same"] == ["- toaster: reject"]
    assert change["ended"] == site.ids() == [spoiled]

    site.learn("mixer", "reject")
    assert "preview it again" in refusal(site, 409, id=good, confirm=preview["plan"])
    assert "either" in refusal(site, 400, id=good, project="desk")
    assert "future" in refusal(site, 400, project="desk", at="9000-01-01T00:00:00.000Z")
    assert "no lessons" in refusal(site, 404, project="dusk", at=moment())

    for version, answers in [(good, GOOD), (spoiled, SPOILED), (good, GOOD)]:
        assert restore(site, version)["applied"]
        fleet.agree_on(answers)
    assert restore(site, good)["changes"] == []


def test_going_back_wins_over_an_absent_sites_rewrites_and_only_new_runs_change_the_rule(fleet: Fleet) -> None:
    owner, member = fleet.add_site(), fleet.add_site()
    good, _ = spoil(fleet, member)
    # It agrees with the spoiled rule, so no version cites it.
    owner.learn("toaster", "reject", name="agreeing")
    fleet.split([owner], [member])
    member.learn("mixer", "reject")
    restore(owner, good)
    member.learn("blender", "reject")
    # The member then never gets the text of the restored copy.
    owner.learn("grill", "refund")
    fleet.heal()
    improved = GOOD | {"grill": "refund"}
    fleet.agree_on(improved)

    member.restart()
    member.learn("oven", "refund")
    assert "Part: kettle" in member.prompts[-1]
    assert "reject" not in member.prompts[-1]
    fleet.agree_on(improved | {"oven": "refund"})


def test_an_answer_in_flight_is_discarded_and_a_new_grade_may_repeat_the_change(fleet: Fleet) -> None:
    site = fleet.add_site()
    good, _ = spoil(fleet, site)
    fleet.may_answer.clear()
    calls = fleet.calls()
    site.decide("mixer", "reject")
    wait_for(lambda: fleet.calls() > calls, "the call")
    restore(site, good)
    fleet.may_answer.set()
    site.settle()
    assert answers_in(site.advice()) == GOOD
    site.learn("toaster", "reject", name="again")
    assert answers_in(site.advice()) == SPOILED


def test_a_project_goes_back_across_merges_additions_and_removals_and_forward_again(fleet: Fleet) -> None:
    site = fleet.add_site()
    site.learn("kettle", "repair")
    [good] = site.ids()
    learn_with(fleet, site, "parcel", lambda _: [rule(SHIPPING, title="Shipping")])
    removed = teach(site, "Greet the caller by name.")
    untouched = teach(site, "Invoices are due in March.")
    # Its first wording must not return in place of the forgotten one.
    reworded = site.post("lessons/edit", id=teach(site, "Close at noon."), content="Close at dusk.")["id"]
    site.daemon.cli("remove", reworded)
    site.post("forget", id=reworded)
    before = texts(site)
    at = moment()
    learn_with(fleet, site, "toaster", merge_all)
    site.daemon.cli("remove", removed)
    teach(site, "Offer a voucher first.")
    elsewhere = "Count the pallets twice."
    teach(site, elsewhere, "project:yard")
    after = texts(site)

    done = restore_project(site, at)
    site.restart()
    assert sorted((len(it["restored"]), len(it["ended"])) for it in done["changes"]) == [(0, 1), (1, 0), (2, 1)]
    assert texts(site) == sorted([*before, elsewhere])
    assert untouched in site.ids()
    assert "CONFLICT" not in site.advice()
    assert restore_project(site, at)["changes"] == []

    restore_project(site, done["undo_at"])
    assert texts(site) == after
    restore(site, good)
    assert answers_in(site.advice()) == GOOD
    assert SHIPPING in texts(site)


def test_a_member_may_restore_but_only_a_curator_removes_and_that_wins_too(fleet: Fleet) -> None:
    owner, member = fleet.add_site(), fleet.add_site()
    start = moment()
    good, _ = spoil(fleet, owner)
    assert "moderator" in refusal(member, 403, project="desk", at=start)
    restore(member, good)
    fleet.agree_on(GOOD)
    fleet.split([owner], [member])
    member.learn("mixer", "reject")
    restore_project(owner, start)
    fleet.heal()
    fleet.agree_on({}, lessons=0)


def test_a_copy_is_erased_with_its_original_but_not_with_what_it_has_undone(fleet: Fleet) -> None:
    site = fleet.add_site()
    good, spoiled = spoil(fleet, site)
    at = moment()
    restore(site, good)
    restored = site.ids()
    site.daemon.cli("runs", "drop", "toaster", "--lessons")
    assert "erased" in refusal(site, 404, id=spoiled)
    [warning] = restore_project(site, at)["warnings"]
    assert "erased" in warning
    assert site.ids() == restored
    site.daemon.cli("runs", "drop", "kettle", "--lessons")
    wait_for(lambda: not site.daemon.has_on_disk(b"kettle: repair"), "the erasure")


def test_a_copy_is_not_suspected_of_holding_the_erased_text_that_it_has_undone(fleet: Fleet) -> None:
    owner, member = fleet.add_site(), fleet.add_site()
    good, _ = spoil(fleet, member)
    restore(owner, good)
    fleet.agree_on(GOOD)
    member.daemon.cli("runs", "drop", "toaster", "--lessons")
    wait_for(lambda: not owner.daemon.has_on_disk(b"toaster: reject"), "the erasure")
    assert [site.post("review")["lessons"] for site in fleet.sites] == [[], []]


def test_text_that_an_absent_site_has_erased_does_not_survive_as_a_copy(fleet: Fleet) -> None:
    owner, member = fleet.add_site(), fleet.add_site()
    good, _ = spoil(fleet, member)
    fleet.split([owner], [member])
    member.post("forget", id=good, everywhere=True)
    restore(owner, good)
    fleet.heal()
    fleet.agree_on({}, lessons=0)


def test_an_approved_version_returns_without_another_approval(fleet: Fleet) -> None:
    site = fleet.add_site()
    site.daemon.cli("bank", "policy", "--approval", "on")
    fleet.write = lambda prompt: [operation | {"risky": True} for operation in one_rule(prompt)]
    for part, answer in SPOILED.items():
        site.learn(part, answer)
        while_waiting = moment()
        [proposal] = site.daemon.cli("review")["lessons"]
        site.post("hook/approve", id=proposal["id"])
    fleet.agree_on(SPOILED)
    fleet.write = one_rule
    site.learn("mixer", "reject")
    restore_project(site, while_waiting)
    assert answers_in(site.advice()) == GOOD
    fleet.agree_on(GOOD)


def test_a_proposal_of_that_time_does_not_return_once_approval_is_off(fleet: Fleet) -> None:
    site = fleet.add_site()
    site.learn("kettle", "repair")
    site.daemon.cli("bank", "policy", "--approval", "on")
    site.learn("toaster", "reject")
    before_rejection = moment()
    [proposal] = site.post("review")["lessons"]
    site.daemon.cli("withdraw", proposal["id"])
    site.learn("mixer", "reject")
    while_waiting = moment()
    site.daemon.cli("bank", "policy", "--approval", "off")
    assert "mixer" in site.advice()
    for at in (while_waiting, before_rejection):
        restore_project(site, at)
        fleet.agree_on(GOOD)
