"""The mailbox as a guest of its host: how often it pushes and fetches, and how it merges its files."""

import itertools
import json
import time

import pytest

from . import bundles
from .conftest import RELEASED_PROGRAM, REPOSITORY
from .machine import SPEEDUP, Conversation, wait_for
from .servers import READER, WRITER

# The number of small files from which a mailbox is consolidated.
CLUTTER = 500


@pytest.fixture
def mailbox(server, owner):
    # The project's first commit changes the owner's check-in, whose push must not be taken for a consolidation.
    owner.folklore("team", "sync")
    return bundles.Mailbox(server, REPOSITORY, owner.mailbox()["refs"][0])


def small_files(author, count):
    """Bundles of one lesson each, which `author` has signed and not delivered."""
    author.use_password(READER)
    drafts = (
        {"kind": "strategy", "title": f"Loom {n}", "content": f"Set loom {n} to {n * 7919}."} for n in range(count)
    )
    (author.home / "lessons.jsonl").write_text("\n".join(map(json.dumps, drafts)))
    author.folklore("import", str(author.home / "lessons.jsonl"), "--bank", "moonshop")
    author.folklore("bundle", "write", str(author.home / "all"), "--bank", "moonshop")
    author.stop()
    files = bundles.split((author.home / "all").read_bytes())
    assert len(files) == count
    return files


def test_busy_members_together_keep_ten_seconds_between_pushes(server, owner, member):
    members = [owner, member("north"), member("south")]
    for each in members:
        each.speed_up()
        each.folklore("team", "sync")
    pushes = []
    server.after_push = lambda: pushes.append(mailbox_time())

    def mailbox_time():
        return int(server.git(REPOSITORY, "for-each-ref", "--format=%(committerdate:unix)", "refs/folklore"))

    pushes.append(mailbox_time())
    numbers = itertools.count()

    def has_pushed_thrice():
        for each in members:
            each.teach(f"Loom {next(numbers)}")
        # This sets the load, and waits for nothing.
        time.sleep(2 / SPEEDUP)
        return len(set(pushes)) > 3

    wait_for(has_pushed_thrice, "three pushes")
    gaps = [later - earlier for earlier, later in itertools.pairwise(sorted(set(pushes)))]
    assert min(gaps) >= 10 / SPEEDUP, pushes


def test_an_idle_member_fetches_at_the_configured_interval(owner, member):
    north = member("north")
    north.configure("interval_seconds = 1\nidle_interval_seconds = 1")
    north.folklore("team", "sync")
    first = north.mailbox()["fetched"]
    times = set()
    # By default, five fetches take eight minutes.
    wait_for(lambda: times.add(north.mailbox()["fetched"]) or len(times - {first}) >= 5, "five fetches")


def test_a_conversation_that_starts_brings_the_next_fetch_forward(owner, member):
    north = member("north")
    north.configure("interval_seconds = 130")
    north.speed_up()
    north.folklore("team", "sync")
    owner.teach("Pushed meanwhile")
    owner.folklore("team", "sync")
    Conversation(north).send("SessionStart", source="startup")
    # The interval is longer than this waits.
    wait_for(lambda: "Pushed meanwhile" in north.titles(), "the fetch")


def test_small_files_are_merged_and_a_concurrent_push_is_kept(server, owner, member, machine, mailbox):
    south = machine("south", program=RELEASED_PROGRAM)
    south.folklore("team", "join", "--yes")
    south.stop()
    owner.stop()
    *files, late = small_files(member("north"), CLUTTER + 21)
    newer = bundles.encode([b"unknown"], header=b"folklore bundle 2\n")
    mailbox.push_each([*files, newer])

    def push_first():
        server.before_push = lambda: None
        mailbox.push_each([late])

    server.before_push = push_first
    said = owner.folklore("team", "sync")
    assert "upgrade folklore" in said
    assert "lost" not in said
    assert mailbox.commits() == 1
    assert len(mailbox.paths()) == 3
    assert bundles.path_of(newer) in mailbox.paths()
    west = machine("west", program=RELEASED_PROGRAM)
    west.folklore("team", "join", "--yes")
    for each in (south, west):
        status = each.json("team", "sync")["mailboxes"][0]
        assert (status["lessons"], status["refused"], len(status["members"])) == (CLUTTER + 21, 0, 4)


def test_a_host_that_forbids_force_pushes_gets_merged_files_too_and_cannot_erase(server, owner, member, mailbox):
    owner.stop()
    mailbox.push_each(small_files(member("north"), CLUTTER))
    hook = server.root / REPOSITORY / "hooks/update"
    hook.write_text('#!/bin/sh\ngit merge-base --is-ancestor "$2" "$3" || { echo "no force pushes"; exit 1; }\n')
    hook.chmod(0o755)
    before = mailbox.commits()
    assert owner.json("team", "sync")["mailboxes"][0]["lessons"] == CLUTTER
    assert (len(mailbox.paths()), mailbox.commits()) == (1, before + 1)

    owner.folklore("forget", owner.json("list")["lessons"][0]["id"], "--everywhere")
    assert "allow force pushes" in owner.folklore("team", "sync", code=1)
    hook.unlink()
    owner.folklore("team", "sync")
    assert member("west").mailbox()["lessons"] == CLUTTER - 1


def test_a_record_that_came_without_its_text_gets_it_from_a_member_who_has_it(owner, member, mailbox):
    north = member("north")
    [whole] = small_files(north, 1)
    bank, record, _, end = bundles.entries(whole)
    mailbox.push_each([bundles.encode([bank, record, b"", end])])
    north.use_password(WRITER)
    north.folklore("team", "sync")
    owner.folklore("team", "sync")
    assert owner.titles() == {"Loom 0"}


def test_a_mailbox_past_its_size_limit_is_refused_until_it_shrinks(owner, mailbox):
    owner.stop()
    intact = mailbox.git("rev-parse", mailbox.ref).decode().strip()
    blob = mailbox.git("hash-object", "-w", "--stdin", stdin=bytes(1024 * 1024)).decode().strip()
    head = f"commit {mailbox.ref}\ncommitter t <t@example.com> 0 +0000\ndata 0\nfrom {intact}\n"
    mailbox.git("fast-import", stdin=(head + "".join(f"M 100644 {blob} records/{n}\n" for n in range(513))).encode())
    assert "exceeds 200,000 files or 512 MiB" in owner.folklore("team", "sync", code=1)
    mailbox.git("update-ref", mailbox.ref, intact)
    owner.folklore("team", "sync")
