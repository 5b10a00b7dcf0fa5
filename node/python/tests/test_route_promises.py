"""What Folklore promises about an open run, on every route. Each promise is one test. Names are invented."""

import json
import re
from dataclasses import replace

import pytest

import test_routes
from daemons import Daemon, wait_for
from gateways import Json, Upstream
from routes import LIVE_ROUTES, PROJECT, ROUTES, Call, Interruption, Job, Site
from routines import Scripting, at_host, fields_of
from script_route import ScriptRoute

pytestmark = pytest.mark.parametrize("route", LIVE_ROUTES)
site = test_routes.site

AGENT = Scripting("You work in the back office of a boatyard.", ("navigate", "fill", "click", "refund"))
LOGIN_PAGE = "RootWebArea 'Login'\n  [11] textbox 'Boat'\n  [12] textbox 'Password'\n  [13] button 'Enter'"
OPEN_LOGIN = Call("navigate", {"url": "https://marina.example/login"}, LOGIN_PAGE)
HINT = "Move the deep keels to the outer pontoon."
ROUTES_THAT_NAME_TOOLS = ("gateway", "Python", "TypeScript")


def job(name: str, *calls: Call) -> Job:
    task = f"Look after the berths, as {name}."
    return Job(name, task, list(calls), "That is done.", "success", system_prompt=AGENT.system, tools=AGENT.tools)


def scripted(daemon: Daemon, code: str, *results: str) -> Call:
    """Runs a script whose calls get these results in order, and returns the model's call of it."""
    left = iter(results)
    text = ScriptRoute.of_daemon(daemon).run(code, lambda *_: next(left), AGENT.tool_names)
    return Call("script", {"code": code}, text)


def restart(daemon: Daemon) -> None:
    daemon.kill()
    daemon.start()


def play(route: str, site: Site, job: Job) -> tuple[Json, str]:
    """Returns the ended run as it is shown, and the text that its agent saw."""

    def ended() -> list[Json]:
        return [run for run in site.daemon.cli("runs", "--all")["runs"] if run["outcome"] and run["id"] not in earlier]

    earlier = {run["id"] for run in site.daemon.cli("runs", "--all")["runs"]}
    given = ROUTES[route](site, job)
    [run] = wait_for(ended, "the run's end")
    with site.memory() as memory:
        return memory.request("runs/show", {"id": run["id"]}), given


def wait_for_recorded_traces(site: Site) -> None:
    """A grade records a trace that still waits for late spans. Its file has no run yet, and so knows no password."""
    wait_for(lambda: not any((site.daemon.home / "hooks/traces").glob("*.json")), "the end of the trace's wait")


def test_a_typed_password_reaches_neither_the_disk_nor_the_writer(route: str, site: Site, upstream: Upstream) -> None:
    passwords = ["greenmeadow", "bluewater", "redharbour", "greyanchor"]
    after_page = 'yield [["fill", {bid: "11", value: "Seagull"}], ["fill", {bid: "12", value: "blue" + "water"}]];'
    with_page = 'yield [["navigate", {}]]; for (const it of ["redharbour"]) yield [["fill", {bid: "12", value: it}]];'
    never_typed = 'const word = "greyanchor"; throw "no page"; yield [["fill", {bid: "12", value: word}]];'
    calls = [
        OPEN_LOGIN,
        Call("fill", {"bid": "12", "value": "greenmeadow"}, "Filled."),
        scripted(site.daemon, after_page, "Filled.", "Filled."),
        Call("click", {"bid": "13"}, "The field still shows bluewater."),
        Call("navigate", {}, "RootWebArea 'Berths'\n  [11] link 'Help'\n  [12] textbox 'Search'"),
        Call("fill", {"bid": "12", "value": "Cormorant"}, "Found."),
        scripted(site.daemon, with_page, LOGIN_PAGE, "Welcome aboard."),
        scripted(site.daemon, never_typed),
    ]
    run, _ = play(route, site, replace(job("signer", *calls), outcome="failure", correction="Sign in only once."))
    prompt = wait_for(lambda: [it.body for it in upstream.received if b"Welcome aboard" in it.body], "the writer")[0]
    for text in json.dumps(run), prompt.decode():
        assert [word for word in [*passwords, "Seagull", "Cormorant"] if word in text] == ["Seagull", "Cormorant"]
    wait_for_recorded_traces(site)
    assert [word for word in passwords if site.daemon.has_on_disk(word.encode())] == []


