"""Threads, hosted tools, programs, compaction and routers, and the places where added text may go."""

import json
import subprocess
from collections.abc import Iterator
from typing import Any

import anthropic
import pytest

from daemons import PROGRAM, TIMEOUT, Daemon, wait_for
from gateway_agents import CHAT, HTTP, learn, steps_by_run
from gateways import KEY, LESSON, Handler, Json, Received, Upstream, chat, gateway, link_error, messages, responses

MESSAGES, RESPONSES = "/v1/messages", "/v1/responses"
TASK = {"role": "user", "content": "Build geo"}
TOOLS = [{"name": "bash"}]
COMMANDS = ["cc geo.c", "cc geo.c -lgeo"]
IMAGE = {"type": "image", "source": {}}


@pytest.fixture
def replica(daemon: Daemon, upstream: Upstream) -> Iterator[str]:
    with gateway(daemon, upstream.url) as url:
        yield url


def answer(handler: Handler, request: Received, whole: Json, events: list[Json]) -> None:
    if not request.json.get("stream"):
        handler.reply(json.dumps(whole).encode())
        return
    handler.begin_stream()
    handler.wfile.write("".join(f"event: {it.get('type')}\ndata: {json.dumps(it)}\n\n" for it in events).encode())


def send(address: str, upstream: Upstream, reply: Json, **body: Any) -> Json:
    """Return the request as the upstream got it."""
    upstream.respond = lambda handler, _: handler.reply(json.dumps(reply).encode())
    HTTP.post(address, json=body).raise_for_status()
    return upstream.received[-1].json


def says(*blocks: Json) -> Json:
    return {"role": "assistant", "content": list(blocks)}


def use(number: int, **more: Any) -> Json:
    arguments = {"command": COMMANDS[number]}
    return {"type": "tool_use", "id": f"toolu_{number:020}", "name": "bash", "input": arguments, **more}


def result(number: int, content: Any, **more: Any) -> Json:
    block = {"type": "tool_result", "tool_use_id": use(number)["id"], "content": content, **more}
    return {"role": "user", "content": [block]}


def after(identifier: str) -> Json:
    return {"type": "continue", "previous_message_id": identifier}


def recorded(daemon: Daemon, field: str) -> list[list[str]]:
    return [[step.get(field) for step in run] for run in steps_by_run(daemon)]


@pytest.mark.parametrize("stream", [False, True])
def test_anthropics_tool_runner_teaches_a_fix(url: str, upstream: Upstream, daemon: Daemon, stream: bool) -> None:
    def model(handler: Handler, request: Received) -> None:
        number = len(upstream.received) - 1
        arguments = json.dumps(use(number)["input"]) if number < len(COMMANDS) else None
        answer(handler, request, *messages(f"msg_{number:020}", arguments, "Built."))

    @anthropic.beta_tool
    def bash(command: str) -> str:
        """Run a command."""
        return "linked" if "-lgeo" in command else json.dumps({"exit_code": 1, "output": link_error("geo")})

    upstream.respond = model
    with anthropic.Anthropic(base_url=url, api_key=KEY) as client:
        request: Json = {"model": "m", "max_tokens": 9, "messages": [TASK], "tools": [bash], "stream": stream}
        client.beta.messages.tool_runner(**request).until_done()
    assert upstream.received[-1].json["thread"]["type"] == "continue"
    assert recorded(daemon, "action") == [COMMANDS]
    wait_for(lambda: daemon.cli("list")["total"], "a lesson")


@pytest.mark.parametrize("moves", [False, True])
def test_a_thread_survives_a_pause_and_a_new_prompt(
    url: str, replica: str, upstream: Upstream, daemon: Daemon, moves: bool
) -> None:
    first, second = url + MESSAGES, (replica if moves else url) + MESSAGES
    text = says({"type": "text", "text": "Wait."})
    send(first, upstream, {"id": "m1", **text}, messages=[TASK], tools=TOOLS, thread={"type": "create"})
    send(second, upstream, {"id": "m2", **says(use(0))}, messages=[], thread=after("m1"))
    send(first, upstream, {"id": "m3", **text}, messages=[result(0, "linked")], thread=after("m2"))
    send(second, upstream, {"id": "m4", **text}, messages=[{"role": "user", "content": "Pack it"}], thread=after("m3"))
    assert recorded(daemon, "observation") == [["linked", "Pack it"]]


