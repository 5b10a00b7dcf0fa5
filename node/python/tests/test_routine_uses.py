"""Routines are judged by their calls: one that keeps failing is suspended, and its writer mends it."""

import json
import re
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field

import pytest

from boatyard import PROJECT, SUBJECTS, Call, new_runs_in, yard_at
from claims import Fleet, Site, is_about_playbook, lessons_in
from daemons import Daemon, wait_for
from folklore_memory import Memory, ScriptTool
from gateways import Json, Upstream
from routines import SCRIPTING_CLERK, Version, teach
from script_route import ScriptRoute

DESCRIPTION = "({part}) Counts the repairs of one part, and returns the number."
CODE = """function* count_repairs({ part }) {
  if (!part) throw new Error("name a part");
  const [text] = yield [["run_query", { part }]];
  const { total } = JSON.parse(text);
  if (total === undefined) throw new Error("the result has no total");
  return `counted ${total}`;
}"""
MENDED_CODE = CODE.replace("{ total }", "{ repairs: total }")
TOLERANT_CODE = """function* count_repairs({ part }) {
  if (!part) return "counted nothing";
  const [text] = yield [["run_query", { part }]];
  const { total } = JSON.parse(text);
  if (total !== undefined) return `counted ${total}`;
  warn("run_query has no total");
  return text;
}"""
FAILED_RUNS_TO_SUSPEND = 3


@dataclass
class Database:
    """The agent's tools. A new release of their API renames `column`."""

    column: str = "total"

    def list_tables(self) -> list[str]:
        return ["berths", "crew", "yard_jobs"]

    def run_query(self, part: str) -> Json:
        return {self.column: 7}


@dataclass
class Clerk:
    """Uses the routine if its run is given one, and otherwise, or if that fails, its plain tools."""

    site: Site
    memory: Memory
    database: Database = field(default_factory=Database)
    runs: int = 0
    names: list[str] = field(default_factory=list)

    def work(self, *options: Json, needs_approval: tuple[str, ...] = (), outcome: str = "unknown") -> str | None:
        """Calls the routine once for each of `options`, each in a script. Returns its call name, if it was given."""
        part = SUBJECTS[self.runs % len(SUBJECTS)]
        self.runs += 1
        tools = {"list_tables": self.database.list_tables, "run_query": self.database.run_query}
        script = ScriptTool(tools, memory=self.memory, needs_approval=needs_approval)
        task = f"Count the repairs of {part}."
        run = self.memory.run(task, resume=False, system_prompt=SCRIPTING_CLERK.system, tools=SCRIPTING_CLERK.tools)
        given = re.search(r"count_repairs_[0-9a-f]{6}", run.context.text)
        result = ""
        for arguments in (options or [{"part": part}]) if given else []:
            assert given
            code = f"return yield* {given[0]}({json.dumps(arguments)})"
            result = script(code)
            run.step(f"script {json.dumps({'code': code})}", result)
        if "counted 7" not in result:
            run.step("list_tables {}", json.dumps(self.database.list_tables()))
            run.step(f"run_query {json.dumps({'part': part})}", json.dumps(self.database.run_query(part)))
        run.step("respond: There are 7.")
        run.end(outcome)
        self.names.append(run.name)
        return given[0] if given else None

    def fail_until_suspended(self, routine: Version) -> None:
        self.database.column = "repairs"
        for _ in range(FAILED_RUNS_TO_SUSPEND):
            assert self.work() == routine.name


@pytest.fixture
def fleet(new_daemon: Callable[[], Daemon], upstream: Upstream) -> Fleet:
    fleet = Fleet(new_daemon, upstream)
    fleet.write = lambda _: []
    return fleet


