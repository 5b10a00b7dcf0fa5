"""The same jobs on every route. They may differ only as docs/reference/grades.md says. Names are invented."""

import json
import re
import subprocess
from collections.abc import Callable
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

import pytest

from daemons import ROOT, Daemon, wait_for
from folklore_memory import Run
from gateways import Handler, Received, Upstream, chat
from routes import BANK, PROJECT, ROUTES, Call, Job, Site

CUSTOMER = "Sample Fertility Clinic"
RULE = "A damaged parcel is booked to the reserve account."
DECISION = "Send a courier for anything that is stuck in customs."
LESSONS = {"rule": RULE, "decision": DECISION, "fix": "`request_review"}

BLOCKED = f"Error: the card is blocked after a dispute with {CUSTOMER}: request a review first"
RECOVERY = [
    Call("refund", {"invoice_id": "310"}, BLOCKED),
    Call("request_review", {}, "passed"),
    Call("refund", {"invoice_id": "310"}, "refunded"),
]
RECOVERED = Job("recovered", "Please refund my last visit.", RECOVERY, "It is refunded.", "success")
WRONG_CALL = Call("refund", {"account": "returns"}, "refunded")
CORRECTED = Job("corrected", "Refund order 12, a damaged parcel.", [WRONG_CALL], "Booked to returns.", "failure", RULE)
TICKET = Call("get_ticket", {"id": 88}, "The replacement is stuck in customs.")
ADVISED = Job("advised", "Order 31 came as a damaged parcel.", [TICKET, *RECOVERY], "Booked to reserve.", "success")


@dataclass(frozen=True)
class Observed:
    """What came of the three jobs. Lessons are named by their keys in `LESSONS`."""

    learned: set[str]
    names_customer: bool
    given: set[str]
    counted: set[str]
    explained: set[str]
    paid: dict[str, int]
    """The calls to the lesson writer, by job."""
    writer_saw_answer: bool


USUAL = Observed(
    learned={"rule", "fix"},
    names_customer=False,
    given=set(LESSONS),
    counted=set(LESSONS),
    explained=set(LESSONS),
    paid={"recovered": 1, "corrected": 1},
    writer_saw_answer=True,
)


def documented(route: str) -> Observed:
    page = (ROOT / "docs/reference/grades.md").read_text(encoding="utf-8")
    [row] = re.findall(rf"^\| \[{route}\]\S+ \| (.+) \|$", page, re.MULTILINE)
    lessons, customers, calls, _project = row.split(" | ")
    given = set() if lessons == "none" else USUAL.given
    paid = USUAL.paid | {"recovered": int(calls[0])}
    return replace(USUAL, given=given, counted=given, explained=given, names_customer=customers == "kept", paid=paid)


def write_lessons(handler: Handler, request: Received) -> None:
    """A model that copies the correction, and finds nothing else to learn."""
    if request.method == "GET":
        return handler.reply(json.dumps({"id": "writer", "data": [{"id": "writer"}]}).encode())
    rule = {"quote": RULE, "action": "add", "kind": "convention", "text": RULE, "when": ["damaged parcel"]}
    is_corrected = CORRECTED.task in request.body.decode() and RULE in request.body.decode()
    answer = {"operations": [rule] if is_corrected else [], "lessons": []}
    return handler.reply(json.dumps(chat("id", None, json.dumps(answer))[0]).encode())


@pytest.fixture
def site(new_daemon: Callable[[], Daemon], upstream: Upstream, tmp_path: Path) -> Site:
    upstream.respond = write_lessons
    daemon = new_daemon()
    daemon.speedup = 10
    # A trial would withhold lessons at random.
    daemon.cli("fleet", "init", "--upstream", upstream.url, "--model", "writer", "--trials", "off")
    daemon.stop()
    return Site(daemon.start(), new_checkout(tmp_path), upstream.url)


def new_checkout(folder: Path) -> Path:
    checkout = folder / "desk"
    subprocess.run(["git", "init", "-q", checkout], check=True)
    subprocess.run(["git", "-C", checkout, "remote", "add", "origin", f"https://{PROJECT}.git"], check=True)
    return checkout


