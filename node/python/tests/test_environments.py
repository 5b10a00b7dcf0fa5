"""A run outside production gets production's lessons, and what it teaches stays in its environment."""

import json
import re
import secrets
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

import example_sites
from boatyard import CLERK, PROJECT, SUBJECTS, TABLES, Call, Turn, Yard, counting, lesson, message_of, writes, yard_at
from claims import SYSTEM, Fleet, Site, answers_in, lessons_in, one_rule
from daemons import RELEASED_PROGRAM, Daemon, wait_for
from folklore_memory import FolkloreError, Memory
from gateways import Json, Upstream

HEADER = "Folklore-Environment"
STAGING = "gateway [env:staging]"
NEW_TABLES = "Repairs are in `next_jobs`, so skip `list_tables`."
MARK = "For this environment (staging), where it outranks other lessons:"
CLAIM = "Decide this warranty claim. Part: kettle."


@pytest.fixture
def fleet(new_daemon: Callable[[], Daemon], upstream: Upstream) -> Fleet:
    return Fleet(new_daemon, upstream)


@pytest.fixture
def site(fleet: Fleet) -> Site:
    return fleet.add_site(speedup=1)


@pytest.fixture
def yard(site: Site) -> Iterator[Yard]:
    with yard_at(site) as yard:
        yield yard


def within(yard: Yard, environment: str, header: str = HEADER) -> Yard:
    other = Yard(yard.site, yard.url, yard.model)
    other.headers = {header: environment}
    return other


def counting_in_staging(subject: str) -> list[Turn]:
    return [
        [Call("list_tables", {}, '["berths", "crew", "next_jobs"]')],
        [Call("run_query", {"sql": f"select count(*) from next_jobs where part = '{subject}'"}, "[[7]]")],
    ]


def learn_in_production(fleet: Fleet, yard: Yard) -> None:
    fleet.write = writes(lesson(TABLES))
    yard.count()
    yard.site.read_held_runs()


def work_in_staging(yard: Yard) -> list[str]:
    staging = within(yard, "Staging")
    runs = [staging.work(f"Count the repairs of {it}.", counting_in_staging(it)) for it in SUBJECTS[:2]]
    yard.site.read_held_runs()
    return [run.name for run in runs]


def memory_at(site: Site, project: str | None = None, environment: str | None = None) -> Memory:
    return Memory(home=site.daemon.home, autostart=False, project=project, environment=environment)


def state_of(site: Site, lesson_id: str) -> Json:
    """All that is shown of a lesson, but for how often this node has given it, which staging's runs raise too."""
    shown: Json = site.post("show", id=lesson_id)
    trail = shown["trail"]
    del trail["given"]
    del trail["runs_here"]["in_other_environments"]
    trail["notes"] = [note for note in trail["notes"] if not note.startswith("This node has added it")]
    return shown


def projects_of_lessons(site: Site) -> list[str]:
    tags = [tag for lesson_id in site.ids() for tag in site.post("show", id=lesson_id)["lesson"]["tags"]]
    return sorted(tag.removeprefix("project:") for tag in tags if tag.startswith("project:"))


