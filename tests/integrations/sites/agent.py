"""A LangGraph agent that packs parcels, one in each step. It prints each number, and waits for a line to go on."""

import json
import operator
import sys
from typing import Annotated, Any, TypedDict

from langchain_core.runnables import RunnableConfig
from langgraph.graph import END, START, StateGraph

from folklore_memory import Memory
from folklore_memory.langgraph import FolkloreSaver

THREAD: RunnableConfig = {"configurable": {"thread_id": "shipment-7"}}


class Shipment(TypedDict):
    parcels: int
    label: str
    packed: Annotated[list[int], operator.add]


def pack(state: Shipment) -> dict[str, list[int]]:
    number = len(state["packed"]) + 1
    print(number, flush=True)
    input()
    return {"packed": [number]}


def build(memory: Memory) -> Any:
    builder = StateGraph(Shipment).add_node(pack).add_edge(START, "pack")
    builder.add_conditional_edges("pack", lambda state: "pack" if len(state["packed"]) < state["parcels"] else END)
    return builder.compile(checkpointer=FolkloreSaver(memory))


def main(home: str, bank: str, graph_input: str) -> None:
    """With the input `null`, the thread continues."""
    graph = build(Memory(home=home, bank=bank, autostart=False, timeout=120))
    print(json.dumps(graph.invoke(json.loads(graph_input), THREAD, durability="sync")))


if __name__ == "__main__":
    main(*sys.argv[1:])
