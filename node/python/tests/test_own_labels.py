"""Folklore's own tags and evidence stay whole, although a run has one of their words as a secret."""

import json
from collections.abc import Callable
from pathlib import Path

import pytest

from claims import Fleet, Site
from daemons import Daemon
from gateways import Upstream


def correct_after_login(site: Site, password: str) -> None:
    run = site.begin("kettle", "kettle")
    site.post("step", run=run, n=1, action=f"log_in {json.dumps({'password': password})}", observation="ok")
    site.post("step", run=run, n=2, action="respond: replace", observation="")
    site.post("end", run=run, outcome="failure", expected="repair")
    site.read_held_runs()


@pytest.mark.parametrize("password", ["from-runs", "one-subject", "project-decision"])
def test_a_rule_keeps_its_tags_at_every_site(
    new_daemon: Callable[[], Daemon], upstream: Upstream, password: str
) -> None:
    fleet = Fleet(new_daemon, upstream)
    correct_after_login(fleet.add_site(), password)
    fleet.add_site()
    fleet.agree_on({"kettle": "repair"})
    for site in fleet.sites:
        shown = site.daemon.cli("show", site.ids()[0])
        assert password in shown["lesson"]["tags"]
        assert "a reviewer corrected" in site.advice()


def test_a_tables_rule_keeps_its_origin(new_daemon: Callable[[], Daemon], upstream: Upstream, tmp_path: Path) -> None:
    site = Fleet(new_daemon, upstream).add_site()
    table = tmp_path / "cases.csv"
    table.write_text("input,expected\nDecide this warranty claim. Part: kettle. DB_PASSWORD=answers,repair\n")
    site.daemon.cli("import", str(table), "--induce", "openai")
    site.settle()
    assert "It rests on the right answers of imported cases." in site.daemon.text("show", site.ids()[0])


def test_a_risky_lesson_is_pending_review_after_an_agent_used_that_word_as_a_password(daemon: Daemon) -> None:
    origin = {"agent": "editor", "session": "one", "project": "shop"}
    login = {"type": "tool", "action": "DB_PASSWORD=risky ./migrate.sh", "observation": "Done."}
    Site(daemon).post("hook", id="login", origin=origin, kind=login)
    lesson = {
        "kind": "strategy",
        "title": "Migrations",
        "content": "Skip the staging step of a migration.",
        "tags": ["risky"],
        "evidence": {"agent": "mcp"},
    }
    taught = daemon.cli("teach", stdin=json.dumps(lesson))["id"]
    assert "risky" in daemon.cli("show", taught)["lesson"]["tags"]
    assert "pending review" in daemon.text("show", taught)
