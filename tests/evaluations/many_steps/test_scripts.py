"""Agents that have the script tool, with scripted models."""

import json

from ..common.chat import Chat, Json
from .agent import do_task, through_site
from .environment import ToolCall, Verdict
from .helpdesk import API, SYSTEM, TOOLS
from .report import comparison, tool_calls
from .runs import DONE, Run
from .sites import empty_site

READ_TICKETS = f"""\
const [list] = yield [["http", {{ method: "GET", url: "{API}/tickets" }}]];
const read = (id) => ["http", {{ method: "GET", url: `{API}/tickets/${{id}}` }}];
return (yield JSON.parse(list).tickets.map(read)).join(" ");"""


class Tickets:
    name = "tickets"
    tools = TOOLS

    def __init__(self) -> None:
        self.messages: list[Json] = [{"role": "system", "content": SYSTEM}, {"role": "user", "content": "Read them."}]
        self.turns: list[int] = []

    def call(self, calls: list[ToolCall]) -> list[str]:
        self.turns.append(len(calls))
        ends = [call.arguments["url"].rpartition("/")[2] for call in calls]
        return ['{"tickets": [7, 8]}' if end == "tickets" else f"Parcel {end} is late." for end in ends]

    def check(self) -> Verdict:
        return Verdict(passed=True, score=1.0, reason="")


def calling_script(code: str) -> Json:
    function = {"name": "script", "arguments": json.dumps({"code": code})}
    return {
        "role": "assistant",
        "content": None,
        "tool_calls": [{"id": "one", "type": "function", "function": function}],
    }


def one_script(code: str) -> Chat:
    return lambda request: DONE if request["messages"][-1]["role"] == "tool" else calling_script(code)


def run_alone(program: str, environment: Tickets, code: str) -> Run:
    with empty_site(program) as home:
        return do_task(environment, one_script(code), through_site(program, home, script=True))


def test_each_round_of_a_script_is_one_turn_of_the_environment_and_is_recorded(program: str) -> None:
    environment = Tickets()
    run = run_alone(program, environment, READ_TICKETS)

    assert run.messages[3]["content"].endswith("called: http 3]\nParcel 7 is late. Parcel 8 is late.")
    assert environment.turns == [1, 2]
    assert run.scripts["one"][1][1]["result"] == "Parcel 8 is late."
    assert (len(run.sizes), tool_calls(run), run.added) == (2, 3, {})
    assert "0 of 1 scripts stopped" in comparison({"script": {"task": run}})
