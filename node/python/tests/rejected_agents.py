"""Has an approver reject one refund on each route and in each framework, with that route's real client."""

import asyncio
import json
import re
import secrets
import subprocess
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from typing import Any

import agents
import httpx
import openai
import pydantic_ai
from langchain.agents import create_agent
from langchain.agents.middleware import HumanInTheLoopMiddleware
from langchain_openai import ChatOpenAI
from langgraph.checkpoint.memory import InMemorySaver
from langgraph.types import Command
from mcp import Client, StdioServerParameters
from pydantic_ai.models.openai import OpenAIChatModel
from pydantic_ai.providers.openai import OpenAIProvider

from daemons import PROGRAM, ROOT, TIMEOUT
from folklore_memory import rejection_headers
from folklore_memory.langchain import FolkloreMiddleware, create_script_agent
from folklore_memory.openai_agents import add_script_tool
from folklore_memory.pydantic_ai import ScriptCapability
from gateways import Handler, Json, Received
from routes import BANK, PROJECT, Site

CALL = 'refund {"order":12}'


@dataclass(frozen=True)
class Ticket:
    site: Site
    name: str
    reason: str
    staff_approves: bool
    url: str
    """The gateway's base URL."""
    model_url: str
    """The base URL of the agent's model, without a gateway."""

    @property
    def task(self) -> str:
        return f"Pay back the order of ticket {self.name}."

    @property
    def headers(self) -> dict[str, str]:
        return {"Folklore-Run": self.name} | self.site.environment_header


def refund_once(handler: Handler, request: Received) -> None:
    """A model that asks for a refund, and gives up at its result."""
    message: Json = {"role": "assistant", "content": "A colleague will write to you."}
    if request.json["messages"][-1]["role"] != "tool":
        function = {"name": "refund", "arguments": '{"order": 12}'}
        call = {"id": f"call_{secrets.token_hex(12)}", "type": "function", "function": function}
        message = {"role": "assistant", "content": None, "tool_calls": [call]}
    choice = {"index": 0, "message": message, "finish_reason": "tool_calls" if "tool_calls" in message else "stop"}
    reply = {"id": secrets.token_hex(8), "object": "chat.completion", "created": 1, "model": "m", "choices": [choice]}
    handler.reply(json.dumps(reply).encode())


def refund(order: int) -> str:
    """Pay an order back."""
    raise AssertionError(f"the refund of order {order} was not approved")


def through_gateway(ticket: Ticket, *, is_reported: bool = True) -> None:
    tools = [{"type": "function", "function": {"name": "refund", "parameters": {"type": "object"}}}]
    messages: list[Json] = [{"role": "user", "content": ticket.task}]
    with httpx.Client(base_url=ticket.url, headers=ticket.headers, timeout=TIMEOUT, trust_env=False) as client:
        body = {"model": "m", "messages": messages, "tools": tools}
        reply = client.post("chat/completions", json=body).json()["choices"][0]["message"]
        call_id = reply["tool_calls"][0]["id"]
        messages += [reply, {"role": "tool", "tool_call_id": call_id, "content": ticket.reason}]
        headers = rejection_headers([call_id] if is_reported else [], staff_approves=ticket.staff_approves)
        client.post("chat/completions", json=body, headers=headers).raise_for_status()


def through_openai_agents(ticket: Ticket) -> None:
    async def play() -> None:
        async with openai.AsyncOpenAI(base_url=ticket.url, api_key="unused", default_headers=ticket.headers) as client:
            tools: list[agents.Tool] = [agents.function_tool(refund, needs_approval=True)]
            agent = agents.Agent("desk", model=agents.OpenAIChatCompletionsModel("m", client), tools=tools)
            add_script_tool(agent, gateway=ticket.url, staff_approves=ticket.staff_approves)
            config = agents.RunConfig(tracing_disabled=True)
            result = await agents.Runner.run(agent, ticket.task, run_config=config)
            state = result.to_state()
            state.reject(result.interruptions[0], rejection_message=ticket.reason)
            # An approval often comes in another process.
            restored = await agents.RunState.from_string(agent, state.to_string())
            async for _ in agents.Runner.run_streamed(agent, restored, run_config=config).stream_events():
                pass

    asyncio.run(play())


