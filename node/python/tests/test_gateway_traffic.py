"""Which calls the gateway reads, which of them are an agent's task, and what it reports about the rest."""

import gzip
import json
import socket
import ssl
import subprocess
import zlib
from collections.abc import Callable
from pathlib import Path

import pytest

from daemons import TIMEOUT, Daemon, wait_for
from gateway_agents import CHAT, HTTP, Conversation, learn, steps_by_run
from gateways import LESSON, Handler, Json, Received, Upstream, chat, gateway, link_error, log_of

SHELL = [{"type": "function", "function": {"name": "bash"}}]


def says(text: str) -> Callable[[Handler, Received], None]:
    return lambda handler, _: handler.reply(json.dumps(chat("id", None, text)[0]).encode())


def turns(*texts: str) -> list[Json]:
    return [{"role": ["user", "assistant"][at % 2], "content": text} for at, text in enumerate(texts)]


def test_only_an_agents_task_gets_text(url: str, upstream: Upstream, daemon: Daemon) -> None:
    def is_briefed(body: Json, **headers: str) -> bool:
        HTTP.post(url + CHAT, json=body, headers={f"Folklore-{name}": value for name, value in headers.items()})
        return LESSON.encode() in upstream.received[-1].body

    learn(url, upstream, project="gateway")
    upstream.respond = says("Fine.")
    title = {"messages": turns("Write a title for: Build geo")}
    grade = {**title, "tools": SHELL, "tool_choice": {"type": "function", "function": {"name": "bash"}}}
    conversation = {"messages": turns("Hello", "Hello.", "How do I build geo?")}
    assert not any(is_briefed(body) for body in (title, grade, conversation))
    assert not is_briefed({**title, "tools": SHELL}, Task="false")
    assert steps_by_run(daemon) == []
    assert is_briefed({**title, "tools": SHELL})
    assert is_briefed(title, Task="true")
    assert is_briefed(title, Run="r")
    assert HTTP.get(f"{url}/folklore/health").json()["calls"] == {"tasks": 6, "plain": 4, "unread": {}}


def test_the_first_call_without_tools_or_a_run_is_warned_of(url: str, daemon: Daemon) -> None:
    HTTP.post(url + CHAT, json={"messages": turns("Book an invoice for diesel")})
    wait_for(lambda: "must send the header Folklore-Run" in log_of(daemon).read_text(), "the warning")


def test_a_grade_of_a_run_under_way_is_no_part_of_it(url: str, upstream: Upstream, daemon: Daemon) -> None:
    def ask(messages: list[Json], **more: list[Json]) -> Json:
        response = HTTP.post(url + CHAT, json={"messages": messages, **more}, headers={"Folklore-Run": "r"})
        return response.json()["choices"][0]["message"]

    messages = turns("Build geo")
    for output in ("compiled", "linked"):
        reply = ask(messages, tools=SHELL)
        messages += [reply, {"role": "tool", "tool_call_id": reply["tool_calls"][0]["id"], "content": output}]
        ask([*messages, {"role": "user", "content": "Grade this run."}])
    ask(messages, tools=SHELL)
    assert [[step["observation"] for step in run] for run in steps_by_run(daemon)] == [["compiled", "linked"]]


def test_a_call_without_tools_is_briefed_if_the_gateway_assumes_a_task(daemon: Daemon, upstream: Upstream) -> None:
    with gateway(daemon, upstream.url, "--assume-task") as url:
        learn(url, upstream, project="gateway")
        for headers, is_briefed in [({}, True), ({"Folklore-Task": "false"}, False)]:
            HTTP.post(url + CHAT, json={"messages": turns(f"Make atlas {is_briefed}")}, headers=headers)
            assert (LESSON in upstream.received[-1].json["messages"][0]["content"]) == is_briefed


def test_an_agent_without_tools_is_briefed_once_it_has_acted(url: str, upstream: Upstream) -> None:
    def briefed(*texts: str) -> list[bool]:
        system = {"role": "system", "content": "Answer with one command in a bash block, and nothing after it. " * 5}
        HTTP.post(url + CHAT, json={"messages": [system, *turns(*texts)]})
        return [LESSON in message["content"] for message in upstream.received[-1].json["messages"][1:]]

    learn(url, upstream, project="gateway")
    upstream.respond = says(action := "```bash\nls\n```")
    assert briefed("Make the atlas") == [False]
    assert briefed("Make the atlas", action, "<returncode>0</returncode>\nmaps") == [False, False, True]
    assert briefed("Make the globe") == [True]


