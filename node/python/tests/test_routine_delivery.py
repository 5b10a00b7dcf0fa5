"""A run with the script tool gets the routines of its places, and no other reader hears of them."""

import json
from dataclasses import dataclass
from pathlib import Path

import pytest

import routines
import test_places
from boatyard import CLERK, PROJECT, TABLES, Agent, Yard, lesson, writes, yard_at
from claims import Fleet
from daemons import wait_for
from folklore_memory import Memory, ScriptTool
from gateways import Json, gateway
from routines import (
    COUNT_CODE,
    COUNT_DESCRIPTION,
    ROUTINES_HEADER,
    SCRIPTING_CLERK,
    Scripting,
    at_host,
    teach,
)
from script_route import ScriptRoute
from test_gateway_outages import first_request, stalled
from test_places import BROWSER, BUYER, SHOP, first_request_with, learn_two_sites, visiting
from test_write_tokens import Token

fleet = test_places.fleet
yard = test_places.yard

ORDERS_CODE = 'function* open_orders() {\n  return yield [["navigate", { url: "https://shop.example/orders" }]];\n}'
ORDERS_DESCRIPTION = "() Opens the list of orders, and returns the page."


@dataclass(frozen=True)
class Clicking(Scripting):
    """Its `click` needs one argument."""

    parameter: str = "label"
    click_description: str = "Clicks an element."

    @property
    def tools(self) -> list[Json]:
        parameters = {"type": "object", "properties": {self.parameter: {}}, "required": [self.parameter]}
        click = {"name": "click", "description": self.click_description, "parameters": parameters}
        return [
            {"type": "function", "function": click} if it["function"]["name"] == "click" else it for it in super().tools
        ]


def learn_tables(fleet: Fleet, yard: Yard) -> None:
    fleet.write = writes(lesson(TABLES))
    yard.count()
    yard.site.read_held_runs()


def routines_in(text: str) -> str:
    return text.partition(ROUTINES_HEADER)[2].partition("END FOLKLORE")[0]


def test_an_agent_that_gains_the_script_tool_keeps_its_playbook_and_reads_only_descriptions(
    fleet: Fleet, yard: Yard
) -> None:
    learn_tables(fleet, yard)
    routine = teach(yard.site)
    briefing = yard.briefing(SCRIPTING_CLERK)
    assert briefing.index(TABLES) < briefing.index(ROUTINES_HEADER) < briefing.index("Good morning!")
    assert f"\n| {routine.name}: {COUNT_DESCRIPTION}\nEND FOLKLORE" in briefing
    assert "select count" not in briefing
    assert len(yard.site.post("briefing", project=PROJECT)["agents"]) == 1
    assert routines_in(yard.site.post("briefing", project=PROJECT)["before_task"]) == routines_in(briefing)
    with yard_at(fleet.add_site(speedup=1)) as other:
        wait_for(lambda: routines_in(other.briefing(SCRIPTING_CLERK)) == routines_in(briefing), "the same bytes")


@pytest.mark.parametrize(
    "agent",
    [
        CLERK,
        Scripting(CLERK.system, CLERK.tool_names, "Run a shell script."),
        Scripting(CLERK.system, ("list_tables", "describe_table")),
    ],
    ids=["no script tool", "another tool of that name", "a called tool is missing"],
)
def test_a_run_that_could_not_call_a_routine_does_not_hear_of_it(yard: Yard, agent: Agent) -> None:
    teach(yard.site)
    assert "count_repairs" in yard.briefing(SCRIPTING_CLERK)
    assert "FOLKLORE" not in yard.work(COUNT_DESCRIPTION, agent=agent).requests[0]


