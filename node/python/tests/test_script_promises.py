"""What the script tool promises, as one table of situations that every adapter of both languages must pass.

Each cell runs the real framework with a scripted model and a real daemon. To add an adapter, write its driver in
`script_agents`. To add a promise, write a situation here: each driver then has to set up its feature, or say why its
framework cannot have it.
"""

import asyncio
import json
import re
from collections.abc import Awaitable, Callable, Iterator
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path

import pytest

from daemons import Daemon
from folklore_memory import Memory, ScriptTool
from script_agents import DRIVERS, Driver, Feature, RefusedError
from script_agents.driver import MAX_CALLS
from script_shop import (
    FORBIDDEN_ORDER,
    REFUSAL,
    REFUSED_ORDER,
    Json,
    Model,
    Shop,
    ToolCall,
    TripwireError,
    Turn,
    model_of,
    refund,
    script,
)

CLOSE = ("close", {"customer": "ada"})
ORDERS = ("orders", {"customer": "ada"})


@dataclass
class Cell:
    """One adapter's agent in one situation."""

    driver: Driver
    feature: Feature
    memory: Memory
    new_daemon: Callable[[], Daemon]
    shop: Shop = field(default_factory=Shop)
    model: Model = field(default_factory=lambda: Model(()))

    async def play(self, *turns: Turn) -> list[str]:
        """Runs a new agent, and returns the tools that wait for approval."""
        self.shop.done.clear()
        with model_of(*turns) as self.model:
            return await self.driver.play(self.shop, self.model.url, self.feature, memory=self.memory)

    async def done_by(self, *turns: Turn) -> list[str]:
        """What the shop has done, whether or not a check has ended the run."""
        with suppress(TripwireError):
            await self.play(*turns)
        return self.shop.done

    async def result_of(self, call: ToolCall) -> str:
        await self.play(call)
        [result] = self.model.results
        return result

    def offered(self, name: str) -> Json:
        [tool] = [tool["function"] for tool in self.model.requests[0]["tools"] if tool["function"]["name"] == name]
        return dict(tool)


Situation = Callable[[Cell], Awaitable[None]]
SITUATIONS: list[tuple[Situation, Feature]] = []


def situation(*features: Feature) -> Callable[[Situation], Situation]:
    def add(check: Situation) -> Situation:
        SITUATIONS.extend((check, feature) for feature in features)
        return check

    return add


def code(text: str) -> ToolCall:
    return "script", {"code": text}


def passing_on(json_text: str) -> ToolCall:
    """A script that reads a value from one tool, and gives it to the next."""
    echo = json.dumps(["echo", {"text": json_text}])
    return code(f'const [text] = yield [{echo}]; return (yield [["keep", {{value: JSON.parse(text)}}]])[0];')


@situation(Feature.PLAIN)
async def a_script_does_the_work_of_three_turns(cell: Cell) -> None:
    result = await cell.result_of(
        code("""
            const [orders] = yield [["orders", {customer: "ada"}]];
            return (yield JSON.parse(orders).map(it => ["refund", {order: it.order}])).join(", ");
        """)
    )
    assert re.fullmatch(r"\[script \w+ called: orders 1, refund 2\]\nrefunded 7, refunded 8", result)
    assert cell.shop.done == ["refund 7", "refund 8"]
    offered = cell.offered("script")
    assert offered["description"] == ScriptTool.description
    assert offered["parameters"]["required"] == list(offered["parameters"]["properties"]) == ["code"]


@situation(Feature.PLAIN)
async def a_script_stops_before_an_approval_which_the_model_then_asks_for(cell: Cell) -> None:
    assert await cell.play(script(refund(7), CLOSE, refund(8)), CLOSE) == ["close"]
    assert cell.shop.done == ["refund 7"]
    [result] = cell.model.results
    assert "close needs approval" in result
    assert 'were not made:\n- close {"customer":"ada"}' in result


@situation(Feature.PLAIN)
async def a_tool_that_was_not_offered_is_not_called(cell: Cell) -> None:
    assert await cell.done_by(script(("audit", {})), script(script(refund(7)))) == []
    assert ["called: nothing]\nThe script stopped" in result for result in cell.model.results] == [True, True]


@situation(Feature.KEPT)
async def a_tool_that_is_kept_for_the_model_is_not_called(cell: Cell) -> None:
    assert await cell.done_by(script(ORDERS, refund(7)), refund(8)) == ["refund 8"]
    assert "called: orders 1]\nThe script stopped" in cell.model.results[0]


@situation(Feature.CHOICE)
async def a_tool_that_the_choice_rules_out_is_not_called(cell: Cell) -> None:
    assert "called: orders 1]\nThe script stopped" in await cell.result_of(script(ORDERS, refund(7)))
    assert cell.shop.done == []