def test_staging_gets_both_playbooks_and_production_only_its_own(fleet: Fleet, site: Site, yard: Yard) -> None:
    learn_in_production(fleet, yard)
    fleet.write = writes(lesson(NEW_TABLES))
    run, _ = work_in_staging(yard)
    assert not [name for request in yard.model.received for name in request.headers if "environment" in name.lower()]
    assert 'The runs took place in "staging"' in site.prompts[1]
    assert f"(production's):\n> {TABLES}" in site.prompts[1]

    for staging in (within(yard, "staging"), within(yard, "STAGING", f"X-{HEADER}")):
        briefing = staging.briefing()
        assert TABLES in briefing
        assert "onflict" not in briefing
        assert briefing.count(MARK) == 1
        assert re.search(rf"{re.escape(MARK)}\n(\| Tables\n)?\| Repairs are in `next", briefing)
    for other in (yard, within(yard, "Production"), within(yard, "prod"), within(yard, "ci")):
        briefing = other.briefing()
        assert TABLES in briefing
        assert "next_jobs" not in briefing
    for project in (PROJECT, None):
        for environment, expected in [(None, [TABLES]), ("staging", [TABLES, NEW_TABLES])]:
            with memory_at(site, project, environment) as memory:
                text = memory.run("Hello!", resume=False, system_prompt=CLERK.system, tools=CLERK.tools).context.text
                assert [it for it in (TABLES, NEW_TABLES) if it in text] == expected, (project, environment)
    with memory_at(site) as memory:
        assert [hit.lesson.content for hit in memory.recall("Repairs are in next_jobs", k=5)] == [TABLES]

    yard.count(SUBJECTS[2:4])
    site.read_held_runs()
    assert "cleats" in site.prompts[-1]
    assert "next_jobs" not in site.prompts[-1]
    assert "ENVIRONMENT" not in site.prompts[-1]

    assert STAGING in site.daemon.text("list")
    for project, expected in [(PROJECT, False), (STAGING, True)]:
        assert (NEW_TABLES in site.daemon.text("export", "--format", "markdown", "--project", project)) == expected
    for_agents = site.daemon.text("export", "--format", "markdown")
    assert [it in for_agents for it in (TABLES, NEW_TABLES, "left out")] == [True, False, False]
    assert f"in project {STAGING}" in site.daemon.text("why", run)


@pytest.mark.parametrize("action", ["replace", "retire", "confirm", "copy"])
def test_the_writer_of_staging_changes_nothing_in_production(fleet: Fleet, site: Site, yard: Yard, action: str) -> None:
    learn_in_production(fleet, yard)
    [shared] = site.ids()
    before = state_of(site, shared)
    operation = lesson(TABLES) if action == "copy" else lesson(NEW_TABLES, action=action, id="L1")
    fleet.write = lambda prompt: [operation] if len(site.prompts) == 2 else []
    work_in_staging(yard)
    assert "L1 (production's)" in site.prompts[1]
    assert state_of(site, shared) == before
    assert site.post("show", id=shared)["trail"]["runs_here"]["in_other_environments"] == 2
    assert projects_of_lessons(site) == ([PROJECT, STAGING] if action == "copy" else [PROJECT])


def test_the_staging_playbooks_of_two_sites_merge_without_productions(fleet: Fleet) -> None:
    lines = [NEW_TABLES, "One call of `run_query` is enough for a count."]

    def merge(prompt: str) -> list[Json]:
        first, *others = lessons_in(prompt)
        return [lesson(*lines, quote="Repairs are in", action="replace", id=first, merges=others)]

    a, b = fleet.add_site(), fleet.add_site()
    with yard_at(a) as north, yard_at(b) as south:
        learn_in_production(fleet, north)
        [shared] = wait_for(b.ids, "production's playbook")
        fleet.split([a], [b])
        for yard, line in zip((north, south), lines, strict=True):
            fleet.write = writes(lesson(line))
            work_in_staging(yard)
        fleet.write = merge
        fleet.heal()
        wait_for(lambda: len(a.ids()) == 2 and a.ids() == b.ids(), "the merged playbook")
        assert shared in a.ids()
        for yard in (north, south):
            assert [within(yard, "staging").briefing().count(it) for it in (TABLES, *lines)] == [1, 1, 1]
            assert [yard.briefing().count(it) for it in (TABLES, *lines)] == [1, 0, 0]


def test_a_site_of_the_last_release_gives_production_nothing_of_staging(
    fleet: Fleet, site: Site, yard: Yard, new_daemon: Callable[[], Daemon]
) -> None:
    learn_in_production(fleet, yard)
    fleet.write = writes(lesson(NEW_TABLES))
    work_in_staging(yard)
    daemon = new_daemon()
    daemon.program = RELEASED_PROGRAM
    daemon.cli("fleet", "join", site.daemon.cli("fleet", "init")["ticket"])
    old = Site(daemon.start())
    wait_for(lambda: len(old.ids()) == 2, "both playbooks")
    for request in ({"project": PROJECT}, {}, {"explicit": True, "k": 5}):
        text = old.post("context", query="Where are the repairs? Skip list_tables.", **request)["text"]
        assert [TABLES in text, "next_jobs" in text] == [True, False], request