def test_a_hosts_routine_comes_once_with_its_text(fleet: Fleet, yard: Yard) -> None:
    learn_two_sites(fleet, yard)
    routine = teach(yard.site, ORDERS_CODE, ORDERS_DESCRIPTION, at_host("shop.example"))
    line = f"{routine.name} (only on shop.example): {ORDERS_DESCRIPTION}"
    turns = visiting("carrier.example", "shop.example", "shop.example")
    for agent in [Scripting.of(BROWSER), Scripting.of(BUYER)]:
        assert [first_request_with(text, yard, "Look.", turns, agent) for text in (SHOP, line)] == [3, 3]
    assert first_request_with(line, yard, "Look at shop.example.", [], Scripting.of(BUYER)) == 0
    assert first_request_with("open_orders", yard, "Look.", turns, BUYER) is None


def test_a_hosts_routine_goes_only_to_agents_with_the_tools_that_it_was_written_for(fleet: Fleet, yard: Yard) -> None:
    def given(system: str, **click: str) -> list[bool]:
        agent = Clicking(system, BROWSER.tool_names, **click)
        request = yard.work("Look.", visiting("shop.example"), agent).requests[-1]
        return [name in request for name in ("go_on_", "go_back_")]

    # Only the engine could tell which arguments this code passes.
    code = """function* go_on() {
  const step = (tool, label) => [tool, { label }];
  return yield [step("click", "Next")];
}"""
    written = routines.routine(code, title="go_on", text="() Goes on.", example="{}", place="host shop.example")
    fleet.write = writes(written | {"quote": "navigate"}, terms=["shop.example"])
    yard.work("Do a chore.", visiting("shop.example"), Clicking(BROWSER.system, BROWSER.tool_names))
    yard.site.read_held_runs()
    fleet.write = lambda _: []
    persons = 'function* go_back() {\n  return yield [["click", { label: "Back" }]];\n}'
    teach(yard.site, persons, "() Goes back.", at_host("shop.example"))

    assert given(BUYER.system) == [True, True]
    assert given(BUYER.system, parameter="selector") == [False, False]
    assert given(BUYER.system, click_description="Clicks in a wiki.") == [False, True]
    assert given(BROWSER.system, click_description="Clicks an element at once.") == [True, True]


def test_staging_inherits_a_routine_only_if_it_calls_the_routines_hosts(yard: Yard) -> None:
    own = teach(yard.site, ORDERS_CODE, ORDERS_DESCRIPTION)
    placed = teach(yard.site, ORDERS_CODE.replace("open_", "list_"), ORDERS_DESCRIPTION, at_host("shop.example"))
    clicks = 'function* go_on() {\n  return yield [["click", { label: "Next" }]];\n}'
    without_address = teach(yard.site, clicks, "() Goes on.", at_host("shop.example"))

    def given(environment: str, host: str) -> list[bool]:
        run = yard.labelled(environment=environment).work("Look at shop.example.", visiting(host), Scripting.of(BUYER))
        return [it.name in run.requests[-1] for it in (own, placed, without_address)]

    assert given("production", "shop.example") == [True, True, True]
    assert given("staging", "test.shop.example") == [False, False, True]
    with Memory(home=yard.site.daemon.home, autostart=False, environment="staging") as memory:
        replayed = ScriptTool({"navigate": lambda url: "A page."}, memory=memory)(f"yield* {own.name}()")
    assert "it calls shop.example, which this environment does not use" in replayed
    at_gateway = ScriptRoute(f"{yard.url}/folklore/script", {"Folklore-Environment": "staging"})
    assert "which this environment does not use" in at_gateway.run(f"yield* {own.name}()", names=["navigate"])
    # A run that strays there gets the host's routines, and the next one does not follow it.
    assert given("staging", "shop.example") == [False, True, True]
    assert given("staging", "test.shop.example") == [False, False, True]
    assert [given("canary", "shop.example") for _ in range(2)] == [[False, True, True], [True, True, True]]


