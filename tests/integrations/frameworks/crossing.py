"""Counts the fixes that one framework learns and another is given. See README.md.

The frameworks, the gateway and the daemon are real, and the model is a script.
"""

import argparse
import asyncio
import json
import logging
import subprocess
import tempfile
import time
import uuid
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Any

import agents
import openai
from langchain.agents import create_agent
from langchain.agents.middleware import ToolRetryMiddleware
from langchain_core.language_models import BaseChatModel
from langchain_core.messages import BaseMessage, convert_to_messages, convert_to_openai_messages
from langchain_core.outputs import ChatGeneration, ChatResult
from langchain_core.tools import StructuredTool, ToolException
from langchain_core.utils.function_calling import convert_to_openai_tool
from langgraph.graph import START, MessagesState, StateGraph
from langgraph.prebuilt import ToolNode, tools_condition
from llama_index.core.tools import FunctionTool
from llama_index.core.tools.calling import call_tool
from mcp import Client
from mcp.server.mcpserver import MCPServer
from mcp.server.mcpserver.exceptions import ToolError

from folklore_memory import Memory
from folklore_memory.langchain import FolkloreMiddleware
from tests.integrations.frameworks.__main__ import install_javascript
from tests.integrations.frameworks.server import Json, Reply, Server

Tool = Callable[[int], str]
# Runs an agent with this model URL, these tools and this task.
Agent = Callable[[str, list[Tool], str], None]
LEARNING_SECONDS = 5
PYTHON_ROWS = 8


@dataclass
class Case:
    """A tool raises `message` until `remedy` is called. `{n}` in the message is the call's argument."""

    tool: str
    message: str
    remedy: str
    is_taught: bool

    def tools(self, error: type[Exception]) -> list[Tool]:
        repaired: set[int] = set()

        def attempt(number: int) -> str:
            """Does the work."""
            if number not in repaired:
                raise error(self.message.format(n=number))
            return "done"

        def repair(number: int) -> str:
            """Prepares the work."""
            repaired.add(number)
            return "ok"

        attempt.__name__ = self.tool
        repair.__name__ = self.remedy
        return [attempt, repair]


class Script:
    """A model that makes the given calls, and keeps the messages of each request."""

    def __init__(self) -> None:
        self.calls: list[tuple[str, Json]] = []
        self.requests: list[str] = []

    def __call__(self, request: Json) -> Reply:
        self.requests.append(json.dumps(request["messages"]))
        return Reply(call=self.calls.pop(0)) if self.calls else Reply("That is all.")


def complete(url: str, messages: Any, tools: Any) -> Json:
    with openai.OpenAI(base_url=f"{url}/v1", api_key="none") as client:
        reply = client.chat.completions.create(model="script", messages=messages, tools=tools)
    return reply.choices[0].message.model_dump(exclude_none=True)


class ChatModel(BaseChatModel):
    url: str

    @property
    def _llm_type(self) -> str:
        return "chat-completions"

    def bind_tools(self, tools: Sequence[Any], **kwargs: Any) -> Any:
        return self.bind(tools=[convert_to_openai_tool(tool) for tool in tools])

    def _generate(
        self, messages: list[BaseMessage], stop: Any = None, run_manager: Any = None, **kwargs: Any
    ) -> ChatResult:
        reply = complete(self.url, convert_to_openai_messages(messages), kwargs["tools"])
        return ChatResult(generations=[ChatGeneration(message=convert_to_messages([{"content": ""} | reply])[0])])


def langchain_agent(middleware: list[Any], url: str, tools: list[Tool], task: str) -> None:
    handled = [StructuredTool.from_function(tool, handle_tool_error=True) for tool in tools]
    agent: Any = create_agent(ChatModel(url=url), handled, middleware=middleware)
    agent.invoke({"messages": [{"role": "user", "content": task}]})