def lessons_in(text: str) -> set[str]:
    return {name for name, words in LESSONS.items() if words in text}


def observe(route: str, site: Site, writer: Upstream) -> Observed:
    daemon = site.daemon

    def play(job: Job) -> str:
        given = ROUTES[route](site, job)
        wait_for(lambda: prompts(job), "the writer's first call")
        wait_for(lambda: daemon.cli("jobs")["waiting"] == 0, "the writer's jobs")
        assert not daemon.cli("jobs")["jobs"]
        return given

    def prompts(job: Job) -> list[str]:
        """Those that have the job as a new run."""
        bodies = [request.body.decode() for request in writer.received]
        return [body for body in bodies if job.task in body.rpartition("EXISTING LESSONS")[2]]

    play(RECOVERED)
    play(CORRECTED)
    shared = site.command("export", "--bank", BANK)
    paid = {job.name: len(prompts(job)) for job in (RECOVERED, CORRECTED)}
    is_read_together = RECOVERED.task in prompts(CORRECTED)[0].partition("EXISTING LESSONS")[0]
    assert is_read_together == (route != "hooks")
    with site.memory() as memory:
        # No briefing has a decision, so only the phrase in a successful result can bring it.
        memory.note(DECISION, when=["stuck in customs"], decision=True)
    given = play(ADVISED)
    daemon.cli("sync")
    listed = set()
    if run := site.latest_run():
        why = daemon.cli("why", run)
        listed = {item["lesson"]["id"] for item in (why["conversation"] or why["run"])["given"]}
    counted, explained = set(), set()
    for lesson in set(re.findall(r"bafk[a-z0-9]{50,}", json.dumps(daemon.cli("list")))):
        shown = daemon.cli("show", lesson)
        names = lessons_in(shown["lesson"]["content"])
        if lesson in listed:
            explained |= names
        if sum(results["with"]["passed"] for results in shown["trail"]["sites"]) == 1:
            counted |= names
    return Observed(
        learned=lessons_in(shared),
        names_customer=any(word in shared for word in ("Fertility", CUSTOMER)),
        given=lessons_in(given),
        counted=counted,
        explained=explained,
        paid=paid,
        writer_saw_answer=CORRECTED.answer in prompts(CORRECTED)[-1],
    )


@pytest.mark.parametrize("route", ROUTES)
def test_routes_differ_only_as_the_manual_says(route: str, site: Site, upstream: Upstream) -> None:
    assert observe(route, site, upstream) == documented(route)


@pytest.mark.parametrize("route", ROUTES)
def test_every_route_makes_and_gives_the_same_examples(
    route: str, new_daemon: Callable[[], Daemon], tmp_path: Path
) -> None:
    daemon = new_daemon()
    daemon.speedup = 10
    daemon.cli("fleet", "init", "--customer-data", "no", "--examples", "on")
    daemon.stop()
    site = Site(daemon.start(), new_checkout(tmp_path), "")
    ROUTES[route](site, RECOVERED)
    ROUTES[route](site, Job("kiln", "My kiln does not heat up.", [], "billing", "failure", expected="repairs"))
    wait_for(lambda: daemon.cli("list", "--examples")["total"] >= 4, "the examples")
    answers = [example["title"].split(" → ")[1] for example in daemon.cli("list", "--examples")["lessons"]]
    assert sorted(answers) == [RECOVERED.answer, RECOVERY[2].action, "repairs", RECOVERY[1].action]
    if documented(route).given:
        given = ROUTES[route](site, Job("again", "Can you refund my visit?", RECOVERY[1:], "Done.", "success"))
        shown = re.findall(r"\| (?:Tool call|Answer): (\w+)", given)
        assert shown == ["request_review", "refund", "It"]


def test_a_route_that_asks_only_after_failures_is_noticed(
    site: Site, upstream: Upstream, monkeypatch: pytest.MonkeyPatch
) -> None:
    step = Run.step

    def faulty_step(run: Run, action: str, observation: str) -> Any:
        return step(run, action, observation, recall=observation.startswith("Error"))

    monkeypatch.setattr(Run, "step", faulty_step)
    assert documented("Python").given - observe("Python", site, upstream).given == {"decision"}
