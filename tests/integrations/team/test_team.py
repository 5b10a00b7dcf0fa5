"""Starting and joining a team, membership, and community banks."""

import json
import subprocess
import sys

import pytest

from .conftest import PROGRAM, REPOSITORY, ROOT
from .machine import TEAM_FILE, Conversation, Machine
from .servers import READER, WRITER


def test_laptops_that_are_never_online_together_and_a_job_behind_a_proxy_share_their_fixes(tmp_path):
    if subprocess.run("unshare -rn ip link add type veth", shell=True, capture_output=True).returncode:
        pytest.skip("needs permission to create namespaces")
    command = ["unshare", "-rn", sys.executable, "-m", "tests.integrations.team.story", PROGRAM, tmp_path]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, timeout=900)
    assert done.stdout.endswith("all fixes reached all members\n"), done.stdout + done.stderr


def test_a_clone_alone_joins_and_sends_nothing(server, owner, machine):
    assert str(owner.home) not in (owner.folder / TEAM_FILE).read_text()
    owner.stop()
    clone = machine("clone")
    clone.folklore("install", "claude-code", "--no-import")
    requests, conversation = server.requests, Conversation(clone)
    assert "folklore team join" in conversation.send("SessionStart", source="startup")
    conversation.learn("ssl")
    said = clone.folklore("team", "join", code=2)
    assert "Anyone who can read that repository" in said
    assert "add --yes" in said
    assert server.requests == requests

    assert "Kept 1 earlier lesson private" in clone.folklore("team", "join", "--yes")
    assert Conversation(clone).send("SessionStart", source="startup") == ""
    owner.folklore("team", "sync")
    assert owner.titles() == set()
    assert "Shared 1 earlier lesson" in clone.folklore("team", "join", "--yes", "--share-existing")
    owner.folklore("sync", "--wait")
    assert "-lssl" in Conversation(owner).briefing()


def test_only_the_projects_lessons_go_to_the_team_and_the_checkout_is_untouched(server, owner, machine):
    other = machine("other")
    files = lambda: {path: path.read_bytes() for path in other.folder.rglob("*") if path.is_file()}  # noqa: E731
    before, checkout = files(), other.folder
    # As inside one of git's own hooks.
    other.environment |= {"GIT_DIR": str(checkout / ".git"), "GIT_INDEX_FILE": str(checkout / ".git/index")}
    other.folklore("team", "join", "--yes")
    other.teach("For the team")
    call = {"name": "teach", "arguments": {"title": "Through MCP", "content": "Use the tool."}}
    hello = {"protocolVersion": "2025-06-18", "capabilities": {}, "clientInfo": {"name": "t", "version": "1"}}
    mcp = [other.program, "mcp", "--bank", "hooks-local"]
    with subprocess.Popen(mcp, cwd=checkout, env=other.environment, stdin=-1, stdout=-1, text=True) as process:
        for number, (method, params) in enumerate([("initialize", hello), ("tools/call", call)]):
            message = {"jsonrpc": "2.0", "id": number, "method": method, "params": params}
            print(json.dumps(message), file=process.stdin, flush=True)
            assert "result" in json.loads(process.stdout.readline())
    other.folder = other.home
    other.teach("For me")
    Conversation(other).learn("private")
    del other.environment["GIT_DIR"], other.environment["GIT_INDEX_FILE"]
    other.git("clone", "-o", "upstream", f"{server.origin}/{REPOSITORY}", "fork")
    other.folder = other.home / "fork"
    other.git("remote", "add", "origin", f"{server.origin}/private/moonshop.git")
    Conversation(other).learn("forked")
    other.folder = checkout
    other.folklore("team", "sync")
    owner.folklore("team", "sync")
    assert owner.titles() == {"For the team", "Through MCP"}
    assert files() == before
    assert [ref.split("/")[1] for ref in server.refs(REPOSITORY)] == ["folklore", "heads"]
    assert not any(WRITER.encode() in path.read_bytes() for path in other.data.rglob("*.json"))


