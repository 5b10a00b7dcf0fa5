"""The official clients and the OpenAI Agents SDK, which know of the gateway only through their base URL."""

import asyncio
import json
import os
import subprocess
from collections.abc import Callable
from functools import partial
from typing import Any

import agents
import anthropic
import openai
import pytest
from websockets.exceptions import InvalidStatus

from daemons import ROOT, TIMEOUT, Daemon, wait_for
from gateways import KEY, gateway, link_error, log_of, serving

PARAMETERS: Any = {"type": "object", "properties": {"command": {"type": "string"}}}
TYPESCRIPT = ROOT / "tests/integrations/gateway"


def shell(command: str) -> tuple[int, str]:
    return (0, "") if " -l" in command else (1, link_error(command.split()[1].removesuffix(".c")))


def shell_json(arguments: str) -> str:
    return json.dumps(dict(zip(["exit_code", "output"], shell(**json.loads(arguments)), strict=True)))


def chat(task: str, streamed: bool) -> Any:
    api = openai.OpenAI().chat.completions
    messages: list[Any] = [{"role": "user", "content": task}]
    tools: Any = [{"type": "function", "function": {"name": "bash", "parameters": PARAMETERS}}]
    while True:
        if streamed:
            with api.stream(model="m", messages=messages, tools=tools) as stream:
                message = stream.get_final_completion().choices[0].message
        else:
            message = api.create(model="m", messages=messages, tools=tools).choices[0].message
        if not message.tool_calls:
            return message.content
        call = message.tool_calls[0]
        messages += [message, {"role": "tool", "tool_call_id": call.id, "content": shell_json(call.function.arguments)}]


def responses(task: str, streamed: bool, stored: bool = False) -> Any:
    api = openai.OpenAI().responses
    request: dict[str, Any] = {"model": "m", "input": task if stored else [{"role": "user", "content": task}]}
    while True:
        if streamed:
            with api.stream(**request) as stream:
                response = stream.get_final_response()
        else:
            response = api.create(**request)
        if (call := response.output[0]).type != "function_call":
            return response.output_text
        result = {"type": "function_call_output", "call_id": call.call_id, "output": shell_json(call.arguments)}
        if stored:
            request |= {"input": [result], "previous_response_id": response.id}
        else:
            request["input"] += [call, result]


def messages(task: str, streamed: bool) -> Any:
    api = anthropic.Anthropic().messages
    request: dict[str, Any] = {"model": "m", "max_tokens": 100, "messages": [{"role": "user", "content": task}]}
    while True:
        if streamed:
            with api.stream(**request) as stream:
                (block,) = stream.get_final_message().content
        else:
            (block,) = api.create(**request).content
        if block.type == "text":
            return block.text
        code, output = shell(**block.input)
        result = {"type": "tool_result", "tool_use_id": block.id, "content": output, "is_error": code > 0}
        request["messages"] += [{"role": "assistant", "content": [block]}, {"role": "user", "content": [result]}]


def agents_sdk(task: str, streamed: bool, model: Any = agents.OpenAIResponsesModel) -> Any:
    @agents.function_tool
    def bash(command: str) -> dict[str, object]:
        code, output = shell(command)
        return {"exit_code": code, "output": output}

    async def run() -> Any:
        async with openai.AsyncOpenAI() as client:
            agent = agents.Agent(name="builder", tools=[bash], model=model("m", client))
            if not streamed:
                return (await agents.Runner.run(agent, task)).final_output
            result = agents.Runner.run_streamed(agent, task)
            assert [event async for event in result.stream_events()]
            return result.final_output

    return asyncio.run(run())


PYTHON: list[Callable[[str, bool], Any]] = [
    chat,
    responses,
    partial(responses, stored=True),
    messages,
    agents_sdk,
    partial(agents_sdk, model=agents.OpenAIChatCompletionsModel),
]
CLIENTS = [(client, streamed) for client in [*PYTHON, "chat", "responses", "anthropic"] for streamed in (False, True)]


def node(*args: str) -> list[str]:
    done = subprocess.run(["node", *args], cwd=TYPESCRIPT, capture_output=True, text=True, timeout=TIMEOUT, check=False)
    assert done.returncode == 0, f"run `tests/run --setup` first\n{done.stdout}{done.stderr}"
    return done.stdout.splitlines()


