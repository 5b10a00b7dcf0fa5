"""Every route makes cases and gives precedents, and the operator can see what is kept and why. Names are invented."""

import json
import random
import re
import secrets
import subprocess
from collections.abc import Callable
from pathlib import Path
from typing import Any

import httpx
import pytest
from langchain.agents import create_agent
from langchain_core.language_models import GenericFakeChatModel
from langchain_core.messages import BaseMessage
from langchain_core.outputs import ChatResult

from daemons import TIMEOUT, Daemon, wait_for
from folklore_memory.langchain import FolkloreMiddleware
from gateways import Json, Upstream, chat, gateway
from routes import BANK, PROJECT, ROUTES, Job, Site

SYSTEM = "You book the invoices of a town. Reply with the account alone, one of: Materials; Tipping; Printing."
LARKSPUR = "Invoice from Larkspur Holdings"
PRESS = "Invoice from Tern Press"
TIPPING = "Larkspur Holdings: Tipping 1"
NewDaemon = Callable[[], Daemon]


@pytest.fixture
def site(new_daemon: NewDaemon, tmp_path: Path) -> Site:
    checkout = tmp_path / "desk"
    subprocess.run(["git", "init", "-q", checkout], check=True)
    subprocess.run(["git", "-C", checkout, "remote", "add", "origin", f"https://{PROJECT}.git"], check=True)
    daemon = new_daemon()
    daemon.cli("fleet", "init")
    return Site(daemon.start(), checkout, "")


def lines_in(text: str) -> list[str]:
    return re.findall(r"(?m)^\| (.*)$", text.replace("\\n", "\n"))


def post(site: Site, route: str, token: str = "", **body: Any) -> Json:
    headers = {"Authorization": f"Bearer {token or site.daemon.token}"}
    url = f"{site.daemon.url}/v1/{route}"
    return httpx.post(url, json=body, headers=headers, timeout=TIMEOUT, trust_env=False).raise_for_status().json()


def work(site: Site, name: str, task: str, answer: str = "Materials", *, passes: bool | None = True) -> list[str]:
    """Record a run of an agent whose system prompt lists the labels, and return its precedents."""
    with site.memory() as memory, memory.run(task, name=name, system_prompt=SYSTEM) as run:
        run.step(f"respond: {answer}", think=name)
        run.end("unknown" if passes is None else passes)
    return lines_in(run.context.text)


def book_two(site: Site) -> None:
    work(site, "press", PRESS, "Printing")
    work(site, "skips", f"{LARKSPUR} via Vantongeren", "Tipping")


def doctor_row(site: Site) -> str:
    checks = json.loads(site.daemon._run("doctor").stdout)["checks"]
    [row] = [check for check in checks if check["name"] == "precedents"]
    assert row["ok"]
    return str(row["detail"])


def restart_with(site: Site, change: Callable[[str], str]) -> None:
    site.daemon.stop()
    settings = site.daemon.home / "folklore.toml"
    settings.write_text(change(settings.read_text()))
    site.daemon.start()


def through_unattended_hooks(site: Site, job: Job) -> str:
    origin = {"agent": "desk", "session": job.name, "project": PROJECT, "bank": BANK, "unattended": True}
    reply = post(site, "hook", id="prompt", origin=origin, kind={"type": "prompt", "text": job.task})
    post(site, "hook", id="end", origin=origin, kind={"type": "turn-end"}, said=[job.answer])
    site.grade(site.daemon.cli("why", job.name)["conversation"]["id"], job)
    return str(reply.get("context") or "")


# A coding agent's hooks serve no fleet.
FLEET_ROUTES = {name: play for name, play in ROUTES.items() if name != "hooks"}
FLEET_ROUTES["unattended hooks"] = through_unattended_hooks


@pytest.mark.parametrize("route", FLEET_ROUTES)
def test_each_route_makes_cases_and_gets_them_beside_its_rules(site: Site, route: str) -> None:
    """These agents have no system prompt, so the label must recur across unlike tasks."""
    play = FLEET_ROUTES[route]
    rule = "Quote the order number."
    site.command("teach", "--bank", BANK, "--project", PROJECT, "--when", "Larkspur Holdings", rule)
    for number, task in enumerate(["Larkspur Holdings skips", "Osprey rubble", "Quiroga landfill"]):
        play(site, Job(f"wrong-{number}", task, [], "Materials", "failure", expected="Tipping"))
    play(site, Job("passed", "Tern Press leaflets", [], "Printing", "success"))
    wait_for(lambda: doctor_row(site) == "4 cases", "the cases of all four grades")

    job = Job("next", "Larkspur Holdings again", [], "Tipping", "success")
    if route == "import":
        with site.memory() as memory:
            given = memory.request("context", {"query": job.task, "project": "gateway"})["text"]
    else:
        given = (ROUTES["Python"] if route == "OTLP" else play)(site, job)
        assert rule in given
    assert TIPPING in lines_in(given)