def test_members_have_names_and_votes_and_a_removed_members_new_records_are_refused(owner, member):
    owner.stop()
    north, south = member("north"), member("south")
    lesson = north.teach("Before the removal")
    north.folklore("team", "sync")
    south.folklore("team", "sync")
    south.folklore("rate", lesson, "helped")
    south.folklore("team", "sync")
    owner.folklore("team", "sync")
    shown = owner.json("show", lesson, "--why")
    assert shown["standing"]["state"] == "trusted"
    assert {vote["voice"] for vote in shown["why"]["votes"]} == {"member north", "member south"}
    assert "only the owner" in south.folklore("team", "remove", "north", code=5)

    # A modified client would push although it was removed. A bundle in the mailbox is the same thing.
    north.use_password(READER)
    north.teach("After the removal")
    north.folklore("bundle", "write", str(north.home / "late"), "--bank", "moonshop")
    owner.folklore("team", "remove", "north")
    south.git("fetch", "origin", (ref := owner.mailbox()["refs"][0]))
    south.git("checkout", "FETCH_HEAD")
    (south.folder / "records/late").write_bytes((north.home / "late").read_bytes())
    south.git("add", "records")
    south.git("commit", "-m", "late")
    south.git("push", "origin", f"HEAD:{ref}")
    for each in (owner, south, member("west")):
        each.folklore("team", "sync")
        assert each.titles() == {"Before the removal"}
        assert each.mailbox()["refused"] == 1
    # Erasing a lesson in the same file keeps the refused record, which a later admission lets count.
    owner.folklore("forget", lesson, "--everywhere")
    assert owner.json("team", "sync")["mailboxes"][0]["refused"] == 1
    north.use_password(WRITER)
    assert "was removed" in north.folklore("team", "sync", code=1)
    south.folklore("bank", "leave", "moonshop")
    assert not list((south.data / "mailboxes").iterdir())
    owner.folklore("team", "sync")
    members = {it["name"]: it["status"] for it in owner.mailbox()["members"]}
    assert members == {"owner": "owner", "north": "removed", "south": "left", "west": "member"}


def test_the_mailbox_can_be_in_another_repository_and_does_not_follow_origin_elsewhere(server, machine):
    private, fork, owner = server.create("acme/lessons.git"), server.create("fork/moonshop.git"), machine("owner")
    assert "HTTPS or SSH URL" in owner.folklore("team", "init", "-y", "--remote", str(server.root), code=2)
    owner.start_team("--remote", private)
    owner.teach("Kept apart")
    owner.folklore("team", "init", "--yes")
    assert owner.git("status", "--short") == ""
    # A commit redirects the team file to a repository that only imitates the mailbox's ref.
    owner.git("push", fork, f"HEAD:{owner.mailbox()['refs'][0]}")
    imitation = server.git("fork/moonshop.git", "show-ref")
    (owner.folder / TEAM_FILE).write_text((owner.folder / TEAM_FILE).read_text().replace(private, fork))
    assert "does not name the team's bank" in owner.folklore("team", "join", "--yes", code=1)
    owner.git("remote", "set-url", "origin", fork)
    owner.folklore("team", "sync")
    assert server.git("fork/moonshop.git", "show-ref") == imitation
    assert server.refs(REPOSITORY) == ["refs/heads/main"]
    joiner = machine("joiner")
    assert private in joiner.folklore("team", "join", "--yes")
    assert joiner.titles() == {"Kept apart"}


@pytest.mark.parametrize(
    "line", ['remote = "ext::touch ran"', 'remote = "--upload-pack=x:y"', 'remote = "/srv/git"', "remote = 1", "="]
)
def test_a_team_file_cannot_name_a_program_or_a_local_path(machine, line):
    clone = machine("clone")
    (clone.folder / TEAM_FILE).write_text(f'bank = "{"0" * 32}"\n{line}\n')
    assert f"{TEAM_FILE} is invalid" in clone.folklore("team", "join", "--yes", code=2)
    assert not clone.data.exists()


def test_a_community_bank_is_followed_by_url_and_a_contribution_reaches_its_curator(server, machine, tmp_path):
    url, curator, guest = server.create("commons.git"), machine("curator"), machine("guest")
    assert "holds no public bank" in guest.folklore("bank", "join", url, code=4)
    curator.folklore("up", "--detach")
    curator.folklore("bank", "create", "commons", "--public")
    curator.teach("Pin the toolchain", "--bank", "commons")
    curator.folklore("bank", "publish", "commons", url)
    curator.stop()
    guest.folklore("bank", "join", url)
    assert guest.titles() == {"Pin the toolchain"}

    tags = ["project:127.0.0.1/acme/moonshop", "needs:tools/seed.sh", "linker"]
    lesson = guest.teach("Link libm", content="In acme/moonshop, libmoonshop and AcmeKit need -lm.", tags=tags)
    shown = guest.folklore("share", lesson, code=2)
    assert "In <project>, lib<project> and <project>Kit need -lm." in shown
    assert guest.json("team", "sync")["mailboxes"][0]["lessons"] == 1
    guest.use_password(READER)
    assert "no mailbox has taken it" in guest.folklore("share", lesson, "--yes")
    guest.use_password(WRITER)
    assert guest.json("team", "sync")["mailboxes"][0]["undelivered"] == 0

    curator.folklore("team", "sync")
    [waiting] = curator.json("review")["lessons"]
    exported = curator.folklore("export", "--bank", "commons").lower()
    assert "linker" in exported
    assert not any(word in exported for word in ("moonshop", "acme", "seed.sh"))
    curator.folklore("endorse", waiting["id"])
    assert curator.json("review")["lessons"] == []
    curator.folklore("team", "sync")
    reader = Machine(PROGRAM, tmp_path / "reader", READER)
    try:
        reader.folklore("bank", "join", url)
        assert reader.json("show", waiting["id"], "--why")["why"]["injectable"]
        reader.folklore("doctor")
    finally:
        reader.stop()
