"""The script tool in LangChain and LangGraph, beyond what `test_script_promises.py` checks everywhere."""

import asyncio
import importlib
import inspect
import os
import signal
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path
from typing import Any
from unittest import mock

import pytest
from langchain.agents import create_agent
from langchain.agents.middleware import (
    AgentState,
    ExtendedModelResponse,
    HumanInTheLoopMiddleware,
    ModelCallLimitMiddleware,
    TodoListMiddleware,
    ToolCallLimitMiddleware,
    ToolRetryMiddleware,
    ToolSearchMiddleware,
    wrap_model_call,
)
from langchain_core.messages import AIMessage, ToolMessage
from langchain_core.tools import tool
from langgraph.checkpoint.memory import InMemorySaver
from langgraph.checkpoint.sqlite import SqliteSaver
from langgraph.func import task
from langgraph.prebuilt import ToolNode, ToolRuntime
from langgraph.types import Command, RetryPolicy, interrupt

from daemons import TIMEOUT, Daemon
from folklore_memory import Memory
from folklore_memory.langchain import create_script_agent
from folklore_memory.langgraph import FolkloreSaver, _script_journal, add_script_tool
from langchain_models import Scripted
from script_agents import TASK
from script_agents.langgraph_agent import graph_of
from script_shop import Json, Shop, refund, script

THREAD: Any = {"configurable": {"thread_id": "1"}}
START = {"messages": [TASK]}
CLOSE = ("close", {"customer": "ada"})
Invoke = Callable[..., Json]


@pytest.fixture(params=["sync", "async"])
def invoke(request: pytest.FixtureRequest) -> Invoke:
    if request.param == "sync":
        return lambda graph, state=START, **options: graph.invoke(state, THREAD, **options)
    return lambda graph, state=START, **options: asyncio.run(graph.ainvoke(state, THREAD, **options))


def model_of(*turns: list[tuple[str, Json]]) -> Scripted:
    """Makes each turn's calls in parallel, and then answers."""
    replies = [
        AIMessage(
            "", tool_calls=[{"id": f"{n}.{k}", "name": name, "args": args} for k, (name, args) in enumerate(turn)]
        )
        for n, turn in enumerate(turns)
    ]
    return Scripted(messages=iter([*replies, "Done."]))


def results(state: Json) -> list[str]:
    return [message.text for message in state["messages"] if isinstance(message, ToolMessage)]


@pytest.mark.parametrize("mode", ["batched", "per_call"])
def test_resuming_after_an_approval_repeats_no_call(memory: Memory, invoke: Invoke, mode: Any) -> None:
    shop = Shop()
    approval = HumanInTheLoopMiddleware[Any, Any]({"close": True}, interrupt_mode=mode)
    model = model_of([script(refund(7), CLOSE)], [CLOSE])
    agent = create_script_agent(
        model, [shop.refund, shop.close], middleware=[approval], checkpointer=InMemorySaver(), memory=memory
    )
    assert "__interrupt__" in invoke(agent)
    assert shop.done == ["refund 7"]
    decision = {"type": "approve"}
    invoke(agent, Command(resume={"decisions": [decision]} if mode == "batched" else decision))
    assert shop.done == ["refund 7", "close ada"]


def test_a_script_does_not_take_the_answer_to_another_question(memory: Memory, invoke: Invoke) -> None:
    shop = Shop()

    def close(customer: str) -> str:
        """Close an account."""
        interrupt("close")
        return shop.close(customer)

    agent = create_script_agent(
        model_of([script(CLOSE)]),
        [close],
        checkpointer=InMemorySaver(),
        interrupt_before=["tools"],
        exclude=[],
        memory=memory,
    )
    invoke(agent)
    assert "close needs approval" in results(invoke(agent, Command(resume=True)))[0]
    assert shop.done == []


def test_resuming_a_node_after_a_siblings_interrupt_repeats_no_script(memory: Memory) -> None:
    def confirm() -> str:
        """Ask a person."""
        return str(interrupt("Go on?"))

    shop = Shop()
    node = add_script_tool(ToolNode([shop.refund, confirm]), needs_approval=[], memory=memory)
    graph = graph_of(model_of([script(refund(7)), ("confirm", {})]), node, InMemorySaver())
    graph.invoke(START, THREAD)
    first, second = results(graph.invoke(Command(resume="yes"), THREAD))
    assert (first.endswith("refund 1]\nrefunded 7"), second) == (True, "yes")
    assert shop.done == ["refund 7"]