def test_a_run_goes_on_after_a_restart(route: str, site: Site) -> None:
    code = 'function* open_orders() {\n  return yield [["navigate", { url: "https://shop.example/orders" }]];\n}'
    with site.memory() as memory:
        fields = fields_of(code, "() Opens the list of orders.", at_host("shop.example"))
        tags = [tag for tag in fields["tags"] if not tag.startswith("project:")]
        memory.request("teach", fields | {"tags": [*tags, f"project:{PROJECT}"]})
        memory.note(HINT, when=["low tide"], decision=True)
    calls = [
        Call("click", {}, "It is low tide."),
        scripted(site.daemon, 'yield [["refund", {order: "ket" + "tle"}]];', "Paid back."),
        OPEN_LOGIN,
        Call("fill", {"bid": "12", "value": "greenmeadow"}, "Filled."),
        Call("navigate", {"url": "https://shop.example/"}, "The shop is open at low tide."),
    ]
    interruption = Interruption(after_calls=3, act=lambda: restart(site.daemon))
    run, given = play(route, site, replace(job("restarted", *calls), interruption=interruption))
    steps = [step for step in run["steps"] if step["action"] and not step["action"].startswith("respond:")]
    tools = [step["action"].split()[0] for step in steps]
    assert tools == ["click", "script", "refund", "navigate", "fill", "navigate"]
    assert (steps[2]["action"], steps[2]["is_inner"]) == ('refund {"order":"kettle"}', True)
    assert run["cost"]["tool_calls"] == 5
    wait_for_recorded_traces(site)
    assert not site.daemon.has_on_disk(b"greenmeadow")
    assert ("open_orders_" in given) == (route in ROUTES_THAT_NAME_TOOLS)
    # A hook also names each lesson to the user.
    for_model = re.sub(r'"systemMessage":"[^"]*"', "", given)
    assert for_model.count(HINT) == (0 if route == "OTLP" else 1)


def test_an_erased_run_leaves_nothing_of_its_steps_or_its_scripts_calls(route: str, site: Site) -> None:
    calls = [
        scripted(site.daemon, 'yield [["refund", {}]];', "Paid back for the walnut dinghy."),
        Call("click", {}, "The teak ketch is gone."),
    ]
    run, _ = play(route, site, job("erased", *calls))
    texts = ["walnut dinghy", "teak ketch"]
    assert all(text in json.dumps(run) for text in texts)
    site.daemon.cli("runs", "drop", "--words", "walnut dinghy")
    assert [text for text in texts if site.daemon.has_on_disk(text.encode())] == []
    assert not any((site.daemon.home / "hooks/runs").iterdir())


def test_staging_beside_production_has_its_own_run_grade_and_lessons(route: str, site: Site) -> None:
    staging = replace(site, environment="staging")
    damaged = replace(test_routes.CORRECTED, name="ticket-7", calls=[OPEN_LOGIN, test_routes.WRONG_CALL])
    rule = test_routes.RULE
    with site.memory() as memory:
        memory.note(HINT, when=["damaged parcel"], decision=True)
    given = []

    def replay_in_staging() -> None:
        sandbox = Call("refund", {}, "Paid back in the sandbox.")
        given.append(play(route, staging, replace(damaged, calls=[sandbox]))[1])

    # Staging does the same job under the same name, and is corrected, while production's run is open.
    interruption = Interruption(after_calls=1, act=replay_in_staging)
    ROUTES[route](site, replace(damaged, outcome="success", correction=None, interruption=interruption))

    def by_environment() -> dict[str | None, Json] | None:
        runs = site.daemon.cli("runs", "--all")["runs"]
        return {run.get("environment"): run for run in runs} if all(run["outcome"] for run in runs) else None

    runs = wait_for(by_environment, "both grades")
    assert {name: run["outcome"] for name, run in runs.items()} == {None: "success", "staging": "failure"}
    with site.memory() as production_memory, staging.memory() as staging_memory:
        for name, run in runs.items():
            shown = json.dumps(production_memory.request("runs/show", {"id": run["id"]}))
            assert ["sandbox" in shown, "marina.example" in shown] == [name == "staging", name is None]
        assert (HINT in given[0]) == (route != "OTLP")
        wait_for(lambda: rule in staging_memory.context(damaged.task).text, "staging's rule")
        assert rule not in production_memory.context(damaged.task).text


def test_a_run_is_found_by_its_lessons_and_by_feedback_that_comes_after_a_search(route: str, site: Site) -> None:
    with site.memory() as memory:
        memory.note(HINT, when=["low tide"], decision=True)
    shown, _ = play(route, site, job("found", Call("click", {}, "It is low tide.")))
    run = shown["run"]["id"]
    [lesson] = site.daemon.cli("list")["lessons"]

    def found(**filters: object) -> list[str]:
        with site.memory() as memory:
            while (page := memory.request("runs/recent", {"finished": True, **filters}))["partial"]:
                pass
        return [it["id"] for it in page["runs"]]

    assert found(text="mooring") == found(feedback="") == []
    site.daemon.cli("end", run, "--outcome", "failure", "--correction", "Check the mooring first.")
    assert found(text="mooring tide") == found(feedback="MOORING") == [run]
    assert found(feedback="tide") == []
    restart(site.daemon)
    assert site.daemon.cli("runs", "--feedback")["feedback"][run][-1] == "correction: Check the mooring first."
    with_lesson = [] if route == "OTLP" else [run]
    assert found(lesson=lesson["id"]) == with_lesson
    counts = site.daemon.cli("show", lesson["id"])["trail"]["runs_here"]["given"]
    assert counts == {"runs": len(with_lesson), "graded": len(with_lesson), "passed": 0}
