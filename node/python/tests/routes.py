"""Plays one job on each route into Folklore, with that route's real client."""

import asyncio
import csv
import json
import os
import re
import secrets
import subprocess
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import httpx
from langchain.agents import create_agent
from langchain_core.language_models import GenericFakeChatModel
from langchain_core.messages import AIMessage, BaseMessage
from langchain_core.outputs import ChatResult
from langchain_core.tools import StructuredTool, ToolException
from mcp import Client, StdioServerParameters

from daemons import PROGRAM, ROOT, TIMEOUT, Daemon, wait_for
from folklore_memory import Memory, report_outcome, tool_action
from folklore_memory.langchain import FolkloreMiddleware
from gateways import Json, gateway, serving

BANK = "fleet"
PROJECT = "example.com/acme/desk"


@dataclass
class Call:
    tool: str
    arguments: Json
    result: str

    @property
    def action(self) -> str:
        return tool_action(self.tool, self.arguments)

    @property
    def has_failed(self) -> bool:
        return self.result.startswith("Error")


@dataclass
class Interruption:
    """Happens in the middle of a job, once Folklore has its first calls. Only the `LIVE_ROUTES` have a middle."""

    after_calls: int
    act: Callable[[], None]


@dataclass
class Job:
    name: str
    task: str
    calls: list[Call]
    answer: str
    outcome: str
    correction: str | None = None
    expected: str | None = None
    system_prompt: str = ""
    tools: list[Json] | None = None
    """The definitions that its agent names, on the routes that can."""
    interruption: Interruption | None = None

    def before_call(self, number: int) -> None:
        if self.interruption and self.interruption.after_calls == number:
            self.interruption.act()

    def steps(self) -> list[Json]:
        steps = [{"action": call.action, "observation": call.result} for call in self.calls]
        return [*steps, {"action": f"respond: {self.answer}", "observation": ""}]

    def messages(self) -> list[Json]:
        """The conversation in the form of OpenAI's Chat Completions."""
        messages: list[Json] = [{"role": "user", "content": self.task}]
        for number, call in enumerate(self.calls):
            function = {"name": call.tool, "arguments": json.dumps(call.arguments)}
            sent = {"id": f"{self.name}-{number}", "type": "function", "function": function}
            messages.append({"role": "assistant", "content": None, "tool_calls": [sent]})
            messages.append({"role": "tool", "tool_call_id": sent["id"], "content": call.result})
        return [*messages, {"role": "assistant", "content": self.answer}]


@dataclass
class Site:
    daemon: Daemon
    checkout: Path
    """A git checkout of `PROJECT`, in which commands run."""
    model_url: str
    """Empty if the site has no model."""
    environment: str = ""
    """Empty for production."""

    def command(self, *args: str, stdin: str = "") -> str:
        command = [str(PROGRAM), "--data", str(self.daemon.home), *args]
        return self.run(command, stdin)

    @property
    def variables(self) -> dict[str, str]:
        """The environment variables of its commands."""
        variables = {"HOME": str(self.checkout.parent), "PATH": os.environ["PATH"]}
        if self.environment:
            variables["FOLKLORE_ENVIRONMENT"] = self.environment
        return variables | {"FOLKLORE_TEST_WAIT_FACTOR": "25", "FOLKLORE_TEST_LIMIT_FACTOR": "25"}

    @property
    def environment_header(self) -> dict[str, str]:
        return {"Folklore-Environment": self.environment} if self.environment else {}

    def run(self, command: list[str], stdin: str = "") -> str:
        done = subprocess.run(
            command, input=stdin, cwd=self.checkout, env=self.variables, capture_output=True, text=True, timeout=TIMEOUT
        )
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout

    def memory(self) -> Memory:
        return Memory(home=self.daemon.home, bank=BANK, project=PROJECT, environment=self.environment, autostart=False)

    def grade(self, run: str, job: Job) -> None:
        texts = {"correction": job.correction, "expected": job.expected}
        self.command("end", run, "--outcome", job.outcome, *(f"--{key}={text}" for key, text in texts.items() if text))

    def latest_run(self) -> str | None:
        """The name under which `runs` lists the latest job. It lists no imports."""
        runs = self.daemon.cli("runs", "--all")["runs"]
        return max(runs, key=lambda run: run["touched"])["name"] if runs else None


def through_gateway(site: Site, job: Job) -> str:
    system = [{"role": "system", "content": job.system_prompt}] if job.system_prompt else []
    messages = [*system, *job.messages()]
    names = ("refund", "request_review", "get_ticket")
    tools = [{"type": "function", "function": {"name": name, "parameters": {"type": "object"}}} for name in names]
    with serving() as model, gateway(site.daemon, model.url, "--project", PROJECT) as url:

        def respond(handler: Any, request: Any) -> None:
            reply = messages[len(request.json["messages"])]
            choice = {"index": 0, "message": reply, "finish_reason": "tool_calls" if "tool_calls" in reply else "stop"}
            handler.reply(json.dumps({"id": secrets.token_hex(8), "choices": [choice]}).encode())

        model.respond = respond
        headers = {"Folklore-Run": job.name} | site.environment_header
        with httpx.Client(headers=headers, timeout=TIMEOUT, trust_env=False) as client:
            for number, end in enumerate(range(len(system) + 1, len(messages), 2)):
                body = {"model": "m", "messages": messages[:end], "tools": job.tools or tools}
                client.post(f"{url}/v1/chat/completions", json=body).raise_for_status()
                job.before_call(number)
        assert report_outcome(
            job.name,
            job.outcome,
            correction=job.correction,
            expected=job.expected,
            environment=site.environment,
            gateway=url,
            timeout=TIMEOUT,
        )
        return model.received[-1].body.decode()