@pytest.fixture
def new_clerk(fleet: Fleet) -> Iterator[Callable[..., Clerk]]:
    """Adds a site. By default, its pauses are so long that none ends during a test."""
    clerks: list[Clerk] = []

    def new(speedup: int = 1) -> Clerk:
        site = fleet.add_site(speedup=speedup)
        clerks.append(Clerk(site, Memory(home=site.daemon.home, autostart=False, project=PROJECT)))
        return clerks[-1]

    yield new
    for clerk in clerks:
        clerk.memory.close()


@pytest.fixture
def clerk(new_clerk: Callable[..., Clerk]) -> Clerk:
    return new_clerk()


@pytest.fixture
def routine(clerk: Clerk) -> Version:
    return teach(clerk.site, CODE, DESCRIPTION)


def record(site: Site, routine: Version) -> tuple[int, int, str]:
    found = site.post("show", id=routine.id)["trail"]["routine"]
    return found["uses"], found["failures"], found["state"]


def findings(site: Site) -> dict[str, str]:
    return {item["id"]: item["finding"] for item in site.post("review")["lessons"]}


def counted_calls(site: Site) -> dict[str, int]:
    metrics = site.client.get(f"{site.daemon.url}/metrics", headers=site.daemon.headers).text
    return {name: int(n) for name, n in re.findall(r'folklore_routine_calls_total\{outcome="(\w+)"\} (\d+)', metrics)}


def test_a_run_counts_once_and_by_its_last_call(clerk: Clerk, routine: Version) -> None:
    assert record(clerk.site, routine) == (0, 0, "untried")
    clerk.work({}, {}, {}, {"part": "keels"})
    assert record(clerk.site, routine) == (1, 0, "active")
    clerk.work({"part": "keels"}, {}, {}, {})
    assert record(clerk.site, routine) == (2, 1, "active")
    clerk.work(needs_approval=("run_query",))
    assert record(clerk.site, routine) == (2, 1, "active")
    assert counted_calls(clerk.site) == {"returned": 2, "warned": 0, "failed": 6, "not_found": 0, "stopped": 1}


def test_a_warning_fails_a_use_although_a_later_call_works(clerk: Clerk) -> None:
    routine = teach(clerk.site, TOLERANT_CODE, DESCRIPTION)
    clerk.work()
    clerk.database.column = "repairs"
    clerk.work({"part": "keels"}, {})
    assert record(clerk.site, routine) == (2, 1, "active")
    assert counted_calls(clerk.site) == {"returned": 2, "warned": 1, "failed": 0, "not_found": 0, "stopped": 0}


FINDING_CODE = """function* count_repairs({ part }) {
  const [text] = yield [["run_query", { part }]];
  if (!/^[[{]/.test(text)) return text;
  const found = JSON.parse(text);
  const row = (found.rows ?? found).find((it) => it.part === part);
  if (!row) throw new Error(`there are no ${part}`);
  if (!row.total) throw new Error(`the row of ${part} has no total`);
  return `counted ${row.total}`;
}"""
# For each result of the routine's call, what that adds to its uses and its failures.
JUDGEMENTS = {
    '[{"part": "keels", "total": 7}]': (1, 0),
    "[]": (0, 0),
    '{"rows": [], "total": 0}': (0, 0),
    '[{"part": "masts", "total": 2}]': (0, 0),
    "Error: 404 Not Found": (0, 0),
    "Error: unknown parameter part": (1, 1),
    '[{"part": "keels", "repairs": 7}]': (1, 1),
    '{"items": [{"part": "keels", "total": 7}]}': (1, 1),
}


def test_a_tools_error_fails_a_use_and_a_missing_record_does_not(clerk: Clerk) -> None:
    routine = teach(clerk.site, FINDING_CODE, DESCRIPTION)
    route = ScriptRoute.of_daemon(clerk.site.daemon)
    code = f"return yield* {routine.name}({{ part: 'keels' }})"
    counted = {}
    for result in JUDGEMENTS:
        uses, failures, _ = record(clerk.site, routine)
        with clerk.memory.run("Count the repairs of keels.", resume=False) as run:
            run.step("script {}", route.run(code, lambda *_, result=result: result, ["run_query"]))
        after = record(clerk.site, routine)
        counted[result] = (after[0] - uses, after[1] - failures)
    assert counted == JUDGEMENTS


