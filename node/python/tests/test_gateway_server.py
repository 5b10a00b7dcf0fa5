"""The gateway as a server: probes, metrics, logs, limits, stopping, rotation and its daemon's manager."""

import json
import os
import secrets
import signal
import socket
import ssl
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

import httpx
import pytest

from daemons import PROGRAM, TIMEOUT, Daemon, wait_for
from gateway_agents import CHAT, HTTP, Conversation, steps_by_run
from gateways import Handler, Received, Upstream, gateway, log_of

pytestmark = pytest.mark.skipif(os.name != "posix", reason="needs signals")

NewDaemon = Callable[[], Daemon]
BODY = {"model": "m", "messages": [{"role": "user", "content": "Build geo"}]}


@contextmanager
def foreground(daemon: Daemon, *args: str, files: int = 1024) -> Iterator[tuple[subprocess.Popen[str], str]]:
    """Run a subcommand as a process manager would. Yield the process and its first line."""
    command = ["sh", "-c", f'ulimit -Sn {files}; exec "$@"', "sh", str(PROGRAM), f"--data={daemon.home}", *args]
    with (
        log_of(daemon).open("a") as log,
        subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=log, text=True) as process,
    ):
        try:
            assert process.stdout
            yield process, process.stdout.readline().strip()
        finally:
            process.kill()


def gateway_args(upstream: Upstream) -> list[str]:
    return ["gateway", f"--upstream={upstream.url}", "--listen=127.0.0.1:0"]


def address(url: str) -> tuple[str, int]:
    return "127.0.0.1", int(url.rpartition(":")[2])


def call(url: str, token: str = "") -> int:
    return HTTP.post(url + CHAT, json=BODY, headers={"Folklore-Token": token, "Connection": "close"}).status_code


def await_state(url: str, state: str) -> None:
    wait_for(lambda: HTTP.get(f"{url}/folklore/health").raise_for_status().json()["daemon"] == state, state)


def metrics(url: str, token: str = "none") -> dict[str, float]:
    text = HTTP.get(f"{url}/folklore/metrics", headers={"Authorization": f"Bearer {token}"}).raise_for_status().text
    samples = (line.split() for line in text.splitlines() if not line.startswith("#"))
    return {name.removeprefix("folklore_gateway_"): float(value) for name, value in samples}


@pytest.mark.parametrize("outage", ["SIGKILL", "SIGSTOP"])
def test_an_outage_is_reported_and_only_a_valid_own_token_passes(
    daemon: Daemon, new_daemon: NewDaemon, upstream: Upstream, monkeypatch: pytest.MonkeyPatch, outage: str
) -> None:
    token, revoked = (daemon.cli("token", "create", name)["token"] for name in ("agents", "old"))
    daemon.cli("token", "revoke", "old")
    flags = (f"--url={daemon.url}", "--behind-proxy")
    with ExitStack() as stack:

        def replica(token: str) -> str:
            monkeypatch.setenv("FOLKLORE_TOKEN", token)
            return stack.enter_context(foreground(new_daemon(), *gateway_args(upstream), *flags))[1]

        early, refused = replica(token), replica(revoked)
        await_state(early, "ready")
        await_state(refused, "token_refused")
        os.kill(daemon.pid, getattr(signal, outage))
        try:
            for url in (early, replica(token)):
                await_state(url, "unreachable")
                assert call(url, token) == HTTP.get(f"{url}/folklore/ready").status_code == 200
                assert metrics(url, token)["daemon_up"] == 0
        finally:
            if outage == "SIGSTOP":
                os.kill(daemon.pid, signal.SIGCONT)
        if outage == "SIGSTOP":
            await_state(early, "ready")
        else:
            assert call(early, "unknown") == call(refused, revoked) == 503


def switches(pid: int) -> list[str]:
    """The voluntary context switches of each thread."""
    lines = []
    for thread in Path(f"/proc/{pid}/task").iterdir():
        with suppress(FileNotFoundError, ProcessLookupError):
            lines += [line for line in (thread / "status").read_text().splitlines() if line.startswith("voluntary")]
    return lines


