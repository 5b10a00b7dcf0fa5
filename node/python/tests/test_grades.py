"""Scores, and late and changed grades, from Python."""

import pytest

from daemons import TIMEOUT, Daemon
from folklore_memory import Memory, NotFoundError, report_outcome


def test_an_ended_run_takes_scores_and_new_outcomes_by_each_route(daemon: Daemon, memory: Memory, url: str) -> None:
    def listed() -> str:
        return str(daemon.cli("runs", "--all")["runs"][0]["outcome"])

    with memory.run("Quote the freight rate.", name="quote") as run:
        run.step("respond: 2")
    assert run.end(True).outcome == listed() == "success"
    # Without its pass mark, 1 would stand for True.
    assert run.end(1, pass_mark=3).outcome == listed() == "failure"
    assert memory.grade("quote", 0.7, None, pass_mark=0.7).outcome == listed() == "success"
    assert memory.grade("quote", None).outcome == "success"
    assert report_outcome("quote", 0.2, pass_mark=0.5, gateway=url, timeout=TIMEOUT)
    assert listed() == "failure"
    with pytest.raises(ValueError, match="pass_mark"):
        memory.grade("quote", 0.7)
    with pytest.raises(NotFoundError, match="no run is named 'other'"):
        memory.grade("other", True)
