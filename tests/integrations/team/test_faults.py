"""Races, refusals, crashes and damage: each gets a clear message and loses nothing."""

import os
import signal
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
import zstandard

from .conftest import REPOSITORY
from .machine import TIMEOUT, Conversation, is_gone, wait_for
from .servers import READER, WRITER


def refuse(server, pattern):
    """Install a hook on the server that rejects the refs that match."""
    hook = server.root / REPOSITORY / "hooks/update"
    hook.parent.mkdir(exist_ok=True)
    hook.write_text(f'#!/bin/sh\ncase $1 in {pattern}) echo "policy forbids this ref"; exit 1;; esac\n')
    hook.chmod(0o755)


def batches(server, ref):
    return server.git(REPOSITORY, "ls-tree", "-r", "--name-only", ref, "records").decode().split()


def commit(server, ref, changes):
    head = f"commit {ref}\ncommitter t <t@example.com> 0 +0000\ndata 0\nfrom {ref}^0\n".encode()
    files = (f"M 100644 inline {path}\ndata {len(data)}\n".encode() + data + b"\n" for path, data in changes.items())
    server.git(REPOSITORY, "fast-import", stdin=head + b"".join(files))


def history_has(git, text):
    """Whether any bundle among the objects that `git` lists contains `text`."""
    frames = git("cat-file", "--batch", "--batch-all-objects").split(b"folklore bundle 1\n")[1:]
    return any(text.encode() in zstandard.ZstdDecompressor().decompressobj().decompress(frame) for frame in frames)


def test_concurrent_jobs_lose_nothing_and_leave_one_ref(server, owner, member):
    jobs = [member(f"job{number}", "--ci") for number in range(6)]
    ref = owner.mailbox()["refs"][0]
    assert len(batches(server, ref)) == 1, "a job with nothing to deliver pushes nothing"
    # All first pushes start from the same commit, so all but one lose the race.
    barrier, first = threading.Barrier(len(jobs), timeout=TIMEOUT), iter(jobs)
    server.before_push = lambda: next(first, None) and barrier.wait()
    with ThreadPoolExecutor(len(jobs)) as pool:
        list(pool.map(lambda job: (job.teach(f"From {job.home.name}"), job.folklore("team", "sync")), jobs))
    owner.folklore("team", "sync")
    assert owner.titles() == {f"From job{number}" for number in range(len(jobs))}
    assert server.refs(REPOSITORY) == [ref, "refs/heads/main"]
    assert [len(it["nodes"]) for it in owner.mailbox()["members"] if it["name"] == "ci"] == [len(jobs)]


def test_a_rejected_read_only_or_unreachable_remote_is_explained_and_loses_nothing(server, owner, member):
    north = member("north")

    def fails(title, cause):
        north.teach(title)
        assert cause in north.folklore("team", "sync", code=1)
        status = north.folklore("team", "status")
        assert cause in status
        assert title in status
        assert cause in north.folklore("doctor", code=1)

    refuse(server, "*")
    fails("While rejected", "policy forbids this ref")
    refuse(server, "none")
    north.use_password(READER)
    owner.teach("Still received")
    owner.folklore("team", "sync")
    fails("While read-only", "Write access to this repository is not granted")
    assert "Still received" in north.titles()
    server.is_down = True
    fails("While unreachable", "cannot read the mailbox")
    assert "no member was removed" in owner.folklore("team", "remove", "north", code=1)
    assert "has not got this node's last records" in north.folklore("bank", "leave", "moonshop")
    server.is_down = False
    assert "Joined team" in north.folklore("team", "join", "--yes", code=1)

    north.git("config", "--global", "--unset", "credential.helper")
    asked = north.home / "ask"
    asked.write_text(f"#!/bin/sh\ntouch {asked}ed\n")
    asked.chmod(0o755)
    north.environment |= {"GIT_ASKPASS": str(asked), "SSH_ASKPASS": str(asked)}
    fails("Without a password", "works without a prompt")
    assert not (north.home / "asked").exists()

    north.use_password(WRITER)
    north.stop()
    north.folklore("team", "sync")
    north.folklore("doctor")
    owner.folklore("team", "sync")
    assert len(owner.titles()) == 5


