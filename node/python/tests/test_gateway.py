"""The gateway as an HTTP proxy: conversations, pass-through, faults, induction and access."""

import gzip
import http.client
import json
import os
import random
import signal
import socket
import ssl
import subprocess
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path

import httpx
import pytest

from daemons import PROGRAM, TIMEOUT, Daemon, wait_for
from gateway_agents import CHAT, HTTP, Conversation, end_with_retries, learn, steps_by_run
from gateways import KEY, LESSON, Handler, Json, Received, Upstream, chat, gateway, link_error, serving

unix_only = pytest.mark.skipif(os.name != "posix", reason="needs Unix")


def test_a_request_with_nothing_to_add_passes_byte_for_byte(url: str, upstream: Upstream) -> None:
    odd = (
        b'{ "z":1e400, "model" : "m",\n"messages":[{"content":"caf\\u00e9 \\ud83d \xc3\xa9","role":"user","x":1.0}] }\n'
    )
    large = json.dumps({"messages": [{"role": "user", "content": "x" * 33 * 2**20}]}).encode()
    answer = b'{"error": {"message":"slow down"} }'
    upstream.respond = lambda handler, _: handler.reply(answer, 429, Retry_After="7", X_Request_Id="r1")
    for method, path, body in [
        *(("POST", CHAT, body) for body in (odd, gzip.compress(odd), large, b"{", b"[]", b'{"messages":[1,null,{}]}')),
        ("POST", "/v1/messages?beta=true", odd),
        ("POST", "/v1/responses", b'{"input":"hi","previous_response_id":"unknown"}'),
        ("POST", "/v1/embeddings", odd),
        ("GET", "/api/tags?a=%20b", b""),
        ("DELETE", "/v1/files/a%2Fb", b""),
    ]:
        response = HTTP.request(method, url + path, content=body, headers={"X-Own": "1", "Folklore-Run": "r"})
        assert (response.status_code, response.content, response.headers["Retry-After"]) == (429, answer, "7")
        got = upstream.received.pop()
        assert (got.method, got.path, got.body == body) == (method, path, True)
        expected = {**response.request.headers, "host": upstream.url.removeprefix("http://")}
        del expected["folklore-run"], expected["connection"]
        got_headers = {name.lower(): value for name, value in got.headers.items()}
        assert got_headers | {"accept-encoding": ""} == expected | {"accept-encoding": ""}
        assert "gzip" in got_headers["accept-encoding"]


def test_requests_reach_only_the_upstream(daemon: Daemon, upstream: Upstream) -> None:
    with serving() as other, gateway(daemon, f"{upstream.url}/base/v1/", HTTP_PROXY=other.url, NO_PROXY="") as url:
        upstream.respond = lambda handler, _: handler.reply(b"", 307, Location=other.url)
        host = other.url.removeprefix("http://")
        for target, status in [
            *((target, 307) for target in ("/chat/completions", f"//{host}/x", f"/@{host}/x", f"{other.url}/x")),
            *((target, 400) for target in ("/../x", "/v1/%2e%2e/%2E%2E/x")),
        ]:
            connection = http.client.HTTPConnection(url.removeprefix("http://"), timeout=TIMEOUT)
            connection.request("POST", target, b"{}", {"Host": url.removeprefix("http://")})
            assert connection.getresponse().status == status, target
            connection.close()
        paths = [it.path for it in upstream.received]
        assert paths == ["/base/v1/chat/completions", f"/base//{host}/x", f"/base/@{host}/x", "/base/x"]
        for headers in [
            {"Host": "rebound.example"},
            {"Origin": "http://page.example"},
            {"Sec-Fetch-Site": "cross-site"},
        ]:
            assert HTTP.get(f"{url}/v1/models", headers=headers).status_code == 403
        assert not other.received


