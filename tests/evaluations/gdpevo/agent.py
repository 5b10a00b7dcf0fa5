"""The agent: one tool that runs Python, and a JSON answer."""

import json
from contextlib import ExitStack
from dataclasses import asdict, dataclass
from pathlib import Path

from ..common.chat import Chat, Json, arguments_of, text_of, tool_result
from ..common.jobs import write_whole
from .dataset import Task
from .workspace import CODE_TIMEOUT_S, OUTPUT_BYTES, Workspace

MAX_TURNS = 40
SYSTEM = """\
You do business tasks for a company. Use the python tool to call its API, whose base URL (<TASK_ENV_BASE_URL>) is in \
os.environ["API_BASE"]. The task's files are shown with it, and are in input/. Use no other file or server. \
Your final reply is the JSON answer alone.

The API's endpoints include:
{endpoints}"""
SKILL_HEADER = "\n\nFollow this skill, which was written from earlier tasks of this company:\n\n"
TOOL = {
    "name": "python",
    "description": (
        f"Runs Python with the standard library in a new process, for at most {CODE_TIMEOUT_S} s. "
        f"Returns the first {OUTPUT_BYTES:,} bytes that it prints. Files that it writes last until the task ends."
    ),
    "parameters": {"type": "object", "properties": {"code": {"type": "string"}}, "required": ["code"]},
}


@dataclass
class Attempt:
    score: float
    grader_failed: bool
    added: str
    """The text that the skill or the gateway added."""
    messages: list[Json]
    """The conversation without the gateway's additions."""

    @classmethod
    def read(cls, path: Path) -> "Attempt":
        return cls(**json.loads(path.read_text()))

    def save(self, path: Path) -> None:
        write_whole(path, json.dumps(asdict(self), indent=1))


def request_for(messages: list[Json]) -> Json:
    return {"messages": list(messages), "tools": [{"type": "function", "function": TOOL}]}


def attempt_task(task: Task, model: Chat, skill: str = "") -> Attempt:
    added = SKILL_HEADER + skill if skill else ""
    messages: list[Json] = [
        {"role": "system", "content": SYSTEM.format(endpoints=task.company.endpoints())},
        {"role": "user", "content": task.prompt() + added},
    ]
    with ExitStack() as cleanup:
        workspace = Workspace(task, cleanup)
        for _ in range(MAX_TURNS):
            reply = model(request_for(messages))
            messages.append(reply)
            if not reply.get("tool_calls"):
                break
            for call in reply["tool_calls"]:
                code = arguments_of(call).get("code")
                result = workspace.run(code) if isinstance(code, str) else "The argument `code` is missing."
                messages.append(tool_result(call, result))
    score = task.grade(json_object_in(text_of(reply)))
    return Attempt(score or 0.0, score is None, added, messages)


def json_object_in(reply: str) -> str:
    """Models often put a code fence or a sentence around their answer."""
    return reply[reply.find("{") : reply.rfind("}") + 1] or "{}"