@pytest.mark.skipif(sys.platform != "linux", reason="reads /proc")
def test_an_unused_gateway_lets_its_daemon_sleep_and_still_reports_its_outage(
    daemon: Daemon, upstream: Upstream
) -> None:
    latest = switches(daemon.pid)
    since = time.monotonic()

    def is_asleep() -> bool:
        """A poll in every second prevents this. A slow machine does not."""
        nonlocal latest, since
        if (current := switches(daemon.pid)) != latest:
            latest = current
            since = time.monotonic()
        return time.monotonic() - since > 3

    with foreground(daemon, *gateway_args(upstream)) as (_, url):
        assert call(url) == 200
        wait_for(is_asleep, "the daemon to sleep")
        os.kill(daemon.pid, signal.SIGKILL)
        await_state(url, "unreachable")


def test_metrics_count_calls_and_need_a_token(daemon: Daemon, upstream: Upstream) -> None:
    agent = daemon.cli("token", "create", "agents")["token"]
    scraper = daemon.cli("token", "create", "prometheus", "--scope=read")["token"]
    with gateway(daemon, upstream.url, "--behind-proxy") as url:
        Conversation(url, upstream, "Build geo", Run="r", Token=agent).ask().end(Outcome="success")
        await_state(url, "ready")
        expected = {'calls_total{kind="task"}', 'responses_total{code="200"}', 'grades_total{code="200"}', "daemon_up"}
        assert expected <= {name for name, value in metrics(url, scraper).items() if value == 1}
        assert call(url, scraper) == 401
        for wrong in ("", "unknown", daemon.token):
            assert HTTP.get(f"{url}/folklore/metrics", headers={"Folklore-Token": wrong}).status_code == 401
        for path, host, status in [("ready", "192.0.2.1", 200), ("ready", "x.example", 403), ("end", "192.0.2.1", 403)]:
            assert HTTP.get(f"{url}/folklore/{path}", headers={"Host": host}).status_code == status


def test_a_json_log_has_no_other_lines(daemon: Daemon, upstream: Upstream) -> None:
    with gateway(daemon, upstream.url, FOLKLORE_LOG_FORMAT="json", FOLKLORE_LOG_LEVEL="info"):
        pass
    messages = [json.loads(line)["message"] for line in log_of(daemon).read_text().splitlines()]
    assert "stopping" in messages
    assert any(message.startswith("Lessons stay") for message in messages)


def test_a_draining_gateway_is_unready_and_still_answers(daemon: Daemon, upstream: Upstream) -> None:
    with foreground(daemon, *gateway_args(upstream), "--drain-seconds=600") as (process, url):
        process.terminate()
        wait_for(lambda: httpx.get(f"{url}/folklore/ready", trust_env=False).status_code == 503, "draining")
        response = HTTP.post(url + CHAT, json=BODY)
        assert (response.status_code, response.headers["Connection"]) == (200, "close")
        assert metrics(url)["draining"] == 1


def test_streams_outnumber_the_soft_file_limit_and_outlast_a_stop(daemon: Daemon, upstream: Upstream) -> None:
    def slow(handler: Handler, _: Received) -> None:
        handler.begin_stream()
        finish.wait(TIMEOUT)
        handler.wfile.write(b"data: [DONE]\n\n")

    def is_closed() -> bool:
        with socket.socket() as probe:
            return probe.connect_ex(address(url)) != 0

    finish = threading.Event()
    upstream.respond = slow
    with ThreadPoolExecutor(40) as pool, foreground(daemon, *gateway_args(upstream), files=64) as (process, url):
        streams = [pool.submit(HTTP.post, url + CHAT, json=BODY, headers={"Connection": "close"}) for _ in range(40)]
        wait_for(lambda: len(upstream.received) == 40 or any(it.done() for it in streams), "the streams")
        assert metrics(url)["open_requests"] == 40
        process.terminate()
        wait_for(is_closed, "the port to close")
        finish.set()
        assert all("DONE" in stream.result().text for stream in streams)
        assert process.wait(TIMEOUT) == 0


def test_a_managed_daemon_replaces_the_gateways_and_is_never_replaced(
    new_daemon: NewDaemon, upstream: Upstream
) -> None:
    daemon = new_daemon()
    with gateway(daemon, upstream.url) as url:
        with foreground(daemon, "up", "--no-listen") as (managed, _):
            assert daemon.cli("status")["pid"] == managed.pid
            Conversation(url, upstream, "Build geo", Run="before").ask()
            wait_for(lambda: daemon.cli("runs", "--all")["runs"], "the run")
        (daemon.home / "daemon.log").unlink()
        Conversation(url, upstream, "Build map", Run="during").ask()
        await_state(url, "unreachable")
        assert not (daemon.home / "daemon.log").exists()
        daemon.start()
        with foreground(daemon, "up") as (second, _):
            assert second.wait(TIMEOUT) == 1, "a daemon that a person started stays"