@pytest.mark.parametrize("method", ["generateContent", "streamGenerateContent?alt=sse", "streamGenerateContent"])
def test_gemini_teaches_and_is_taught(url: str, upstream: Upstream, daemon: Daemon, method: str) -> None:
    def model(handler: Handler, request: Received) -> None:
        command = ["cc geo.c", "cc geo.c -lgeo", "ls"][len(request.json["contents"]) // 2]
        parts = [
            {"text": "Let me "},
            {"text": "build."},
            {"functionCall": {"name": "bash", "args": {"command": command}}},
        ]
        chunks = [{"candidates": [{"content": {"role": "model", "parts": [part]}}]} for part in parts]
        chunks[-1]["candidates"][0]["finishReason"] = "STOP"
        if "sse" in method:
            handler.begin_stream()
            handler.wfile.write("".join(f"data: {json.dumps(chunk)}\r\n\r\n" for chunk in chunks).encode())
        else:
            handler.reply(json.dumps(chunks if "stream" in method else chunks[-1]).encode())

    def run(project: str, *steps: tuple[str, Json]) -> list[Json]:
        body = {
            "contents": [{"parts": [{"text": "Build geo"}]}],
            "tools": [{"functionDeclarations": [{"name": "bash"}]}],
        }
        for command, result in [("", {}), *steps]:
            if command:
                call = {"id": "made-up-by-the-client", "name": "bash", "args": {"command": command}}
                body["contents"].append({"role": "model", "parts": [{"functionCall": call}]})
                body["contents"].append({"role": "user", "parts": [{"functionResponse": {"response": result}}]})
            HTTP.post(f"{url}/v1beta/models/m:{method}", json=body, headers={"Folklore-Project": project})
        return upstream.received[-1].json["contents"]

    upstream.respond = model
    failure = ("cc geo.c", {"error": link_error("geo")})
    run("first", failure, ("cc geo.c -lgeo", {"output": "linked"}))
    wait_for(lambda: daemon.cli("list")["total"], "a lesson")
    assert "add `-lgeo`" in run("second", failure)[2]["parts"][0]["functionResponse"]["response"]["error"]
    assert sorted(len(steps) for steps in steps_by_run(daemon)) == [1, 2]


@pytest.mark.parametrize(
    ("path", "encoding", "compress"),
    [(CHAT, "gzip", gzip.compress), (CHAT, "deflate", zlib.compress), ("/api/chat", "identity", bytes)],
)
def test_a_compressed_request_and_ollamas_are_read(
    url: str, upstream: Upstream, path: str, encoding: str, compress: Callable[[bytes], bytes]
) -> None:
    learn(url, upstream, project="gateway")
    upstream.respond = says("Fine.")
    body = json.dumps({"messages": turns("Build geo"), "tools": SHELL}).encode()
    HTTP.post(url + path, content=compress(body), headers={"Content-Encoding": encoding}).raise_for_status()
    assert "Content-Encoding" not in upstream.received[-1].headers
    assert LESSON in upstream.received[-1].json["messages"][0]["content"]


def test_unread_calls_and_a_missing_author_are_reported(url: str, upstream: Upstream, daemon: Daemon) -> None:
    upstream.respond = says("Fine.")
    bomb = gzip.compress(b" " * 33 * 2**20)
    HTTP.post(f"{url}/v1/embeddings", json={})
    HTTP.post(f"{url}/model/meta.llama/invoke", json={})
    HTTP.post(url + CHAT, content=b"[]")
    HTTP.post(url + CHAT, content=b"?", headers={"Content-Encoding": "br"})
    HTTP.post(url + CHAT, content=bomb, headers={"Content-Encoding": "gzip"})
    assert upstream.received[-1].body == bomb
    assert HTTP.get(f"{url}/v1/responses", headers={"Connection": "Upgrade", "Upgrade": "websocket"}).status_code == 426
    wait_for(lambda: "no model learns from" in log_of(daemon).read_text(), "the warning")
    health = HTTP.get(f"{url}/folklore/health").json()
    assert health["author"] is False
    assert health["calls"]["unread"] == dict.fromkeys(
        ["unknown_api", "malformed", "encoding", "too_long", "websocket"], 1
    )
    assert "a call of 'invoke' passed unread" in log_of(daemon).read_text()


def test_a_tls_client_that_offers_only_http2_is_reported(upstream: Upstream, daemon: Daemon, tmp_path: Path) -> None:
    certificate, key = tmp_path / "certificate.pem", tmp_path / "key.pem"
    openssl = "openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=gateway -addext subjectAltName=IP:127.0.0.1"
    subprocess.run([*openssl.split(), "-out", certificate, "-keyout", key], capture_output=True, check=True)
    with gateway(daemon, upstream.url, f"--tls-cert={certificate}", f"--tls-key={key}") as url:
        address = ("127.0.0.1", int(url.rpartition(":")[2]))
        for protocols, is_reported in [(["h2", "http/1.1"], False), (["h2"], True)]:
            context = ssl.create_default_context(cafile=certificate)
            context.set_alpn_protocols(protocols)
            with context.wrap_socket(socket.create_connection(address, TIMEOUT), server_hostname="127.0.0.1"):
                assert ("gRPC or HTTP/2" in log_of(daemon).read_text()) is is_reported


def test_agents_that_rebuild_their_prompt_make_one_run_each(url: str, upstream: Upstream, daemon: Daemon) -> None:
    actions, goals = ["click('31')", "click('9')", "click('31')", "finish()"], ["Renew the card", "Pay the fine"]
    for number, action in enumerate(actions):
        upstream.respond = says(f"<action>{action}</action>")
        for goal in goals:
            past = "\n".join(f"step {at}: {it}" for at, it in enumerate(actions[:number]))
            prompt = f"# Goal\n{goal}\n# Page\nPage {number} of {goal}\n# Earlier actions\n{past}"
            HTTP.post(url + CHAT, json={"messages": turns(prompt)})
    expected = [[(actions[at], f"Page {at + 1} of {goal}") for at in range(3)] for goal in sorted(goals)]
    assert sorted([(it["action"], it["observation"]) for it in run] for run in steps_by_run(daemon)) == expected


def test_a_failed_call_that_the_history_leaves_out_is_recorded(url: str, upstream: Upstream, daemon: Daemon) -> None:
    def ask(messages: list[Json]) -> Json:
        return HTTP.post(url + CHAT, json={"messages": messages, "tools": SHELL}).json()["choices"][0]["message"]

    learn(url, upstream)
    ask(turns("Build geo"))
    messages = turns(f"Build geo\nError:\n{link_error('geo')}")
    upstream.respond = says("```bash\ncc geo.c -lgeo\n```")
    reply = ask(messages)
    told = upstream.received[-1].json["messages"]
    ask([*messages, reply, {"role": "user", "content": "Observation:\nlinked"}])
    assert "add `-lgeo`" in told[0]["content"]
    assert upstream.received[-1].json["messages"][:1] == told
    assert [[step["action"] for step in run] for run in steps_by_run(daemon)] == [["cc geo.c", "cc geo.c -lgeo"]]


def test_a_container_reaches_loopback_under_an_allowed_name(daemon: Daemon, upstream: Upstream) -> None:
    upstream.respond = says("Fine.")
    with gateway(daemon, upstream.url, "--allowed-host=host.docker.internal") as url:
        for host, status in [("host.docker.internal:7878", 200), ("localhost", 200), ("rebound.example", 403)]:
            assert HTTP.get(f"{url}/v1/models", headers={"Host": host}).status_code == status


def test_why_counts_no_reply_as_late_that_nobody_awaited(url: str, upstream: Upstream, daemon: Daemon) -> None:
    agent = Conversation(url, upstream, "Build geo", Task="false").ask().fail()
    agent.headers.clear()
    agent.result("linked")
    conversation = daemon.cli("why", "--any-project")["conversation"]
    assert (conversation["steps"], conversation["late_replies"]) == (2, 0)