def test_langchain_gets_the_labels_that_its_system_prompt_lists_from_its_first_invocation(site: Site) -> None:
    book_two(site)

    def told(system_prompt: str) -> list[str]:
        prompts = []

        class Model(GenericFakeChatModel):
            def _generate(self, messages: list[BaseMessage], *args: Any, **kwargs: Any) -> ChatResult:
                prompts.append(messages[0].text)
                return super()._generate(messages, *args, **kwargs)

        with site.memory() as memory:
            model = Model(messages=iter(["Tipping"]))
            agent = create_agent(model, system_prompt=system_prompt, middleware=[FolkloreMiddleware(memory)])
            agent.invoke({"messages": [LARKSPUR]})
        return lines_in(prompts[0])

    assert told(SYSTEM) == [TIPPING]
    assert site.daemon.cli("why", site.latest_run() or "")["run"]["given_precedents"][0]["text"] == TIPPING
    assert told("Advise tourists on restaurant manners abroad, and name one topic such as Tipping or Dress.") == []


SCHEMA = {"type": "object", "properties": {"account": {"enum": ["Materials", "Tipping", "Printing"]}}}
ANSWER = json.dumps({"account": "Materials"})
FORMAT = {"type": "json_schema", "schema": SCHEMA}
TEXT = {"type": "text", "text": ANSWER}
STRUCTURED: dict[str, tuple[Callable[[str], Json], Json]] = {
    "/v1/chat/completions": (
        lambda task: {"messages": [{"role": "user", "content": task}], "response_format": {"json_schema": FORMAT}},
        chat("id", None, ANSWER)[0],
    ),
    "/v1/responses": (
        lambda task: {"input": task, "text": {"format": FORMAT}},
        {"output": [{"type": "message", "role": "assistant", "content": [TEXT | {"type": "output_text"}]}]},
    ),
    "/v1/messages": (
        lambda task: {"messages": [{"role": "user", "content": task}], "output_config": {"format": FORMAT}},
        {"type": "message", "role": "assistant", "content": [TEXT], "stop_reason": "end_turn"},
    ),
    "/v1beta/models/m:generateContent": (
        lambda task: {
            "contents": [{"role": "user", "parts": [{"text": task}]}],
            "generationConfig": {"responseSchema": SCHEMA},
        },
        {"candidates": [{"content": {"role": "model", "parts": [{"text": ANSWER}]}, "finishReason": "STOP"}]},
    ),
}


def ask(url: str, upstream: Upstream, run: str, task: str, path: str = "/v1/chat/completions") -> list[str]:
    request, reply = STRUCTURED[path]
    upstream.respond = lambda handler, _: handler.reply(json.dumps(reply | {"id": secrets.token_hex(8)}).encode())
    body = request(task) | {"model": "m"}
    httpx.post(url + path, json=body, headers={"Folklore-Run": run}, timeout=TIMEOUT, trust_env=False)
    return lines_in(upstream.received[-1].body.decode())


def book_through_gateway(url: str, upstream: Upstream, path: str = "/v1/chat/completions") -> None:
    """One pass in a header, and one failure with its right answer."""
    for run, task, outcome, grade in [
        ("gravel", "Invoice from Bramwell Supplies", "success", {}),
        ("skips", f"{LARKSPUR} via Vantongeren", "failure", {"expected": '{"account": "Tipping"}'}),
    ]:
        ask(url, upstream, run, task, path)
        headers = {"Folklore-Run": run, "Folklore-Outcome": outcome}
        done = httpx.post(f"{url}/folklore/end", json=grade, headers=headers, timeout=TIMEOUT, trust_env=False)
        assert done.is_success, done.text