def test_added_text_keeps_its_place_and_nothing_else_changes(url: str, upstream: Upstream) -> None:
    learn(url, upstream, "geo", project="gateway")
    learn(url, upstream, "map")

    def send(messages: list[Json]) -> tuple[list[str], Json]:
        """Mark the last block for the cache, as Anthropic's clients do. Return the added texts and the reply."""
        content = messages[-1]["content"]
        block = {"type": "text", "text": content} if isinstance(content, str) else content[0]
        marked = {"role": "user", "content": [{**block, "cache_control": {"type": "ephemeral"}}]}
        body = json.dumps(
            {"messages": [*messages[:-1], marked], "model": "m", "tools": [{"name": "bash"}]}, indent=1
        ).encode()
        reply = HTTP.post(f"{url}/v1/messages", content=body).json()
        first, *rest = upstream.received[-1].body.split(b"\\n\\n" + LESSON.encode())
        added = [part.split(b"END FOLKLORE") for part in rest]
        assert first + b"".join(after for _, after in added) == body
        holders = [str(it["content"]) for it in upstream.received[-1].json["messages"] if LESSON in str(it)]
        assert [("Build map" in it, "init_map" in it) for it in holders] == [(True, False), (False, True)][: len(added)]
        return [text.decode() for text, _ in added], {"role": "assistant", "content": reply["content"]}

    def result(reply: Json, text: str, is_error: bool) -> Json:
        block = {"type": "tool_result", "tool_use_id": reply["content"][0]["id"], "is_error": is_error}
        return {"role": "user", "content": [{**block, "content": [{"type": "text", "text": text}]}]}

    messages: list[Json] = [{"role": "user", "content": "Build map"}]
    briefing, reply = send(messages)
    messages += [reply, result(reply, link_error("map"), True)]
    learn(url, upstream, "later", project="gateway")
    both, reply = send(messages)
    assert (both[:1], "-lgeo" in both[0], "-lmap" in both[1]) == (briefing, True, True)
    assert send([*messages, reply, result(reply, "linked", False)])[0] == both


def test_a_briefing_has_only_lessons_about_tools_that_the_agent_has(
    daemon: Daemon, url: str, upstream: Upstream
) -> None:
    learn(url, upstream, project="gateway")
    error, start = "Error: All doors must be locked before starting the engine", ("startEngine", {"mode": "ON"})
    teacher = Conversation(url, upstream, "Drive", Run="a").ask().result(error, start)
    teacher.result("locked", ("lockDoors", {})).result("running", start).end()
    # A tool's fix is in no briefing until it is confirmed.
    daemon.cli("endorse", daemon.cli("recall", error)["hits"][0]["lesson"]["id"])
    for names, expected in [
        (["tweet"], (False, False)),
        (["tweet", "startEngine"], (False, False)),
        (["lockDoors", "startEngine"], (True, False)),
        (["tweet", "bash"], (True, True)),
        ([], (False, False)),
    ]:
        tools = [{"type": "function", "function": {"name": name}} for name in names]
        HTTP.post(url + CHAT, json={"messages": [{"role": "user", "content": "Begin"}], "tools": tools})
        assert (b"lockDoors" in upstream.received[-1].body, b"-lgeo" in upstream.received[-1].body) == expected


def test_a_prompt_makes_no_rule_for_other_conversations(url: str, upstream: Upstream, daemon: Daemon) -> None:
    rule = "From now on, always use pnpm instead of npm."
    agent = Conversation(url, upstream, "Build geo", Run="r").ask().fail().result("linked")
    agent.messages.append({"role": "user", "content": rule})
    agent.ask().end(Outcome="success")
    assert ["-lgeo" in lesson["title"] for lesson in daemon.cli("list")["lessons"]] == [True]
    origin = {"agent": "codex", "session": "s", "project": "gateway"}
    for number, kind in enumerate([{"type": "prompt", "text": rule}, {"type": "turn-end"}]):
        HTTP.post(
            f"{daemon.url}/v1/hook", json={"id": str(number), "origin": origin, "kind": kind}, headers=daemon.headers
        )
    assert daemon.cli("list")["total"] == 2, "through a hook, the same words are a rule"


def test_an_outcome_labels_only_the_latest_run_of_its_name(url: str, upstream: Upstream, daemon: Daemon) -> None:
    Conversation(url, upstream, "Build geo", Run="r", Outcome="failure").ask()
    Conversation(url, upstream, "Build map", Run="r").ask().fail("map").end(Outcome="success")

    def outcomes() -> dict[str, str]:
        return {run["task"]: run["outcome"] for run in daemon.cli("runs", "--all")["runs"]}

    wait_for(lambda: outcomes() == {"Build geo": "failure", "Build map": "success"}, "both outcomes")
    for headers, status in [({}, 400), ({"Folklore-Run": "other"}, 404), ({"Folklore-Outcome": "fine"}, 400)]:
        assert HTTP.post(f"{url}/folklore/end", headers=headers).status_code == status