def test_a_librarys_run_gets_routines_if_its_tools_list_the_script_tool(fleet: Fleet, yard: Yard) -> None:
    learn_tables(fleet, yard)
    own = teach(yard.site)
    hosts = teach(yard.site, ORDERS_CODE, ORDERS_DESCRIPTION, at_host("shop.example"))
    tools = Scripting(CLERK.system, (*CLERK.tool_names, "navigate")).tools
    visit = 'navigate {"url": "https://shop.example/"}', "A page."
    with Memory(home=yard.site.daemon.home, autostart=False, project=PROJECT) as memory:
        run = memory.run("Good morning!", system_prompt=CLERK.system, tools=tools)
        assert [run.context.text.count(text) for text in (TABLES, own.name, hosts.name)] == [1, 1, 0]
        assert hosts.name in run.step(*visit).text
        assert hosts.name not in run.step(*visit).text
        assert hosts.name in memory.run("Look at shop.example.", system_prompt=CLERK.system, tools=tools).context.text
        plain = memory.run("Good morning!", system_prompt=CLERK.system, tools=tools[:-1])
        assert "routine" not in plain.context.text + plain.step(*visit).text
    begun = yard.site.post("begin", task="Hello!", tags=[f"project:{PROJECT}"], system_prompt=CLERK.system, tools=tools)
    assert own.name in yard.site.post("context", run=begun["run"], query="Hello!")["text"]


def test_only_whole_descriptions_take_room(yard: Yard) -> None:
    long_code = COUNT_CODE.replace("{\n", "{\n" + "  // One of many remarks on the code below.\n" * 150, 1)
    descriptions = [f"Variant {number}. " + "It counts repairs. " * 100 + "The end." for number in range(14)]
    for number, description in enumerate(descriptions):
        teach(yard.site, long_code.replace("count_repairs", f"count_{number}"), description)
    briefing = yard.briefing(SCRIPTING_CLERK)
    assert briefing.count("Variant ") == sum(description in briefing for description in descriptions) == 12


def test_a_standby_briefing_has_routines_only_for_the_agent_with_the_tool(fleet: Fleet, yard: Yard) -> None:
    learn_tables(fleet, yard)
    routine = teach(yard.site)
    with gateway(yard.site.daemon, yard.model.url, wait_ms=1000) as url:
        hurried = Yard(yard.site, url, yard.model)
        wait_for(lambda: routine.name in hurried.briefing(SCRIPTING_CLERK), "a briefing")
        wait_for(lambda: TABLES in hurried.briefing(), "a briefing")
        with stalled(yard.site.daemon):
            assert routine.name in first_request(hurried, SCRIPTING_CLERK)
            plain = first_request(hurried)
    assert TABLES in plain
    assert routine.name not in plain


def test_the_control_group_keeps_the_tool_and_loses_the_routines(yard: Yard) -> None:
    routine = teach(yard.site)
    yard.site.daemon.cli("fleet", "set", "--control-share", "0.5")
    wait_for(lambda: routine.name in yard.briefing(SCRIPTING_CLERK), "a run with memory")
    wait_for(lambda: "FOLKLORE" not in yard.briefing(SCRIPTING_CLERK), "a control run")
    assert yard.model.received[-1].json["tools"] == SCRIPTING_CLERK.tools


def test_no_search_or_export_for_agents_has_a_routine(yard: Yard, tmp_path: Path) -> None:
    site = yard.site
    routine = teach(site)
    text = site.post("teach", kind="procedure", title="Counting", content="Count the repairs of one part with a query.")
    query = f"count_repairs {COUNT_DESCRIPTION}"
    run = site.post("begin", task=query, tags=[f"project:{PROJECT}"])
    site.daemon.cli("export", "--format", "markdown", "--out", str(tmp_path / "AGENTS.md"))
    outputs = [
        site.post("recall", task=query, min_score=0),
        site.post("recall", task=query, min_score=0, explain=True)["hits"],
        site.post("recall", task=query, min_score=0, step=True, run=run["run"]),
        site.post("context", query=query, project=PROJECT, explicit=True, k=5),
        site.post("context", query=query, project=PROJECT, candidates=[routine.id, text["id"]]),
        Token(site).tool("recall", query=query),
        (tmp_path / "AGENTS.md").read_text(),
    ]
    for output in map(json.dumps, outputs):
        assert text["id"][:16] in output
        assert routine.id[:16] not in output
        assert "yield" not in output