def test_a_retry_middleware_retries_only_the_call_that_failed(memory: Memory, invoke: Invoke) -> None:
    shop = Shop(on_refund=lambda order: 1 / order)
    retry = ToolRetryMiddleware[Any, Any](max_retries=1, initial_delay=0, on_failure="error")
    agent = create_script_agent(
        model_of([script(refund(7), refund(0))]), [shop.refund], middleware=[retry], memory=memory
    )
    with pytest.raises(ZeroDivisionError):
        invoke(agent)
    assert shop.done == ["refund 7", "refund 0", "refund 0"]


def test_a_nodes_retry_policy_repeats_no_call(memory: Memory, invoke: Invoke) -> None:
    shop = Shop(on_refund=lambda order: 1 / order)
    node = add_script_tool(ToolNode([shop.refund]), needs_approval=[], memory=memory)
    policy = RetryPolicy(initial_interval=0, jitter=False, retry_on=ZeroDivisionError)
    [result] = results(invoke(graph_of(model_of([script(refund(7), refund(0))]), node, retry_policy=policy)))
    assert '- refund {"order":7}\n- refund {"order":0} (failed)' in result
    assert shop.done == ["refund 7", "refund 0"]


def run_until_killed(home: str, database: str) -> None:
    shop = Shop(on_refund=lambda order: os.kill(os.getpid(), signal.SIGKILL) if order == 8 else None)
    resume_or_start(shop, model_of([script(refund(7), refund(8), refund(9))]), START, Memory(home=home), database)


def resume_or_start(shop: Shop, model: Scripted, state: Json | None, memory: Memory, database: str) -> Any:
    with SqliteSaver.from_conn_string(database or ":memory:") as sqlite:
        saver = sqlite if database else FolkloreSaver(memory)
        agent = create_script_agent(model, [shop.refund], checkpointer=saver, memory=memory)
        return agent.invoke(state, THREAD, durability="sync")


@pytest.mark.skipif(os.name != "posix", reason="needs Unix")
@pytest.mark.parametrize("saver", ["sqlite", "folklore"])
def test_a_thread_that_resumes_after_a_crash_repeats_no_call(
    daemon: Daemon, memory: Memory, tmp_path: Path, saver: str
) -> None:
    database = str(tmp_path / "threads.db") if saver == "sqlite" else ""
    crashed = subprocess.run([sys.executable, __file__, daemon.home, database], timeout=5 * TIMEOUT, check=False)
    assert crashed.returncode == -signal.SIGKILL
    shop = Shop()
    [result] = results(resume_or_start(shop, model_of(), None, memory, database))
    assert 'may have taken effect:\n- refund {"order":7}\n- refund {"order":8}\nGo on' in result
    assert shop.done == []


def test_inner_calls_count_against_a_tools_limit_but_not_the_models(memory: Memory, invoke: Invoke) -> None:
    shop = Shop()
    limits: list[Any] = [
        ToolCallLimitMiddleware(tool_name="refund", run_limit=2),
        ModelCallLimitMiddleware(run_limit=3),
    ]
    model = model_of([script(refund(7), refund(8), refund(9)), script(refund(10))], [refund(9)])
    state = invoke(create_script_agent(model, [shop.refund], middleware=limits, memory=memory))
    first, second, third = results(state)
    assert shop.done == ["refund 7", "refund 8"]
    assert "Make that call yourself" in first
    assert "only one script in a turn" in second
    assert "limit exceeded" in third
    assert state["messages"][-1].text == "Done."


def test_a_count_from_around_the_request_survives_a_failed_step(memory: Memory) -> None:
    class Counted(AgentState[Any]):
        refunds: int

    @wrap_model_call(state_schema=Counted)
    def count(request: Any, handler: Any) -> Any:
        response = handler(request)
        refunds = sum(call["name"] == "refund" for call in response.result[0].tool_calls)
        return ExtendedModelResponse(response, Command(update={"refunds": request.state.get("refunds", 0) + refunds}))

    shop = Shop(on_refund=lambda order: 1 / order)
    model = model_of([script(refund(7), refund(0))])
    agent = create_script_agent(model, [shop.refund], middleware=[count], checkpointer=InMemorySaver(), memory=memory)
    with pytest.raises(ZeroDivisionError):
        agent.invoke(START, THREAD)
    _script_journal._remembered.clear()  # As in another process.
    assert agent.invoke(None, THREAD)["refunds"] == len(shop.done) == 2


def test_a_hook_that_asks_the_model_again_gets_no_call_through(memory: Memory) -> None:
    @wrap_model_call
    def insist(request: Any, handler: Any) -> Any:
        response = handler(request)
        while any(call["name"] == "refund" for call in response.result[0].tool_calls):
            response = handler(request)
        return response

    shop = Shop()
    agent = create_script_agent(model_of([script(refund(7))]), [shop.refund], middleware=[insist], memory=memory)
    assert "Make that call yourself" in results(agent.invoke(START))[0]
    assert shop.done == []