def langgraph_agent(url: str, tools: list[Tool], task: str) -> None:
    model = ChatModel(url=url).bind_tools(tools)
    graph: Any = StateGraph(MessagesState)
    graph.add_node("model", lambda state: {"messages": [model.invoke(state["messages"])]})
    graph.add_node("tools", ToolNode(tools, handle_tool_errors=True))
    graph.add_edge(START, "model").add_conditional_edges("model", tools_condition).add_edge("tools", "model")
    graph.compile().invoke({"messages": [{"role": "user", "content": task}]})


def describe(_: Any, error: Exception) -> str:
    return f"Tool call failed: {error!r}"


def sdk_agent(options: Json, url: str, tools: list[Tool], task: str) -> None:
    async def run() -> None:
        async with openai.AsyncOpenAI(base_url=f"{url}/v1", api_key="none") as client:
            wrapped: list[Any] = [agents.function_tool(tool, **options) for tool in tools]
            model = agents.OpenAIChatCompletionsModel("script", client)
            await agents.Runner.run(agents.Agent("worker", tools=wrapped, model=model), task)

    asyncio.run(run())


def vercel_agent(process: subprocess.Popen[str], url: str, tools: list[Tool], task: str) -> None:
    """`process` runs crossing.mjs."""
    assert process.stdin
    assert process.stdout
    by_name = {tool.__name__: tool for tool in tools}
    print(json.dumps({"url": url, "tools": list(by_name), "task": task}), file=process.stdin, flush=True)
    while call := json.loads(process.stdout.readline()):
        try:
            answer = {"result": by_name[call["name"]](call["number"])}
        except ValueError as error:
            answer = {"error": str(error)}
        print(json.dumps(answer), file=process.stdin, flush=True)


def call_llama_index(tool: Tool, arguments: Json) -> str:
    return call_tool(FunctionTool.from_defaults(tool), arguments).content


def call_mcp(tool: Tool, arguments: Json) -> str:
    async def call() -> Any:
        server = MCPServer("tools")
        server.add_tool(tool)
        async with Client(server) as client:
            return await client.call_tool(tool.__name__, arguments)

    return str(asyncio.run(call()).content[0].text)


def plain_agent(call: Callable[[Tool, Json], str], url: str, tools: list[Tool], task: str) -> None:
    """A loop of its own around a library that only runs tools."""
    by_name = {tool.__name__: tool for tool in tools}
    messages: list[Json] = [{"role": "user", "content": task}]
    while (reply := complete(url, messages, list(map(convert_to_openai_tool, tools)))).get("tool_calls"):
        request = reply["tool_calls"][0]
        result = call(by_name[request["function"]["name"]], json.loads(request["function"]["arguments"]))
        messages += [reply, {"role": "tool", "tool_call_id": request["id"], "content": result}]


@dataclass
class Framework:
    name: str
    agent: Agent
    url: str
    error: type[Exception] = ValueError


def frameworks(home: Path, model: str, gateway: str, vercel: Agent | None) -> list[Framework]:
    folklore = FolkloreMiddleware(Memory(home=home, autostart=False))
    retry: Any = ToolRetryMiddleware(max_retries=0)
    rows = [
        Framework("LangChain middleware", partial(langchain_agent, [folklore]), model, ToolException),
        Framework("LangChain middleware, retries", partial(langchain_agent, [folklore, retry]), model),
        Framework("LangChain, gateway", partial(langchain_agent, []), gateway, ToolException),
        Framework("LangGraph, gateway", langgraph_agent, gateway),
        Framework("OpenAI Agents SDK, gateway", partial(sdk_agent, {"failure_error_function": describe}), gateway),
        Framework("LlamaIndex tools, gateway", partial(plain_agent, call_llama_index), gateway),
        Framework("MCP tools, gateway", partial(plain_agent, call_mcp), gateway, ToolError),
        Framework("OpenAI Agents SDK, errors hidden", partial(sdk_agent, {}), gateway),
    ]
    if vercel:
        rows.append(Framework("Vercel AI SDK, gateway", vercel, gateway))
    return rows


