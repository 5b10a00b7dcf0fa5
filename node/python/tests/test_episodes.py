"""A recorded run's own model writes the lesson."""

import pytest

from daemons import Daemon
from folklore_memory import Memory, NotFoundError

ERROR = "The tariff table is older than its source."


def test_an_answered_request_briefs_the_next_run_of_the_project(daemon: Daemon) -> None:
    memory = Memory(home=daemon.home, project="git@example.com:acme/shop.git")
    with memory.run("Publish the shop") as run:
        run.step("shopctl publish", ERROR, returncode=1)
        assert run.lesson_request() is None
        run.step("shopctl publish --refresh", "published")
        request = run.lesson_request()
        assert request
        assert f"episode={request.episode}" in request.text
        assert ERROR in request.text
        memory.answer(request.episode, "Publish with `--refresh`: the tariff table is generated.")
        assert run.lesson_request() is None

    clone = Memory(home=daemon.home, project="https://example.com/acme/shop")
    assert "--refresh" in str(clone.context("Rename a button"))
    other = Memory(home=daemon.home, project="example.com/acme/blog")
    assert not other.context("Rename a button")
    assert "--refresh" in str(other.context(ERROR, error=True))
    with pytest.raises(NotFoundError, match="no episode"):
        memory.answer("0123456789ab", "Anything")
