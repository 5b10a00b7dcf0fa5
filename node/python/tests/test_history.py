"""Corrections, rivals and repetitions."""

import re

import pytest

from daemons import Daemon, wait_for
from folklore_memory import AsyncMemory, BadRequestError, Memory, Superseded

SHOP = "example.com/acme/shop"
TASK = "The charge fails with gateway timeout"
WAIT = "After a gateway timeout, wait a minute and charge again."
LOOK_UP = "After a gateway timeout, look the charge up and never send it twice."


def test_rivals_come_together_until_one_lesson_supersedes_them(daemon: Daemon, peer: Daemon) -> None:
    ours, theirs = (Memory(home=node.home, bank="team", project=SHOP) for node in (daemon, peer))
    old = ours.note("After a gateway timeout, charge again at once.", when="gateway timeout").id
    wait_for(lambda: theirs.context(TASK).lessons == [old], "the lesson to reach the peer")
    first = theirs.note(WAIT, supersedes=old)
    assert first.superseded == [Superseded(old, "withdrawn")]
    wait_for(lambda: ours.context(TASK).lessons == [first.id], "the correction to reach the owner")

    second = ours.note(LOOK_UP, supersedes=old)
    assert [(rival.id, rival.content) for rival in second.rivals] == [(first.id, WAIT)]
    [rival] = next(hit.rivals for hit in ours.recall(LOOK_UP, k=2) if hit.lesson.id == second.id)
    assert (rival.id, rival.content) == (first.id, WAIT)
    assert re.fullmatch(r".+, \d{4}-\d\d-\d\d", rival.by)
    [(_, block)] = ours.retrieve(LOOK_UP, k=2, min_score=0)
    assert set(block.lessons) == {first.id, second.id}
    assert block.text.count("CONFLICT") == 2

    settled = ours.note(LOOK_UP, supersedes=(first.id, second.id))
    assert settled.superseded == [Superseded(first.id, "withdrawn"), Superseded(second.id, "withdrawn")]
    assert settled.rivals == []
    wait_for(lambda: theirs.context(TASK).lessons == [settled.id], "the settlement to reach the peer")
    assert [hit.rivals for hit in theirs.recall(LOOK_UP, k=2)] == [[]]


async def test_same_as_confirms_a_lesson_unless_an_agent_was_just_given_it(daemon: Daemon) -> None:
    memory = AsyncMemory(home=daemon.home, project=SHOP)
    known = (await memory.note("Seed the tariff database with `make seed`.")).id
    text = "The tariff database is empty until you run `make seed`."
    reworded = await memory.note(text)
    assert [lesson.id for lesson in reworded.closest] == [known]

    same = await memory.note(text, same_as=known)
    assert (same.id, same.confirmed, same.echo) == (known, True, False)
    assert same.superseded == [Superseded(reworded.id, "withdrawn")]
    assert (await memory.context("Rename a button")).lessons == [known]
    echo = await memory.note(text, same_as=known)
    assert (echo.id, echo.confirmed, echo.echo) == (known, False, True)
    assert await memory.teach("Seed first", text, same_as=known) == known
    with pytest.raises(BadRequestError, match="same_as"):
        await memory.note(text, same_as=known, supersedes=[known])


def test_a_correction_names_the_lessons_that_it_folds(daemon: Daemon) -> None:
    memory = Memory(home=daemon.home, project=SHOP)
    old = memory.note("Run `make proto` before the tests.", when="shop_pb2").id
    lookalike = memory.note("Every new worktree needs one `make proto`.", when="shop_pb2").id
    correction = memory.note("The Makefile is gone. Use `buf generate`.", supersedes=old)
    assert [lesson.id for lesson in correction.folded] == [lookalike]


def test_teach_logs_a_lesson_that_is_not_replaced(memory: Memory, caplog: pytest.LogCaptureFixture) -> None:
    old = memory.teach("Update the branch", "Rebase it, and open a new pull request.", supersedes=[])
    memory.teach("Update the branch", "Run `git push --force` to replace the remote branch.", supersedes=[old])
    assert f"Lesson {old} is not replaced" in caplog.text