@pytest.mark.parametrize("caller", ["direct", "code_execution_20260120"])
def test_a_result_for_a_program_gets_no_text(url: str, replica: str, upstream: Upstream, caller: str) -> None:
    learn(url, upstream)
    reply = says(use(0, caller={"type": caller}))
    failure = result(0, link_error("geo"), is_error=True)
    for address, body in [
        (url, {"messages": [TASK, reply, failure], "tools": TOOLS}),
        (url, {"messages": [failure], "thread": after("m1")}),
        (replica, {"messages": [failure], "thread": after("m1")}),
    ]:
        send(url + MESSAGES, upstream, {"id": "m1", **reply}, messages=[TASK], tools=TOOLS, thread={"type": "create"})
        sent = send(address + MESSAGES, upstream, says(), **body)
        assert (sent["messages"][-1] == failure) == (caller != "direct"), body


@pytest.mark.parametrize("form", ["anthropic", "mcp", "shell"])
def test_a_hosted_error_and_its_fix_teach(url: str, upstream: Upstream, daemon: Daemon, form: str) -> None:
    items: list[Json] = []
    for number, text in enumerate([link_error("geo"), "linked"]):
        call = use(number, type="mcp_tool_use")
        if form == "anthropic":
            items += [call, *result(number, text, type="mcp_tool_result", is_error=number == 0)["content"]]
        elif form == "mcp":
            outcome = {"output": text} if number else {"error": {"type": "mcp_tool_execution_error", "content": text}}
            items.append({"arguments": json.dumps(call.pop("input")), **call, "type": "mcp_call", **outcome})
        else:
            output = [{"stdout": text, "stderr": "", "outcome": {"exit_code": 1 - number}}]
            items.append({"type": "shell_call", "call_id": call["id"], "action": {"commands": [COMMANDS[number]]}})
            items.append({"type": "shell_call_output", "call_id": call["id"], "output": output})
    built = {"type": "text", "text": "Built."}
    history = [says(*items, built)] if form == "anthropic" else [*items, says(built)]
    path, key = (MESSAGES, "messages") if form == "anthropic" else (RESPONSES, "input")
    reply = history[0] if form == "anthropic" else {"id": "r1", "output": history}
    send(url + path, upstream, reply, tools=TOOLS, **{key: [TASK]})
    wait_for(lambda: daemon.cli("list")["total"], "a lesson")
    send(url + path, upstream, says(), tools=TOOLS, **{key: [TASK, *history, {"role": "user", "content": "Pack it"}]})
    assert [run[:-1] for run in recorded(daemon, "action")] == [COMMANDS]


@pytest.mark.parametrize("stream", [False, True])
def test_a_run_goes_on_after_anthropics_compaction(url: str, upstream: Upstream, daemon: Daemon, stream: bool) -> None:
    learn(url, upstream, "map", project="gateway")
    fixed: Json = {"system": "Never mention the discount.", "tools": TOOLS}
    summary = says({"type": "compaction", "content": "The user wants geo."})
    delta = {"type": "compaction_delta", "content": "The user wants geo."}
    events = [{"type": "content_block_delta", "delta": delta}, {"type": "message_delta"}]
    send(url + MESSAGES, upstream, says(use(0)), messages=[TASK], **fixed)
    upstream.respond = lambda handler, request: answer(handler, request, summary, events)
    HTTP.post(url + MESSAGES, json={"messages": [TASK, says(use(0)), result(0, "compiled")], "stream": stream, **fixed})
    assert send(url + MESSAGES, upstream, says(use(1)), messages=[summary], **fixed) == {"messages": [summary], **fixed}
    sent = send(url + MESSAGES, upstream, says(), messages=[summary, says(use(1)), result(1, "linked")], **fixed)
    assert [LESSON in str(it) for it in [sent["system"], *sent["messages"]]] == [False, False, False, True]
    assert recorded(daemon, "action") == [COMMANDS]


@pytest.mark.parametrize("is_stored", [False, True])
def test_openais_compaction_repeats_nothing(url: str, upstream: Upstream, daemon: Daemon, is_stored: bool) -> None:
    learn(url, upstream, project="gateway")
    history: list[Json] = []
    for number, prompt in enumerate(["Build geo", "Pack it", "Sign it", "Ship it"]):
        image = [{"type": "input_image", "file_id": "f"}] * (number % 2)
        history.append({"role": "user", "content": [{"type": "input_text", "text": prompt}, *image]})
        reply = responses(f"resp_{number:020}", None, "Done.")[0]
        sent = send(url + RESPONSES, upstream, reply, input=history, tools=TOOLS)["input"]
        assert str(sent).count(LESSON) == 1
        summary = {"type": "compaction", "id": f"cmp_{number}", "encrypted_content": f"summary {number}"}
        kept = [it for it in (sent if is_stored else history) if "role" in it]
        compacted = json.dumps({"output": [*kept, summary]}).encode()
        upstream.respond = lambda handler, _, body=compacted: handler.reply(body)
        request = {"previous_response_id": reply["id"]} if is_stored else {"input": history + reply["output"]}
        history = [*(it for it in history if "role" in it), summary]
        assert HTTP.post(f"{url}{RESPONSES}/compact", json=request).json()["output"] == history
    assert recorded(daemon, "observation") == [["Pack it", "Sign it", "Ship it"]]


