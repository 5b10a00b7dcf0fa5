"""Restarts, replicas and branches: added text comes back unchanged, and nothing is counted twice."""

import gzip
import hashlib
import json
import os
import subprocess
import threading
import uuid
from concurrent.futures import ThreadPoolExecutor

import httpx
import pytest

from daemons import PROGRAM, TIMEOUT, Daemon, wait_for
from gateway_agents import CHAT, HTTP, Conversation, learn, steps_by_run
from gateways import LESSON, Handler, Json, Received, Upstream, gateway, link_error, log_of, responses


def signature(messages: list[Json]) -> str:
    return hashlib.sha256(json.dumps(messages).encode()).hexdigest()


def thinking_model(handler: Handler, request: Received, error: str = "an earlier message has changed") -> None:
    """Signs its thinking with all earlier messages, and refuses a request in which they have changed."""
    messages = request.json["messages"]
    for at, message in enumerate(messages):
        signed = message["role"] == "assistant" and message["content"][0].get("signature")
        if signed and not signed.endswith(signature(messages[:at])):
            return handler.reply(gzip.compress(json.dumps({"error": error}).encode()), 400, Content_Encoding="gzip")
    signed = uuid.uuid4().hex + signature(messages)
    if request.json.get("stream"):
        handler.begin_stream()
        event = {"type": "content_block_delta", "index": 0, "delta": {"type": "signature_delta", "signature": signed}}
        handler.wfile.write(f"data: {json.dumps(event)}\n\n".encode())
        return None
    content = [{"type": "thinking", "thinking": "", "signature": signed}, {"type": "text", "text": "Done."}]
    return handler.reply(json.dumps({"role": "assistant", "content": content}).encode())


def explicit_model(handler: Handler, request: Received) -> None:
    """Its refusal blames the thinking, so a gateway can recover from it."""
    thinking_model(handler, request, "Invalid `signature` in `thinking` block.")


class Thinker:
    """Its replies differ from those of any other only in their signatures."""

    def __init__(self) -> None:
        self.messages: list[Json] = [{"role": "user", "content": "Build the tide tool"}]

    def post(self, url: str, path: str = "/v1/messages", **more: bool) -> httpx.Response:
        return HTTP.post(url + path, json={"messages": self.messages, "tools": [{"name": "bash"}], **more})

    def ask(self, url: str) -> "Thinker":
        self.messages += [self.post(url).raise_for_status().json(), {"role": "user", "content": "Go on"}]
        return self


def test_signed_thinking_survives_restarts_replicas_and_token_counts(daemon: Daemon, upstream: Upstream) -> None:
    with gateway(daemon, upstream.url) as url:
        learn(url, upstream, "geo", project="gateway")
        upstream.respond = thinking_model
        early = Thinker().ask(url)
        briefing = upstream.received[-1].json["messages"][0]
        upstream.respond = upstream.model
        learn(url, upstream, "map", project="gateway")
        upstream.respond = thinking_model
        late = Thinker().ask(url)
        assert LESSON in briefing["content"]
        assert briefing != upstream.received[-1].json["messages"][0]
        early.ask(url)
    daemon.cli("down")
    with gateway(daemon, upstream.url) as first, gateway(daemon, upstream.url) as second:
        for url in (first, second, second, first):
            for agent in (early, late):
                assert agent.post(url, "/v1/messages/count_tokens").status_code == 200
                agent.ask(url)
        del early.messages[3:]
        early.ask(second)
        assert upstream.received[-1].json["messages"][0] == briefing


def test_at_another_daemon_only_the_refused_thinking_is_lost(daemon: Daemon, peer: Daemon, upstream: Upstream) -> None:
    def ask(url: str) -> list[int]:
        """The number of thinking blocks in each request that reaches the model."""
        upstream.received.clear()
        agent.ask(url)
        return [request.body.count(b'"signature"') for request in upstream.received]

    with gateway(daemon, upstream.url) as first:
        learn(first, upstream, project="gateway")
        upstream.respond = explicit_model
        agent = Thinker().ask(first).ask(first)
        with gateway(peer, upstream.url) as second:
            assert agent.post(second, "/v1/messages/count_tokens").status_code == 200
            assert ask(second) == [2, 0]
            assert ask(second) == [1]
            assert HTTP.get(f"{second}/folklore/health").json()["calls"]["thinking_removed"] == 2
        with gateway(peer, upstream.url) as restarted:
            assert ask(restarted) == [2]
        assert ask(first) == [5, 0]
        assert ask(first) == [1]
    assert "without its earlier thinking" in log_of(peer).read_text()


