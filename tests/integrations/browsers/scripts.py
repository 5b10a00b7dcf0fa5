"""Scripted models. They read elements and answers from the real pages, and avoid a pitfall only if told how."""

import json
import re

from ..frameworks.server import Json, Reply
from .cases import CASES, Action, Case, Goal

LESSON_BLOCK = re.compile(r"BEGIN FOLKLORE.*?END FOLKLORE", re.DOTALL)
NO_ANSWER = "There are none."


def text_in(content: str | list[Json] | None) -> str:
    if isinstance(content, list):
        return "\n".join(part.get("text", "[image]") for part in content)
    return content or ""


def prompt_of(request: Json) -> str:
    return "\n".join(text_in(message["content"]) for message in request["messages"])


def lessons_in(request: Json) -> str:
    return "\n".join(LESSON_BLOCK.findall(text_in(request.get("system")) + prompt_of(request)))


def is_judge(request: Json) -> bool:
    return '"verdict"' in json.dumps([request.get("response_format"), request.get("tools")])


def structured(request: Json, value: Json) -> Reply:
    """browser-use asks for JSON by one forced tool, or else by a schema."""
    if tools := request.get("tools"):
        return Reply(call=(tools[0]["name"], value))
    return Reply(json.dumps(value))


def intention(action: Action) -> str:
    """It names no element, so a label in a recorded step can only come from the page."""
    return "I will type what I am looking for." if action.text else "I will click to go on."


class Solver:
    def __init__(self, case: Case, goal: Goal) -> None:
        self.case = case
        self.plan = case.naive_actions(goal)
        self.is_told = False

    def next_action(self, request: Json) -> Action | None:
        if not self.is_told and self.case.remedy_words in lessons_in(request):
            self.is_told = True
            self.plan += self.case.remedy
        return self.plan.pop(0) if self.plan else None

    def answer(self, page: str) -> str:
        found = re.search(self.case.answer_pattern, page)
        return found[1] if found else NO_ANSWER


class AgentLabSolver(Solver):
    """It also clicks a disabled button, and once forgets its action, so that AgentLab asks again."""

    MALFORMED_REPLY = 3

    def __init__(self, case: Case, goal: Goal) -> None:
        super().__init__(case, goal)
        self.plan.insert(1, Action("button", "Export"))
        self.replies = 0

    def __call__(self, request: Json) -> Reply:
        self.replies += 1
        if self.replies == self.MALFORMED_REPLY:
            return Reply("That did not work, so I should try something else.")
        page = prompt_of(request).partition("## AXTree")[2].partition("# History")[0]
        action = self.next_action(request)
        if not action:
            return self.reply("The page has the answer.", f"send_msg_to_user({self.answer(page)!r})")
        found = re.search(rf"\[(\w+)\] {action.role} '{action.label}'", page)
        if not found:
            return self.reply("I am lost.", f"send_msg_to_user('The page lacks {action.label}.')")
        code = f"fill({found[1]!r}, {action.text!r})" if action.text else f"click({found[1]!r})"
        return self.reply(intention(action), code)

    @staticmethod
    def reply(thought: str, code: str) -> Reply:
        return Reply(f"<think>\n{thought}\n</think>\n\n<action>\n{code}\n</action>")


class BrowserUseSolver(Solver):
    """As the judge, it approves of every run."""

    def __call__(self, request: Json) -> Reply:
        if is_judge(request):
            return structured(request, {"reasoning": "The agent searched and answered.", "verdict": True})
        page = prompt_of(request).rpartition("<browser_state>")[2].partition("</browser_state>")[0]
        action = self.next_action(request)
        output = {
            "thinking": "I have read the page.",
            "evaluation_previous_goal": "Success.",
            "memory": "I am in the back office.",
            "next_goal": intention(action) if action else "I will report the answer.",
            "action": [self.encode(action, page)],
        }
        return structured(request, output)

    def encode(self, action: Action | None, page: str) -> Json:
        if not action:
            return {"done": {"text": self.answer(page), "success": True}}
        found = re.search(rf"\[(\d+)\]<[^>]*(aria-label={action.label}|>\s*{action.label}\n)", page)
        if not found:
            return {"done": {"text": f"The page lacks {action.label}.", "success": False}}
        if action.text:
            return {"input": {"index": int(found[1]), "text": action.text, "clear": True}}
        return {"click": {"index": int(found[1])}}


def write_lessons(request: Json) -> Reply:
    """Copies a run's correction. It gives no trigger phrase, so recall has to match the reworded goal itself."""
    corrections = re.findall(r"^CORRECTION.*\n> (.+)", prompt_of(request), re.MULTILINE)
    operations = [
        {
            "action": "add",
            "kind": "strategy",
            "quote": case.correction,
            "text": case.correction,
            "when": [],
            "task": case.general_task,
        }
        for case in CASES.values()
        if case.correction in corrections
    ]
    return Reply(
        json.dumps(
            {
                "operations": operations,
                "lessons": [],
                "names": [],
                "terms": ["Filters", "All dates", "View options", "Every depot"],
            }
        )
    )
