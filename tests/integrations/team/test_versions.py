"""Members whose versions disagree stop undoing each other's pushes. The test plays the other version on the host."""

import json

import pytest

from . import bundles
from .conftest import REPOSITORY

SECRET = b"marzipan"
ROUNDS = 5


@pytest.fixture
def mailbox(server, owner):
    return bundles.Mailbox(server, REPOSITORY, owner.mailbox()["refs"][0])


@pytest.fixture
def check_in(owner, member, mailbox):
    """Replaces the check-in of the stopped member bob."""
    member("bob").stop()
    owner.folklore("team", "sync")
    [[node]] = (it["nodes"] for it in owner.mailbox()["members"] if it["name"] == "bob")

    def replace(**fields):
        time = json.loads(mailbox.git("show", f"{mailbox.ref}:members/{node}"))["time"]
        mailbox.commit([{f"members/{node}": json.dumps({"time": time, "addresses": [], **fields}).encode()}])
        owner.folklore("team", "sync")

    return replace


def files_with_secret(mailbox):
    files = {path: mailbox.git("show", f"{mailbox.ref}:{path}") for path in mailbox.paths()}
    return {path: data for path, data in files.items() if any(SECRET in it for it in bundles.entries(data))}


def share_secret(owner):
    lesson = owner.teach("The side door", content=f"It opens to the word {SECRET.decode()}.")
    owner.folklore("team", "sync")
    return lesson


def repairs(owner, is_repaired, undo):
    """How often the owner repairs the mailbox, if each repair is undone."""
    count = 0
    for _ in range(ROUNDS):
        owner.folklore("team", "sync")
        if is_repaired():
            count += 1
            undo()
    return count


def version_check(owner):
    checks = json.loads(owner.run(owner.program, "--json", "doctor").stdout)["checks"]
    return next((it for it in checks if it["name"] == "versions"), None)


def own_version(owner):
    return owner.folklore("--version").split()[1]


def test_an_erased_text_that_keeps_returning_waits_for_the_upgrade(owner, mailbox, check_in):
    check_in()
    lesson = share_secret(owner)
    files = files_with_secret(mailbox)
    owner.folklore("forget", lesson, "--everywhere")
    assert repairs(owner, lambda: not files_with_secret(mailbox), lambda: mailbox.commit([files])) == 2
    assert "Ask bob to upgrade" in owner.folklore("team", "sync")
    status = owner.folklore("team", "status")
    assert "bob must upgrade from an unknown version" in status
    assert lesson in status
    assert not version_check(owner)["ok"]

    check_in(version=own_version(owner))
    assert not files_with_secret(mailbox)
    assert "upgrade" not in owner.folklore("team", "status")
    assert version_check(owner) is None


@pytest.mark.parametrize(("keeps_record", "limit"), [(True, 2), (False, 3)])
def test_what_a_later_version_keeps_dropping_is_not_pushed_for_ever(
    owner, member, mailbox, check_in, keeps_record, limit
):
    check_in(version="99.0.0")
    share_secret(owner)

    def drop():
        for path, data in files_with_secret(mailbox).items():
            bank, *rest = bundles.entries(data)[:-1]
            kept = [bank]
            for record, lesson in zip(rest[::2], rest[1::2], strict=True):
                if SECRET not in lesson:
                    kept += [record, lesson]
                elif keeps_record:
                    kept += [record, b""]
            mailbox.commit([{path: bundles.encode([*kept, b""])}])

    assert repairs(owner, lambda: files_with_secret(mailbox), drop) == limit
    assert [it["name"] for it in owner.mailbox()["upgrades"]] == ["owner"]
    owner.teach("Still delivered")
    owner.folklore("team", "sync")
    assert "Still delivered" in member("late").titles()


def test_a_member_is_named_once_its_version_is_unsupported(owner, check_in):
    check_in(version="0.1.8")
    assert owner.mailbox()["upgrades"] == []
    check_in(version="0.1.7")
    assert "bob must upgrade from 0.1.7, which is no longer supported" in owner.folklore("team", "status")
    assert version_check(owner)["ok"]