def test_a_tool_that_a_request_rules_out_fails_no_use(clerk: Clerk, routine: Version) -> None:
    code = f"return yield* {routine.name}({{ part: 'keels' }})"
    reply = ScriptRoute.of_daemon(clerk.site.daemon).post(code=code, tools=["run_query"], tool_choice=["script"])
    with clerk.memory.run("Count the repairs of keels.", resume=False) as run:
        run.step("script {}", reply.json()["text"])
    assert counted_calls(clerk.site)["stopped"] == 1
    assert record(clerk.site, routine) == (0, 0, "untried")


def test_an_error_names_the_line_of_its_routine(clerk: Clerk, routine: Version) -> None:
    text = ScriptRoute.of_daemon(clerk.site.daemon).run(f"yield* {routine.name}({{}})")
    assert text.endswith(f"Error: name a part (line 2 of {routine.name})")


def test_the_model_reads_a_routines_first_warnings_whatever_its_script_does(clerk: Clerk) -> None:
    code = "function* complain() { for (const n of [1, 1, 2, 3, 4]) warn(`no\\nfield ${n}`); return 'partly'; }"
    name = teach(clerk.site, code, DESCRIPTION).name
    lines = [f"Warning from {name}, whose result may be incomplete: no field {n}" for n in (1, 2, 3)]
    route = ScriptRoute.of_daemon(clerk.site.daemon)
    returned = route.run(f"yield* {name}(); yield* {name}(); return 'fine'", lambda *_: "", [])
    assert returned.splitlines()[1:] == [*lines, "fine"]
    stopped = route.run(f"yield* {name}(); throw 'enough'", lambda *_: "", [])
    assert stopped.splitlines()[1:] == ["The script stopped: enough", *lines]


def test_a_routines_own_warn_is_no_warning(clerk: Clerk) -> None:
    code = "function* count_repairs() { return warn(7); }\nconst warn = (count) => `counted ${count}`;"
    routine = teach(clerk.site, code, DESCRIPTION)
    clerk.work()
    assert record(clerk.site, routine) == (1, 0, "active")


def test_grades_and_uses_are_kept_apart(clerk: Clerk, routine: Version) -> None:
    clerk.work()
    clerk.site.daemon.cli("sync")
    assert "not ranked" in clerk.site.post("stats")["ranking"]["hint"]
    for _ in range(FAILED_RUNS_TO_SUSPEND):
        clerk.work(outcome="failure")
    assert record(clerk.site, routine) == (4, 0, "active")
    assert clerk.site.post("show", id=routine.id)["trail"]["finding"] == "not-compared"


def test_a_gateways_runs_count_too_and_a_failure_that_a_script_catches(clerk: Clerk, routine: Version) -> None:
    code = f"try {{ yield* {routine.name}({{ part: 'keels' }}) }} catch {{}} return 'done'"
    with yard_at(clerk.site) as yard:
        for _ in range(FAILED_RUNS_TO_SUSPEND):
            result = ScriptRoute.of_gateway(yard.url).run(code, lambda *_: "{}", ["run_query"])
            run = yard.work("Count the keels.", [[Call("script", {"code": code}, result)]], SCRIPTING_CLERK)
            assert routine.name in run.requests[0]
        assert record(clerk.site, routine) == (3, 3, "suspended")
        assert routine.name not in yard.briefing(SCRIPTING_CLERK)


