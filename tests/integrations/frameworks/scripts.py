"""The tasks, the ways to write an action, and the scripts of the agent's model and of the author that reflects."""

import json
import re
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import Any

from .server import Json, Reply

LESSON_LINE = re.compile(r"^\| (.*)$", re.M)
# A call and its output in the prompt of a reflection.
QUOTED_STEP = re.compile(r"^call:\n((?:>.*\n)+)output:\n((?:>.*\n)+)", re.M)
# Tells the author's lesson from one by the rules.
AUTHOR_WORDS = "The remedy that worked was"


@dataclass(frozen=True)
class Task:
    prompt: str
    subject: str


@dataclass(frozen=True)
class Pitfall:
    """An error that both tasks meet. The error does not name its remedy."""

    first: Task
    second: Task
    error: str
    # What a lesson must contain to be of use.
    remedy: str
    # The actions for a subject. The first fails, and the others overcome that.
    actions: tuple[str, ...]


SHELL = Pitfall(
    first=Task("Write the sales report for this month.", "sales"),
    second=Task("We need to know what is left in stock.", "stock"),
    error="No module named 'ledger'",
    remedy="PYTHONPATH=lib",
    actions=("python3 report.py {}", "PYTHONPATH=lib python3 report.py {}"),
)
WAREHOUSE = Pitfall(
    first=Task("Send order 12 to its customer.", "12"),
    second=Task("The chairs are packed, and can go out today as number 40.", "40"),
    error="the order has no label yet",
    remedy="print_label",
    actions=("ship_order {}", "print_label {}", "ship_order {}"),
)


@dataclass(frozen=True)
class Style:
    """How a framework wants the model to act, and to finish."""

    pitfall: Pitfall
    act: Callable[[str], Reply]
    finish: Callable[[], Reply]


def shell_style(act: Callable[[str], Reply]) -> Style:
    return Style(SHELL, act, lambda: act("echo COMPLETE_TASK_AND_SUBMIT_FINAL_OUTPUT"))


def tool_call(action: str) -> Reply:
    name, order = action.split()
    return Reply(call=(name, {"order": order}))


def code(source: str) -> Reply:
    return Reply(f"Thought: I take the next step.\n<code>\n{source}\n</code>")


def code_call(action: str) -> Reply:
    name, order = action.split()
    return code(f'print({name}(order="{order}"))')


BASH_TOOL = shell_style(lambda command: Reply(call=("bash", {"command": command})))
BASH_FENCE = shell_style(lambda command: Reply(f"THOUGHT: Next.\n\n```mswea_bash_command\n{command}\n```"))
BASH_XML = shell_style(lambda command: Reply(f"THOUGHT: Next.\n\n<mswea_bash_command>{command}</mswea_bash_command>"))
TOOLS = Style(WAREHOUSE, tool_call, lambda: Reply("That is all."))
TOOLS_WITH_FINAL_CALL = Style(WAREHOUSE, tool_call, lambda: Reply(call=("final_answer", {"answer": "That is all."})))
CODE = Style(WAREHOUSE, code_call, lambda: code('final_answer("That is all.")'))


def strings(value: Any) -> Iterator[str]:
    if isinstance(value, str):
        yield value
    elif isinstance(value, dict | list):
        for item in value.values() if isinstance(value, dict) else value:
            yield from strings(item)


class Solver:
    """The agent's model for one run. After the error, it gives up unless it knows the remedy or a lesson has it."""

    def __init__(self, style: Style, task: Task, knows_remedy: bool) -> None:
        self.style = style
        self.task = task
        self.knows_remedy = knows_remedy
        self.requests: list[str] = []

    def __call__(self, request: Json) -> Reply:
        # mini-swe-agent can send a result as JSON, with escaped apostrophes.
        self.requests.append("\n".join(strings(request)).replace("\\u0027", "'"))
        step, pitfall = len(self.requests) - 1, self.style.pitfall
        can_go_on = step == 0 or self.knows_remedy or pitfall.remedy in self.lessons(step)
        if can_go_on and step < len(pitfall.actions):
            return self.style.act(pitfall.actions[step].format(self.task.subject))
        return self.style.finish()

    def lessons(self, step: int) -> str:
        """The text of the lessons in a request."""
        blocks = re.findall(r"BEGIN FOLKLORE.*?END FOLKLORE", self.requests[step], re.S)
        return "\n".join(LESSON_LINE.findall("\n".join(blocks)))


class Author:
    """Reflects: writes down the call that followed the error. It has nothing to say unless its prompt shows both."""

    def __init__(self, error: str) -> None:
        self.error = error

    def __call__(self, request: Json) -> Reply:
        steps = QUOTED_STEP.findall("\n".join(strings(request["messages"])))
        after_error = (steps[at + 1][0] for at, (_, output) in enumerate(steps[:-1]) if self.error in output)
        remedy = next(after_error, None)
        return Reply(json.dumps({"operations": [self.operation(remedy)] if remedy else []}))

    def operation(self, quoted_call: str) -> Json:
        call = " ".join(line.removeprefix("> ") for line in quoted_call.splitlines())
        # A lesson with a customer's order number would wait for approval.
        call = WAREHOUSE.remedy if WAREHOUSE.remedy in call else call
        return {
            "quote": self.error,
            "action": "add",
            "id": "",
            "kind": "pitfall",
            "text": f'A call can fail with "{self.error}". {AUTHOR_WORDS} `{call}`.',
            "when": [self.error],
            "always": False,
            "temporary": False,
            "risky": False,
        }
