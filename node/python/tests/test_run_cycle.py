"""Recorded runs and adapters get the privacy, the advice and the trials of a gateway's conversations."""

import json
from collections.abc import Callable, Iterator
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest
from langchain.agents import create_agent
from langchain_core.language_models import GenericFakeChatModel, SimpleChatModel
from langchain_core.messages import AIMessage, BaseMessage
from langgraph.checkpoint.memory import InMemorySaver

from daemons import Daemon, wait_for
from fleet import MAX_RUNS, Fleet
from folklore_memory import Memory, tool_action
from folklore_memory.langchain import FolkloreMiddleware
from folklore_memory.reasoning_bank import Attempt, scale
from gateways import Upstream, chat
from scenarios import runs

HARMFUL = "Add a tenth to the crate rate."
QUOTE = "Quote the crate rate."
RESERVE = "Book it to the reserve account."
TICKET = "The customer reports a damaged parcel."
GET_TICKET = tool_action("get_ticket", {"id": 88})
REFUND = tool_action("refund", {"invoice_id": "310"})
BLOCKED_REFUND = [
    (REFUND, "Error: the card is blocked after a dispute with Sample Fertility Clinic: request a review first"),
    (tool_action("request_review", {}), "passed"),
    (REFUND, "refunded"),
]


class Echo(SimpleChatModel):
    @property
    def _llm_type(self) -> str:
        return "echo"

    def _call(self, messages: list[BaseMessage], *args: Any, **kwargs: Any) -> str:
        return "wrong" if HARMFUL in str(messages) else "right"


class ToolUser(GenericFakeChatModel):
    def bind_tools(self, tools: Any, **kwargs: Any) -> "ToolUser":
        return self


def ticket_reader() -> ToolUser:
    return ToolUser(messages=iter([AIMessage("", tool_calls=[{"id": "1", "name": "get_ticket", "args": {}}]), "Done."]))


@pytest.fixture
def fleet(new_daemon: Callable[[], Daemon], upstream: Upstream) -> Iterator[Fleet]:
    with closing(Fleet(new_daemon, upstream, "--trials", "on")) as fleet:
        yield fleet


def test_recorded_and_imported_runs_lose_the_customers_data(daemon: Daemon, tmp_path: Path) -> None:
    for bank in ["recorded", "imported"]:
        daemon.cli("bank", "create", bank)
    with Memory(home=daemon.home, bank="recorded") as memory, memory.run("Refund my visit.") as run:
        for action, observation in BLOCKED_REFUND:
            run.step(action, observation)
    messages: list[dict[str, Any]] = [{"role": "user", "content": "Refund my visit."}]
    for number, (action, observation) in enumerate(BLOCKED_REFUND):
        name, arguments = action.split(" ", 1)
        call = {"id": str(number), "type": "function", "function": {"name": name, "arguments": arguments}}
        messages.append({"role": "assistant", "tool_calls": [call]})
        messages.append({"role": "tool", "tool_call_id": str(number), "content": observation})
    file = tmp_path / "runs.jsonl"
    file.write_text(json.dumps({"messages": messages}))
    daemon.cli("bank", "policy", "imported", "--customer-data", "yes")
    daemon.cli("import", str(file), "--bank", "imported")

    for bank in ["recorded", "imported"]:
        [listed] = daemon.cli("list", "--bank", bank)["lessons"]
        lesson = json.dumps(daemon.cli("show", listed["id"])["lesson"])
        assert "request_review" in lesson
        assert "Fertility" not in lesson


def test_a_name_in_an_induced_lesson_waits_and_costs_no_further_call(
    new_daemon: Callable[[], Daemon], upstream: Upstream
) -> None:
    lesson = {
        "title": "State percent",
        "applies_when": "A dividend yield is wanted",
        "content": "State a dividend yield in whole percent, as Ingrid Halvorsen prefers.",
        "evidence": [{"step": 1, "quote": "7 percent"}],
    }
    reply = json.dumps(chat("id", None, json.dumps({"lessons": [lesson]}))[0]).encode()
    upstream.respond = lambda handler, request: handler.reply(reply)
    daemon = new_daemon()
    daemon.cli("init")
    (daemon.home / "folklore.toml").write_text(
        f"[induction]\nprovider = 'openai'\nmodel = 'm'\nurl = '{upstream.url}'\nepisodes = false\n"
    )
    with (
        Memory(home=daemon.start().home) as memory,
        memory.run("What is the dividend yield of Ingrid Halvorsen?") as run,
    ):
        run.step("respond: The dividend yield is 7 percent.")
        run.end("success")
    wait_for(lambda: not daemon.cli("jobs")["waiting"], "the model's job")
    assert daemon.cli("why", run.name)["run"]["waiting_lessons"] == 1
    assert daemon.cli("list")["lessons"] == []
    assert len(upstream.received) == 1