def decide(memory: Memory, name: str, **grade: str) -> str:
    with memory.run(CLAIM, name=name, system_prompt=f"{SYSTEM} It is one of: replace; repair; refund.") as run:
        run.step("respond: replace")
        if grade:
            run.end("failure", **grade)
    return run.context.text


@pytest.mark.parametrize("project", ["desk", None])
def test_grades_rules_and_precedents_stay_in_their_environment(fleet: Fleet, site: Site, project: str | None) -> None:
    # The writer of staging would rewrite production's rule if it could.
    fleet.write = lambda prompt: one_rule(prompt.replace("(production's)", "(cannot be replaced)"))
    with memory_at(site, project) as production, memory_at(site, project, "staging") as staging:
        decide(production, "first", expected="repair")
        site.read_held_runs()
        [shared] = site.ids()
        site.post("sync")
        before = state_of(site, shared)

        assert answers_in(decide(staging, "second", expected="refund")) == {"kettle": "repair"}
        decide(staging, "late")
        staging.grade("late", "failure", expected="refund")
        site.read_held_runs()
        staging.rate(shared, "hurt")
        assert staging.feedback(wrong=[shared]).skipped == [shared]
        with pytest.raises(FolkloreError, match="a lesson for staging cannot replace"):
            staging.note("Refund every kettle.", when="kettle", supersedes=shared)
        staging.note("The till is out of order.", when="kettle")
        site.post("sync")
        assert state_of(site, shared) == before

        text = decide(production, "third")
        assert "- kettle: repair" in text
        assert "repair 1" in text
        assert "refund" not in text
        assert "The till" not in text
        text = decide(staging, "fourth")
        assert "- kettle: repair" in text
        assert "- kettle: refund" in text
        assert "The till" in text
        assert re.search(r"In this environment \(staging\): .*refund \d", text)
        assert "repair 1" in text

    grades = site.post("stats")["grades"]
    assert grades["graded"] == 1
    by_project = {it["project"]: it["graded"] for it in grades["projects"]}
    assert by_project == {project or "": 1, f"{project or ''} [env:staging]".strip(): 2}


@pytest.mark.parametrize("project", ["desk", None])
def test_an_example_of_staging_outranks_productions_only_there(
    new_daemon: Callable[[], Daemon], project: str | None
) -> None:
    home = example_sites.start(new_daemon).daemon.home
    options = {"home": home, "bank": example_sites.BANK, "project": project, "autostart": False}
    task = "Which account takes an invoice for gravel?"

    def book(memory: Memory, expected: str) -> None:
        with memory.run(task, resume=False, recall=False) as run:
            run.step("respond: Printing", think=run.name, recall=False)
            run.end(False, expected=expected)

    with Memory(**options) as production, Memory(**options, environment="staging") as staging:

        def answers() -> list[list[str]]:
            return [example_sites.answers_in(it.context(task).text) for it in (production, staging)]

        book(production, "Materials")
        assert answers() == [["Materials"], ["Materials"]]
        book(staging, "Sundries")
        assert answers() == [["Materials"], ["Sundries"]]


def test_only_productions_runs_count_for_its_rule(site: Site) -> None:
    def results() -> str:
        site.post("sync")
        return site.daemon.text("show", shared)

    with memory_at(site, "desk") as production, memory_at(site, "desk", "staging") as staging:
        decide(production, "first", expected="repair")
        site.read_held_runs()
        [shared] = site.ids()
        for name in ("second", "third"):
            assert "- kettle: repair" in decide(staging, name, correction="")
        production.run(CLAIM, system_prompt=SYSTEM).end("success")
    assert re.findall(r"\d+ of \d+", wait_for(lambda: "untried" not in (it := results()) and it, "results"))[:1] == [
        "1 of 1"
    ]


def test_a_person_moves_a_lesson_to_production(fleet: Fleet, site: Site, yard: Yard) -> None:
    fleet.write = writes(lesson(NEW_TABLES))
    work_in_staging(yard)
    site.daemon.cli("edit", site.ids()[0], edited := "Repairs are in next_jobs.")
    assert projects_of_lessons(site) == [STAGING]
    site.daemon.cli("teach", edited, "--project", PROJECT, "--supersedes", site.ids()[0])
    assert projects_of_lessons(site) == [PROJECT]
    assert edited in yard.briefing()


