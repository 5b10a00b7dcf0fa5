"""A curator pins and approves once for all members."""

from .conftest import RELEASED_PROGRAM, REPOSITORY
from .machine import Conversation

COMMONS = "commons.git"
FORCE = "Replace the release branch with git push --force."


def sync(*machines):
    for each in machines:
        each.folklore("team", "sync")


def pins(machine):
    return [it["title"] for it in machine.json("pin")["lessons"] if it["pinned"]]


def is_held(machine, lesson):
    return machine.json("show", lesson).get("held") is not None


def roots(machine):
    return [bank["held_root"] for bank in machine.json("bank", "list")["banks"]]


def accept_approvals(machine):
    machine.stop()
    (machine.data / "folklore.toml").write_text("[bank]\naccept_approvals = true\n")
    machine.folklore("up", "--detach")


def teach(machine, title, *options, content=""):
    return machine.teach(title, "--bank", "moonshop", *options, content=content)


def test_a_curators_pin_leads_every_briefing_and_follows_a_correction(owner, member):
    north = member("north")
    own, shared = teach(north, "Water the ferns"), teach(north, "Ship on Tuesdays")
    assert "on this node only" in north.folklore("pin", own)
    sync(north, owner)
    assert pins(owner) == []
    assert "for all members of bank moonshop" in owner.folklore("pin", shared)
    sync(owner, north)
    assert pins(north) == ["Ship on Tuesdays", "Water the ferns"]
    assert "ask an owner or a moderator" in north.folklore("pin", shared, "--remove", code=5)

    corrected = north.json("edit", shared, "Ship on Thursdays, after the review.")["id"]
    sync(north, owner)
    late = member("late")
    briefing = Conversation(late).briefing()
    assert "Thursdays" in briefing
    assert "ferns" not in briefing
    owner.folklore("pin", corrected, "--remove")
    sync(owner, north, late)
    assert (pins(north), pins(late)) == (["Water the ferns"], [])


def test_pins_outlast_a_handover_and_the_new_owner_can_end_them(owner, member):
    heir = member("heir")
    first, second = teach(owner, "Ship on Tuesdays"), teach(owner, "Water the ferns")
    owner.folklore("pin", first)
    owner.folklore("team", "owner", "heir", "--hand-over")
    assert "on this node only" in owner.folklore("pin", second)
    sync(owner, heir)
    assert pins(heir) == ["Ship on Tuesdays"]
    heir.folklore("pin", first, "--remove")
    sync(heir, owner)
    assert pins(owner) == ["Water the ferns"]


def test_a_local_decision_and_another_projects_pin_send_nothing(owner):
    lesson, risky = teach(owner, "Ship on Tuesdays"), teach(owner, "Release", "--risky")
    sync(owner)
    before = roots(owner)
    assert "on this node only" in owner.folklore("pin", lesson, "--local")
    assert "on this node only" in owner.folklore("approve", risky, "--local")
    owner.folklore("pin", lesson, "--project", "example.com/other/client")
    assert roots(owner) == before


def test_an_approval_reaches_only_the_members_that_accept_it(owner, member):
    willing, wary = member("willing"), member("wary")
    accept_approvals(willing)
    lesson = teach(wary, "Release", content=FORCE)
    assert "on this node only" in wary.folklore("approve", lesson)
    wary.folklore("approve", lesson, "--revoke")
    sync(wary, owner)
    owner.folklore("endorse", lesson)
    sync(owner, willing)
    assert is_held(willing, lesson)

    assert "bank.accept_approvals" in owner.folklore("approve", lesson)
    sync(owner, willing, wary)
    assert (is_held(willing, lesson), is_held(wary, lesson)) == (False, True)
    willing.folklore("approve", lesson, "--revoke")
    assert is_held(willing, lesson), "a member's own choice wins"

    late = member("late")
    accept_approvals(late)
    assert not is_held(late, lesson)
    owner.folklore("approve", lesson, "--revoke")
    sync(owner, late)
    assert is_held(late, lesson)


def test_a_curator_approves_its_own_rule_for_the_others(owner, member):
    north = member("north")
    accept_approvals(north)
    rule = owner.json("teach", "Always reset with git push --force.")["id"]
    sync(owner, north)
    assert "--force" not in Conversation(north).briefing()
    owner.folklore("approve", rule)
    sync(owner, north)
    assert "--force" in Conversation(north).briefing()


def test_the_curator_of_a_public_bank_decides_only_for_itself(server, machine):
    curator, follower, url = machine("curator"), machine("follower"), server.create(COMMONS)
    curator.folklore("up", "--detach")
    curator.folklore("bank", "create", "commons", "--public")
    lesson = curator.teach("Release", "--bank", "commons", content=FORCE)
    assert "on this node only" in curator.folklore("approve", lesson)
    assert "on this node only" in curator.folklore("pin", lesson)
    curator.folklore("bank", "publish", "commons", url)
    follower.folklore("bank", "join", url)
    accept_approvals(follower)
    assert is_held(follower, lesson)


def test_a_released_member_keeps_decisions_and_restores_them(server, owner, member, machine):
    south = machine("south", program=RELEASED_PROGRAM)
    south.folklore("team", "join", "--yes")
    owner.folklore("pin", teach(owner, "Ship on Tuesdays"))
    sync(owner)
    [ref] = owner.mailbox()["refs"]
    owner.stop()
    assert south.json("team", "sync")["mailboxes"][0]["refused"] == 0
    server.git(REPOSITORY, "update-ref", "-d", ref)
    sync(south)
    assert pins(member("late")) == ["Ship on Tuesdays"]
