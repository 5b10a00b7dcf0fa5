"""The agent loop, which is the same at both sites and in every arm."""

import json
from collections.abc import Callable
from dataclasses import dataclass, field

from .simulator import Call, Simulator, is_error
from .tasks import Json, Task

MAX_REPEATS = 3

Chat = Callable[[Json], tuple[Json, str]]
"""Given a request, returns the completion, and the text that memory newly added on the way to the model."""


@dataclass(frozen=True)
class Result:
    call: Call
    output: str


@dataclass(frozen=True)
class Step:
    """One request to the model, and the calls of its answer."""

    turn: int
    note: str
    text: str
    results: list[Result]
    tokens: int
    """Of the prompt and the answer, cached or not."""


@dataclass
class Episode:
    """One attempt at a task."""

    task: str
    turns: list[str]
    steps: list[Step] = field(default_factory=list)
    solved: bool = False

    @property
    def results(self) -> list[Result]:
        return [result for step in self.steps for result in step.results]

    @property
    def failed_calls(self) -> int:
        return sum(is_error(result.output) for result in self.results)

    @property
    def turns_without_call(self) -> int:
        return len(self.turns) - len({step.turn for step in self.steps if step.results})

    def transcript(self) -> str:
        lines = []
        for turn, prompt in enumerate(self.turns):
            results = (result for step in self.steps if step.turn == turn for result in step.results)
            lines += [
                f"User: {prompt}",
                *(f"{each.call.name} {each.call.arguments}\n{each.output}" for each in results),
            ]
        return "\n".join(lines)


def attempt(task: Task, chat: Chat, max_steps: int) -> Episode:
    """A turn ends with an answer without calls, after `max_steps`, or when the model goes round in circles."""
    simulator, episode = Simulator(task), Episode(task.id, task.turns)
    messages: list[Json] = []
    for turn, prompt in enumerate(task.turns):
        messages.append({"role": "user", "content": prompt})
        seen: list[list[Result]] = []
        while len(seen) < max_steps and not (seen and seen.count(seen[-1]) == MAX_REPEATS):
            completion, note = chat({"messages": messages, "tools": task.tools})
            message, usage = completion["choices"][0]["message"], completion["usage"]
            text, requested = message.get("content") or "", message.get("tool_calls") or []
            # An answer that was cut off ends the turn. Servers refuse such a call in a later request.
            requested = [each for each in requested if _is_json(each["function"]["arguments"] or "{}")]
            calls = [Call(each["function"]["name"], each["function"]["arguments"]) for each in requested]
            results = [Result(call, simulator.run(turn, call)) for call in calls]
            episode.steps.append(Step(turn, note, text, results, usage["prompt_tokens"] + usage["completion_tokens"]))
            messages.append({"role": "assistant", "content": text} | ({"tool_calls": requested} if requested else {}))
            for each, result in zip(requested, results, strict=True):
                messages.append({"role": "tool", "tool_call_id": each["id"], "content": result.output})
            if not results:
                break
            seen.append(results)
    episode.solved = simulator.is_solved()
    return episode


def _is_json(text: str) -> bool:
    try:
        json.loads(text)
    except (ValueError, RecursionError):
        return False
    return True
