"""A LangGraph agent, for docs/guides/quickstart.md. Usage: refund_agent.py JOB TASK.

The three lines that end in "# Folklore" are all that it has of Folklore.
"""

import os
import sys
from typing import Literal

from langchain_core.messages import BaseMessage, HumanMessage
from langchain_openai import ChatOpenAI
from langgraph.graph import START, MessagesState, StateGraph
from langgraph.prebuilt import ToolNode, tools_condition

from folklore_memory import report_outcome  # Folklore

booked_accounts: list[str] = []


class State(MessagesState):
    job: str


def refund(order: int, account: Literal["returns", "reserve"]) -> str:
    """Refunds an order, and books the cost to an account."""
    print(f"refund({order}, {account})")
    booked_accounts.append(account)
    return "refunded"


def grade() -> tuple[Literal["success", "failure"], str | None]:
    """Stands for your own tests or reviewers, who know a rule that the agent was never told."""
    if booked_accounts == ["reserve"]:
        return "success", None
    return "failure", "A damaged parcel is booked to the reserve account."


model = ChatOpenAI(model=os.environ.get("MODEL", "scripted")).bind_tools([refund])


def call_model(state: State) -> dict[str, list[BaseMessage]]:
    reply = model.invoke(state["messages"], extra_headers={"Folklore-Run": state["job"]})  # Folklore
    return {"messages": [reply]}


def main(job: str, task: str) -> None:
    graph = StateGraph(State)
    graph.add_node("model", call_model)
    graph.add_node("tools", ToolNode([refund]))
    graph.add_edge(START, "model")
    graph.add_conditional_edges("model", tools_condition)
    graph.add_edge("tools", "model")
    graph.compile().invoke(State(job=job, messages=[HumanMessage(task)]))

    outcome, correction = grade()
    report_outcome(job, outcome, correction=correction)  # Folklore
    print(f"{outcome}: {correction}" if correction else outcome)


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit("usage: refund_agent.py JOB TASK")
    main(sys.argv[1], sys.argv[2])