def test_a_host_that_refuses_other_refs_gets_notes_and_a_branch_only_on_request(server, machine):
    owner = machine("owner")
    refuse(server, "refs/folklore/*|refs/notes/*")
    assert "--branch" in owner.folklore("team", "init", "--yes", code=1)
    assert server.refs(REPOSITORY) == []
    refuse(server, "refs/folklore/*")
    owner.start_team()
    assert owner.mailbox()["refs"][0].startswith("refs/notes/folklore/")
    refuse(server, "refs/folklore/*|refs/notes/*")
    sandbox = machine("sandbox")
    sandbox.folklore("team", "join", "--ci", "--branch")
    sandbox.teach("Through a branch")
    sandbox.folklore("team", "sync")
    owner.folklore("team", "sync")
    assert owner.titles() == {"Through a branch"}


@pytest.mark.parametrize("moment", ["before_push", "after_push"])
def test_a_kill_during_a_push_loses_nothing_and_a_stalled_push_delays_no_hook(server, owner, member, moment):
    north, stalled, killed = member("north"), threading.Event(), threading.Event()
    pid = north.json("status")["pid"]

    def stall():
        setattr(server, moment, lambda: None)
        stalled.set()
        killed.wait(TIMEOUT)
        raise ConnectionAbortedError

    setattr(server, moment, stall)
    north.teach("During the push")
    assert stalled.wait(TIMEOUT)
    Conversation(north).briefing()
    assert north.mailbox()["undelivered_lessons"] == ["During the push"]
    children = subprocess.check_output(["pgrep", "-P", str(pid)], text=True).split()
    os.kill(pid, signal.SIGKILL)
    for child in children:
        os.killpg(int(child), signal.SIGKILL)
    wait_for(lambda: is_gone(pid), "the daemon's end")
    killed.set()
    [copy] = (north.data / "mailboxes").iterdir()
    for name in ("shallow.lock", "packed-refs.lock", "refs/outgoing.lock"):
        (copy / name).touch()
    north.folklore("team", "sync")
    owner.folklore("team", "sync")
    assert owner.titles() == {"During the push"}


@pytest.mark.parametrize("damage", ["truncated", "altered", "rewound", "deleted"])
def test_a_damaged_mailbox_is_reported_and_repaired(server, owner, member, machine, damage):
    ref = owner.mailbox()["refs"][0]
    earlier = set(batches(server, ref))
    owner.teach("Must survive")
    owner.folklore("team", "sync")
    owner.stop()
    [path] = set(batches(server, ref)) - earlier
    data = server.git(REPOSITORY, "cat-file", "blob", f"{ref}:{path}")
    if damage in ("truncated", "altered"):
        commit(
            server, ref, {path: data[:-40] if damage == "truncated" else data[:99] + bytes([data[99] ^ 1]) + data[100:]}
        )
        newcomer = machine("newcomer")
        assert "truncated or altered" in newcomer.folklore("team", "join", "--yes")
        assert newcomer.titles() == set()
    elif damage == "rewound":
        server.git(REPOSITORY, "update-ref", ref, f"{ref}~")
    else:
        server.git(REPOSITORY, "update-ref", "-d", ref)
        assert "mailbox is not in" in machine("early").folklore("team", "join", "--yes", code=4)
    assert "the mailbox lost" in owner.folklore("team", "sync")
    assert member("late").titles() == {"Must survive"}


def test_a_damaged_copy_is_fetched_again(owner, member):
    owner.teach("Kept")
    owner.folklore("team", "sync")
    north = member("north")
    north.stop()
    for pack in (north.data / "mailboxes").rglob("*.pack"):
        pack.unlink()
        pack.touch()
    assert north.json("team", "sync")["mailboxes"][0]["undelivered"] == 0


def test_an_erased_lesson_leaves_the_mailbox_its_history_and_every_copy(server, owner, member):
    secret = "Zq7 vXk2 pLw9"
    north = member("north")
    lesson = owner.teach("To erase", content=secret)
    owner.teach("To keep")
    owner.folklore("team", "sync")
    north.folklore("team", "sync")

    def copies():
        for each in (owner, north):
            [copy] = (each.data / "mailboxes").iterdir()
            yield history_has(lambda *args, at=copy: subprocess.check_output(["git", "--git-dir", at, *args]), secret)
        server.git(REPOSITORY, "gc", "--prune=now")
        yield history_has(lambda *args: server.git(REPOSITORY, *args), secret)

    assert list(copies()) == [True] * 3
    owner.folklore("forget", lesson, "--everywhere")
    owner.folklore("team", "sync")
    assert "warning" not in north.folklore("team", "sync")
    assert list(copies()) == [False] * 3
    assert north.titles() == member("late").titles() == {"To keep"}
