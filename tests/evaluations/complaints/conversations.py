"""Reads the conversations of tau-bench and STATE-Bench as Chat Completions messages."""

import ast
import json
import random
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

from ..common.chat import Json, text_of

# With these, a simulated user ends its conversation.
END_MARKS = ("###STOP###", "[TASK_DONE]")
LAST_ANSWER = "Goodbye."


@dataclass(frozen=True)
class Conversation:
    id: str
    agent: str
    """Its data set and domain."""
    messages: list[Json]
    """The last one is the agent's."""
    tools: list[Json]


def read_tau_bench(folder: Path) -> list[Conversation]:
    """The files have no definitions of tools, so the agents offer only the tools' names."""
    conversations = []
    for path in sorted(folder.glob("*.json")):
        runs = json.loads(path.read_text())
        dialogues = [_completed(list(_tau_messages(run["traj"]))) for run in runs]
        names = {call["function"]["name"] for it in dialogues for message in it for call in calls_of(message)}
        tools = [{"type": "function", "function": {"name": name}} for name in sorted(names)]
        agent = f"tau-{path.stem}"
        conversations += [Conversation(f"{agent}-{n}", agent, it, tools) for n, it in enumerate(dialogues, 1)]
    return conversations


def read_state_bench(checkout: Path) -> list[Conversation]:
    conversations = []
    for folder in sorted((checkout / "datasets/train_task_trajectories").iterdir()):
        tools = _definitions_in(checkout / "state_bench/domains" / folder.name / "tools.py")
        agent = f"state-{folder.name}"
        for number, path in enumerate(sorted(folder.glob("*.json")), 1):
            messages = _completed(list(_state_messages(json.loads(path.read_text())["conversation"])))
            conversations.append(Conversation(f"{agent}-{number}", agent, messages, tools))
    return conversations


def sample(conversations: list[Conversation], count: int) -> list[Conversation]:
    """The same ones each time, in their order."""
    chosen = random.Random(0).sample(range(len(conversations)), min(count, len(conversations)))
    return [conversations[at] for at in sorted(chosen)]


def calls_of(message: Json) -> list[Json]:
    return list(message.get("tool_calls") or [])


def _call(identifier: str, name: str, arguments: str) -> Json:
    return {"id": identifier, "type": "function", "function": {"name": name, "arguments": arguments}}


def _tau_messages(trajectory: list[Json]) -> Iterator[Json]:
    """Some files have no ids of calls, so all get new ones."""
    open_calls: list[str] = []
    for position, message in enumerate(trajectory):
        plain: Json = {"role": message["role"], "content": text_of(message)}
        if functions := [call["function"] for call in calls_of(message)]:
            open_calls = [f"call_{position}_{number}" for number in range(len(functions))]
            pairs = zip(open_calls, functions, strict=True)
            plain["tool_calls"] = [_call(identifier, it["name"], it["arguments"]) for identifier, it in pairs]
        elif message["role"] == "tool":
            plain["tool_call_id"] = open_calls.pop(0)
        yield plain


def _state_messages(turns: list[Json]) -> Iterator[Json]:
    """A turn lists all its calls. They count as one request, which is the least that the agent can have made."""
    for position, turn in enumerate(turns):
        if calls := {f"call_{position}_{number}": call for number, call in enumerate(calls_of(turn))}:
            sent = [_call(identifier, it["name"], json.dumps(it["arguments"])) for identifier, it in calls.items()]
            yield {"role": "assistant", "content": "", "tool_calls": sent}
            for identifier, call in calls.items():
                yield {"role": "tool", "tool_call_id": identifier, "content": json.dumps(call["result"])}
        yield {"role": turn["role"], "content": text_of(turn)}


def _completed(messages: list[Json]) -> list[Json]:
    """Removes the simulator's marks. The agent gets the last word, since a gateway sees only what an agent answers."""
    last = messages[-1]
    if last["role"] == "user":
        for mark in END_MARKS:
            last["content"] = last["content"].replace(mark, "").strip()
        if not last["content"]:
            messages.pop()
    if messages[-1]["role"] != "assistant":
        messages.append({"role": "assistant", "content": LAST_ANSWER})
    return messages


class _WithoutConstants(ast.NodeTransformer):
    """A few definitions name a constant that lists a parameter's values."""

    def visit_Name(self, node: ast.Name) -> ast.expr:
        return ast.List(elts=[], ctx=ast.Load())


def _definitions_in(module: Path) -> list[Json]:
    """Reads the dictionaries that define tools, without running the module."""
    tools = []
    for statement in ast.parse(module.read_text()).body:
        if isinstance(statement, ast.AnnAssign) and isinstance(statement.value, ast.Dict):
            definition = ast.literal_eval(_WithoutConstants().visit(statement.value))
            if definition.pop("type", None) == "function":
                tools.append({"type": "function", "function": definition})
    return tools