def test_a_run_stays_whole_while_its_token_rotates(new_daemon: NewDaemon, upstream: Upstream, tmp_path: Path) -> None:
    old, new = secrets.token_hex(32), secrets.token_hex(32)
    at_daemon, at_gateway = tmp_path / "daemon.token", tmp_path / "gateway.token"
    at_daemon.write_text(old)
    at_gateway.write_text(old)
    (config := tmp_path / "folklore.toml").write_text(f"[tokens.agents]\nfile = '{at_daemon}'\n")
    daemon, beside = new_daemon().start(f"--config={config}"), new_daemon()
    flags = ("-v", f"--url={daemon.url}", "--behind-proxy", f"--token-file={at_gateway}")
    with gateway(beside, upstream.url, *flags) as url:
        agent = Conversation(url, upstream, "Build geo", Run="r", Token=old).ask()
        at_gateway.write_text(f"{old}\n{new}\n")
        at_daemon.write_text("half-written")
        wait_for(lambda: "reloaded --token-file" in log_of(beside).read_text(), "the reload")
        wait_for(lambda: "keeping the earlier secrets" in (daemon.home / "daemon.log").read_text(), "the warning")
        agent.fail()
        at_daemon.write_text(f"{old}\n{new}\n")
        wait_for(lambda: call(url, new) == 200, "the new secret")
        assert call(url, old) == 200
        at_daemon.write_text(new)
        wait_for(lambda: call(url, old) == 401, "the old secret's end")
        agent.headers["Folklore-Token"] = new
        agent.result("linked").end(Outcome="success")
    (steps,) = steps_by_run(daemon)
    assert all(text in json.dumps(steps) for text in ("undefined reference", "linked"))


def test_a_step_waits_while_the_gateways_token_file_lags(
    new_daemon: NewDaemon, upstream: Upstream, tmp_path: Path
) -> None:
    old, new = secrets.token_hex(32), secrets.token_hex(32)
    at_daemon, at_gateway = tmp_path / "daemon.token", tmp_path / "gateway.token"
    at_daemon.write_text(old)
    at_gateway.write_text(old)
    (config := tmp_path / "folklore.toml").write_text(f"[tokens.agents]\nfile = '{at_daemon}'\n")
    daemon = new_daemon().start(f"--config={config}")
    with gateway(new_daemon(), upstream.url, f"--url={daemon.url}", f"--token-file={at_gateway}") as url:
        agent = Conversation(url, upstream, "Build geo", Run="r").ask()
        at_daemon.write_text(new)
        await_state(url, "token_refused")
        agent.fail()
        at_gateway.write_text(new)
        await_state(url, "ready")
        agent.end(Outcome="failure")
    assert "undefined reference" in json.dumps(steps_by_run(daemon))


def test_a_renewed_certificate_is_served_once_its_key_matches(
    daemon: Daemon, upstream: Upstream, tmp_path: Path
) -> None:
    def issue(name: str) -> tuple[Path, Path]:
        chain, key = tmp_path / f"{name}.pem", tmp_path / f"{name}.key"
        openssl = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=gateway"
        subprocess.run([*openssl.split(), "-out", chain, "-keyout", key], capture_output=True, check=True)
        return chain, key

    def served() -> str:
        return ssl.get_server_certificate(address(url))

    chain, key = issue("old")
    new_chain, new_key = issue("new")
    old = chain.read_text()
    with foreground(daemon, *gateway_args(upstream), f"--tls-cert={chain}", f"--tls-key={key}") as (process, url):
        new_chain.replace(chain)
        wait_for(lambda: served() == old and "earlier certificate" in log_of(daemon).read_text(), "the warning")
        new_key.replace(key)
        process.send_signal(signal.SIGHUP)
        wait_for(lambda: served() == chain.read_text(), "the new certificate")


def test_headers_may_have_the_prefix_that_routers_pass_on(daemon: Daemon, upstream: Upstream) -> None:
    token = daemon.cli("token", "create", "agents")["token"]
    headers = {"X-Folklore-Run": "routed", "X-Folklore-Project": "desk", "X-Folklore-Token": token}
    with gateway(daemon, upstream.url, "--behind-proxy") as url:
        HTTP.post(url + CHAT, json=BODY, headers=headers).raise_for_status()
        assert "folklore" not in str(upstream.received[0].headers).lower()
        Conversation(url, upstream, "", Run="routed", Project="desk", Token=token).end(Outcome="failure")