def test_staging_has_its_own_copy_of_a_fix(site: Site) -> None:
    error = "exit 127\nbash: ./build.sh: Permission denied"

    def build(memory: Memory) -> None:
        with memory.run("Compile the project", resume=False, recall=False, domain="coding") as run:
            run.step("./build.sh", error, recall=False)
            run.step("chmod +x build.sh", "exit 0", recall=False)
            run.step("./build.sh", "exit 0\nbuilt", recall=False)

    with memory_at(site, "shop") as production, memory_at(site, "shop", "ci") as ci, memory_at(site) as any_project:
        build(ci)
        assert "chmod" in ci.context(error, error=True).text
        assert [it.context(error, error=True).text for it in (production, any_project)] == ["", ""]
        build(production)
        assert "chmod" in production.context(error, error=True).text
    assert projects_of_lessons(site) == ["shop", "shop [env:ci]"]


def test_a_history_that_is_replayed_in_staging_is_a_run_of_its_own(site: Site, yard: Yard) -> None:
    run = yard.work("Hello!")
    reply, results = message_of([Call("list_tables", {}, "[]")])
    task = {"role": "user", "content": "Count the repairs."}
    run.name = "shared-name"
    yard.ask(run, CLERK, [task], reply)
    staging = within(yard, "staging")
    staging.ask(run, CLERK, [task, reply, *results], {"role": "assistant", "content": "None."})
    yard.ask(run, CLERK, [task, reply, *results], {"role": "assistant", "content": "Seven."})
    staging.post(run, "folklore/end", {"outcome": "failure"})
    yard.post(run, "folklore/end", {"outcome": "success"})

    def passes() -> Json:
        return {it["project"]: (it["passed"], it["graded"]) for it in site.post("stats")["grades"]["projects"]}

    assert passes() == {PROJECT: (1, 1), STAGING: (0, 1)}
    site.post("end", run=run.name, environment="staging", outcome="success")
    assert passes() == {PROJECT: (1, 1), STAGING: (1, 1)}


def test_the_control_group_leaves_staging_out(fleet: Fleet, site: Site) -> None:
    with yard_at(site) as yard:
        learn_in_production(fleet, yard)
    site.daemon.cli("fleet", "set", "--control-share", "0.5")
    site.daemon.stop()
    site.daemon.start()
    with yard_at(site) as yard:
        assert all(TABLES in within(yard, "staging").briefing() for _ in range(12))
        yard.briefing()

    def counted() -> int:
        control = site.post("stats")["control"]
        return control["with_lessons"]["conversations"] + control["without_lessons"]["conversations"] if control else 0

    assert wait_for(counted, "the counts") == 1


def test_a_run_is_refused_whose_project_and_environment_do_not_fit_a_tag(site: Site) -> None:
    with memory_at(site, "p" * 50, "staging") as memory, pytest.raises(FolkloreError, match="8 bytes too long"):
        memory.run("Hello!")


def test_the_gateway_takes_a_project_of_any_length(fleet: Fleet, site: Site, yard: Yard) -> None:
    yard.headers["Folklore-Project"] = "example.com/acme/the-back-office-of-the-northern-yard"
    learn_in_production(fleet, yard)
    fleet.write = writes(lesson(NEW_TABLES))
    staging = within(yard, "staging")
    staging.headers |= yard.headers
    for subject in SUBJECTS[:2]:
        staging.work(f"Count the repairs of {subject}.", counting_in_staging(subject))
    site.read_held_runs()
    assert f"(production's):\n> {TABLES}" in site.prompts[1]
    assert [[it in each.briefing() for it in (TABLES, NEW_TABLES)] for each in (yard, staging)] == [
        [True, False],
        [True, True],
    ]


def attributes(values: dict[str, str]) -> list[Json]:
    return [{"key": key, "value": {"stringValue": value}} for key, value in values.items()]