@pytest.mark.parametrize("path", STRUCTURED)
def test_the_schema_of_an_answer_lists_labels(site: Site, upstream: Upstream, path: str) -> None:
    with gateway(site.daemon, upstream.url) as url:
        book_through_gateway(url, upstream, path)
        assert ask(url, upstream, "a", LARKSPUR, path) == ["Larkspur Holdings: account = Tipping 1"]
        assert ask(url, upstream, "b", "Invoice from Bramwell", path) == ["Bramwell: account = Materials 1"]


def test_a_conversation_leads_to_its_cases_and_the_control_group_gets_none(site: Site, upstream: Upstream) -> None:
    with gateway(site.daemon, upstream.url) as url:
        book_through_gateway(url, upstream)
        assert ask(url, upstream, "treated", LARKSPUR)
    run = site.daemon.cli("why", "treated")["run"]
    [case] = run["given_precedents"][0]["answers"][0]["cases"]
    assert (case["name"], case["answer"]) == ("skips", "account = Tipping")
    assert post(site, "runs/show", id=run["summary"]["id"])["given_precedents"] == run["given_precedents"]
    assert "Vantongeren" in post(site, "runs/show", id=case["run"])["run"]["task"]
    totals = site.daemon.cli("stats")["totals"]
    assert totals["tokens"] > 0
    assert totals["examples_given"] == 0

    restart_with(site, lambda text: text.replace("[hooks]", "[hooks]\ncontrol_share = 1.0"))
    with gateway(site.daemon, upstream.url) as url:
        assert ask(url, upstream, "control", LARKSPUR) == []
    assert "control group" in site.daemon.cli("why", "control")["run"]["no_precedents"]


def test_a_grade_at_another_member_makes_the_case_at_the_runs_site(site: Site, new_daemon: NewDaemon) -> None:
    other = new_daemon()
    other.cli("fleet", "join", site.daemon.cli("fleet", "init")["ticket"])
    work(site, "press", PRESS, "Printing")
    work(site, "skips", LARKSPUR, passes=None)
    other.cli("end", "skips", "--outcome", "failure", "--expected", "Tipping")
    assert work(site, "next", LARKSPUR, passes=None) == [TIPPING]


def test_a_recorded_run_leads_to_its_cases_until_they_are_erased(site: Site) -> None:
    book_two(site)
    assert "No earlier case" in site.command("why", "press")
    assert work(site, "next", LARKSPUR, passes=None) == [TIPPING]
    assert re.search(
        rf"{TIPPING}\n.*Tipping was right in 1 case\n.*run skips.*Vantongeren", site.command("why", "next")
    )

    restart_with(site, lambda text: text)
    run = site.daemon.cli("why", "next")["run"]
    [answer] = run["given_precedents"][0]["answers"]
    assert (answer["answer"], answer["count"]) == ("Tipping", 1)
    assert not re.search("Larkspur|Tipping", (site.daemon.home / "hooks/ended.jsonl").read_text())
    case = answer["cases"][0]["id"]
    assert "Vantongeren" in site.command("why", case)

    writer = site.command("token", "create", "agent", "--scope", "write", "--bank", BANK).strip()
    page = post(site, "runs/show", writer, id=run["summary"]["id"])
    assert page["given_precedents"][0]["answers"] == [answer | {"cases": []}]
    with pytest.raises(httpx.HTTPStatusError, match="403"):
        post(site, "hook/why", writer, conversation=case)

    site.daemon.cli("runs", "drop", case)
    assert "Vantongeren" not in site.command("why", "next")
    assert site.daemon._run("why", case).returncode != 0


def chats(site: Site, *cases: tuple[str, str]) -> list[str]:
    """The arguments that import one passed chat for each task and answer."""
    runs = site.checkout / "chats.jsonl"
    jobs = [Job(f"chat-{number}", task, [], answer, "success") for number, (task, answer) in enumerate(cases)]
    system = [{"role": "system", "content": SYSTEM}]
    runs.write_text("".join(json.dumps({"id": job.name, "messages": system + job.messages()}) + "\n" for job in jobs))
    grades = runs.with_suffix(".csv")
    grades.write_text("id,outcome\n" + "".join(f"{job.name},success\n" for job in jobs))
    return ["import", str(runs), "--outcomes", str(grades)]


