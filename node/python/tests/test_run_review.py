"""What a run has taught, and corrections that are changed or removed. Names are invented."""

import json
import re
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import Any

import httpx
import pytest

from claims import SYSTEM, Fleet, Site, lessons_in, rule
from daemons import TIMEOUT, Daemon, wait_for
from gateways import Json, Upstream, chat, gateway, serving

TYPO = "A kettle is always refunded."
MEANT = "A kettle is always repaired."


@pytest.fixture
def fleet(new_daemon: Callable[[], Daemon], upstream: Upstream) -> Fleet:
    fleet = Fleet(new_daemon, upstream)
    fleet.write = copy_correction
    return fleet


def copy_correction(prompt: str) -> list[Json]:
    new = prompt.split("\nCONVERSATION\n")[1]
    return [rule(text, text) for text in re.findall(r"A kettle is always \w+\.", new)[-1:]]


@dataclass
class Played:
    """A run with the name `kettle` that has not ended."""

    site: Site
    id: str

    def grade(self, **grade: Any) -> Any:
        return self.site.post("end", run="kettle", outcome="failure", **grade)

    def shown(self) -> Any:
        return self.site.post("runs/show", id=self.id)

    def next_prompt(self) -> str:
        """The writer's prompt about a later run, which has this one beside it."""
        self.site.learn("toaster", "courier")
        assert "Part: kettle" in self.site.prompts[-1]
        return self.site.prompts[-1]


@pytest.fixture(params=["recorded", "gateway"])
def run(request: pytest.FixtureRequest, fleet: Fleet) -> Iterator[Played]:
    site = fleet.add_site()
    if request.param == "recorded":
        site.post("step", run=site.begin("kettle", "kettle"), n=1, action="respond: replace", observation="")
        yield Played(site, site.post("runs")["runs"][0]["id"])
        return
    with serving() as model, gateway(site.daemon, model.url) as url:
        model.respond = lambda handler, _: handler.reply(json.dumps(chat("id", None, "replace")[0]).encode())
        task = "Decide this warranty claim. Part: kettle."
        body = {"model": "m", "messages": [{"role": "system", "content": SYSTEM}, {"role": "user", "content": task}]}
        headers = {"Folklore-Run": "kettle", "Folklore-Project": "desk"}
        httpx.post(f"{url}/v1/chat/completions", json=body, headers=headers, timeout=TIMEOUT).raise_for_status()
        yield Played(site, wait_for(lambda: site.post("runs")["runs"], "the run")[0]["id"])


def test_a_changed_correction_withdraws_its_lesson_and_is_the_only_one_read(run: Played) -> None:
    site = run.site
    run.grade(correction=TYPO)
    site.read_held_runs()
    assert TYPO in site.advice()
    calls = len(site.prompts)

    site.daemon.cli("end", "kettle", "--outcome", "failure", "--replace-corrections", "--correction", MEANT)
    assert TYPO not in site.advice()
    site.read_held_runs()
    assert MEANT in site.advice()
    assert run.shown()["grade"]["corrections"] == [MEANT]

    assert run.grade(correction=MEANT, replace_corrections=True)["queued"] == 0
    assert MEANT in site.advice()
    assert MEANT in run.next_prompt()
    assert TYPO not in "".join(site.prompts[calls:])


@pytest.mark.parametrize("field", ["correction", "expected"])
def test_a_removed_correction_leaves_no_copy_and_its_answer_is_discarded(run: Played, fleet: Fleet, field: str) -> None:
    site = run.site
    fleet.may_answer.clear()
    run.grade(**{field: TYPO})
    site.post("jobs/retry", id="attempts")
    wait_for(lambda: site.prompts, "the call about the correction")
    [job] = site.jobs()["jobs"]
    assert job["subject"]["description"] == "a corrected run"
    assert "kettle" in site.post("runs/show", id=job["subject"]["run"])["run"]["task"]
    assert "a corrected run" in site.daemon.text("jobs")

    assert not run.grade(replace_corrections=True)["known"]
    fleet.may_answer.set()
    site.read_held_runs()
    shown = run.shown()
    assert (shown["run"]["outcome"], shown["grade"]["corrections"], shown["grade"]["expected"]) == ("failure", [], None)
    assert site.ids() == []
    files = [path for path in (site.daemon.home / "episodes").rglob("*.json") if TYPO in path.read_text()]
    assert files == []
    run.next_prompt()
    assert TYPO not in "".join(site.prompts[1:])