def through_hooks(site: Site, job: Job) -> str:
    def hook(event: str, **fields: Any) -> str:
        fields |= {"hook_event_name": event, "session_id": job.name, "cwd": str(site.checkout)}
        return site.command("hook", "claude-code", "--bank", BANK, stdin=json.dumps(fields))

    given = hook("UserPromptSubmit", prompt=job.task)
    for number, call in enumerate(job.calls):
        job.before_call(number)
        tool = {"tool_name": call.tool, "tool_input": call.arguments, "tool_use_id": f"call-{number}"}
        if call.has_failed:
            given += hook("PostToolUseFailure", error=call.result, **tool)
        else:
            given += hook("PostToolUse", tool_response=call.result, **tool)
    hook("Stop", last_assistant_message=job.answer)
    site.grade(job.name, job)
    return given


def through_python(site: Site, job: Job) -> str:
    with (
        site.memory() as memory,
        memory.run(job.task, name=job.name, system_prompt=job.system_prompt, tools=job.tools or ()) as run,
    ):
        given = run.context.text
        for number, step in enumerate(job.steps()):
            job.before_call(number)
            given += run.step(**step).text
        run.end(job.outcome, correction=job.correction, expected=job.expected)
    return given


def through_langchain(site: Site, job: Job) -> str:
    prompts = []
    calls = iter(job.calls)

    class Model(GenericFakeChatModel):
        def bind_tools(self, tools: Any, **kwargs: Any) -> "Model":
            return self

        def _generate(self, messages: list[BaseMessage], *args: Any, **kwargs: Any) -> ChatResult:
            prompts.append("\n".join(message.text for message in messages))
            return super()._generate(messages, *args, **kwargs)

    def tool(**_: Any) -> str:
        """A tool of the desk."""
        call = next(calls)
        if call.has_failed:
            raise ToolException(call.result)
        return call.result

    sent = [{"id": f"call-{n}", "name": call.tool, "args": call.arguments} for n, call in enumerate(job.calls)]
    model = Model(messages=iter([*(AIMessage("", tool_calls=[call]) for call in sent), job.answer]))
    names = {call.tool for call in job.calls}
    tools = [StructuredTool.from_function(tool, name=name, handle_tool_error=True) for name in names]
    with site.memory() as memory:
        middleware = FolkloreMiddleware(memory, judge=lambda _: (job.outcome, job.correction, job.expected))
        create_agent(model, tools, middleware=[middleware]).invoke({"messages": [job.task]})
    return prompts[-1]


TYPESCRIPT_AGENT = """
const [module, options, task, runOptions, steps, outcome, grade] = JSON.parse(process.argv[1]);
const { Memory } = await import(module);
const { createInterface } = await import("node:readline");
const permissions = createInterface({ input: process.stdin })[Symbol.asyncIterator]();
const run = await new Memory(options).run(task, runOptions);
console.log(JSON.stringify(run.context.text));
for (const step of steps) {
  await permissions.next();
  console.log(JSON.stringify((await run.step(step.action, step.observation)).text));
}
await run.end(outcome, grade);
"""
"""Prints each text that it is given as one line, and takes a step for each line that it reads."""


def through_typescript(site: Site, job: Job) -> str:
    package = ROOT / "node/typescript"
    built = site.checkout.with_name("package")
    if not built.exists():
        compiler = ["node", str(package / "node_modules/typescript/bin/tsc"), "--noCheck"]
        site.run([*compiler, "--project", str(package / "tsconfig.build.json"), "--outDir", str(built)])
        (built / "package.json").write_text('{"type": "module"}')
    options = {"home": str(site.daemon.home), "bank": BANK, "project": PROJECT}
    run_options = {"name": job.name, "systemPrompt": job.system_prompt, "tools": job.tools or []}
    grade = {"correction": job.correction, "expected": job.expected}
    arguments = [(built / "index.js").as_uri(), options, job.task, run_options, job.steps(), job.outcome, grade]
    command = ["node", "--input-type=module", "--eval", TYPESCRIPT_AGENT, json.dumps(arguments)]
    with subprocess.Popen(
        command, cwd=site.checkout, env=site.variables, stdin=subprocess.PIPE, stdout=subprocess.PIPE, encoding="utf-8"
    ) as agent:
        assert agent.stdin
        assert agent.stdout
        given: str = json.loads(agent.stdout.readline())
        for number in range(len(job.steps())):
            job.before_call(number)
            print(file=agent.stdin, flush=True)
            given += json.loads(agent.stdout.readline())
    assert agent.returncode == 0
    return given


