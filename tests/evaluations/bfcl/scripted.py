"""An agent without a model. It follows the reference calls but forgets one in each turn that allows it, meets the
resulting error, and recovers. It ignores notes, so it shows what memory says, not whether that helps."""

import json
import random
from collections.abc import Iterator
from dataclasses import dataclass

import httpx

from .simulator import Call, Simulator, is_error, reference_calls
from .tasks import Json, Task


def script(task: Task) -> list[list[Call]]:
    """Each turn's calls."""
    turns: list[list[Call]] = []
    for calls in reference_calls(task):
        slips = [slip for slip in _slips(calls) if _recovers(task, turns, slip)]
        turns.append(random.Random(f"{task.id} {len(turns)}").choice(slips).calls if slips else calls)
    return turns


def endpoint(tasks: list[Task]) -> httpx.MockTransport:
    """Answers Chat Completions requests, and counts four characters as a token."""
    scripts = {task.id: script(task) for task in tasks}

    def respond(http: httpx.Request) -> httpx.Response:
        request = json.loads(http.content)
        roles = [message["role"] for message in request["messages"]]
        prompts = [message["content"] for message in request["messages"] if message["role"] == "user"]
        task = next(task for task in tasks if _is_asked(task, prompts) and task.tools == request["tools"])
        done = roles[::-1].index("user") // 2
        message: Json = {"role": "assistant", "content": "Done"}
        for call in scripts[task.id][len(prompts) - 1][done : done + 1]:
            function = {"name": call.name, "arguments": call.arguments}
            message |= {
                "content": "",
                "tool_calls": [{"id": f"c{len(roles)}", "type": "function", "function": function}],
            }
        usage = {"prompt_tokens": len(http.content) // 4, "completion_tokens": len(json.dumps(message)) // 4}
        choice = {"index": 0, "message": message, "finish_reason": "tool_calls" if "tool_calls" in message else "stop"}
        return httpx.Response(200, json={"object": "chat.completion", "choices": [choice], "usage": usage})

    return httpx.MockTransport(respond)


@dataclass(frozen=True)
class _Slip:
    calls: list[Call]
    failure: int
    """The position of the call that fails. The forgotten call and the retry follow it."""


def _slips(calls: list[Call]) -> Iterator[_Slip]:
    for later in range(len(calls)):
        for forgotten in range(later):
            before = calls[:forgotten] + calls[forgotten + 1 : later + 1]
            yield _Slip([*before, calls[forgotten], *calls[later:]], len(before) - 1)


def _recovers(task: Task, earlier: list[list[Call]], slip: _Slip) -> bool:
    """Whether only the intended call fails, and the checker accepts the turn."""
    simulator = Simulator(task)
    outputs = [[simulator.run(turn, call) for call in calls] for turn, calls in enumerate([*earlier, slip.calls])]
    failures = [position for position, output in enumerate(outputs[-1]) if is_error(output)]
    return failures == [slip.failure] and simulator.is_solved(len(outputs))


def _is_asked(task: Task, prompts: list[str]) -> bool:
    return len(prompts) <= len(task.turns) and all(map(str.startswith, prompts, task.turns))
