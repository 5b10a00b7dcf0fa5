"""Members who can only read, invitations, and what a conversation is told about its team."""

import json
import os
import time

import pytest

from .conftest import REPOSITORY
from .machine import Conversation, wait_for
from .servers import READER, WRITER

NOTICE = "have not reached team 'moonshop'"


def notices(machine):
    """What the user sees at the first prompt of a new conversation."""
    return json.loads(Conversation(machine).briefing() or "{}").get("systemMessage", "")


@pytest.mark.parametrize("is_fork", [False, True])
def test_a_reader_follows_calmly_and_delivers_once_it_may_push(server, owner, machine, is_fork):
    owner.folklore("teach", "Deploy with make ship.")
    owner.folklore("team", "sync")
    reader = machine("reader", READER)
    if is_fork:
        reader.git("remote", "rename", "origin", "upstream")
        reader.git("remote", "add", "origin", server.create("reader/moonshop.git"))
    joined = reader.folklore("team", "join", "--yes")
    assert "1 lesson, 1 member" in joined
    assert "This machine follows" in joined
    assert "--branch" not in joined
    reader.teach("Stays here")
    assert "its own stay here" in reader.folklore("team", "sync")
    reader.folklore("doctor")
    assert "make ship" in Conversation(reader).briefing()
    assert NOTICE not in notices(reader)

    reader.stop()
    status = reader.folklore("team", "status")
    for fact in ("its own stay here", "Write access to this repository is not granted", "Stays here", "follower"):
        assert fact in status
    owner.folklore("team", "sync")
    assert "Stays here" not in owner.titles()

    reader.use_password(WRITER)
    assert reader.json("team", "sync")["mailboxes"][0]["following"] is None
    owner.folklore("team", "sync")
    assert "Stays here" in owner.titles()


def test_a_member_who_can_no_longer_push_is_told_once_and_only_if_lessons_wait(server, member):
    north = member("north")
    server.is_down = True
    north.teach("While offline")
    north.folklore("team", "sync", code=1)
    assert "Folklore:" not in notices(north)
    server.is_down = False
    north.folklore("team", "sync")

    north.use_password("expired")
    north.folklore("team", "sync", code=1)
    assert "Folklore:" not in notices(north)

    north.use_password(READER)
    north.teach("Refused")
    assert "refused the push" in north.folklore("team", "sync", code=1)
    wait_for(lambda: NOTICE in notices(north), "the notice")
    assert NOTICE not in notices(north)
    north.stop()
    north.folklore("team", "sync", code=1)
    assert NOTICE not in notices(north)
    north.folklore("doctor", code=1)


def test_a_ci_job_that_cannot_deliver_fails(machine, owner):
    job = machine("job", READER)
    job.folklore("team", "join", "--ci")
    job.teach("Lost with the job")
    assert "refused the push" in job.folklore("team", "sync", code=1)


def is_invited(machine):
    """Starts a conversation on the next day."""
    yesterday = time.time() - 25 * 3600
    for path in machine.data.glob("hooks/team-invitations/*"):
        os.utime(path, (yesterday, yesterday))
    return "team join" in Conversation(machine).send("SessionStart", source="startup")


@pytest.fixture
def outsider(owner, machine):
    outsider = machine("outsider")
    outsider.folklore("install", "claude-code", "--no-import")
    outsider.folklore("up", "--detach")
    assert is_invited(outsider)
    return outsider


def test_the_invitation_comes_once_a_day_and_three_times_in_all(outsider):
    assert Conversation(outsider).send("SessionStart", source="startup") == ""
    assert [is_invited(outsider) for _ in range(3)] == [True, True, False]


def test_a_dismissed_invitation_stays_away_and_joins_nothing(outsider):
    assert "will not invite you" in outsider.folklore("team", "join", "--dismiss")
    assert not is_invited(outsider)
    assert "team join" in outsider.folklore("team", "status", code=4)


def test_whoever_has_left_is_not_invited(outsider):
    outsider.folklore("team", "join", "--yes")
    outsider.folklore("bank", "leave", "moonshop")
    assert not is_invited(outsider)


def test_sync_fails_only_for_the_team_of_the_current_project(server, owner):
    shop = owner.folder
    owner.folder = owner.home
    owner.git("clone", server.create("acme/old.git"), "old")
    owner.folder = owner.home / "old"
    owner.start_team()
    (server.root / "acme/old.git").rename(server.root / "acme/gone.git")
    owner.folklore("team", "sync", code=1)
    owner.folder = shop
    assert "warning: team old did not sync" in owner.folklore("team", "sync")
    owner.folklore("team", "sync", "--bank", "old", code=1)
    (server.root / REPOSITORY).rename(server.root / "acme/gone-too.git")
    owner.folklore("team", "sync", code=1)


def test_a_conversation_that_began_before_the_first_fetch_gets_the_new_rules_at_its_next_prompt(server, owner, member):
    owner.folklore("teach", "Format with make tidy.")
    owner.folklore("team", "sync")
    north = member("north")
    north.stop()
    owner.folklore("teach", "Deploy with make ship.")
    owner.folklore("team", "sync")
    server.is_down = True
    north.folklore("up", "--detach")
    conversation = Conversation(north)
    first = conversation.briefing()
    assert "make tidy" in first
    assert "make ship" not in first

    server.is_down = False
    north.folklore("team", "sync")
    second = conversation.send("UserPromptSubmit", prompt="Go on")
    assert "make ship" in second
    assert "make tidy" not in second
    assert "make ship" not in conversation.send("UserPromptSubmit", prompt="Go on")