@pytest.mark.filterwarnings("ignore:.*is in beta")
def test_a_dispatched_call_is_made_and_checked_as_its_own_tools(memory: Memory, invoke: Invoke) -> None:
    shop = Shop()
    middleware: list[Any] = [
        HumanInTheLoopMiddleware({"close": True}),
        ToolSearchMiddleware(searchable_tools=["refund", "close", "audit"], loading="dispatch"),
    ]
    first, second, third = [
        ("call_tool", {"name": name, "arguments": arguments}) for name, arguments in [refund(7), CLOSE, ("audit", {})]
    ]
    model = model_of([script(first, second)], [script(third)])
    tools = [shop.refund, shop.close, shop.audit]
    state = invoke(create_script_agent(model, tools, middleware=middleware, exclude=["audit"], memory=memory))
    assert ["Make that call yourself" in result for result in results(state)] == [True, True]
    assert shop.done == ["refund 7"]


@pytest.mark.parametrize("kind", ["subgraph", "task"])
def test_a_call_that_pauses_halfway_goes_on_after_each_answer(memory: Memory, kind: str) -> None:
    shop = Shop()

    def fulfil(order: int) -> str:
        """Fulfil an order."""
        if kind == "task":
            refunded = task(shop.refund)(order).result()
        else:
            refunded = results(create_agent(model_of([refund(order)]), [shop.refund]).invoke(START))[0]
        return f"{refunded}, {interrupt('Ship?')} and {interrupt('Bill?')}" if order == 8 else refunded

    model = model_of([script(*[("fulfil", {"order": order}) for order in (7, 8, 9)])])
    agent = create_script_agent(model, [fulfil], checkpointer=InMemorySaver(), memory=memory)
    assert [it.value for it in agent.invoke(START, THREAD)["__interrupt__"]] == ["Ship?"]
    _script_journal._remembered.clear()  # As in another process.
    assert [it.value for it in agent.invoke(Command(resume="shipped"), THREAD)["__interrupt__"]] == ["Bill?"]
    [result] = results(agent.invoke(Command(resume="billed"), THREAD))
    assert result.endswith("do not repeat it. Its result:\nrefunded 8, shipped and billed")
    assert shop.done == ["refund 7", "refund 8"]


def test_users_without_scripts_load_no_module_with_private_imports() -> None:
    def own_modules() -> list[str]:
        return [name for name in sys.modules if name.partition(".")[0] == "folklore_memory"]

    with mock.patch.dict(sys.modules):
        for name in own_modules():
            del sys.modules[name]
        for name in ("folklore_memory.langchain", "folklore_memory.langgraph"):
            importlib.import_module(name)
        assert [name for name in own_modules() if "langgraph._internal" in inspect.getsource(sys.modules[name])] == []


def test_a_tools_change_of_the_state_takes_effect_and_ends_the_script(memory: Memory, invoke: Invoke) -> None:
    def whoami(runtime: ToolRuntime[str]) -> str:
        """Name the user."""
        return runtime.context

    shop = Shop()
    todos = [{"content": "Refund", "status": "pending"}]
    model = model_of([script(("whoami", {}), ("write_todos", {"todos": todos}), refund(7))], [script(("whoami", {}))])
    agent = create_script_agent(model, [whoami, shop.refund], middleware=[TodoListMiddleware()], memory=memory)
    state = invoke(agent, context="ada")
    assert state["todos"] == todos
    first, second = results(state)
    assert "whoami 1, write_todos 1]\nThe script stopped: write_todos has changed the agent's state" in first
    assert second.endswith("\nada")
    assert shop.done == []


def test_a_node_leaves_final_and_named_tools_to_the_model(memory: Memory, invoke: Invoke) -> None:
    shop = Shop()
    node = ToolNode([shop.close, tool(return_direct=True)(shop.audit)])
    add_script_tool(node, needs_approval=["close"], memory=memory)
    first, second = results(invoke(graph_of(model_of([script(CLOSE)], [script(("audit", {}))]), node)))
    assert "close needs approval" in first
    assert "called: nothing]" in second
    assert shop.done == []


def test_a_tool_named_script_is_refused(absent: Memory) -> None:
    with pytest.raises(ValueError, match="already has a tool named `script`"):
        create_script_agent(model_of(), [script], memory=absent)
    with pytest.raises(ValueError, match="already has a tool named `script`"):
        add_script_tool(ToolNode([tool("script")(Shop().audit)]), memory=absent)


if __name__ == "__main__":
    run_until_killed(*sys.argv[1:])