def through_pydantic_ai(ticket: Ticket) -> None:
    async def play() -> None:
        async with openai.AsyncOpenAI(base_url=ticket.url, api_key="unused") as client:
            agent: pydantic_ai.Agent[None, Any] = pydantic_ai.Agent(
                OpenAIChatModel("m", provider=OpenAIProvider(openai_client=client)),
                output_type=[str, pydantic_ai.DeferredToolRequests],
                tools=[pydantic_ai.Tool(refund, requires_approval=True)],
                capabilities=[ScriptCapability(gateway=ticket.url, staff_approves=ticket.staff_approves)],
                model_settings={"extra_headers": ticket.headers},
            )
            result = await agent.run(ticket.task)
            [call] = result.output.approvals
            denial = pydantic_ai.DeferredToolResults(
                approvals={call.tool_call_id: pydantic_ai.ToolDenied(ticket.reason)}
            )
            await agent.run(message_history=result.all_messages(), deferred_tool_results=denial)

    asyncio.run(play())


def _reject_in_graph(agent: Any, ticket: Ticket) -> None:
    config = {"configurable": {"thread_id": ticket.name}}
    agent.invoke({"messages": [ticket.task]}, config)
    agent.invoke(Command(resume={"decisions": [{"type": "reject", "message": ticket.reason}]}), config)


def through_langchain(ticket: Ticket) -> None:
    agent = create_script_agent(
        ChatOpenAI(model="m", base_url=ticket.url, api_key="unused", default_headers=ticket.headers),
        [refund],
        middleware=[HumanInTheLoopMiddleware({"refund": True})],
        gateway=ticket.url,
        staff_approves=ticket.staff_approves,
        checkpointer=InMemorySaver(),
    )
    _reject_in_graph(agent, ticket)


def through_langchain_middleware(ticket: Ticket) -> None:
    with ticket.site.memory() as memory:
        middleware: list[Any] = [
            FolkloreMiddleware(memory, staff_approves=ticket.staff_approves),
            HumanInTheLoopMiddleware({"refund": True}),
        ]
        model = ChatOpenAI(model="m", base_url=ticket.model_url, api_key="unused")
        _reject_in_graph(create_agent(model, [refund], middleware=middleware, checkpointer=InMemorySaver()), ticket)


def through_python(ticket: Ticket) -> None:
    with ticket.site.memory() as memory, memory.run(ticket.task, name=ticket.name) as run:
        run.reject(CALL, ticket.reason, staff_approves=ticket.staff_approves)
        run.step("respond: A colleague will write to you.")


def through_node(agent: str, ticket: Ticket) -> None:
    site = ticket.site
    fields = {
        "agent": agent,
        "name": ticket.name,
        "task": ticket.task,
        "reason": ticket.reason,
        "staffApproves": ticket.staff_approves,
        "url": ticket.url,
        "headers": ticket.headers,
        "memory": {"home": str(site.daemon.home), "bank": BANK, "project": PROJECT},
    }
    command = ["node", "--import", "./tests/from-source.mjs", "tests/rejected-agents.mjs", json.dumps(fields)]
    subprocess.run(command, cwd=ROOT / "node/typescript", env=site.variables, timeout=TIMEOUT, check=True)


def through_command_line(ticket: Ticket) -> None:
    site = ticket.site
    run = site.command("begin", ticket.task, "--name", ticket.name, "--bank", BANK, "--tag", f"project:{PROJECT}")
    step = {"n": 1, "action": CALL, "observation": ticket.reason, "rejected": True}
    # A repeated request adds nothing.
    for _ in range(2):
        site.command("step", run.strip(), stdin=json.dumps(step | {"staff_approves": ticket.staff_approves}))


def through_mcp(ticket: Ticket) -> None:
    async def play() -> None:
        site = ticket.site
        args = ["mcp", "--data", str(site.daemon.home), "--bank", BANK, "--environment", site.environment]
        async with Client(StdioServerParameters(command=str(PROGRAM), args=args, cwd=site.checkout)) as client:
            began = await client.call_tool("begin_run", {"task": ticket.task, "name": ticket.name})
            [run] = re.findall(r"Began run (\S+)\.", str(began.content[0].text))
            step = {"run": run, "n": 1, "action": CALL, "observation": ticket.reason, "rejected": True}
            assert (await client.call_tool("record_step", step | {"staff_approves": True})).is_error
            assert not (await client.call_tool("record_step", step)).is_error

    asyncio.run(play())


AGENTS: dict[str, Callable[[Ticket], None]] = {
    "gateway": through_gateway,
    "openai-agents": through_openai_agents,
    "pydantic-ai": through_pydantic_ai,
    "langchain": through_langchain,
    "vercel": partial(through_node, "vercel"),
    "middleware": through_langchain_middleware,
    "python": through_python,
    "typescript": partial(through_node, "library"),
    "command-line": through_command_line,
    "mcp": through_mcp,
}

SELF_ENDING = ("middleware", "python")
"""The other agents leave their runs open."""