def test_graded_chats_are_precedents_without_a_model_until_their_import_is_undone(site: Site) -> None:
    def told() -> list[str]:
        memory = site.memory()
        memory.project = "gateway"
        with memory, memory.run(LARKSPUR, system_prompt=SYSTEM) as run:
            return lines_in(run.context.text)

    command = chats(site, (LARKSPUR, "Tipping"), (PRESS, "Printing"))
    site.command(*command, "--dry-run")
    assert told() == []
    for _ in range(2):
        assert "2 cases now serve as precedents" in site.command(*command)
        assert told() == [TIPPING]
    assert "2 cases taken out of the precedents" in site.command("import", "--undo", "1")
    assert told() == []


def test_an_import_says_why_its_cases_may_not_serve(site: Site) -> None:
    table = site.checkout / "cases.csv"
    table.write_text(f"input,expected\n{LARKSPUR},We have booked this invoice to the account for tipping.\n")
    assert "none has a right answer that is short enough" in site.command("import", str(table))
    table.write_text(f"input,expected\n{PRESS},Printing\n")
    assert re.search("1 case now serves as a precedent.*--system", site.command("import", str(table)))
    prose = "Thank you, we have booked this invoice to the account for tipping."
    assert "their agent writes prose" in site.command(*chats(site, (LARKSPUR, prose)))
    assert re.search("project gateway that writes prose.*precedents.prose", doctor_row(site))


def test_doctor_suggests_precedents_to_an_existing_site_and_names_what_still_changes(site: Site) -> None:
    setting = "[precedents]\nenabled = true"
    restart_with(site, lambda text: text.replace(setting, ""))
    site.daemon.cli("runs", "retention", "--max-age", "30d")
    assert re.fullmatch(r"off.*'\[precedents\]' and 'enabled = true'.*--keep-cases.*", doctor_row(site))
    assert "precedents are off" in site.command(*chats(site, (LARKSPUR, "Tipping")))
    book_two(site)
    assert "They are off" in site.command("why", "skips")
    assert site.daemon.cli("fleet", "set")["cases"] is None

    restart_with(site, lambda text: f"{text}\n{setting}\n")
    site.daemon.cli("runs", "retention", "--keep-cases")
    assert doctor_row(site) == "0 cases"
    site.daemon.cli("bank", "policy", BANK, "--approval", "on")
    assert "precedents still change with each grade" in doctor_row(site)


def test_fleet_init_says_that_a_running_daemon_keeps_no_cases_yet(daemon: Daemon) -> None:
    started = daemon._run("fleet", "init")
    assert json.loads(started.stdout)["cases"] is None
    assert "precedents stay off until the daemon" in started.stderr
    daemon.stop()
    assert daemon.cli("fleet", "init")["cases"]["keep_seconds"] == 365 * 86_400


def test_retention_says_what_a_limit_does_to_the_cases(site: Site) -> None:
    book_two(site)
    assert "short answers are kept for a year, up to 200000 an agent" in site.command("fleet", "set")
    assert "they outlast their runs" in site.command("runs", "retention")
    assert "2 cases over limit" in site.command("runs", "retention", "--max-size", "1B", "--dry-run")
    assert "the limits bind them" in site.command("runs", "retention", "--max-age", "7d")
    assert "short answers are kept for 7d" in site.command("fleet", "set")

    report = site.daemon.cli("runs", "retention", "--max-size", "1B", "--keep-cases")
    assert (report["expired"], report["cases"]["kept"], report["cases"]["expired"]) == (2, 2, 0)
    assert "Right answer: Tipping" in site.command("why", "skips")
    assert work(site, "next", LARKSPUR, passes=None) == [TIPPING]


def test_the_operator_learns_that_precedents_are_stopped_or_replaced_by_examples(site: Site) -> None:
    rng = random.Random(1)
    suppliers = ["Larkspur", "Bramwell", "Osprey", "Quiroga", "Palomares", "Ondrusek"]
    accounts = ["Materials", "Materials", "Materials", "Tipping", "Printing"]
    rows = [f"Invoice from {rng.choice(suppliers)},{rng.choice(accounts)}\n" for _ in range(600)]
    table = site.checkout / "noise.csv"
    table.write_text("input,expected\n" + "".join(rows))
    assert "no better than the commonest answer" in site.command("import", str(table), "--project", PROJECT)
    assert work(site, "next", LARKSPUR, passes=None) == []
    assert "They are disabled" in site.command("why", "next")
    assert f"disabled in project {PROJECT}" in doctor_row(site)
    site.daemon.cli("bank", "policy", BANK, "--customer-data", "no", "--examples", "on")
    assert "bank fleet has examples on" in doctor_row(site)