@situation(Feature.STRICT)
async def a_strict_schema_binds_a_script(cell: Cell) -> None:
    result = await cell.result_of(script(("wipe", {"env": "staging"}), ("wipe", {"env": "production"})))
    assert cell.offered("wipe")["strict"] is True
    assert "called: wipe 1]\nThe script stopped" in result
    assert cell.shop.done == ["wipe staging"]


@situation(Feature.VALIDATION)
async def invalid_arguments_give_the_text_that_the_model_would_read(cell: Cell) -> None:
    direct = await cell.result_of(refund("seven"))
    result = await cell.result_of(script(refund("seven")))
    assert "refund 1 (1 failed)]" in result
    returned = result.rpartition("The script returned:\n")[2]
    # A provider's package may wrap an error for an API that has no flag for it.
    assert direct in (returned, json.dumps({"error": returned}, separators=(",", ":")))
    assert cell.shop.done == []


@situation(Feature.TOOL_GUARD)
async def a_tools_guardrail_refuses_a_call_or_ends_the_run(cell: Cell) -> None:
    with pytest.raises(TripwireError):
        await cell.play(script(refund(REFUSED_ORDER), refund(7)), script(refund(8), refund(FORBIDDEN_ORDER), refund(9)))
    assert cell.shop.done == ["refund 7", "refund 8"]
    [result] = cell.model.results
    assert "refund 2 (1 failed)]" in result
    assert REFUSAL in result


@situation(Feature.RESPONSE_GUARD, Feature.WRAPPING_GUARD)
async def a_guardrail_on_the_models_response_sees_each_call(cell: Cell) -> None:
    assert await cell.done_by(refund(7), refund(900)) == ["refund 7"]
    assert await cell.done_by(script(refund(7), refund(900), refund(8))) == ["refund 7"]


@situation(Feature.UNSEEN_CHECK)
async def a_check_that_scripts_cannot_pass_demands_a_choice(cell: Cell) -> None:
    with pytest.raises(RefusedError, match=r"needs_approval=\[\]|exclude=\[\]|middleware: \[\]|StopAtTools"):
        await cell.play(script(refund(900)))
    assert cell.model.requests == []


@situation(Feature.COUNTED_LIMIT, Feature.HISTORY_LIMIT)
async def the_applications_own_limit_counts_the_calls_of_all_scripts(cell: Cell) -> None:
    allowed = ["refund 1", "refund 2"]
    assert await cell.done_by(refund(1), refund(2), refund(3)) == allowed
    assert await cell.done_by(script(refund(1)), script(refund(2), refund(3)), script(refund(4))) == allowed
    side_by_side = await cell.done_by([script(refund(1), refund(2)), script(refund(3), refund(4))])
    assert len(side_by_side) == len(allowed)


@situation(Feature.COUNTED_LIMIT)
async def the_model_gets_only_the_rest_of_the_applications_limit(cell: Cell) -> None:
    assert await cell.done_by(script(refund(1)), refund(2), refund(3)) == ["refund 1", "refund 2"]


@situation(Feature.CALL_LIMIT)
async def the_frameworks_limit_counts_a_script_its_calls_and_their_siblings(cell: Cell) -> None:
    three = script(refund(1), refund(2), refund(3))
    assert len(await cell.done_by(three, refund(4))) == MAX_CALLS - 1
    assert 1 <= len(await cell.done_by([three, refund(4), refund(5)])) < MAX_CALLS


@situation(Feature.SUBAGENT)
async def a_subagent_that_asks_for_approval_halfway_repeats_no_write(cell: Cell) -> None:
    fulfil = ("fulfil", {"input": "Fulfil order 7."})

    def as_told(request: Json) -> ToolCall:
        return fulfil if "Make that call yourself" in request["messages"][-1]["content"] else ORDERS

    assert await cell.done_by(fulfil) == ["refund 7", "close ada"]
    done = await cell.done_by(script(fulfil), as_told)
    assert done == ["refund 7", "close ada"] or (done == ["refund 7"] and "stopped halfway" in cell.model.results[0])


@situation(Feature.PRIVATE)
async def a_private_result_reaches_the_model_and_not_the_browser(cell: Cell) -> None:
    assert "fraud" in await cell.result_of(script(("notes", {})))
    assert "Done." in cell.shop.shown
    assert "fraud" not in cell.shop.shown


@situation(Feature.MCP)
async def an_mcp_servers_result_is_read_and_its_error_counts(cell: Cell) -> None:
    result = await cell.result_of(script(("stock", {"item": "nails"}), ("stock", {"item": ""})))
    assert "stock 2 (1 failed)]" in result
    assert "5 of nails" in result


