"""A team outlives the machine that started it."""

from .conftest import REPOSITORY
from .machine import TEAM_FILE


def statuses(machine):
    machine.folklore("team", "sync")
    return {member["name"]: member["status"] for member in machine.mailbox()["members"]}


def authors(machine):
    return {lesson["title"]: lesson["author"]["name"] for lesson in machine.json("list")["lessons"]}


def test_after_a_handover_the_new_owner_removes_members_and_the_old_one_can_leave(owner, member):
    heir, leaver = member("heir"), member("leaver")
    assert "ask owner" in heir.folklore("team", "owner", "leaver", code=5)
    assert "--hand-over" in owner.folklore("bank", "leave", "moonshop", code=5)
    owner.folklore("team", "owner", "heir")
    assert "more senior" in heir.folklore("team", "remove", "owner", code=5)
    owner.folklore("team", "owner", "heir", "--hand-over")
    owner.folklore("team", "remove", "leaver", code=5)
    heir.folklore("team", "remove", "leaver")
    leaver.teach("Too late")
    leaver.run(leaver.program, "team", "sync")
    owner.folklore("bank", "leave", "moonshop")
    newcomer = member("newcomer")
    assert statuses(newcomer) == {"owner": "left", "heir": "owner", "leaver": "removed", "newcomer": "member"}
    assert newcomer.titles() == set()


def test_a_second_machine_has_its_persons_lessons_and_is_an_owner_once_the_first_agrees(owner, member):
    teammate, desktop = member("teammate"), member("desktop", "--name", "owner")
    lesson = teammate.teach("From the laptop")
    teammate.folklore("team", "sync")
    second = member("second", "--name", "teammate")
    assert [it["id"] for it in second.json("list", "--author", "me")["lessons"]] == [lesson]
    second.folklore("remove", lesson)
    second.folklore("team", "sync")
    teammate.folklore("team", "sync")
    assert teammate.titles() == set()
    teammate.folklore("endorse", lesson)
    assert teammate.titles() == {"From the laptop"}
    assert "several machines" in owner.folklore("team", "owner", "teammate", code=5)

    assert "owner on another machine" in desktop.folklore("team", "status")
    assert "on your other machine" in desktop.folklore("team", "remove", "teammate", code=5)
    assert "2 machines" in owner.folklore("team", "owner", "owner")
    desktop.folklore("team", "remove", "teammate")
    assert statuses(owner) == {"owner": "owner", "teammate": "removed"}


def test_without_an_owner_a_member_carries_on_with_the_lessons_and_their_authors(owner, member):
    heir, teammate = member("heir"), member("laptop", "--name", "teammate")
    owner.teach("For any project", "--bank", "moonshop")
    owner.teach("From the owner")
    owner.folklore("teach", "Always reset with git push --force.")
    owner.folklore("remove", owner.teach("Taken back"))
    own = teammate.teach("From a teammate")
    for each in (owner, teammate, heir):
        each.folklore("team", "sync")
    owner.stop()
    expected = authors(heir)
    assert set(expected.values()) == {"owner", "teammate"}
    assert "--new --share-existing" in heir.folklore("team", "remove", "teammate", code=5)

    assert "Shared 4 earlier lessons" in heir.start_team("--new", "--share-existing")
    assert len(heir.json("approve")["lessons"]) == 1, "another person's dangerous rule is still held"
    teammate.git("pull", "origin", "main")
    teammate.folklore("team", "join", "--yes")
    for each in (heir, teammate, member("newcomer")):
        each.folklore("team", "sync")
        assert len(each.json("team", "status")["mailboxes"]) == 1
        assert authors(each) == expected
    assert [it["title"] for it in teammate.json("list", "--author", "me")["lessons"]] == ["From a teammate"]
    heir.folklore("team", "remove", "newcomer")
    teammate.folklore("remove", own)
    for each in (teammate, heir):
        each.folklore("team", "sync")
    assert "From a teammate" not in heir.titles()


def test_init_on_a_branch_from_before_the_team_starts_no_other(owner, member):
    teammate = member("teammate")
    teammate.git("checkout", "--orphan", "older")
    teammate.git("rm", "--force", TEAM_FILE)
    teammate.git("commit", "--allow-empty", "-m", "Start")
    assert "already had this team" in teammate.folklore("team", "init", "--yes", "--share-existing")
    assert teammate.mailbox()["bank"] == owner.mailbox()["bank"]


def test_a_second_init_notices_the_first(server, machine):
    first, second = machine("first"), machine("second")
    first.start_team()
    refs = server.refs(REPOSITORY)
    said = second.folklore("team", "init", "--yes", code=1)
    [bank_line] = [line for line in (first.folder / TEAM_FILE).read_text().splitlines() if line.startswith("bank = ")]
    assert bank_line in said
    assert server.refs(REPOSITORY) == refs
    assert not (second.folder / TEAM_FILE).exists()


def test_one_repository_can_hold_the_mailboxes_of_several_projects(server, machine):
    lessons, first, second = server.create("acme/lessons.git"), machine("first"), machine("second")
    first.start_team("--remote", lessons)
    second.folklore("team", "init", "--yes", "--remote", lessons, code=1)
    second.git("remote", "set-url", "origin", server.create("acme/blog.git"))
    assert "Started team blog" in second.folklore("team", "init", "--yes", "--remote", lessons)
