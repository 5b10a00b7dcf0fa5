"""A project keeps its lessons through renames and moves, and a fork or a template's copy gets none."""

import shutil

from .conftest import REPOSITORY
from .machine import Conversation

RULE = "Deploy with make ship."
OTHER_RULE = "Keep the changelog sorted."


def briefing(machine):
    return Conversation(machine, f"{machine.program} hook claude-code").briefing()


def teach(machine, rule):
    machine.folklore("teach", rule)
    machine.folklore("team", "sync")


def rename(server, old, new):
    """The old URL keeps working, like a host's redirect."""
    (server.root / old).rename(server.root / new)
    (server.root / old).symlink_to(server.root / new)
    return f"{server.origin}/{new}"


def clone_of(machine, name, url, *options):
    made = machine(name)
    shutil.rmtree(made.folder)
    return made.clone(url, *options)


def test_members_with_the_old_and_the_new_url_get_each_others_rules(server, owner, machine):
    teach(owner, RULE)
    newcomer = clone_of(machine, "newcomer", rename(server, REPOSITORY, "acme/store.git"), "--depth=1")
    newcomer.folklore("team", "join", "--yes")
    assert RULE in briefing(newcomer)
    teach(newcomer, OTHER_RULE)
    owner.folklore("team", "sync")
    assert OTHER_RULE in briefing(owner)


def test_a_rename_is_followed_when_the_mailbox_is_in_another_repository(server, machine):
    owner = machine("owner")
    owner.start_team("--remote", server.create("acme/lessons.git"))
    teach(owner, RULE)
    newcomer = clone_of(machine, "newcomer", rename(server, REPOSITORY, "acme/store.git"))
    newcomer.folklore("team", "join", "--yes")
    owner.git("remote", "set-url", "origin", f"{server.origin}/acme/store.git")
    owner.folklore("team", "join", "--yes")
    newcomer.folklore("team", "sync")
    assert RULE in briefing(newcomer)

    # The team's second project has rules of its own, although it began as a copy of the first.
    blog = machine("blogger")
    blog.git("remote", "set-url", "origin", server.create("acme/blog.git"))
    blog.folklore("team", "join", "--yes")
    teach(blog, OTHER_RULE)
    owner.folklore("team", "sync")
    assert OTHER_RULE in briefing(blog)
    assert RULE not in briefing(blog)
    assert RULE in briefing(owner)
    assert OTHER_RULE not in briefing(owner)


def test_the_mailbox_follows_a_move_only_when_a_member_says_so(server, owner, member, machine):
    teach(owner, RULE)
    teammate, new = member("teammate"), server.create("newco/store.git")
    owner.git("push", new, "HEAD:main")
    newcomer = clone_of(machine, "newcomer", new)
    shutil.rmtree(server.root / REPOSITORY)
    for each in (owner, teammate):
        each.git("remote", "set-url", "origin", new)
    for command in (["teach", OTHER_RULE], ["team", "status"], ["doctor"]):
        done = owner.run(owner.program, *command)
        assert "run 'folklore team join'" in done.stdout + done.stderr, command
    assert "team join --move" in owner.folklore("team", "join", "--yes", code=4)
    assert server.refs("newco/store.git") == ["refs/heads/main"]

    assert "Shared 1 earlier lesson" in owner.folklore("team", "join", "--yes", "--move", "--share-existing")
    for each in (teammate, newcomer):
        each.folklore("team", "join", "--yes")
        assert RULE in briefing(each)
        assert OTHER_RULE in briefing(each)
        assert "warning" not in each.folklore("team", "sync")


def test_a_checkout_keeps_its_rules_when_it_moves_or_gets_a_remote_and_its_copy_has_none(server, machine):
    solo = machine("solo")
    solo.folder = solo.home / "draft"
    solo.folder.mkdir()
    solo.git("init")
    solo.folklore("up", "--detach")
    solo.folklore("teach", RULE)
    solo.folder = solo.folder.rename(solo.home / "moved")
    assert RULE in briefing(solo)
    for verb, name in (("add", "first"), ("set-url", "second")):
        solo.git("remote", verb, "origin", f"{server.origin}/solo/{name}.git")
        assert RULE in briefing(solo)

    solo.folder = shutil.copytree(solo.folder, solo.home / "from-template")
    solo.git("remote", "set-url", "origin", f"{server.origin}/solo/unrelated.git")
    assert RULE not in briefing(solo)