@situation(Feature.VALUES)
async def a_value_keeps_its_digits_and_its_order_of_keys(cell: Cell) -> None:
    value = '{"priority":-1,"created":[0.30000000000000004,9007199254740991,1e+300,"\\u00e9",null]}'
    assert await cell.done_by(passing_on(value)) == [f"keep {value}"]


@situation(Feature.VALUES)
async def a_number_that_the_language_would_round_arrives_whole_or_not_at_all(cell: Cell) -> None:
    numbers = ["1790123456789012345", "0.12345678901234567890123"]
    done = await cell.done_by(*map(passing_on, numbers))
    assert set(done) <= {f"keep {number}" for number in numbers}
    for number, result in zip(numbers, cell.model.results, strict=True):
        assert f"keep {number}" in done or f'were not made:\n- keep {{"value":{number}}}' in result


@situation(Feature.VALUES)
async def a_result_that_is_no_string_becomes_json_that_loses_nothing(cell: Cell) -> None:
    parcel = json.loads((await cell.result_of(script(("parcel", {})))).partition("\n")[2])
    assert parcel.pop("sent").startswith("2026-03-01")
    assert parcel == {"id": 1790123456789012345, "price": "12.50", "tags": ["glass"], "sizes": {"depth": "NaN"}}


@situation(Feature.VALUES)
async def half_an_emoji_in_a_result_stops_no_script(cell: Cell) -> None:
    result = await cell.result_of(script(("echo", {"text": "a <half an emoji> b"}), refund(7)))
    assert result.endswith("]\na \ufffd b / refunded 7")


@situation(Feature.PLAIN)
async def a_daemon_that_dies_in_a_script_doubles_no_write_and_loses_no_call(cell: Cell) -> None:
    daemon = cell.new_daemon().start()
    cell.shop.on_refund = lambda order: daemon.kill() if order == 8 else None
    customer = {"customer": " ".join(f"name{number}" for number in range(200))}
    rounds = f'yield [["refund", {{order: 7}}]]; yield [["refund", {{order: 8}}], ["close", {json.dumps(customer)}]]'
    # This client would start the daemon again, and retry other requests.
    with Memory(home=daemon.home) as cell.memory:
        assert await cell.done_by(code(rounds), refund(9)) == ["refund 7", "refund 8", "refund 9"]
    stopped, plain = cell.model.results
    assert '- refund {"order":7}\n- refund {"order":8}\nThe results of the last round:\nrefunded 8\n' in stopped
    assert f'were not made:\n- close {{"customer":"{customer["customer"]}"}}\nGo on' in stopped
    assert plain == "refunded 9"


@situation(Feature.PLAIN)
async def without_folklore_the_agent_goes_on(cell: Cell) -> None:
    cell.memory = Memory(home=cell.new_daemon().home, autostart=False, retries=0)
    assert await cell.done_by(script(refund(7)), refund(7)) == ["refund 7"]
    assert "No call was made" in cell.model.results[0]


@situation(Feature.PLAIN)
async def cancellation_ends_a_script(cell: Cell) -> None:
    loop = asyncio.get_running_loop()
    cell.shop.on_refund = lambda _: loop.call_soon_threadsafe(task.cancel)
    task = asyncio.ensure_future(cell.play(script(refund(7), refund(8))))
    with pytest.raises(asyncio.CancelledError):
        await task
    assert cell.shop.done == ["refund 7"]
    assert len(cell.model.requests) == 1


@pytest.fixture(scope="module")
def shared_memory(program: Path, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Memory]:
    daemon = Daemon(tmp_path_factory.mktemp("scripts") / "home").start()
    with Memory(home=daemon.home, autostart=False) as memory:
        yield memory
    daemon.stop()


CELLS = [
    pytest.param(driver, check, feature, id=f"{driver.name}-{feature.name.lower()}-{check.__name__}")
    for driver in DRIVERS
    for check, feature in SITUATIONS
    if feature not in driver.lacks
]


@pytest.mark.parametrize(("driver", "check", "feature"), CELLS)
async def test_promise(
    driver: Driver, check: Situation, feature: Feature, shared_memory: Memory, new_daemon: Callable[[], Daemon]
) -> None:
    assert feature in driver.has, f"the driver must set up {feature.name}, or say why its framework cannot have it"
    await check(Cell(driver, feature, shared_memory, new_daemon))


def test_every_feature_has_a_situation_and_no_driver_both_has_and_lacks_one() -> None:
    assert {feature for _, feature in SITUATIONS} == set(Feature)
    for driver in DRIVERS:
        assert driver.has.isdisjoint(driver.lacks), driver.name