def through_mcp(site: Site, job: Job) -> str:
    async def play() -> str:
        args = ["mcp", "--data", str(site.daemon.home), "--bank", BANK, "--environment", site.environment]
        async with Client(StdioServerParameters(command=str(PROGRAM), args=args, cwd=site.checkout)) as client:

            async def call(tool: str, **arguments: Any) -> str:
                result = await client.call_tool(tool, arguments)
                assert not result.is_error, result
                return str(result.content[0].text)

            given = await call("begin_run", task=job.task, name=job.name)
            [run] = re.findall(r"Began run (\S+)\.", given)
            for number, step in enumerate(job.steps(), 1):
                await asyncio.to_thread(job.before_call, number - 1)
                given += await call("record_step", run=run, n=number, **step)
            await call("end_run", run=run, outcome=job.outcome, correction=job.correction, expected=job.expected)
            return given

    return asyncio.run(play())


def through_command_line(site: Site, job: Job) -> str:
    run = site.command("begin", job.task, "--name", job.name, "--bank", BANK, "--tag", f"project:{PROJECT}").strip()
    # Without a hit, `recall` does not exit with 0.
    given = site.daemon._run("recall", "--run", run, job.task).stdout
    for number, step in enumerate(job.steps(), 1):
        job.before_call(number - 1)
        given += site.command("step", run, "--recall", stdin=json.dumps({"n": number, **step}))
    site.grade(run, job)
    return given


def through_otlp(site: Site, job: Job) -> str:
    def message(role: str, **part: Any) -> Json:
        return {"role": role, "parts": [part]}

    def attributes(values: dict[str, str]) -> list[Json]:
        return [{"key": f"gen_ai.{key}", "value": {"stringValue": value}} for key, value in values.items()]

    def export(chat: dict[str, str], *events: Json) -> None:
        chat |= {"operation.name": "chat", "input.messages": json.dumps(history)}
        ids = {"traceId": secrets.token_hex(16), "spanId": secrets.token_hex(8)}
        span = {**ids, "name": "chat", "startTimeUnixNano": "1", "attributes": attributes(chat), "events": events}
        headers = site.daemon.headers | {"Folklore-Project": PROJECT} | site.environment_header
        body = {"resourceSpans": [{"scopeSpans": [{"spans": [span]}]}]}
        url = f"{site.daemon.url}/v1/traces"
        httpx.post(url, json=body, headers=headers, timeout=TIMEOUT, trust_env=False).raise_for_status()

    history = [message("user", type="text", content=job.task)]
    # Traces belong to one conversation if their first calls have the same random id.
    prefix = f"call_{secrets.token_hex(12)}" if job.interruption else "c"
    for number, call in enumerate(job.calls):
        if job.interruption and job.interruption.after_calls == number:
            export({})
            wait_for(lambda: not any((site.daemon.home / "hooks/traces").glob("*.json")), "the first trace")
            job.interruption.act()
        history.append(
            message("assistant", type="tool_call", id=f"{prefix}{number}", name=call.tool, arguments=call.arguments)
        )
        history.append(message("tool", type="tool_call_response", id=f"{prefix}{number}", response=call.result))
    answer = [message("assistant", type="text", content=job.answer)]
    grade = {"evaluation.name": "correctness", "evaluation.score.label": job.outcome}
    if job.correction:
        grade["evaluation.explanation"] = job.correction
    expected = {"key": "folklore.expected", "value": {"stringValue": job.expected or ""}}
    event = {"name": "gen_ai.evaluation.result", "timeUnixNano": "2", "attributes": [*attributes(grade), expected]}
    export({"output.messages": json.dumps(answer)}, event)
    return ""


def through_import(site: Site, job: Job) -> str:
    runs = site.checkout / f"{job.name}.jsonl"
    runs.write_text(json.dumps({"id": job.name, "messages": job.messages()}) + "\n")
    grades = runs.with_suffix(".csv")
    with grades.open("w", newline="") as file:
        csv.writer(file).writerows(
            [("id", "outcome", "correction", "expected"), (job.name, job.outcome, job.correction, job.expected)]
        )
    model = ["--induce", "openai", "--model", "writer", "--base-url", site.model_url]
    site.command("import", str(runs), "--outcomes", str(grades), "--bank", BANK, *(model if site.model_url else []))
    return ""


ROUTES: dict[str, Callable[[Site, Job], str]] = {
    "gateway": through_gateway,
    "hooks": through_hooks,
    "Python": through_python,
    "LangChain": through_langchain,
    "TypeScript": through_typescript,
    "MCP": through_mcp,
    "command line": through_command_line,
    "OTLP": through_otlp,
    "import": through_import,
}
"""Each function does the job, has it graded, and returns the text that its agent saw."""

LIVE_ROUTES = ("gateway", "Python", "TypeScript", "MCP", "hooks", "OTLP")
"""The routes on which Folklore follows a run while it is open."""