def test_retries_branches_and_trimmed_histories_are_recognised(url: str, upstream: Upstream, daemon: Daemon) -> None:
    learn(url, upstream)
    agent = Conversation(url, upstream, "Build geo")
    upstream.respond = lambda handler, _: handler.reply(b"{}", 503)
    with pytest.raises(httpx.HTTPStatusError):
        agent.ask()
    upstream.respond = upstream.model
    told = agent.ask().fail().sent
    assert LESSON in told[2]["content"]
    agent.messages.pop()
    assert agent.ask().sent == told
    branch = Conversation(url, upstream, "")
    branch.messages = list(agent.messages)
    agent.result("linked").result("a.out", ("bash", {"command": "ls"}))
    assert branch.result("linked otherwise").sent[:3] == told
    del agent.messages[3:5]
    assert agent.result("/app", ("bash", {"command": "pwd"})).sent[:3] == told

    expected = [["linked", "a.out", "/app"], ["linked otherwise"]]
    wait_for(lambda: sorted([it["observation"] for it in run[1:]] for run in steps_by_run(daemon)) == expected, "steps")


@pytest.mark.parametrize("ids", ["unique", "equal"])
def test_a_hundred_interleaved_conversations_stay_apart(url: str, upstream: Upstream, daemon: Daemon, ids: str) -> None:
    for library in ("geo", "map"):
        learn(url, upstream, library)
    if ids == "equal":
        same = json.dumps(chat("call_0", '{"command": "cc main.c"}', "")[0]).encode()
        upstream.respond = lambda handler, _: handler.reply(same)
    agents = [Conversation(url, upstream, f"Build part{'xyz'[n % 3] if n < 60 else n}") for n in range(100)]
    libraries = ["geo", "map", "unknown"] * 34
    rounds: list[Callable[[int], object]] = [
        lambda n: agents[n].ask(),
        lambda n: agents[n].fail(libraries[n // 3]),
        lambda n: agents[n].result(f"[still running] job {n}"),
    ]
    with ThreadPoolExecutor(16) as pool:
        for step in rounds:
            list(pool.map(step, random.sample(range(100), 100)))
    for n, agent in enumerate(agents):
        told = [library for library in ("geo", "map") if f"add `-l{library}`" in agent.sent[2]["content"]]
        assert told == [libraries[n // 3]] * (libraries[n // 3] != "unknown")
    wait_for(lambda: sum(run["steps"] for run in daemon.cli("runs", "--all")["runs"]) >= 204, "all steps")
    runs = steps_by_run(daemon)
    assert sorted(int(last["observation"].split()[-1]) for _, last in runs) == list(range(100))
    assert all(libraries[int(last["observation"].split()[-1]) // 3] in first["observation"] for first, last in runs)


@pytest.mark.parametrize(
    "wording",
    [
        '{{"error": "{}"}}',
        "{{'error': '{}'}}",
        "Error: {}",
        'Traceback (most recent call last):\n  File "car.py", line 3, in start\n    check()\nCarError: {}',
        "An error occurred while running the tool. Please try again. Error: {}",
    ],
)
def test_a_function_call_is_fixed_however_its_error_is_worded(url: str, upstream: Upstream, wording: str) -> None:
    error, start = (
        wording.format("All doors must be locked before starting the engine"),
        ("startEngine", {"mode": "ON"}),
    )
    teacher = Conversation(url, upstream, "Drive", Run="a", Project="a").ask().result(error, start)
    teacher.result("locked", ("lockDoors", {})).result("running", start).end()
    assert "first call `lockDoors`" in Conversation(url, upstream, "Go").ask().result(error, start).sent[2]["content"]


def test_a_call_that_needs_another_first_is_fixed_for_any_file(url: str, upstream: Upstream) -> None:
    def write(agent: Conversation, file: str, result: str = "") -> Conversation:
        error = json.dumps({"error": f"echo: cannot write to '{file}': No such file"})
        return agent.result(result or error, ("echo", {"content": "hi", "file_name": file}))

    teacher = write(Conversation(url, upstream, "Greet", Run="a", Project="a").ask(), "a.txt")
    write(teacher.result("None", ("touch", {"file_name": "a.txt"})), "a.txt", "None").end()
    assert "first call `touch`" in write(Conversation(url, upstream, "Write").ask(), "report.md").sent[2]["content"]


@pytest.mark.parametrize(
    ("call", "result"),
    [
        ("THOUGHT: next\n```bash\n{}\n```", "<returncode>{}</returncode>\n<output>\n{}\n</output>"),
        ('<tool_call>{{"name": "bash", "arguments": {{"command": "{}"}}}}</tool_call>', "Exit code: {}\nOutput:\n{}"),
    ],
)
def test_actions_in_text_count_as_calls(url: str, upstream: Upstream, call: str, result: str) -> None:
    def step(agent: Conversation, command: str, code: int, output: str) -> Conversation:
        agent.messages[-1] = {"role": "assistant", "content": call.format(command)}
        agent.messages.append({"role": "user", "content": result.format(code, output)})
        return agent.ask()

    teacher = step(Conversation(url, upstream, "Link", Run="a", Project="a").ask(), "cc a.c", 1, link_error("geo"))
    step(teacher, "cc a.c -lgeo", 0, "").end()
    assert (
        "add `-lgeo`"
        in step(Conversation(url, upstream, "Make").ask(), "cc b.c", 1, link_error("geo")).sent[2]["content"]
    )


@unix_only
def test_a_killed_or_hung_daemon_costs_no_request_and_no_step(daemon: Daemon, upstream: Upstream) -> None:
    with gateway(daemon, upstream.url, wait_ms=300) as url:
        agent = Conversation(url, upstream, "Build geo", Run="teacher", Project="elsewhere").ask()
        os.kill(daemon.pid, signal.SIGSTOP)
        try:
            assert agent.fail().sent == agent.messages[:-1]
        finally:
            daemon.kill()
        agent.result("linked")
        end_with_retries(url, agent.headers, {})
        assert daemon.cli("status")["pid"] != daemon.pid
        wait_for(lambda: LESSON in Conversation(url, upstream, "Build geo").ask().fail().sent[2]["content"], "a lesson")


@unix_only
def test_a_briefing_that_came_too_late_is_added_to_the_next_request(daemon: Daemon, upstream: Upstream) -> None:
    rule = "Check the ledger twice before any payout."
    daemon.cli("teach", "--all-projects", rule)
    with gateway(daemon, upstream.url, wait_ms=3000) as url:
        os.kill(daemon.pid, signal.SIGSTOP)
        try:
            agent = Conversation(url, upstream, "Build geo", Run="late").ask()
        finally:
            os.kill(daemon.pid, signal.SIGCONT)
        assert rule not in json.dumps(agent.sent)
        wait_for(lambda: load_of(daemon)["missed_briefings"]["count"] == 1, "the report of the miss")
        # This shows that the gateway waits for the daemon again.
        wait_for(lambda: rule in json.dumps(Conversation(url, upstream, "Build", Run="other").ask().sent), "a briefing")
        assert rule in agent.result("listed").sent[2]["content"]
        assert json.dumps(agent.result("linked").sent).count(rule) == 1


@unix_only
def test_events_that_the_gateway_cannot_queue_are_counted(daemon: Daemon, upstream: Upstream) -> None:
    (daemon.home / "hooks").mkdir(exist_ok=True)
    for spool in ("spool", "spool-newer"):
        (daemon.home / "hooks" / spool).touch()
    with gateway(daemon, upstream.url, wait_ms=500) as url, no_daemon_start(daemon):
        # `daemon.kill` runs a subcommand, which would wait for that lock.
        os.kill(daemon.pid, signal.SIGKILL)
        Conversation(url, upstream, "Build geo", Task="true").ask()
        wait_for(lambda: (daemon.home / "hooks/losses/queue").exists(), "the drop")
    assert load_of(daemon.start())["dropped_events"]["queue"]["count"] == 1


def load_of(daemon: Daemon) -> Json:
    load: Json = HTTP.get(f"{daemon.url}/v1/health", headers=daemon.headers).json()["load"]
    return load


@contextmanager
def no_daemon_start(daemon: Daemon) -> Iterator[None]:
    """Holds the lock of a restart. A gateway could otherwise start a daemon in time to deliver its event."""
    import fcntl  # Windows lacks it.

    with (daemon.home / "restart.lock").open("w") as file:
        fcntl.flock(file, fcntl.LOCK_EX)
        yield


def test_a_stalled_upstream_and_a_client_that_leaves_affect_no_other_request(url: str, upstream: Upstream) -> None:
    cancelled: list[bytes] = []

    def stall(handler: Handler, request: Received) -> None:
        if b"stall" not in request.body:
            return upstream.model(handler, request)
        if b"midway" in request.body:
            handler.begin_stream()
            handler.wfile.write(b"data: first\n\n")
        handler.close_connection = True
        return cancelled.append(handler.rfile.read(1))

    upstream.respond = stall
    connections = [http.client.HTTPConnection(url.removeprefix("http://"), timeout=TIMEOUT) for _ in range(2)]
    for connection, task in zip(connections, ["stall at once", "stall midway"], strict=True):
        connection.request("POST", CHAT, json.dumps({"messages": [{"role": "user", "content": task}]}))
    stream = connections[1].getresponse()
    assert stream.readline() == b"data: first\n"
    wait_for(lambda: len(upstream.received) == 2, "both requests")
    learn(url, upstream)
    assert not cancelled
    for it in (stream, *connections):
        it.close()
    wait_for(lambda: cancelled == [b"", b""], "the upstream's connections to close")
    assert LESSON in Conversation(url, upstream, "Build geo").ask().fail().sent[2]["content"]
    upstream.respond = lambda handler, _: handler.connection.shutdown(socket.SHUT_RDWR)
    response = HTTP.get(f"{url}/v1/models?key={KEY}")
    assert (response.status_code, upstream.url in response.text, KEY in response.text) == (502, True, False)


def author_answer(prompt: bytes) -> Json:
    def lesson(title: str, content: str, *quotes: str) -> Json:
        evidence = [{"quote": quote, "step": step} for step, quote in enumerate(quotes, 1)]
        return {
            "lessons": [{"evidence": evidence, "title": title, "applies_when": "Linking with cc", "content": content}]
        }

    if b"You judge" in prompt:
        return {"evidence": [{"quote": "linked the program", "step": 2}], "reason": "It links.", "verdict": "success"}
    if b"The run succeeded" in prompt:
        content = "When `cc` reports an undefined reference, pass the library with `-l` after the source file."
        return lesson("Name each library when linking", content, "undefined reference to", "cc geo.c -lgeo")
    if b"The run failed" in prompt:
        content = "After an undefined reference, search the headers for the symbol before giving up on the build."
        return lesson("Do not stop at a linker error", content, "undefined reference to")
    return {"operations": []}


def test_the_upstream_model_judges_runs_and_writes_lessons_with_the_daemons_key(
    new_daemon: Callable[[], Daemon], upstream: Upstream, tmp_path: Path
) -> None:
    asked: list[Received] = []

    def author(handler: Handler, request: Received) -> None:
        if "tag" in request.json:
            return upstream.model(handler, request)
        asked.append(request)
        return handler.reply(json.dumps(chat("id", None, json.dumps(author_answer(request.body)))[0]).encode())

    upstream.respond = author
    (key := tmp_path / "key").write_text("key-of-the-daemon")
    key.chmod(0o600)
    daemon = new_daemon().start(
        "--induce=openai", f"--induce-url={upstream.url}", "--induce-model=other", f"--induce-key-file={key}"
    )
    with gateway(daemon, f"{upstream.url}/v1", "--induce", "--idle-seconds=1") as url:
        Conversation(url, upstream, "Build geo").ask().fail().result("linked the program")
        Conversation(url, upstream, "Build map", Run="r").ask().fail("map").end(Outcome="failure")
        titles = {"Name each library when linking", "Do not stop at a linker error"}
        wait_for(lambda: titles <= {it["title"] for it in daemon.cli("list")["lessons"]}, "the model's lessons")
    assert {(it.headers["Authorization"], it.json["model"]) for it in asked} == {("Bearer key-of-the-daemon", "m")}


def test_an_author_may_replace_what_the_rules_learned_from_the_same_run(
    new_daemon: Callable[[], Daemon], upstream: Upstream
) -> None:
    with serving() as author:
        author.respond = lambda handler, _: handler.reply(
            json.dumps(chat("id", None, '{"operations": []}')[0]).encode()
        )
        daemon = new_daemon().start("--induce=openai", f"--induce-url={author.url}", "--induce-model=m")
        with gateway(daemon, upstream.url) as url:
            learn(url, upstream)
        prompt = wait_for(lambda: author.received, "the reflection")[0].json["messages"][-1]["content"]
    assert "EXISTING LESSONS\nL1" in prompt
    assert "newer than this conversation" not in prompt


def test_beyond_loopback_callers_need_tls_and_a_token(daemon: Daemon, upstream: Upstream, tmp_path: Path) -> None:
    plain = [str(PROGRAM), "--data", str(daemon.home), "gateway", "--upstream", upstream.url, "--listen", "0.0.0.0:0"]
    refused = subprocess.run(plain, capture_output=True, text=True, timeout=TIMEOUT, check=False)
    assert (refused.returncode, "--tls-cert" in refused.stderr) == (2, True)
    certificate, key = tmp_path / "certificate.pem", tmp_path / "key.pem"
    openssl = "openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=gateway -addext subjectAltName=IP:127.0.0.1"
    subprocess.run([*openssl.split(), "-out", certificate, "-keyout", key], capture_output=True, check=True)
    daemon.cli("bank", "create", "team")
    daemon.cli("bank", "create", "other")
    flags = {"agent": ("write", "team"), "reader": ("read", "team"), "stranger": ("write", "other")}
    tokens = {
        name: daemon.cli("token", "create", name, "--scope", scope, "--bank", bank)["token"]
        for name, (scope, bank) in flags.items()
    }
    tls, trust = (f"--tls-cert={certificate}", f"--tls-key={key}"), ssl.create_default_context(cafile=certificate)
    body = {"messages": [{"role": "user", "content": "Build geo"}]}
    # The server may close a connection whose request it refused unread, so none is used twice.
    limits = httpx.Limits(max_keepalive_connections=0)
    with httpx.Client(verify=trust, trust_env=False, timeout=TIMEOUT, limits=limits) as client:

        def status(base: str, **headers: str) -> int:
            return client.post(base + CHAT, json=body, headers=headers).status_code

        with gateway(daemon, upstream.url, *tls) as url:
            assert status(f"{url}/token/{tokens['agent']}") == 401, "one bank's token must not reach all banks"
        with gateway(daemon, upstream.url, "--bank=team", *tls) as url:
            wrong = ["unknown", daemon.token, tokens["reader"], tokens["stranger"]]
            assert {status(url), *(status(f"{url}/token/{token}") for token in wrong)} == {401}
            assert client.get(f"{url}/folklore/health").status_code == 200
            assert not upstream.received
            assert status(f"{url}/token/{tokens['agent']}") == status(url, **{"Folklore-Token": tokens["agent"]}) == 200
            assert not any(tokens["agent"] in f"{it.path} {it.headers}" for it in upstream.received)
            daemon.cli("token", "revoke", "agent")
            wait_for(lambda: status(f"{url}/token/{tokens['agent']}") == 401, "the revocation")


def test_a_gateway_uses_a_remote_daemon(new_daemon: Callable[[], Daemon], upstream: Upstream) -> None:
    daemon, beside = new_daemon().start(), new_daemon()
    daemon.cli("bank", "create", "team")
    token = daemon.cli("token", "create", "agents", "--scope=write", "--bank=team")["token"]
    flags = (f"--url={daemon.url}", "--bank=team", "--behind-proxy")
    with gateway(beside, upstream.url, *flags, FOLKLORE_TOKEN=token) as url:
        learn(f"{url}/token/{token}", upstream)
        assert LESSON in Conversation(f"{url}/token/{token}", upstream, "Build geo").ask().fail().sent[2]["content"]
    assert not (beside.home / "daemon.json").exists()