def test_a_conversation_goes_on_after_its_lesson_is_erased(url: str, daemon: Daemon, upstream: Upstream) -> None:
    learn(url, upstream, project="gateway")
    upstream.respond = explicit_model
    agent = Thinker().ask(url)
    daemon.cli("forget", daemon.cli("list")["lessons"][0]["id"])
    with gateway(daemon, upstream.url) as other:
        agent.ask(other)
    assert b"-lgeo" not in upstream.received[-1].body


def test_a_client_that_edits_its_own_history_gets_the_refusal(url: str, upstream: Upstream) -> None:
    upstream.respond = explicit_model
    agent = Thinker().ask(url)
    agent.messages[0]["content"] = "Build another tool"
    assert agent.post(url).status_code == 400
    assert len(upstream.received) == 2


def test_a_plain_chat_borrows_no_text_from_a_task_that_began_alike(daemon: Daemon, upstream: Upstream) -> None:
    with gateway(daemon, upstream.url) as url:
        learn(url, upstream, project="gateway")
        upstream.respond = thinking_model
        Thinker().ask(url)
        messages = Thinker().messages
        for _ in range(2):
            reply = HTTP.post(f"{url}/v1/messages", json={"messages": messages}).raise_for_status().json()
            messages += [reply, {"role": "user", "content": "Go on"}]


def test_conversations_that_begin_alike_at_two_replicas_stay_apart(daemon: Daemon, upstream: Upstream) -> None:
    with gateway(daemon, upstream.url) as first, gateway(daemon, upstream.url) as second:
        agents = [Conversation(url, upstream, "Build geo", Task="true").ask() for url in (first, second)]
        for number, (agent, url) in enumerate(zip(agents, (second, first), strict=True)):
            agent.url = url
            agent.result(f"step {number}")
    assert sorted([step["observation"] for step in run] for run in steps_by_run(daemon)) == [["step 0"], ["step 1"]]


def test_thinking_from_an_interrupted_stream_can_be_continued(daemon: Daemon, upstream: Upstream) -> None:
    with gateway(daemon, upstream.url) as first, gateway(daemon, upstream.url) as second:
        learn(first, upstream, project="gateway")
        upstream.respond = thinking_model
        agent = Thinker()
        signed = json.loads(agent.post(first, stream=True).text.removeprefix("data:"))["delta"]["signature"]
        agent.messages.append({"role": "assistant", "content": [{"type": "thinking", "signature": signed}]})
        agent.messages.append({"role": "user", "content": "Stop, and use clang"})
        agent.ask(second)
        assert LESSON in upstream.received[-1].json["messages"][0]["content"]


def test_without_the_daemon_a_refusal_becomes_a_reason_to_retry(daemon: Daemon, upstream: Upstream) -> None:
    token = daemon.cli("token", "create", "agents", "--scope=write")["token"]
    remote = f"--url={daemon.url}"
    with (
        gateway(daemon, upstream.url, remote, FOLKLORE_TOKEN=token) as first,
        gateway(daemon, upstream.url, remote, FOLKLORE_TOKEN=token) as second,
    ):
        learn(first, upstream, project="gateway")
        upstream.respond = thinking_model
        agent = Thinker().ask(first)
        daemon.cli("down")
        refused = agent.post(second)
        assert (refused.status_code, "daemon does not answer" in refused.text) == (503, True)
        assert HTTP.get(f"{second}/folklore/health").json()["calls"]["unread"] == {"no_daemon": 1}
        assert agent.post(first).status_code == 200


def test_a_forgotten_lesson_leaves_the_receipts(daemon: Daemon, upstream: Upstream) -> None:
    def is_kept() -> bool:
        return any(b"-lgeo" in file.read_bytes() for file in (daemon.home / "hooks/receipts").iterdir())

    with gateway(daemon, upstream.url) as url:
        learn(url, upstream)
        Conversation(url, upstream, "Build geo").ask().fail()
    assert is_kept()
    daemon.cli("forget", daemon.cli("list")["lessons"][0]["id"])
    assert not is_kept()


