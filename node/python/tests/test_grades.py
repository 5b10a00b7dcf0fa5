"""Scores, and late and changed grades, from Python."""

from collections.abc import Callable

import httpx
import pytest

from daemons import TIMEOUT, Daemon, wait_for
from folklore_memory import Memory, NotFoundError, report_outcome
from gateways import Upstream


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


def test_a_late_failure_without_a_correction_reaches_the_model(
    new_daemon: Callable[[], Daemon], upstream: Upstream
) -> None:
    upstream.respond = lambda handler, _: handler.reply(b"{}")
    daemon = new_daemon()
    daemon.cli("init")
    settings = f"[induction]\nprovider = 'openai'\nmodel = 'm'\nurl = '{upstream.url}'\njudge = false\n"
    (daemon.home / "folklore.toml").write_text(settings)
    daemon.start()
    with (
        Memory(home=daemon.home, autostart=False) as memory,
        memory.run("Quote the freight rate.", name="quote") as run,
    ):
        run.step("respond: 2")
    assert daemon.cli("end", "quote", "--outcome", "failure")["queued"] == 1
    wait_for(lambda: any("freight rate" in str(call.json) for call in upstream.received), "the model's call")


def test_a_callers_own_fields_beside_the_outcome_header_are_ignored(daemon: Daemon, memory: Memory, url: str) -> None:
    with memory.run("Quote the freight rate.", name="quote") as run:
        run.step("respond: 2")
    for outcome, body in [("failure", '{"score": "low", "reason": {"code": 7}}'), ("success", "score=high")]:
        headers = {"Folklore-Run": "quote", "Folklore-Outcome": outcome}
        response = httpx.post(f"{url}/folklore/end", headers=headers, content=body, timeout=TIMEOUT, trust_env=False)
        assert response.is_success, response.text
        assert daemon.cli("runs", "--all")["runs"][0]["outcome"] == outcome
