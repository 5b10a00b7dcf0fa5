"""Crashed agents, absent daemons and lost responses."""

import shutil
import signal
import socket
import subprocess
import sys
import threading
from collections.abc import Iterator
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

import httpx
import pytest

from daemons import Daemon
from folklore_memory import Memory, Recorder, RefusedError, Step, UnavailableError
from scenarios import BUILD, ERROR, FIX, TASK, learn_fix, needs_unix, runs, warnings

CRASH = """
import os, signal, sys
from folklore_memory import Memory
with Memory(home=sys.argv[1]).run(sys.argv[2]) as run:
    run.step("get_order 7", "paid")
    run.starting("refund 7")
    os.kill(os.getpid(), signal.SIGKILL)
"""


@needs_unix
def test_a_killed_agent_resumes_once(daemon: Daemon, memory: Memory) -> None:
    assert subprocess.call([sys.executable, "-c", CRASH, daemon.home, TASK], timeout=120) == -signal.SIGKILL
    with memory.run(TASK) as run:
        assert (run.resumed, run.steps, run.uncertain) == (True, [Step("get_order 7", "paid")], [Step("refund 7")])
        run.step("get_order 7", "refunded")
    assert runs(memory) == [("unknown", 2)]
    with memory.run(TASK) as again:
        assert not again.resumed


def test_ctrl_c_leaves_the_run_to_resume(memory: Memory) -> None:
    with pytest.raises(KeyboardInterrupt), memory.run(TASK) as first:
        raise KeyboardInterrupt
    with memory.run(TASK) as second:
        assert second.name == first.name


def test_a_run_in_progress_is_not_taken_for_a_crashed_one(memory: Memory) -> None:
    with memory.run(TASK) as first, memory.run(TASK) as second:
        first.step("refund 7")
        second.step("refund 7")
    assert runs(memory) == [("unknown", 1)] * 2


def test_resuming_by_name_fences_off_the_first_agent(memory: Memory) -> None:
    first = memory.run(TASK, name="job-7")
    with memory.run(TASK, name="job-7"), pytest.raises(RefusedError), first:
        first.step("refund 7")
    assert runs(memory) == [("unknown", 0)]


@needs_unix
def test_a_killed_daemon_is_restarted_and_the_run_goes_on(daemon: Daemon, memory: Memory) -> None:
    with Memory(home=daemon.home).run(TASK) as run:
        run.step("get_order 7", "paid")
        daemon.kill()
        run.step("refund 7", "done")
    assert runs(memory) == [("unknown", 2)]


def test_steps_from_an_outage_are_sent_later_and_once(daemon: Daemon) -> None:
    memory = Memory(home=daemon.home, autostart=False, retries=0)
    with memory.run(TASK) as run:
        daemon.stop()
        for action in ("get_order 7", "get_order 7", "refund 7"):
            with pytest.raises(UnavailableError, match="folklore up"):
                run.step(action)
        daemon.start()
    assert runs(memory) == [("unknown", 2)]


def test_a_copy_of_a_home_does_not_reach_its_daemon(daemon: Daemon, tmp_path: Path) -> None:
    copy = shutil.copytree(daemon.home, tmp_path / "copy", ignore=shutil.ignore_patterns("store"))
    with pytest.raises(UnavailableError, match="no daemon"):
        Memory(home=copy, autostart=False, retries=0).run(TASK)


def test_an_outage_does_not_hide_the_agents_exception(daemon: Daemon, memory: Memory) -> None:
    run = memory.run(TASK)
    daemon.stop()
    with pytest.raises(KeyError), run:
        raise KeyError


@pytest.fixture
def lossy(daemon: Daemon) -> Iterator[Memory]:
    """A client behind a proxy that forwards every request but drops the first response to each."""
    seen: set[str] = set()

    class Proxy(BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            body, key = self.rfile.read(int(self.headers["Content-Length"])), self.headers["Idempotency-Key"]
            response = upstream.post(self.path, content=body, headers={"Idempotency-Key": key})
            if key in seen:
                self.send_response(response.status_code)
                self.end_headers()
                self.wfile.write(response.content)
            seen.add(key)

    upstream = httpx.Client(base_url=daemon.url, headers=daemon.headers, trust_env=False, timeout=60)
    with upstream, HTTPServer(("127.0.0.1", 0), Proxy) as server:
        threading.Thread(target=server.serve_forever).start()
        yield Memory(f"http://127.0.0.1:{server.server_port}", token="added-by-the-proxy")
        server.shutdown()


def test_lost_responses_neither_duplicate_nor_lose_anything(lossy: Memory, memory: Memory) -> None:
    lesson = lossy.teach("Refunds", "Refund each card.", task=TASK)
    with lossy.run(TASK) as run:
        run.starting("refund 7")
        run.step("refund 7", "done")
        assert memory.request("runs", {})["runs"][0]["uncertain"] == 0
    run.rate("helped")
    assert run.lessons == [lesson]
    assert runs(memory) == [("unknown", 1)]
    assert [hit.standing.helped for hit in memory.recall(TASK, 5)] == [1]


def test_an_adapter_waits_for_a_hung_daemon_only_once(caplog: pytest.LogCaptureFixture) -> None:
    with socket.create_server(("127.0.0.1", 0)) as silent:
        memory = Memory(f"http://127.0.0.1:{silent.getsockname()[1]}", token="unused", timeout=0.5)
        for _ in range(3):
            with Recorder(memory, TASK) as recorder:
                assert not recorder.step("make", ERROR, returncode=1)
        silent.setblocking(False)
        silent.accept()[0].close()
        with pytest.raises(BlockingIOError):
            silent.accept()
    assert len(warnings(caplog)) == 1


def test_an_adapter_saves_its_run_if_the_daemon_is_back_at_the_end(daemon: Daemon, memory: Memory) -> None:
    with Recorder(memory, TASK) as recorder:
        daemon.stop()
        recorder.step("get_order 7")
        daemon.start()
        recorder.step("refund 7")
        recorder.end("success")
    assert runs(memory) == [("success", 2)]


def test_an_adapter_with_a_read_token_still_gets_fixes(daemon: Daemon, memory: Memory) -> None:
    learn_fix(memory)
    token = daemon.cli("token", "create", "reader", "--scope", "read")["token"]
    with Recorder(Memory(daemon.url, token=token), TASK) as recorder:
        assert recorder.run is None
        assert [FIX in recorder.step(BUILD, ERROR, returncode=126).text for _ in range(2)] == [True, False]