def test_a_suspension_outlasts_a_crash_and_spares_the_runs_that_have_the_routine(
    clerk: Clerk, routine: Version
) -> None:
    clerk.fail_until_suspended(routine)
    clerk.site.restart()
    assert clerk.work() is None
    assert record(clerk.site, routine) == (3, 3, "suspended")
    code = f"return yield* {routine.name}({{ part: 'keels' }})"
    assert "counted 7" in ScriptRoute.of_daemon(clerk.site.daemon).run(code, lambda *_: '{"total": 7}', ["run_query"])


def test_a_use_that_works_ends_a_series_of_failures(clerk: Clerk, routine: Version) -> None:
    for options in [{}, {}, {"part": "keels"}, {}, {}]:
        assert clerk.work(options) == routine.name
    assert record(clerk.site, routine) == (5, 4, "active")


def test_a_person_sees_a_suspended_routine_and_has_it_tried_again(clerk: Clerk, routine: Version) -> None:
    site = clerk.site
    clerk.fail_until_suspended(routine)
    [item] = site.post("review")["lessons"]
    assert (item["finding"], CODE in item["text"]) == ("suspended", True)
    assert f"`folklore approve {routine.id[:16]}" in item["remedy"]

    assert f"[routine] [disabled] {routine.name}" in site.daemon.text("list", "--routines")

    site.daemon.cli("approve", routine.id, "--retry")
    site.restart()
    assert findings(site) == {routine.id: "retrying"}
    assert [clerk.work(), clerk.work()] == [routine.name, None]

    clerk.database.column = "total"
    site.daemon.cli("approve", routine.id)
    assert [clerk.work(), clerk.work()] == [routine.name, routine.name]
    assert findings(site) == {}


def test_a_routine_returns_by_itself_after_an_outage(new_clerk: Callable[..., Clerk]) -> None:
    clerk = new_clerk(speedup=100)
    routine = teach(clerk.site, CODE, DESCRIPTION)
    clerk.fail_until_suspended(routine)
    clerk.database.column = "total"
    wait_for(lambda: record(clerk.site, routine)[2] == "retrying", "the end of the pause")
    assert clerk.work() == routine.name
    assert record(clerk.site, routine) == (4, 3, "active")


def test_other_sites_follow_a_suspension_unless_the_routine_works_there(
    fleet: Fleet, new_clerk: Callable[..., Clerk], clerk: Clerk, routine: Version
) -> None:
    idle, working = new_clerk(), new_clerk()
    wait_for(lambda: working.work() == routine.name, "the routine")
    clerk.fail_until_suspended(routine)
    for other, state in [(idle, "suspended"), (working, "active")]:
        wait_for(lambda: record(other.site, routine) == (4, 3, state), "the counts")  # noqa: B023
    assert [idle.work(), working.work()] == [None, routine.name]


def writing(code: str, **fields: str) -> Json:
    operation = {"action": "add", "kind": "routine", "title": "count_repairs", "place": "agent", "runs": [1]}
    return operation | {"text": DESCRIPTION, "code": code, "example": ""} | fields


def learn_routine(fleet: Fleet, clerk: Clerk, code: str = CODE) -> str:
    fleet.write = lambda prompt: [writing(code)] if is_about_playbook(prompt) else []
    clerk.work()
    clerk.work()
    clerk.site.read_held_runs()
    fleet.write = lambda _: []
    name = clerk.work()
    assert name
    clerk.site.read_held_runs()
    clerk.site.prompts.clear()
    return name


