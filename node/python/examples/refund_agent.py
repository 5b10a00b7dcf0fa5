"""A LangGraph agent, for docs/guides/quickstart.md. Usage: refund_agent.py JOB TASK.

The three lines that end in "# Folklore" are all that it has of Folklore.
"""

import os
import sys
from typing import Literal

from langchain_core.messages import BaseMessage, HumanMessage, SystemMessage
from langchain_openai import ChatOpenAI
from langgraph.graph import START, MessagesState, StateGraph

from folklore_memory import report_outcome  # Folklore

SYSTEM_PROMPT = "You book refunds. Reply with the account alone, one of: returns; reserve."


class State(MessagesState):
    job: str


def right_account(task: str) -> str:
    """Stands for your own tests or reviewers, who know a policy that the agent was never told."""
    return "reserve" if "damaged" in task else "returns"


model = ChatOpenAI(model=os.environ.get("MODEL", "scripted"))


def call_model(state: State) -> dict[str, list[BaseMessage]]:
    reply = model.invoke(state["messages"], extra_headers={"Folklore-Run": state["job"]})  # Folklore
    return {"messages": [reply]}


def main(job: str, task: str) -> None:
    graph = StateGraph(State)
    graph.add_node("model", call_model)
    graph.add_edge(START, "model")
    state = graph.compile().invoke(State(job=job, messages=[SystemMessage(SYSTEM_PROMPT), HumanMessage(task)]))
    answer = state["messages"][-1].text.strip()
    print(answer)

    expected = right_account(task)
    outcome: Literal["success", "failure"] = "success" if answer == expected else "failure"
    report_outcome(job, outcome, expected=expected)  # Folklore
    print(outcome if answer == expected else f"{outcome}: expected {expected}")


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit("usage: refund_agent.py JOB TASK")
    main(sys.argv[1], sys.argv[2])
