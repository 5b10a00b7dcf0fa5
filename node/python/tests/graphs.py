"""LangGraph graphs for the checkpointer's tests. As a program, it runs `counter` until it gets `kill -9`."""

import operator
import os
import signal
import sys
from collections.abc import Callable
from typing import Annotated, Any, TypedDict

from langgraph.channels import DeltaChannel
from langgraph.graph import END, START, StateGraph
from langgraph.types import interrupt

from folklore_memory import Memory
from folklore_memory.langgraph import FolkloreSaver

THREAD = {"configurable": {"thread_id": "order-7"}}


class State(TypedDict, total=False):
    done: Annotated[list[Any], operator.add]
    goal: int
    payload: Any


class Deltas(TypedDict):
    done: Annotated[list[Any], DeltaChannel(lambda done, writes: sum(writes, done), snapshot_frequency=4)]
    goal: int


def counter(saver: FolkloreSaver, on_step: Callable[[int], object] = int, schema: type = State) -> Any:
    """Appends the numbers below `goal` to `done`, one in each step."""

    def count(state: Any) -> State:
        on_step(len(state["done"]))
        return {"done": [len(state["done"])]}

    builder = StateGraph(schema).add_node(count).add_edge(START, "count")
    builder.add_conditional_edges("count", lambda state: "count" if len(state["done"]) < state["goal"] else END)
    return builder.compile(checkpointer=saver)


def chat(saver: Any, on_turn: Callable[[Any], object] = str, schema: type = State) -> Any:
    """Answers the last item of `done` in one step."""

    def reply(state: Any) -> State:
        on_turn(state["done"][-1])
        return {"done": [f"re: {state['done'][-1]}"]}

    return StateGraph(schema).add_node(reply).add_edge(START, "reply").compile(checkpointer=saver)


def refund(saver: FolkloreSaver, calls: list[str]) -> Any:
    """Runs `notify` beside a subgraph, which runs `check` and then asks a person."""

    def node(name: str) -> Callable[[State], State]:
        return lambda _: calls.append(name) or {"done": [name]}

    steps = [("check", node("check")), ("ask", lambda _: {"done": [interrupt("Refund?")]})]
    review = StateGraph(State).add_sequence(steps).add_edge(START, "check").compile()
    builder = StateGraph(State).add_node("review", review).add_node("notify", node("notify"))
    return builder.add_edge(START, "review").add_edge(START, "notify").compile(checkpointer=saver)


def crash_in_step(home: str, fatal_step: str) -> None:
    def on_step(number: int) -> None:
        if number == int(fatal_step):
            os.kill(os.getpid(), getattr(signal, "SIGKILL", signal.SIGTERM))

    saver = FolkloreSaver(Memory(home=home, bank="team", autostart=False))
    counter(saver, on_step).invoke({"goal": 5}, THREAD, durability="sync")


if __name__ == "__main__":
    crash_in_step(*sys.argv[1:])