@pytest.mark.parametrize("rewrites_replies", [False, True])
def test_replicas_record_one_run(daemon: Daemon, upstream: Upstream, rewrites_replies: bool) -> None:
    with gateway(daemon, upstream.url) as first, gateway(daemon, upstream.url) as second:
        learn(first, upstream)
        agent = Conversation(first, upstream, "Build geo", Run="r").ask()
        told = agent.fail().sent
        for number, url in enumerate([second, first, second, first]):
            agent.url = url
            call = ("bash", {"command": f"ls {number}"}) if rewrites_replies or number else None
            assert agent.result(f"step {number}", call).sent[:3] == told
        with gateway(daemon, upstream.url) as third:
            agent.url = third
            agent.end(Outcome="success")
    runs = [run for run in daemon.cli("runs", "--all")["runs"] if "teacher" not in run["name"]]
    assert [(run["outcome"], run["steps"]) for run in runs] == [("success", 5)]
    assert daemon.cli("stats", "--bank=hooks-local")["totals"]["errors"] == 2, "one is the teacher's"
    assert LESSON in told[2]["content"]


def test_a_branch_counts_only_its_new_turns(daemon: Daemon, upstream: Upstream) -> None:
    with gateway(daemon, upstream.url) as url:
        agent = Conversation(url, upstream, "Build geo").ask().fail()
        fork = list(agent.messages)
        for number in range(4):
            agent.messages = list(fork)
            agent.result(f"linked {number}")
    assert sorted(steps[-1]["observation"] for steps in steps_by_run(daemon)) == [f"linked {n}" for n in range(4)]
    totals = daemon.cli("stats", "--bank=hooks-local")["totals"]
    assert (totals["errors"], totals["repeated"], totals["learned"]) == (1, 0, 1)


def test_a_background_response_is_followed_across_replicas(daemon: Daemon, upstream: Upstream) -> None:
    with gateway(daemon, upstream.url) as first, gateway(daemon, upstream.url) as second:
        body: Json = {"input": "Build geo", "tools": [{"name": "bash"}], "background": True}
        steps = [("cc geo.c", 1, link_error("geo")), ("cc geo.c -lgeo", 0, ""), ("", 0, "")]
        for number, (command, code, output) in enumerate(steps):
            name, (starter, poller) = f"resp_{uuid.uuid4().hex}", [(first, second), (second, first)][number % 2]
            answers = [{"id": name, "status": "queued"}, responses(name, json.dumps({"command": command}), "")[0]]
            upstream.respond = lambda handler, _, answers=answers: handler.reply(json.dumps(answers.pop(0)).encode())
            HTTP.post(f"{starter}/v1/responses", json=body).raise_for_status()
            HTTP.get(f"{poller}/v1/responses/{name}").raise_for_status()
            result = {"call_id": f"call_{name}", "output": json.dumps({"exit_code": code, "output": output})}
            body |= {"previous_response_id": name, "input": [{"type": "function_call_output", **result}]}
    assert [[step["action"] for step in run] for run in steps_by_run(daemon)] == [["cc geo.c", "cc geo.c -lgeo"]]
    assert "-lgeo" in daemon.cli("list")["lessons"][0]["title"]


@pytest.mark.skipif(os.name != "posix", reason="needs Unix")
@pytest.mark.parametrize(("flags", "is_whole"), [([], True), (["--stop-seconds=0"], False)])
def test_stopping_lets_a_stream_finish(daemon: Daemon, upstream: Upstream, flags: list[str], is_whole: bool) -> None:
    may_finish = threading.Event()

    def slow(handler: Handler, _: Received) -> None:
        handler.begin_stream()
        handler.wfile.write(b"data: first\n\n")
        may_finish.wait(TIMEOUT)
        handler.wfile.write(b"data: [DONE]\n\n")

    def ask(url: str) -> bool:
        try:
            return "[DONE]" in HTTP.post(url + CHAT, json={"messages": [{"role": "user", "content": "Hi"}]}).text
        except httpx.TransportError:
            return False

    upstream.respond = slow
    command = [str(PROGRAM), "-v", "--data", str(daemon.home), "gateway", f"--upstream={upstream.url}", *flags]
    with (
        log_of(daemon).open("a") as log,
        subprocess.Popen([*command, "--listen=127.0.0.1:0"], stdout=subprocess.PIPE, stderr=log, text=True) as process,
        ThreadPoolExecutor() as pool,
    ):
        assert process.stdout
        answer = pool.submit(ask, process.stdout.readline().strip())
        wait_for(lambda: upstream.received, "the request")
        process.terminate()
        wait_for(lambda: "stopping" in log_of(daemon).read_text(), "the signal")
        if not is_whole:
            process.wait(TIMEOUT)
        may_finish.set()
        assert (answer.result(), process.wait(TIMEOUT)) == (is_whole, 0)