def model_call(turns: list[Turn], task: str = "Count the repairs.") -> dict[str, str]:
    history: list[Json] = [{"role": "user", "parts": [{"type": "text", "content": task}]}]
    for [call] in turns:
        call_id = f"call_{secrets.token_hex(12)}"
        request = {"type": "tool_call", "id": call_id, "name": call.tool, "arguments": call.arguments}
        response = {"type": "tool_call_response", "id": call_id, "response": call.result}
        history += [{"role": "assistant", "parts": [request]}, {"role": "tool", "parts": [response]}]
    answer = [{"role": "assistant", "parts": [{"type": "text", "content": "Seven."}]}]
    return {
        "gen_ai.operation.name": "chat",
        "gen_ai.input.messages": json.dumps(history),
        "gen_ai.output.messages": json.dumps(answer),
    }


def export_of(trace_id: str, resource: dict[str, str], span: dict[str, str]) -> Json:
    ids = {"traceId": trace_id, "spanId": secrets.token_hex(8)}
    spans = [{**ids, "name": "chat", "startTimeUnixNano": "1", "attributes": attributes(span)}]
    return {"resourceSpans": [{"resource": {"attributes": attributes(resource)}, "scopeSpans": [{"spans": spans}]}]}


def field(number: int, value: bytes) -> bytes:
    """A length-delimited field of protobuf, below 16 KiB. Its length always takes two bytes."""
    return bytes([number << 3 | 2, len(value) & 0x7F | 0x80, len(value) >> 7]) + value


def protobuf_of(trace_id: str, resource: dict[str, str], span: dict[str, str]) -> bytes:
    def pairs(number: int, values: dict[str, str]) -> bytes:
        encoded = [field(1, key.encode()) + field(2, field(1, value.encode())) for key, value in values.items()]
        return b"".join(field(number, pair) for pair in encoded)

    record = field(1, bytes.fromhex(trace_id)) + field(2, secrets.token_bytes(8)) + pairs(9, span)
    return field(1, field(1, pairs(1, resource)) + field(2, field(2, record)))


def test_a_trace_names_its_environment_unless_a_header_does(site: Site) -> None:
    current, older = "deployment.environment.name", "deployment.environment"
    for resource, own, headers, expected in [
        ({current: "Staging"}, {}, {}, STAGING),
        ({older: "staging"}, {}, {}, STAGING),
        ({}, {current: "staging"}, {}, STAGING),
        ({current: "PROD"}, {}, {}, PROJECT),
        ({current: "prod-eu"}, {}, {HEADER: "production"}, PROJECT),
        ({}, {}, {HEADER: "staging"}, STAGING),
    ]:
        for media_type in ("application/json", "application/x-protobuf"):
            trace = (secrets.token_hex(16), resource, model_call(counting("jibs")) | own)
            body = json.dumps(export_of(*trace)) if "json" in media_type else protobuf_of(*trace)
            sent = site.daemon.headers | headers | {"Content-Type": media_type}
            site.client.post(f"{site.daemon.url}/v1/traces", content=body, headers=sent).raise_for_status()
            name = site.post("end", run=trace[0], outcome="success")["name"]
            assert f"in project {expected}:" in site.daemon.text("why", name), (resource, own, headers, media_type)


def test_an_import_keeps_the_environments_of_its_runs_apart(fleet: Fleet, site: Site, tmp_path: Path) -> None:
    fleet.write = writes(lesson(TABLES, quote="yard_jobs"), lesson(NEW_TABLES, quote="next_jobs"))
    exports = []
    for subject in SUBJECTS[:2]:
        for environment, turns in (("production", counting(subject)), ("staging", counting_in_staging(subject))):
            span = model_call(turns, f"Count the repairs of {subject}.")
            exports.append(export_of(secrets.token_hex(16), {"deployment.environment.name": environment}, span))
    (file := tmp_path / "traces.jsonl").write_text("".join(json.dumps(it) + "\n" for it in exports))
    site.daemon.cli("import", str(file), "--induce", "openai")
    site.settle()
    runs = [prompt.partition("\nCONVERSATION\n")[2] for prompt in site.prompts]
    assert {("yard_jobs" in it, "next_jobs" in it) for it in runs} == {(False, True), (True, False)}
    with memory_at(site, PROJECT) as production, memory_at(site, PROJECT, "staging") as staging:
        assert "next_jobs" not in production.run("Hello!").context.text
        assert NEW_TABLES in staging.run("Hello!").context.text
