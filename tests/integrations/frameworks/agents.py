"""The Python agents, as their frameworks' users write them. None knows of Folklore.

`agents.py NAME` reads a task from each line of stdin, solves it with a new agent, and prints a line when it is done.
Imports are slow, so each agent makes only its own.
"""

import asyncio
import contextlib
import sys
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Any

OPENAI_MODEL = "gpt-4o-mini"
INSTRUCTIONS = "You work in a warehouse. Use your tools to do what the user asks."
MAX_STEPS = 8

Tool = Callable[[str], str]


def warehouse(error: Callable[[str], Exception]) -> list[Tool]:
    """Tools for one run. `error` is the exception by which the framework wants a tool to fail."""
    labelled: set[str] = set()

    def print_label(order: str) -> str:
        """Prints an order's label.

        Args:
            order: The order's number.
        """
        labelled.add(order)
        return "printed"

    def ship_order(order: str) -> str:
        """Ships an order.

        Args:
            order: The order's number.
        """
        if order not in labelled:
            raise error("the order has no label yet")
        Path("done").touch()
        return "shipped"

    return [print_label, ship_order]


def mini_swe_agent(config_name: str, model_class: str, task: str) -> None:
    from minisweagent.agents.default import DefaultAgent
    from minisweagent.config import get_config_from_spec
    from minisweagent.environments.local import LocalEnvironment
    from minisweagent.models import get_model

    config = get_config_from_spec(config_name)
    model = get_model(f"openai/{OPENAI_MODEL}", {**config["model"], "model_class": model_class, "model_kwargs": {}})
    templates = {name: config["agent"][name] for name in ("system_template", "instance_template")}
    DefaultAgent(model, LocalEnvironment(), step_limit=MAX_STEPS, **templates).run(task)


def smolagents_agent(class_name: str, task: str) -> None:
    import smolagents

    tools = [smolagents.tool(function) for function in warehouse(RuntimeError)]
    model = smolagents.OpenAIServerModel(OPENAI_MODEL)
    getattr(smolagents, class_name)(tools=tools, model=model, max_steps=MAX_STEPS).run(task)


def langchain_agent(task: str) -> None:
    from langchain.agents import create_agent
    from langchain_core.tools import StructuredTool, ToolException

    tools = [StructuredTool.from_function(function, handle_tool_error=True) for function in warehouse(ToolException)]
    agent: Any = create_agent(f"openai:{OPENAI_MODEL}", tools, system_prompt=INSTRUCTIONS)
    agent.invoke({"messages": [{"role": "user", "content": task}]})


async def pydantic_agent(task: str, is_streamed: bool) -> None:
    from pydantic_ai import Agent, ModelRetry

    agent = Agent("google:gemini-2.5-flash", instructions=INSTRUCTIONS, tools=warehouse(ModelRetry))
    if is_streamed:
        async with agent.run_stream(task) as result:
            await result.get_output()
    else:
        await agent.run(task)


AGENTS: dict[str, Callable[[str], None]] = {
    "mini-tools": partial(mini_swe_agent, "mini.yaml", "litellm"),
    "mini-fences": partial(mini_swe_agent, "mini_textbased.yaml", "litellm_textbased"),
    "mini-xml": partial(mini_swe_agent, "swebench_xml.yaml", "litellm_textbased"),
    "smolagents-code": partial(smolagents_agent, "CodeAgent"),
    "smolagents-tools": partial(smolagents_agent, "ToolCallingAgent"),
    "langchain": langchain_agent,
    "pydantic": lambda task: asyncio.run(pydantic_agent(task, is_streamed=False)),
    "pydantic-stream": lambda task: asyncio.run(pydantic_agent(task, is_streamed=True)),
}

if __name__ == "__main__":
    for line in sys.stdin:
        with contextlib.redirect_stdout(sys.stderr):
            AGENTS[sys.argv[1]](line.strip())
        print("finished", flush=True)