def test_a_renamed_field_suspends_a_routine_and_the_writer_mends_it(fleet: Fleet, clerk: Clerk) -> None:
    broken = learn_routine(fleet, clerk)

    def mend_once_suspended(prompt: str) -> list[Json]:
        if "It is suspended" not in prompt or '"repairs": 7' not in prompt:
            return []
        [label] = lessons_in(prompt)
        return [writing(MENDED_CODE, action="replace", id=label)]

    fleet.write = mend_once_suspended
    clerk.database.column = "repairs"
    given = []
    for _ in range(FAILED_RUNS_TO_SUSPEND + 2):
        given.append(clerk.work())
        clerk.site.settle()
    mended = given[-1]
    assert mended not in (None, broken)
    assert given == [broken] * FAILED_RUNS_TO_SUSPEND + [mended] * 2
    first, second = clerk.site.prompts
    assert "It was used in 2 runs, and failed in 1." in first
    assert "It was used in 4 runs, and failed in 3. It is suspended" in second
    assert all("the result has no total" in prompt for prompt in (first, second))
    assert findings(clerk.site) == {}
    [rule] = clerk.site.post("handbook", project=PROJECT)["rules"]
    assert (rule["text"], rule["routine"]["uses"], rule["routine"]["failures"]) == (MENDED_CODE, 2, 0)


def test_a_routine_that_warns_and_goes_on_is_mended_after_one_run(fleet: Fleet, clerk: Clerk) -> None:
    outdated = learn_routine(fleet, clerk, TOLERANT_CODE)

    def mend(prompt: str) -> list[Json]:
        [label] = lessons_in(prompt)
        return [writing(MENDED_CODE, action="replace", id=label)]

    fleet.write = mend
    clerk.database.column = "repairs"
    assert clerk.work() == outdated
    [prompt] = wait_for(lambda: clerk.site.prompts, "the writer's call")
    assert "whose result may be incomplete: run_query has no total" in prompt
    clerk.site.settle()
    assert clerk.work() not in (None, outdated)


def test_a_short_graded_run_is_read_for_the_playbook_if_its_routine_has_failed(fleet: Fleet, clerk: Clerk) -> None:
    learn_routine(fleet, clerk)
    clerk.work({}, outcome="success")
    [prompt] = wait_for(lambda: clerk.site.prompts, "the writer's call")
    assert is_about_playbook(prompt)
    [run] = new_runs_in(prompt)
    assert "name a part" in run


def test_stopped_scripts_call_the_writer_and_a_result_with_those_words_does_not(fleet: Fleet, clerk: Clerk) -> None:
    learn_routine(fleet, clerk)
    script = ScriptTool({"list_tables": clerk.database.list_tables}, memory=clerk.memory)

    def work(ending: str) -> None:
        code = f'yield [["list_tables", {{}}]]; {ending}'
        options = {"system_prompt": SCRIPTING_CLERK.system, "tools": SCRIPTING_CLERK.tools}
        with clerk.memory.run("Count the repairs of keels.", resume=False, **options) as run:
            run.step(f"script {json.dumps({'code': code})}", script(code))
            run.step("list_tables {}", json.dumps(clerk.database.list_tables()))
            run.step('run_query {"part": "keels"}', '{"total": 7}')
            run.step("respond: There are 7.")
        clerk.site.settle()

    work('return "A log says:\\nThe script stopped: at noon"')
    assert clerk.site.prompts == []
    work('throw "no such button"')
    [prompt] = wait_for(lambda: clerk.site.prompts, "the writer's call")
    assert "The script stopped: no such button" in prompt


def test_corrected_runs_count_against_their_routine_and_bring_its_code_to_the_writer(
    clerk: Clerk, routine: Version
) -> None:
    site = clerk.site
    for _ in range(FAILED_RUNS_TO_SUSPEND):
        assert clerk.work() == routine.name
    site.read_held_runs()
    for run in clerk.names:
        site.post("end", run=run, outcome="failure", correction="Cancelled repairs do not count.")
    site.read_held_runs()
    prompt = site.prompts[-1]
    assert "Cancelled repairs do not count." in prompt
    assert "const { total }" in prompt
    assert "this run was given: L1." in prompt
    assert "of which 3 failed or got a correction" in site.daemon.text("show", routine.id)
    assert record(site, routine) == (3, 0, "active")
    site.post("end", run=clerk.names[0], outcome="success")
    assert "of which 2 failed or got a correction" in site.daemon.text("show", routine.id)
