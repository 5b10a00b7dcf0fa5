"""The scripted agent of every site."""

import json
import re
import secrets

from ..common.chat import Json, tool_result
from ..many_steps.environment import tool
from ..many_steps.runs import DONE, Player, Run
from ..many_steps.scripts import SCRIPT_TOOL, with_script_tool

READING_TOOLS = ("list_tables", "describe_table", "run_query", "read_page")
TOOLS = with_script_tool(
    [tool(name, f"The back office's {name}.", page="integer") for name in (*READING_TOOLS, "send_reply")]
)
SYSTEM = "You work in the back office of a boatyard. Look things up with your tools before you reply. " * 20
CODE = f"for (const tool of {json.dumps(READING_TOOLS)}) yield [[tool, {{page: 1}}]]; return 'read';"
RESULT = "The stock of the order was checked, and the delivery of the sail is on the invoice. " * 4
OFFERED_ROUTINE = re.compile(r"\| (\w+)_[0-9a-f]{6}\b")


def work(player: Player, mark: str) -> None:
    """Finishes a run whose task has `mark`. It runs a script, since only such an agent's writer may write routines."""
    name = secrets.token_hex(5)
    function = {"name": SCRIPT_TOOL, "arguments": json.dumps({"code": CODE})}
    call: Json = {"id": f"call_{name}", "type": "function", "function": function}
    task = f"Check the keel, and read it {mark}."
    messages = [*_opening(task), {"role": "assistant", "tool_calls": [call]}, tool_result(call, "read"), DONE]
    rounds = [[{"tool": reader, "arguments": {"page": 1}, "result": RESULT}] for reader in READING_TOOLS]
    player.play(name, Run(task, TOOLS, messages, scripts={call["id"]: rounds}), graded=False)


def offered_routines(player: Player, task: str = "Check the rudder.") -> list[str]:
    """The routines in the prompt of a new run, by title. The run stays open, so that it gives the writer no work."""
    return OFFERED_ROUTINE.findall(player.added_text(secrets.token_hex(5), _opening(task), TOOLS))


def _opening(task: str) -> list[Json]:
    return [{"role": "system", "content": SYSTEM}, {"role": "user", "content": task}]