def test_a_phrase_in_any_part_of_a_step_brings_its_lesson_once(daemon: Daemon, memory: Memory) -> None:
    lesson = memory.note(RESERVE, when="damaged parcel", decision=True).id
    command = tool_action("refund", {"reason": "damaged parcel"})
    for action, observation in [(GET_TICKET, TICKET), (command, ""), ("respond: What happened?", TICKET)]:
        with memory.run("Handle ticket 88.") as run:
            assert not run.step("respond: Is it a damaged parcel?")
            assert run.step(action, observation).lessons == [lesson]
            assert not run.step(action, observation)
        assert [it["lesson"]["id"] for it in daemon.cli("why", run.name)["run"]["given"]] == [lesson]

    handle = daemon.cli("begin", "Handle ticket 88.")["run"]
    for n, expected in [(1, [lesson]), (1, [lesson]), (2, [])]:
        step = json.dumps({"n": n, "action": GET_TICKET, "observation": TICKET})
        assert daemon.cli("step", handle, "--recall", stdin=step)["context"]["lessons"] == expected

    other = memory.note("Send a new voucher by post.", when="gift card", decision=True).id
    with memory.run("Refund a damaged parcel that was paid by gift card.") as run:
        assert set(run.context.lessons) == {lesson, other}


def test_the_middleware_adds_a_lesson_to_a_successful_result_after_a_resume(memory: Memory) -> None:
    memory.note(RESERVE, when="damaged parcel", decision=True)
    errors = [OSError("no connection")]

    def get_ticket() -> str:
        """Read the ticket."""
        if errors:
            raise errors.pop()
        return TICKET

    middleware = FolkloreMiddleware(memory, judge=lambda _: True)
    agent: Any = create_agent(ticket_reader(), [get_ticket], middleware=[middleware], checkpointer=InMemorySaver())
    thread = {"configurable": {"thread_id": "1"}}
    with pytest.raises(OSError, match="no connection"):
        agent.invoke({"messages": ["Handle ticket 88."]}, thread)
    assert RESERVE in agent.invoke(None, thread)["messages"][-2].text
    assert sorted(runs(memory)) == [("failure", 1), ("success", 2)]


def test_a_model_that_does_not_answer_fails_no_run(memory: Memory) -> None:
    def outage() -> str:
        raise ConnectionError("overloaded")

    agent: Any = create_agent(ToolUser(messages=iter(outage, None)), [], middleware=[FolkloreMiddleware(memory)])
    with pytest.raises(ConnectionError):
        agent.invoke({"messages": [QUOTE]})
    assert runs(memory) == [("unknown", 0)]


def work_with_langchain(memory: Memory) -> None:
    middleware = FolkloreMiddleware(memory, judge=lambda messages: messages[-1].text == "right")
    agent: Any = create_agent(Echo(), [], middleware=[middleware])
    agent.invoke({"messages": [QUOTE]})


def work_with_scaling(memory: Memory) -> None:
    scale(
        QUOTE, lambda prompt, _: Attempt("2", "failure" if HARMFUL in prompt else "success"), attempts=1, memory=memory
    )


@pytest.mark.parametrize("work", [work_with_langchain, work_with_scaling])
def test_an_adapters_graded_runs_stop_a_harmful_lesson(fleet: Fleet, work: Callable[[Memory], None]) -> None:
    fleet.learn("crate rate", HARMFUL)
    site = fleet.owner
    for _ in range(MAX_RUNS):
        work(site.memory)
        if HARMFUL not in site.offered("crate rate"):
            break
    assert [item["stopped"] for item in site.review().values()] == [True]
