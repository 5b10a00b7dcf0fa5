"""A sandbox that cannot push the mailbox hands its lessons over with its code."""

import base64
import threading
from collections.abc import Callable

import pytest

from . import bundles
from .conftest import REPOSITORY
from .machine import TIMEOUT, Conversation, Machine
from .servers import READER

FOLDER = ".folklore-lessons"


@pytest.fixture
def sandbox(machine):
    def make(name):
        made = machine(name, READER)
        made.folklore("team", "join", "--ci")
        return made

    return make


def files(machine):
    return sorted(machine.folder.glob(f"{FOLDER}/*"))


def commit(machine):
    machine.git("add", "--all")
    machine.git("commit", "-m", "Work")


def merge(owner, *sandboxes):
    for each in sandboxes:
        commit(each)
        owner.git("pull", "--no-rebase", "--no-edit", str(each.folder), "HEAD")
    owner.git("push", "origin", "HEAD:main")
    return owner.folklore("team", "sync")


def set_hook(server, script):
    hook = server.root / REPOSITORY / "hooks/update"
    hook.write_text(f"#!/bin/sh\n{script}\n")
    hook.chmod(0o755)


def test_lessons_and_corrections_of_two_branches_reach_the_team_and_stay_removed(server, owner, sandbox):
    old = owner.teach("Ship on Mondays")
    owner.folklore("team", "sync")
    east, west = sandbox("east"), sandbox("west")
    said = east.folklore("teach", "--when", "tiles.idx is missing", "Run make tiles first.")
    [file] = files(east)
    assert f"Commit {file}" in said
    assert "content: Run make tiles first." in file.read_text()
    assert "history keeps" in file.read_text()
    new = west.teach("Ship on Fridays", "--supersedes", old)
    Conversation(west).learn("ssl")
    assert "commit that folder" in west.folklore("team", "sync", code=1)

    assert "warning" not in merge(owner, east, west)
    briefing = Conversation(owner).briefing()
    assert [it in briefing for it in ("make tiles", "Fridays", "-lssl", "Mondays")] == [True, True, True, False]
    # This one has not fetched the merge, so it gets the lessons from the mailbox.
    east.folklore("team", "sync")
    assert east.titles() == owner.titles()
    assert east.git("status", "--porcelain") == ""

    owner.folklore("remove", file.name.partition("-")[0])
    owner.folklore("forget", new, "--everywhere")
    owner.stop()
    assert "still has the text of an erased lesson" in owner.folklore("team", "sync")
    for node in (owner, sandbox("later")):
        exported = node.folklore("export", "--bank", "moonshop")
        assert [it in exported for it in ("-lssl", "make tiles", "Fridays")] == [True, False, False]


def test_only_the_default_branch_of_the_mailboxs_repository_is_read(owner, sandbox):
    stranger = sandbox("stranger")
    stranger.teach("From a pull request")
    commit(stranger)
    owner.git("remote", "add", "fork", str(stranger.folder))
    owner.git("pull", "fork", "main")
    owner.git("push", "origin", "HEAD:refs/heads/review")
    owner.git("tag", "refs/remotes/origin/HEAD")
    assert files(owner)
    Conversation(owner).briefing()
    owner.folklore("team", "sync")
    assert owner.titles() == set()

    owner.stop()
    owner.git("push", "origin", "HEAD:main")
    # A job gets the lesson before any member has relayed it, and need not push for that.
    assert sandbox("later").titles() == {"From a pull request"}


def test_an_edited_file_is_reported_and_a_reformatted_one_is_read(owner, sandbox):
    job = sandbox("job")
    job.teach("Use the blue cluster")
    [edited] = files(job)
    job.teach("Seed the database")
    [reformatted] = set(files(job)) - {edited}
    job.stop()
    edited.write_text(edited.read_text().replace("blue cluster", "green cluster"))
    reformatted.write_text(reformatted.read_text(), encoding="utf-8-sig", newline="\r\n")
    assert f"{edited.name} is ignored" in merge(owner, job)
    assert owner.titles() == {"Seed the database"}
    edited.unlink()
    assert "ignored" not in merge(owner, job)


def test_files_hold_nothing_personal_removed_or_secret(owner, sandbox, machine):
    job = sandbox("job")
    job.folklore("teach", "--personal", "Keep explanations short.")
    assert "not the team's" in job.folklore("teach", "--all-projects", "Never commit to main.")
    job.folklore("remove", job.teach("A mistake"))
    job.folklore("team", "sync", code=1)
    assert files(job) == []

    job.teach("Log in first", content="Connect to postgres://app:Tr0ub4dor3xK9@db.example.com/shop first.")
    [file] = files(job)
    encoded = file.read_text().partition("[folklore:signed-copy]")[2].partition("[folklore:end]")[0]
    signed = b"".join(bundles.entries(base64.b64decode(encoded)))
    assert b"Log in first" in signed
    assert b"Tr0ub4dor3xK9" not in signed
    assert bytes.fromhex(owner.mailbox()["bank"])[16:] not in signed

    follower = machine("follower", READER)
    follower.folklore("team", "join", "--yes")
    assert "only follows" in follower.folklore("teach", "Deploy with make ship.")
    follower.folklore("team", "sync")
    assert files(follower) == []


