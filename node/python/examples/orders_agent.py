"""A LangChain agent with three database tools, for docs/guides/quickstart.md. Usage: orders_agent.py TASK...

It has no line of Folklore, and no grader. It calls the model at OPENAI_BASE_URL, and prints each task's turns.
"""

import json
import os
import sqlite3
import sys
from contextlib import closing

from langchain.agents import create_agent
from langchain_core.messages import AIMessage, HumanMessage
from langchain_openai import ChatOpenAI

SYSTEM_PROMPT = "You answer questions about a shop's orders from its database."
DATABASE = """
create table customers (order_id, name);
create table ledger (order_id, refunded);
insert into ledger values (1, 12), (2, 40), (3, 7), (4, 25), (5, 90), (6, 18), (7, 33), (8, 61);
"""


def select(sql: str, *parameters: str) -> str:
    """The first column of each row, as a JSON list."""
    with closing(sqlite3.connect(":memory:")) as database:
        database.executescript(DATABASE)
        try:
            return json.dumps([row[0] for row in database.execute(sql, parameters)])
        except sqlite3.Error as error:
            return f"Error: {error}"


def list_tables() -> str:
    """Lists the tables."""
    return select("select name from sqlite_master")


def describe_table(table: str) -> str:
    """Lists a table's columns."""
    return select("select name from pragma_table_info(?)", table)


def run_query(sql: str) -> str:
    """Runs a query of one column."""
    return select(sql)


def main(tasks: list[str]) -> None:
    model = ChatOpenAI(model=os.environ.get("MODEL", "scripted"))
    agent = create_agent(model, [list_tables, describe_table, run_query], system_prompt=SYSTEM_PROMPT)
    for task in tasks:
        messages = agent.invoke({"messages": [HumanMessage(task)]})["messages"]
        turns = [message for message in messages if isinstance(message, AIMessage)]
        calls = [call["name"] for turn in turns for call in turn.tool_calls]
        print(f"{len(turns)} turns: {', '.join(calls)}, answer {turns[-1].text}")


if __name__ == "__main__":
    if len(sys.argv) < 2:
        sys.exit("usage: orders_agent.py TASK...")
    main(sys.argv[1:])
