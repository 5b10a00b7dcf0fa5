"""What the script tool does in every Python client, with the real library, a scripted model and a real daemon."""

import asyncio
import re
import socket

import pytest

from daemons import Daemon
from folklore_memory import Memory, ScriptTool
from gateways import Upstream
from script_agents import CLIENTS, FRAMEWORKS, Play
from script_shop import FORBIDDEN_ORDER, REFUSAL, REFUSED_ORDER, Shop, TripwireError, model_of, refund, script

REFUND_ALL = """
const [orders] = yield [["orders", {customer: "ada"}]];
return (yield JSON.parse(orders).map(it => ["refund", {order: it.order}])).join(", ");
"""

every_client = pytest.mark.parametrize("play", CLIENTS)
every_framework = pytest.mark.parametrize("play", FRAMEWORKS)


@every_client
async def test_a_script_does_the_work_of_three_turns(play: Play, memory: Memory) -> None:
    shop = Shop()
    with model_of(("script", {"code": REFUND_ALL})) as model:
        await play(shop, model.url, memory=memory)
    [result] = model.results
    assert re.fullmatch(r"\[script \w+ called: orders 1, refund 2\]\nrefunded 7, refunded 8", result)
    assert shop.done == ["refund 7", "refund 8"]
    for request in model.requests:
        [offered] = [tool["function"] for tool in request["tools"] if tool["function"]["name"] == "script"]
        assert offered["description"] == ScriptTool.description
        assert offered["parameters"]["required"] == list(offered["parameters"]["properties"]) == ["code"]


@every_client
async def test_a_script_stops_before_an_approval_which_the_model_then_asks_for(play: Play, memory: Memory) -> None:
    shop = Shop()
    close = ("close", {"customer": "ada"})
    with model_of(script(refund(7), close, refund(8)), close) as model:
        assert await play(shop, model.url, memory=memory) == ["close"]
    assert shop.done == ["refund 7"]
    [result] = model.results
    assert "close needs approval" in result
    assert 'were not made:\n- close {"customer":"ada"}' in result


@every_client
async def test_a_script_cannot_call_a_tool_that_was_not_offered(play: Play, memory: Memory) -> None:
    shop = Shop()
    with model_of(script(("audit", {})), script(script(refund(7)))) as model:
        await play(shop, model.url, memory=memory)
    assert shop.done == []
    assert ["called: nothing]\nThe script stopped" in result for result in model.results] == [True, True]


@every_framework
async def test_a_guardrail_refuses_a_call_or_ends_the_run(play: Play, memory: Memory) -> None:
    shop = Shop()
    turns = [script(refund(REFUSED_ORDER), refund(7)), script(refund(8), refund(FORBIDDEN_ORDER), refund(9))]
    with model_of(*turns) as model, pytest.raises(TripwireError):
        await play(shop, model.url, memory=memory)
    assert shop.done == ["refund 7", "refund 8"]
    [result] = model.results
    assert "refund 2 (1 failed)]" in result
    assert REFUSAL in result


@every_framework
async def test_invalid_arguments_give_the_text_that_the_model_would_read(play: Play, memory: Memory) -> None:
    shop = Shop()
    with model_of(refund("seven")) as direct:
        await play(shop, direct.url, memory=memory)
    with model_of(script(refund("seven"))) as model:
        await play(shop, model.url, memory=memory)
    assert model.results[0].endswith(f"refund 1 (1 failed)]\n{direct.results[0]}")
    assert shop.done == []


@every_framework
async def test_a_script_calls_the_tools_of_an_mcp_server(play: Play, memory: Memory) -> None:
    with model_of(script(("stock", {"item": "nails"}), refund(7))) as model:
        await play(Shop(), model.url, mcp=True, memory=memory)
    assert model.results[0].endswith("stock 1, refund 1]\n5 of nails / refunded 7")


@every_client
async def test_killing_the_daemon_in_a_script_doubles_no_write(play: Play, daemon: Daemon) -> None:
    shop = Shop(on_refund=lambda order: daemon.kill() if order == 8 else None)
    # This client would start the daemon again, and retry other requests.
    with Memory(home=daemon.home) as memory, model_of(script(refund(7), refund(8), refund(9)), refund(9)) as model:
        await play(shop, model.url, memory=memory)
    assert shop.done == ["refund 7", "refund 8", "refund 9"]
    stopped, plain = model.results
    assert '- refund {"order": 7}\n- refund {"order": 8}\nThe results of the last round:\nrefunded 8\nGo on' in stopped
    assert plain == "refunded 9"


@every_client
async def test_without_folklore_the_agent_goes_on(play: Play, absent: Memory) -> None:
    shop = Shop()
    with model_of(script(refund(7)), refund(7)) as model:
        await play(shop, model.url, memory=absent)
    assert "No call was made" in model.results[0]
    assert shop.done == ["refund 7"]


@every_client
async def test_cancellation_ends_a_script(play: Play, memory: Memory) -> None:
    loop = asyncio.get_running_loop()
    shop = Shop(on_refund=lambda _: loop.call_soon_threadsafe(task.cancel))
    with model_of(script(refund(7), refund(8))) as model:
        task = asyncio.ensure_future(play(shop, model.url, memory=memory))
        with pytest.raises(asyncio.CancelledError):
            await task
    assert shop.done == ["refund 7"]
    assert len(model.requests) == 1


def test_a_functions_values_and_errors_become_text(memory: Memory) -> None:
    tool = ScriptTool({"divide": lambda a, b: {"ratio": a / b}}, memory=memory)
    text = tool(**script(("divide", {"a": 1, "b": 2}), ("divide", {"a": 1, "b": 0}))[1])
    assert text.endswith('divide 2 (1 failed)]\n{"ratio": 0.5} / ZeroDivisionError: division by zero')


async def test_an_async_function_needs_acall(memory: Memory) -> None:
    async def double(number: int) -> int:
        return 2 * number

    tool = ScriptTool({"double": double}, memory=memory)
    _, arguments = script(("double", {"number": 4}))
    assert (await tool.acall(**arguments)).endswith("\n8")
    with pytest.raises(TypeError, match="acall"):
        tool(**arguments)


def test_mistakes_in_the_table_are_refused(absent: Memory) -> None:
    with pytest.raises(ValueError, match="already has a tool named `script`"):
        ScriptTool({"script": print}, memory=absent)
    with pytest.raises(ValueError, match="no tool has: clsoe"):
        ScriptTool({"close": print}, needs_approval=["clsoe"], memory=absent)


def test_a_silent_gateway_delays_only_the_first_script() -> None:
    with socket.create_server(("127.0.0.1", 0)) as silent:
        tool = ScriptTool({}, gateway=f"http://127.0.0.1:{silent.getsockname()[1]}/token/secret/v1", timeout=0.2)
        first = tool("return 1")
        assert "timed out" in first
        assert "secret" not in first
        assert "did not answer a moment ago" in tool("return 1")


def test_a_model_provider_is_never_sent_a_script(upstream: Upstream) -> None:
    upstream.respond = lambda handler, _: handler.reply(b"{}", 404)
    assert "that is no Folklore gateway" in ScriptTool({}, gateway=upstream.url)("return 1")
    assert [request.method for request in upstream.received] == ["GET"]