@pytest.mark.usefixtures("owner")
@pytest.mark.parametrize(
    "command",
    [
        ("forget", "ID"),
        ("forget", "ID", "--everywhere"),
        ("remove", "ID"),
        ("withdraw", "ID"),
        ("edit", "ID", "The map tests need a tile index."),
        ("teach", "--supersedes", "ID", "The map tests need a tile index."),
    ],
    ids=" ".join,
)
def test_a_file_loses_its_text_before_the_command_answers(
    sandbox: Callable[[str], Machine], command: tuple[str, ...]
) -> None:
    job = sandbox("job")
    job.teach("Run make unlock first")
    lesson = job.teach("Maps", content="The map tests need the takeover plan.")
    job.folklore(*(lesson if word == "ID" else word for word in command))
    texts = "".join(file.read_text() for file in files(job))
    assert "takeover plan" not in texts
    assert "make unlock" in texts
    assert ("tile index" in texts) == (command[0] in ("edit", "teach"))


@pytest.mark.usefixtures("owner")
def test_an_erased_file_that_git_has_is_deleted_and_named(sandbox: Callable[[str], Machine]) -> None:
    job = sandbox("job")
    lesson = job.teach("Maps", content="The map tests need the takeover plan.")
    [file] = files(job)
    job.git("add", "--all")
    said = job.folklore("forget", lesson, "--everywhere")
    assert f"git has the text in {FOLDER}/{file.name}" in said
    assert not any("takeover plan" in file.read_text() for file in files(job))


def test_a_person_corrects_a_teams_rule_from_any_checkout_and_an_agent_is_told_that_it_stays(owner: Machine) -> None:
    old = owner.teach("Ship on Mondays")
    elsewhere = owner.folder.parent / "blog"
    elsewhere.mkdir()
    owner.folder = elsewhere
    said = owner.folklore("teach", "--supersedes", old, "--when", "release train", "Ship on Sundays.")
    assert "is unchanged: its readers do not get the new lesson" in said
    said = owner.folklore("teach", "--supersedes", old, "Ship on Fridays.")
    assert "is withdrawn" in said
    assert "blog" not in said


def test_a_push_that_hangs_leaves_a_file_until_it_succeeds(server, owner, machine):
    job = machine("job")
    del job.environment["FOLKLORE_TEST_WAIT_FACTOR"]
    job.folklore("team", "join", "--ci")
    release = threading.Event()
    server.before_push = lambda: release.wait(TIMEOUT)
    job.teach("Behind a firewall")
    assert len(files(job)) == 1
    release.set()
    job.folklore("team", "sync")
    assert not (job.folder / FOLDER).exists()


def test_teach_fails_if_the_file_would_not_be_committed(owner, sandbox):
    job = sandbox("job")
    (job.folder / ".gitignore").write_text(".folklore-l*\n")
    assert "git ignores" in job.folklore("teach", "Deploy with make ship.", code=1)
    (job.folder / FOLDER).symlink_to(job.home)
    (job.folder / ".gitignore").unlink()
    assert "is not a folder" in job.folklore("teach", "Deploy with make ship.", code=1)
    (job.folder / FOLDER).unlink()
    assert "Commit " in job.folklore("teach", "Deploy with make ship.")


def test_the_lessons_of_a_separate_mailbox_stay_out_of_the_project(server, machine, sandbox):
    machine("owner").start_team("--remote", server.create("acme/lessons.git"))
    job = sandbox("job")
    said = job.folklore("teach", "Deploy with make ship.", code=1)
    assert "another repository" in said
    assert "learned" not in said
    assert job.git("status", "--porcelain") == ""


def test_without_force_pushes_a_job_fails_only_for_its_own_erasure(server, owner, member):
    set_hook(server, 'git merge-base --is-ancestor "$2" "$3"')
    lesson = owner.teach("The old depot")
    owner.folklore("team", "sync")
    owner.folklore("forget", lesson, "--everywhere")
    owner.folklore("team", "sync", code=1)
    job = member("job", "--ci")
    own = job.teach("From the job")
    assert "warning: an erased lesson" in job.folklore("team", "sync")
    assert files(job) == []
    job.folklore("forget", own, "--everywhere")
    assert "allow force pushes" in job.folklore("team", "sync", code=1)


def test_a_host_that_takes_only_a_users_own_commits_makes_no_follower(server, owner, machine):
    set_hook(server, 'git log -1 --format=%ce "$3" | grep -q north || { echo "push only your own commits"; exit 1; }')
    north = machine("north")
    assert "mailbox.committer" in north.folklore("team", "join", "--yes", code=1)
    north.configure('committer = "North <north@example.com>"')
    assert north.json("team", "sync")["mailboxes"][0]["undelivered"] == 0
