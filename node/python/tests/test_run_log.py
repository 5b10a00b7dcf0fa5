"""A run's steps are stored once. The writer's cases and jobs refer to them, and still work when the run goes first."""

import json
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from boatyard import Call, Yard, counting, yard_at
from claims import Fleet, Site
from daemons import Daemon, wait_for
from gateways import Upstream

RESULT = "The quayside ledger lists seven repairs."


@pytest.fixture
def fleet(new_daemon: Callable[[], Daemon], upstream: Upstream) -> Iterator[Fleet]:
    fleet = Fleet(new_daemon, upstream)
    fleet.write = lambda _: []
    yield fleet
    fleet.may_answer.set()


@pytest.fixture
def site(fleet: Fleet) -> Site:
    return fleet.add_site()


@pytest.fixture
def yard(site: Site) -> Iterator[Yard]:
    with yard_at(site) as yard:
        yield yard


def files_with(site: Site, text: str) -> list[Path]:
    """A file is listed once for each copy that it has. The database compresses runs, so it is left out."""
    found = []
    for folder in "hooks/runs", "episodes":
        for path in (site.daemon.home / folder).rglob("*"):
            if path.is_file():
                found += [path] * path.read_text().count(text)
    return found


def keep_writer_busy(fleet: Fleet, site: Site) -> None:
    """Later jobs of the project wait, because the writer takes one at a time."""
    fleet.may_answer.clear()
    site.decide("hull", "repair", project="project:gateway")
    site.post("jobs/retry", id="attempts")
    wait_for(lambda: site.prompts, "the first call")


def set_hooks(site: Site, line: str) -> None:
    site.daemon.restart_with_edit("[hooks]\n", f"[hooks]\n{line}\n")


def test_a_conversation_that_waits_for_the_writer_has_its_steps_in_one_file(
    fleet: Fleet, site: Site, yard: Yard
) -> None:
    keep_writer_busy(fleet, site)
    yard.work("Count the repairs of keels.", counting("keels", RESULT))
    site.post("jobs/retry", id="attempts")
    assert site.jobs()["waiting"] == 2

    [file] = files_with(site, RESULT)
    assert file.parent.name == "runs"
    fleet.may_answer.set()
    site.settle()
    assert RESULT in site.prompts[-1]


def test_a_corrected_recorded_run_has_its_steps_only_in_the_bank(fleet: Fleet, site: Site) -> None:
    keep_writer_busy(fleet, site)
    run = site.begin("mast", "mast", project="project:gateway")
    site.post("step", run=run, n=1, action="look_up mast", observation=RESULT)
    site.post("end", run=run, outcome="failure", correction="A bent mast is straightened.")
    site.post("jobs/retry", id="attempts")

    assert files_with(site, RESULT) == []
    site.restart()
    fleet.may_answer.set()
    site.settle()
    assert any(RESULT in prompt and "A bent mast is straightened." in prompt for prompt in site.prompts)


def test_a_job_reads_a_conversation_as_it_was_when_it_was_queued(fleet: Fleet, site: Site) -> None:
    origin = {"agent": "editor", "session": "one", "project": "gateway", "bank": "fleet"}

    def send(event: str, **kind: str) -> None:
        site.post("hook", id=event, origin=origin, kind=kind)

    keep_writer_busy(fleet, site)
    send("task", type="prompt", text="Build the report. Always use the nightly figures for it.")
    send("first", type="tool", action="make report", observation="error: no rule to make target report")
    send("second", type="tool", action="make nightly", observation="Done.")
    send("reply", type="prompt", text=f"No, that is wrong. {RESULT}")
    send("end", type="session-end")
    send("later", type="tool", action="make clean", observation="Removed the mooring plan.")

    assert len(files_with(site, RESULT)) == 1
    fleet.may_answer.set()
    site.settle()
    assert RESULT in site.prompts[-1]
    assert "mooring plan" not in site.prompts[-1]


def test_a_job_outlasts_its_conversation(fleet: Fleet, site: Site) -> None:
    keep_writer_busy(fleet, site)
    with yard_at(site) as yard:
        yard.work("Count the repairs of keels.", counting("keels", RESULT))
    site.daemon.kill()
    site.daemon.start()
    set_hooks(site, "keep_seconds = 1\nidle_seconds = 1")
    wait_for(lambda: [it.parent.name for it in files_with(site, RESULT)] == ["digests"], "the conversation's expiry")

    fleet.may_answer.set()
    site.settle()
    assert any(RESULT in prompt for prompt in site.prompts)
    assert files_with(site, RESULT) == []


def test_a_job_outlasts_a_run_that_retention_erases(fleet: Fleet, site: Site) -> None:
    keep_writer_busy(fleet, site)
    run = site.begin("mast", "mast", project="project:gateway")
    site.post("step", run=run, n=1, action="look_up mast", observation=RESULT)
    site.post("end", run=run, outcome="failure", correction="A bent mast is straightened.")
    site.post("jobs/retry", id="attempts")
    assert site.post("runs/retention", set={"max_bytes": 1})["expired"] == 2

    fleet.may_answer.set()
    site.settle()
    assert any(RESULT in prompt for prompt in site.prompts)
    assert site.jobs()["failed"] == 0
    assert files_with(site, RESULT) == []


def test_words_of_a_tools_definition_erase_the_case_and_leave_the_conversation(site: Site, yard: Yard) -> None:
    yard.work("Launch the ketch.", [[Call("list_tables", {}, RESULT)], [Call("run_query", {"sql": "select 1"}, "1")]])
    words = "The yard's own run_query."
    assert files_with(site, words)

    site.daemon.cli("runs", "drop", "--words", words, "--yes")
    assert files_with(site, words) == []
    assert len(site.daemon.cli("runs", "--all")["runs"]) == len(files_with(site, RESULT)) == 1


def test_an_erased_run_leaves_no_induction_waiting_for_it(new_daemon: Callable[[], Daemon], upstream: Upstream) -> None:
    """The model never answers, so each job waits."""
    upstream.respond = lambda handler, _: handler.reply(json.dumps({"error": "overloaded"}).encode(), status=503)
    daemon = new_daemon()
    daemon.cli("init")
    settings = f'[induction]\nprovider = "openai"\nmodel = "m"\nurl = "{upstream.url}"\n'
    (daemon.home / "folklore.toml").write_text(settings)
    site = Site(daemon.start("--no-listen"))
    for part in "hull", "mast":
        site.decide(part)
    assert site.jobs()["waiting"] == 2

    daemon.cli("runs", "drop", "mast")
    assert site.jobs()["waiting"] == 1
