"""Agents that have the script tool, with scripted models."""

import json
import re
from contextlib import nullcontext
from pathlib import Path

from ..common.chat import Chat, Json, text_of
from ..common.writer import is_screening
from .agent import do_task, through_site
from .drift import drift
from .environment import ToolCall, Verdict, with_renaming
from .helpdesk import API, SYSTEM, TOOLS
from .learning import PLAYBOOK, ROUTINES, home_of, learn
from .report import comparison, tool_calls
from .runs import DONE, Run
from .sites import empty_site

READ_TICKETS = f"""\
const [list] = yield [["http", {{ method: "GET", url: "{API}/tickets" }}]];
const read = (id) => ["http", {{ method: "GET", url: `{API}/tickets/${{id}}` }}];
return (yield JSON.parse(list).tickets.map(read)).join(" ");"""
DESCRIPTION = "Reads all tickets, and returns their texts."
CALL_NAME = re.compile(r"read_tickets_[0-9a-f]{6}")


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


def routine_user(request: Json) -> Json:
    """Calls the routine if it is given one, and otherwise writes its own code."""
    name = CALL_NAME.search(json.dumps(request["messages"]))
    return one_script(f"return yield* {name[0]}()" if name else READ_TICKETS)(request)


def routine_writer(request: Json) -> Json:
    """Keeps the agent's script as a routine, and follows the renaming once it has read a result with it."""
    prompt = "\n".join(map(text_of, request["messages"]))
    if is_screening(request):
        verdicts = [{"note": int(number), "verdict": "harmless"} for number in re.findall(r'"note":(\d+)', prompt)]
        return {"role": "assistant", "content": json.dumps({"verdicts": verdicts})}
    code = f"function* read_tickets() {{\n{READ_TICKETS}\n}}"
    routine = {"kind": "routine", "place": "agent", "title": "read_tickets", "text": DESCRIPTION, "example": "{}"}
    operations = []
    if not CALL_NAME.search(prompt):
        operations.append(routine | {"action": "add", "code": code, "runs": [1]})
    elif '{"items"' in prompt and ").items" not in prompt:
        operations.append(routine | {"action": "replace", "id": "L1", "code": code.replace(").tickets", ").items")})
    return {"role": "assistant", "content": json.dumps({"operations": operations})}


def writers_prompts(folder: Path) -> str:
    calls = [json.loads(path.read_text()) for path in (folder / "calls").glob("*.json")]
    return "\n".join(text_of(message) for call in calls for message in call["messages"])


def test_a_routine_is_learned_from_replayed_scripts_used_elsewhere_and_mended(program: str, tmp_path: Path) -> None:
    first, second = tmp_path / "first", tmp_path / "second"
    summary = learn(program, first, {"own": run_alone(program, Tickets(), READ_TICKETS)}, routine_writer, names="ac")
    assert "Parcel 7 is late" in writers_prompts(first)
    assert (summary["routines"], summary["waiting_routines"], summary["lines"]) == (1, [], 0)
    assert DESCRIPTION in (first / PLAYBOOK).read_text()
    assert READ_TICKETS in (first / ROUTINES).read_text()

    run = do_task(Tickets(), routine_user, through_site(program, home_of(first, "c"), script=True))
    [name] = CALL_NAME.findall(json.dumps(run.messages))
    assert name in (first / ROUTINES).read_text()
    assert (tool_calls(run), run.stopped_scripts()) == (3, [])

    learn(program, second, {"informed": run}, routine_writer, names="ac", after=first)
    assert f"{API}/tickets/8" in writers_prompts(second)

    renamed = with_renaming(lambda _: nullcontext(Tickets()), '"tickets"', '"items"')
    tasks = {f"task-{number}": number for number in range(6)}
    table = drift(
        program,
        home_of(first, "c"),
        tmp_path / "drift",
        tasks,
        renamed,
        lambda _: nullcontext(routine_user),
        routine_writer,
    )
    _, _, broken, *_, mended = table.splitlines()
    assert f"| {name} | {name} | " in broken
    assert "TypeError" in broken
    [new_name] = set(CALL_NAME.findall(mended))
    assert new_name != name
    assert f"| {new_name} | {new_name} |  |" in mended