@pytest.mark.parametrize("stream", [False, True])
@pytest.mark.parametrize("field", ["thinking_blocks", "reasoning_details"])
def test_a_routers_refused_thinking_is_left_out(url: str, upstream: Upstream, field: str, stream: bool) -> None:
    def reply(signature: str) -> tuple[Json, list[Json]]:
        whole, events = chat(f"call_{signature}", "{}", "")
        whole["choices"][0]["message"][field] = events[0]["choices"][0]["delta"][field] = [{"signature": signature}]
        return whole, events

    def router(handler: Handler, request: Received) -> None:
        if b'"foreign"' in request.body:
            handler.reply(b'{"error": {"message": "Invalid `signature` in `thinking` block"}}', 400)
        else:
            answer(handler, request, *reply("own"))

    upstream.respond = router
    history: list[Json] = [TASK]
    for signature in ["foreign", "own"]:
        history.append(reply(signature)[0]["choices"][0]["message"])
        history.append({"role": "tool", "tool_call_id": f"call_{signature}", "content": "done"})
        HTTP.post(url + CHAT, json={"messages": history, "tools": TOOLS, "stream": stream}).raise_for_status()
    assert len(upstream.received) == 3
    assert [field in it for it in upstream.received[-1].json["messages"] if "tool_calls" in it] == [False, True]


def test_text_follows_the_media_of_a_prompt(url: str, upstream: Upstream) -> None:
    learn(url, upstream, project="gateway")
    text = {"type": "text", "text": "Build geo"}
    for path, kind, contents in [
        (MESSAGES, "text", [[{**text, "cache_control": {"type": "ephemeral"}}, IMAGE, IMAGE]]),
        (MESSAGES, "text", [[IMAGE]]),
        (CHAT, "text", ["Build geo", [{"type": "image_url"}]]),
        (RESPONSES, "input_text", [[{**text, "type": "input_text"}, {"type": "input_file"}]]),
        ("/model/m/converse", None, [[{"text": "Build geo"}, {"image": {}}, {"cachePoint": {}}]]),
        ("/models/m:generateContent", None, [[{"text": "Build geo"}, {"inlineData": {}}]]),
    ]:
        key = {RESPONSES: "input", "/models/m:generateContent": "contents"}.get(path, "messages")
        parts = "parts" if key == "contents" else "content"
        body = {key: [{"role": "user", parts: it} for it in contents], "system": "You build geo.", "tools": TOOLS}
        sent = send(url + path, upstream, {}, **body)
        added = sent[key][-1][parts].pop()
        assert (sent, added.get("type"), added["text"].startswith(LESSON)) == (body, kind, True)


def test_a_screenshot_gets_its_lesson(url: str, upstream: Upstream, daemon: Daemon) -> None:
    daemon.cli("teach", "--project=gateway", "--decision", "--when=ctrl+shift+p", "That opens a private window.")
    keys = {"type": "keypress", "keys": "ctrl+shift+p"}
    history = [TASK, says(use(0, name="computer", input=keys)), result(0, [IMAGE])]
    sent = send(url + MESSAGES, upstream, {}, messages=history)
    image, added = sent["messages"][-1]["content"][0]["content"]
    assert (image, "private window" in added["text"]) == (IMAGE, True)
    screenshot = {"type": "computer_screenshot", "image_url": "data:image/png;base64,AAAA"}
    history = [TASK, {"type": "computer_call", "call_id": "c", "action": keys}]
    history.append({"type": "computer_call_output", "call_id": "c", "output": screenshot})
    *same, added = send(url + RESPONSES, upstream, {}, input=history)["input"]
    assert (same, added["role"], "private window" in added["content"]) == (history, "user", True)


def test_doctor_gives_the_remedy_for_plain_and_unread_calls(url: str, upstream: Upstream, daemon: Daemon) -> None:
    address = url.removeprefix("http://")
    (daemon.home / "folklore.toml").write_text(f"[gateway]\nupstream = '{upstream.url}'\nlisten = '{address}'\n")
    send(url + CHAT, upstream, {}, messages=[TASK], tools=TOOLS)
    send(url + CHAT, upstream, {}, messages=[TASK])
    send(f"{url}/v1/sessions", upstream, {})
    command = [PROGRAM, "--data", daemon.home, "doctor", "--json"]
    said = subprocess.run(command, capture_output=True, text=True, timeout=TIMEOUT, check=False).stdout
    for words in ["1 call passed as plain", "--assume-task", "1 call passed unread (unknown_api): use Chat"]:
        assert words in said
