"""Each Python client runs a routine that the writer of another site has learned from its plain runs."""

import json
import re
from collections.abc import Callable

import pytest

from boatyard import PROJECT, lesson, writes
from claims import Fleet, Site
from daemons import Daemon, wait_for
from folklore_memory import Memory, ScriptTool, tool_action
from folklore_memory.langchain import FolkloreMiddleware, create_script_agent
from gateways import Upstream, gateway
from script_agents import PROMPT, PYTHON, TASK, Play, own_loop
from script_agents.langchain_agent import chat_model
from script_shop import Json, Shop, model_of, refund

CODE = """function* refund_all({ customer }) {
  const [orders] = yield [["orders", { customer }]];
  const results = yield JSON.parse(orders).map(({ order }) => ["refund", { order }]);
  return `${results.length} refunds`;
}"""
ROUTINE = lesson(
    "({customer}) Refunds every order of a customer.",
    kind="routine",
    place="agent",
    title="refund_all",
    quote="orders",
    code=CODE,
    example=json.dumps({"customer": "ada"}),
    runs=[1],
)
PLAIN_TURNS = [("orders", {"customer": "ada"}), refund(7), refund(8)]
ACCOUNT = "called: orders 1, refund 2]\n2 refunds"


@pytest.fixture
def fleet(new_daemon: Callable[[], Daemon], upstream: Upstream) -> Fleet:
    return Fleet(new_daemon, upstream)


def call_routine(request: Json) -> tuple[str, Json]:
    """Calls the routine by the name that the request gives it."""
    [name] = re.findall(r"refund_all_[0-9a-f]{6}", json.dumps(request))
    return "script", {"code": f"return yield* {name}({{customer: 'bob'}})"}


async def site_that_has_heard(fleet: Fleet, play: Play) -> Site:
    """The first site learns the routine from one run. This is the second."""
    first = fleet.add_site(speedup=1)
    fleet.write = writes(ROUTINE)
    with model_of(*PLAIN_TURNS) as model, gateway(first.daemon, model.url, "--idle-seconds=1") as url:
        await play(Shop(), f"{url}/v1", gateway=url)
        wait_for(lambda: first.read_held_runs() or first.prompts, "the end of the run")
    first.settle()
    assert len(first.ids()) == 1, first.jobs()
    second = fleet.add_site(speedup=1)
    wait_for(lambda: second.ids() == first.ids(), "the routine at the second site")
    return second


def actions_at(site: Site) -> list[str]:
    [run] = site.daemon.cli("runs", "--all")["runs"]
    steps = site.post("runs/show", id=run["id"])["steps"]
    return sorted(step["action"].split()[0] for step in steps if step["action"] and "respond:" not in step["action"])


@pytest.mark.parametrize("play", [pytest.param(driver.play, id=driver.name) for driver in PYTHON])
async def test_a_routine_runs_with_only_the_gateways_address_and_token(fleet: Fleet, play: Play) -> None:
    site = await site_that_has_heard(fleet, play)
    token = site.daemon.cli("token", "create", "agents", "--bank", "fleet")["token"]
    shop = Shop()
    with model_of(call_routine) as model, gateway(site.daemon, model.url) as url:
        await play(shop, f"{url}/token/{token}/v1", gateway=url, token=token)
    assert ACCOUNT in model.results[0]
    assert shop.done == ["refund 7", "refund 8"]
    assert actions_at(site) == ["orders", "refund", "refund", "script"]


async def test_a_librarys_run_gets_a_routine_and_each_call_is_recorded_once(fleet: Fleet) -> None:
    site = await site_that_has_heard(fleet, own_loop.play)
    shop = Shop()
    functions: Json = {"orders": shop.orders, "refund": shop.refund, "close": shop.close}
    with Memory(home=site.daemon.home, autostart=False, project=PROJECT) as memory:
        script = ScriptTool(functions, memory=memory)
        tools = [*({"name": name} for name in functions), ScriptTool.definition]
        with memory.run(TASK, system_prompt=PROMPT, tools=tools) as run:
            name, arguments = call_routine({"prompt": run.context.text})
            run.step(tool_action(name, arguments), result := script(**arguments))
    assert result.endswith(ACCOUNT)
    assert actions_at(site) == ["orders", "refund", "refund", "script"]


async def test_the_middleware_gives_a_routine_and_each_call_is_recorded_once(fleet: Fleet) -> None:
    site = await site_that_has_heard(fleet, own_loop.play)
    shop = Shop()
    with Memory(home=site.daemon.home, autostart=False, project=PROJECT) as memory, model_of(call_routine) as model:
        agent = create_script_agent(
            chat_model(model.url),
            [shop.orders, shop.refund, shop.close],
            system_prompt=PROMPT,
            middleware=[FolkloreMiddleware(memory)],
            memory=memory,
        )
        agent.invoke({"messages": [TASK]})
    assert ACCOUNT in model.results[0]
    assert actions_at(site) == ["orders", "refund", "refund", "script"]