def test_a_waiting_correction_is_removed_across_a_crash_and_can_be_given_again(
    fleet: Fleet, upstream: Upstream
) -> None:
    site = fleet.add_site()
    upstream.respond = lambda handler, _: handler.reply(b"{}", 503)
    site.decide("kettle", "refund")
    site.post("end", run="kettle", correction=TYPO)
    assert site.jobs()["waiting"] == 1
    site.post("end", run="kettle", replace_corrections=True)
    site.restart()
    assert all(job["subject"]["description"] != "a corrected run" for job in site.jobs()["jobs"])
    assert site.post("end", run="kettle", correction=TYPO)["queued"] == 1
    [run] = site.post("runs", all=True)["runs"]
    assert site.post("runs/show", id=run["id"])["grade"]["corrections"] == [TYPO]


def test_a_rule_with_other_support_stays_and_is_named(fleet: Fleet) -> None:
    site = fleet.add_site()
    fleet.write = lambda _: [rule("Send a toaster by courier.")]
    site.learn("toaster", "courier")
    fleet.write = lambda prompt: [rule(TYPO, TYPO, action="replace", id=next(iter(lessons_in(prompt))))]
    site.decide("kettle")
    site.post("end", run="kettle", outcome="failure", correction=TYPO)
    site.read_held_runs()
    [lesson] = site.ids()
    fleet.write = lambda _: []
    printed = site.daemon.text("end", "kettle", "--outcome", "failure", "--replace-corrections")
    assert re.search(f"warning: .* stay in use.*{lesson[:8]}", printed), printed
    assert site.ids() == [lesson]


@pytest.mark.parametrize("waits", [False, True])
def test_a_run_that_was_only_read_alongside_has_taught_nothing(fleet: Fleet, waits: bool) -> None:
    site = fleet.add_site()
    fleet.write = lambda _: []
    site.learn("toaster")
    fleet.write = lambda _: [rule("Repair the kettle of Oriel Vantongeren." if waits else "Repair a kettle.")]
    site.learn("kettle", "repair", note=json.dumps({"customer_name": "Oriel Vantongeren"}))
    assert "Part: toaster" in site.prompts[-1]
    why = {name: site.daemon.cli("why", name)["run"] for name in ["kettle", "toaster"]}
    assert [run["waiting_lessons"] for run in why.values()] == [int(waits), 0]
    if waits:
        [waiting] = site.daemon.cli("review")["lessons"]
        site.daemon.cli("approve", waiting["id"])
    [lesson] = site.ids()

    for name, taught, read_for in [("kettle", [lesson], []), ("toaster", [], [lesson])]:
        run = site.daemon.cli("why", name)["run"]
        assert [it["lesson"]["id"] for it in run["learned"]] == taught
        shown = site.post("runs/show", id=run["summary"]["id"])
        assert (shown["lessons"], shown["read_for"]) == (taught, read_for)
    assert [run["name"] for run in site.daemon.cli("show", lesson)["trail"]["origin"]["runs"]] == ["kettle"]
    assert site.post("runs/drop", run="toaster")["lessons"] == [lesson]


def test_a_control_run_is_marked_in_every_list(new_daemon: Callable[[], Daemon]) -> None:
    daemon = new_daemon()
    daemon.cli("init")
    (daemon.home / "folklore.toml").write_text("[hooks]\ncontrol_share = 1.0\n")
    site = Site(daemon.start())
    origin = {"agent": "fleet", "session": "first", "project": "desk"}
    site.post("hook", id="task", origin=origin, kind={"type": "prompt", "text": "Decide this claim."})
    digest = site.post("end", run="first", outcome="failure")["digest"]
    site.decide("kettle")
    assert "failure, control group" in daemon.text("runs", "--all")
    assert site.post("runs/show", id=digest)["run"]["control"]
    for control in [True, False]:
        [run] = site.post("runs/recent", finished=True, control=control)["runs"]
        assert (run.get("control", False), run["name"] == "kettle") == (control, not control)