def test_a_second_clone_with_a_new_remote_is_another_project_until_the_user_says_otherwise(server, owner):
    teach(owner, RULE)
    old, lessons = owner.json("project")["name"], server.create("blog/lessons.git")
    owner.folder = shutil.copytree(owner.folder, owner.home / "blog")
    assert RULE in briefing(owner)
    owner.git("remote", "set-url", "origin", server.create("acme/blog.git"))
    assert f"folklore project --was {old}" in briefing(owner)
    assert RULE not in briefing(owner)
    assert "--new" in owner.folklore("team", "init", "--yes", "--remote", lessons, code=1)
    assert owner.json("project", "--was", old)["former_names"] == [old]
    assert RULE in briefing(owner)
    assert "--new" in owner.folklore("team", "init", "--yes", "--remote", lessons, code=1)
    assert server.refs("blog/lessons.git") == []
    owner.folklore("project", "--was-not", old)
    assert RULE not in briefing(owner)


def test_the_commands_that_manage_lessons_know_a_projects_former_name(server, machine):
    solo = machine("solo")
    solo.folklore("up", "--detach")
    solo.folklore("teach", RULE)
    notes = solo.folder / "AGENTS.md"
    notes.write_text("- Always run `make lint` before you commit.\n")
    solo.folklore("import", "AGENTS.md")
    solo.git("remote", "set-url", "origin", rename(server, REPOSITORY, "acme/store.git"))
    notes.write_text("- Always run `make check` before you push anything.\n")
    assert "keeps the lessons of" in solo.folklore("import", "AGENTS.md")
    for command in (["list"], ["export", "--format", "markdown"]):
        shown = solo.folklore(*command, "--project", ".")
        assert [text in shown for text in (RULE, "make check", "make lint")] == [True, True, False], shown
    solo.folklore("remove", solo.json("teach", RULE)["id"])
    assert RULE not in briefing(solo)


def test_members_are_told_when_the_team_file_moves_the_mailbox(server, owner, member):
    teammate = member("teammate")
    owner.start_team("--remote", server.create("acme/lessons.git"))
    teammate.git("pull", "origin", "main")
    assert "a new place" in teammate.folklore("teach", RULE)
    assert "a new place" in Conversation(teammate).send("SessionStart", source="startup")
    assert "warning" not in teammate.folklore("team", "join", "--yes") + teammate.folklore("team", "sync")
    owner.folklore("team", "sync")
    assert owner.titles() == {RULE}


def test_a_members_fork_neither_feeds_the_team_nor_draws_its_mailbox(server, owner):
    teach(owner, RULE)
    fork, original = server.create("fork/moonshop.git"), owner.folder
    owner.folder = shutil.copytree(original, owner.home / "fork")
    owner.git("remote", "set-url", "origin", fork)
    owner.folklore("teach", OTHER_RULE)
    owner.folklore("team", "join", "--yes", code=4)
    assert "--new" in owner.folklore("team", "init", "--yes", "--remote", fork, code=1)
    assert server.refs("fork/moonshop.git") == []
    assert "Started team" in owner.folklore("team", "init", "--yes", "--new", "--share-existing")
    assert OTHER_RULE in briefing(owner)
    assert RULE not in briefing(owner)
    owner.folder = original
    assert RULE in briefing(owner)
    assert OTHER_RULE not in briefing(owner)


def test_the_git_settings_of_a_moved_checkout_or_a_removed_worktree_still_apply(owner, machine):
    laptop = machine("laptop")
    helper = laptop.git("config", "--global", "credential.helper").strip()
    laptop.git("config", "--global", "--unset", "credential.helper")
    laptop.git("config", "credential.helper", helper)
    laptop.git("worktree", "add", "../task")
    checkout, laptop.folder = laptop.folder, laptop.home / "task"
    laptop.folklore("team", "join", "--yes")
    laptop.folder = checkout
    laptop.git("worktree", "remove", "../task")
    teach(laptop, RULE)
    laptop.folder = checkout.rename(laptop.home / "elsewhere")
    teach(laptop, OTHER_RULE)
    owner.folklore("team", "sync")
    assert owner.titles() == {RULE, OTHER_RULE}