@contextmanager
def gateway(program: list[str], model: str, project: str) -> Iterator[str]:
    options = ["--listen", "127.0.0.1:0", "--wait-ms", "10000", "--bank", "fleet", "--project", project]
    command = [*program, "gateway", "--upstream", model, *options]
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True) as process:
        try:
            assert process.stdout
            yield process.stdout.readline().strip()
        finally:
            process.terminate()


def taught(program: list[str], cases: list[Case]) -> list[Case]:
    """The cases that have a lesson, once all have one or the time is up."""
    deadline = time.monotonic() + LEARNING_SECONDS
    while True:
        lessons = subprocess.check_output([*program, "export"], text=True, stderr=subprocess.DEVNULL)
        found = [case for case in cases if case.remedy in lessons]
        if len(found) == len(cases) or time.monotonic() > deadline:
            return found
        time.sleep(0.1)


def measure(program: list[str], home: Path, cases: list[Case], teacher: int, vercel: Agent | None) -> None:
    script = Script()
    model = Server(script, home / "requests.jsonl").url
    to_teach = [case for case in cases if case.is_taught]
    with gateway(program, model, "first") as url:
        source = frameworks(home, model, url, vercel)[teacher]
        for number, case in enumerate(to_teach, start=100):
            script.calls = [(tool, {"number": number}) for tool in (case.tool, case.remedy, case.tool)]
            source.agent(source.url, case.tools(source.error), f"Take care of job {number}")
    print(f"{source.name}: learned {len(taught(program, to_teach))} of {len(to_teach)}")
    # In another project, so that no briefing gives a fix before its error.
    with gateway(program, model, "second") as url:
        for target in frameworks(home, model, url, vercel):
            right = 0
            wrong = 0
            for number, case in enumerate(cases, start=200):
                script.calls = [(case.tool, {"number": number})]
                target.agent(target.url, case.tools(target.error), f"Work through queue item {uuid.uuid4().int % 9999}")
                before, after = script.requests[-2:]
                given = [other for other in cases if other.remedy in after and other.remedy not in before]
                right += case in given
                wrong += any(other != case for other in given)
            print(f"  {target.name:34}{right:3} fixes, {wrong} of {len(cases)} errors got another's", flush=True)


@contextmanager
def daemon(binary: str) -> Iterator[tuple[list[str], Path]]:
    """The command that reaches a new node, and its home."""
    with tempfile.TemporaryDirectory() as folder:
        home = Path(folder, "home")
        program = [binary, "--data", str(home)]
        try:
            for command in "init", "up --detach --no-listen", "bank create fleet", "bank use fleet":
                subprocess.run([*program, *command.split()], check=True, capture_output=True)
            yield program, home
        finally:
            subprocess.run([*program, "down"], check=True, capture_output=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary", help="the folklore program")
    parser.add_argument("--teachers", type=int, nargs="+", help="the rows that learn, from 0 [default: all]")
    parser.add_argument("--cases", type=Path, default=Path(__file__).with_name("crossing.json"), help="the errors")
    parser.add_argument("--vercel", type=Path, metavar="FOLDER", help="install the Vercel AI SDK there, as a last row")
    args = parser.parse_args()
    agents.set_tracing_disabled(True)
    logging.disable(logging.ERROR)
    cases = [Case(**row) for row in json.loads(args.cases.read_text(encoding="utf-8"))]
    with ExitStack() as stack:
        vercel: Agent | None = None
        if args.vercel:
            install_javascript(args.vercel)
            command = ["node", str(args.vercel / "crossing.mjs")]
            process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
            vercel = partial(vercel_agent, stack.enter_context(process))
        for teacher in args.teachers or range(PYTHON_ROWS + bool(vercel)):
            with daemon(args.binary) as (program, home):
                measure(program, home, cases, teacher, vercel)


if __name__ == "__main__":
    main()