def run_all(url: str, libraries: list[str], monkeypatch: pytest.MonkeyPatch) -> list[str]:
    """Each client builds one library. Returns their answers."""
    monkeypatch.setenv("OPENAI_BASE_URL", f"{url}/v1")
    monkeypatch.setenv("ANTHROPIC_BASE_URL", url)
    work = [(*client, library) for client, library in zip(CLIENTS, libraries, strict=True)]
    answers = [client(f"Build {library}", streamed) for client, streamed, library in work if callable(client)]
    return answers + node("agents.ts", *(",".join(map(str, it)) for it in work[len(answers) :]))


def test_an_error_that_one_client_fixes_reaches_another_at_a_second_node(
    daemon: Daemon, peer: Daemon, monkeypatch: pytest.MonkeyPatch
) -> None:
    for name in [name for name in os.environ if name.upper().startswith(("OPENAI_", "ANTHROPIC_"))]:
        monkeypatch.delenv(name)
    for name, value in {"OPENAI_API_KEY": KEY, "ANTHROPIC_API_KEY": KEY, "NO_PROXY": "*", "no_proxy": "*"}.items():
        monkeypatch.setenv(name, value)
    agents.set_tracing_disabled(True)
    libraries = [f"geo{letter}" for letter in "abcdefghijklmnopqrstuvwxyz"[: len(CLIENTS)]]
    with (
        serving() as upstream,
        gateway(daemon, upstream.url, "--bank=team", "--project=one", "--idle-seconds=9999", "-vvv") as first,
        gateway(peer, f"{upstream.url}/v1", "--bank=team", "--project=other", "-vvv") as second,
    ):
        assert run_all(first, libraries, monkeypatch) == ["found out"] * len(CLIENTS)
        # No run has ended yet.
        wait_for(lambda: peer.cli("list", "--bank=team")["total"] == len(CLIENTS), "the lessons at the second node")
        assert run_all(second, libraries[7:] + libraries[:7], monkeypatch) == ["was told"] * len(CLIENTS)

    assert all(KEY in f"{it.headers['Authorization']} {it.headers['X-Api-Key']}" for it in upstream.received)
    for site in (daemon, peer):
        assert [run["steps"] for run in site.cli("runs", "--all")["runs"]] == [2] * len(CLIENTS)
    lessons = [lesson["id"] for lesson in peer.cli("list", "--bank=team")["lessons"]]
    assert all('"helped": 1' in json.dumps(peer.cli("show", lesson)) for lesson in lessons)
    for site in (daemon, peer):
        site.stop()
        for file in [log_of(site), *site.home.rglob("*")]:
            assert not file.is_file() or KEY.encode() not in file.read_bytes(), file


def test_websocket_clients_fail_and_the_log_names_settings_that_work(
    daemon: Daemon, monkeypatch: pytest.MonkeyPatch
) -> None:
    for name in ("NO_PROXY", "no_proxy"):
        monkeypatch.setenv(name, "*")
    agents.set_tracing_disabled(True)

    @agents.function_tool
    def bash(command: str) -> str:
        return shell_json(json.dumps({"command": command}))

    async def run_agent(base_url: str, use_websocket: bool) -> Any:
        async with openai.AsyncOpenAI(base_url=base_url, api_key=KEY) as client:
            provider = agents.OpenAIProvider(openai_client=client, use_responses_websocket=use_websocket)
            agent = agents.Agent(name="builder", tools=[bash], model=provider.get_model("m"))
            return (await agents.Runner.run(agent, "Build geo")).final_output

    with serving() as upstream, gateway(daemon, upstream.url) as url:
        api = openai.OpenAI(base_url=f"{url}/v1", api_key=KEY).responses
        with pytest.raises(InvalidStatus, match="426"):
            api.connect().enter()
        with pytest.raises(InvalidStatus, match="426"):
            asyncio.run(run_agent(f"{url}/v1", use_websocket=True))
        assert not upstream.received

        assert api.create(model="m", input="Build map").status == "completed"
        assert asyncio.run(run_agent(f"{url}/v1", use_websocket=False)) == "found out"

    [warning] = [line for line in log_of(daemon).read_text().splitlines() if "WebSockets" in line]
    for words in ("was refused", "responses.create()", "use_responses_websocket=False"):
        assert words in warning
