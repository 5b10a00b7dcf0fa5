"""A site still briefs its agents while its daemon is away or its disk is full, and a repeated request counts once."""

import json
import os
import shutil
import signal
import subprocess
import sys
import uuid
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager, suppress
from pathlib import Path

import httpx
import pytest

import test_prompt_caching
from boatyard import CLERK, DOCKER, TABLES, Agent, Call, Run, Yard, message_of
from daemons import PROGRAM, Daemon, wait_for
from folklore_memory import Memory
from folklore_memory._recorder import Recorder
from gateway_agents import CHAT, HTTP, end_with_retries
from gateways import LESSON, Handler, Received, gateway, gateway_process
from test_gateway import load_of, no_daemon_start
from test_prompt_caching import ABOUT_VARNISH, MOORING, REQUESTS, VARNISH, chat, forwarded

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="needs Linux's signals and resource limits")

fleet = test_prompt_caching.fleet
yard = test_prompt_caching.yard

ANSWER = {"role": "assistant", "content": "That is done."}
SPARES = "Spare cleats are in the loft."


@contextmanager
def stalled(daemon: Daemon) -> Iterator[None]:
    os.kill(daemon.pid, signal.SIGSTOP)
    try:
        yield
    finally:
        os.kill(daemon.pid, signal.SIGCONT)


@contextmanager
def down(daemon: Daemon) -> Iterator[None]:
    with no_daemon_start(daemon):
        os.kill(daemon.pid, signal.SIGKILL)
        yield
    wait_for(lambda: not Path(f"/proc/{daemon.pid}/fd/0").exists(), "the daemon's end")
    daemon.start()


@contextmanager
def unwritable(daemon: Daemon) -> Iterator[None]:
    """Every write to a file fails, as on a full disk."""
    import resource

    limits = resource.prlimit(daemon.pid, resource.RLIMIT_FSIZE)
    resource.prlimit(daemon.pid, resource.RLIMIT_FSIZE, (0, limits[1]))
    try:
        yield
    finally:
        resource.prlimit(daemon.pid, resource.RLIMIT_FSIZE, limits)


@pytest.fixture
def hurried(yard: Yard) -> Iterator[Yard]:
    """The yard behind a gateway that does not wait long, and has briefed the clerk."""
    with gateway(yard.site.daemon, yard.model.url, wait_ms=1000) as url:
        hurried = Yard(yard.site, url, yard.model)
        wait_for(lambda: "notes on the lessons" in hurried.briefing(), "a briefing")
        yield hurried


def first_request(yard: Yard, agent: Agent = CLERK) -> str:
    run = Run(uuid.uuid4().hex)
    yard.ask(run, agent, [{"role": "user", "content": ABOUT_VARNISH}], ANSWER)
    return run.requests[0]


def steps_of(daemon: Daemon, name: str) -> list[int]:
    return [run["steps"] for run in daemon.cli("runs", "--all")["runs"] if run["task_key"].startswith(name)]


@pytest.mark.parametrize("outage", [stalled, down])
def test_a_run_that_begins_during_an_outage_gets_its_agents_rules_and_playbook_once(
    hurried: Yard, outage: Callable[[Daemon], AbstractContextManager[None]]
) -> None:
    run = Run("outage")
    messages = [{"role": "user", "content": ABOUT_VARNISH}]
    reply, results = message_of([Call("list_tables", {}, '["berths"]')])
    with outage(hurried.site.daemon):
        hurried.ask(run, CLERK, messages, reply)
        assert LESSON not in first_request(hurried, DOCKER)
    wait_for(lambda: "notes on the lessons" in first_request(hurried), "the daemon's return")
    hurried.ask(run, CLERK, [*messages, reply, *results], ANSWER)
    for request in run.requests:
        assert [request.count(advice) for advice in (TABLES, VARNISH, MOORING)] == [1, 1, 1], request
    assert run.requests[1].startswith(run.requests[0])
    end_with_retries(hurried.url, {"Folklore-Run": run.name}, {})
    assert steps_of(hurried.site.daemon, run.name) == [1]


def test_every_api_gets_its_standby_briefing(hurried: Yard) -> None:
    for route, request in REQUESTS:
        body = request(ABOUT_VARNISH)
        wait_for(lambda: "notes on the lessons" in forwarded(hurried, route, body), "a briefing")  # noqa: B023
        with stalled(hurried.site.daemon):
            sent = forwarded(hurried, route, body)
        assert [sent.count(advice) for advice in (TABLES, VARNISH, MOORING)] == [1, 1, 1], sent
        json.loads(sent)


@pytest.mark.parametrize("command", [["remove"], ["forget"]])
def test_an_outage_does_not_bring_back_a_lesson_that_is_gone(hurried: Yard, command: list[str]) -> None:
    daemon = hurried.site.daemon
    varnish = id_of(hurried, "varnish")
    daemon.cli(*command, varnish)
    assert varnish not in hurried.site.ids()
    daemon.cli("status")
    with stalled(daemon):
        assert VARNISH not in first_request(hurried)
    wait_for(lambda: MOORING in first_request(hurried), "the daemon's return")
    with stalled(daemon):
        request = first_request(hurried)
    assert MOORING in request
    assert VARNISH not in request


def test_a_change_of_other_lessons_keeps_the_standby_briefing(hurried: Yard) -> None:
    daemon = hurried.site.daemon
    daemon.cli("teach", "--project", "gateway", "--when", "no spare cleat", SPARES)
    daemon.cli("status")
    with stalled(daemon):
        assert VARNISH in first_request(hurried)


def files_with(home: Path, text: str) -> list[Path]:
    """The files of gateways' queues and standby briefings that have the text."""
    found = []
    for path in [*home.glob("hooks/standby/*/*.json"), *home.glob("hooks/gateway-*/*/*.json")]:
        with suppress(FileNotFoundError):
            if text in path.read_text():
                found.append(path)
    return found


def remote_gateway(yard: Yard, home: Path) -> AbstractContextManager[tuple[str, subprocess.Popen[str]]]:
    """A gateway with a home of its own."""
    daemon = yard.site.daemon
    flags = [f"--url={daemon.url}", "--bank=fleet"]
    return gateway_process(Daemon(home), yard.model.url, *flags, wait_ms=1000, FOLKLORE_TOKEN=daemon.token)


def await_standby_file(yard: Yard, home: Path) -> None:
    wait_for(lambda: "notes on the lessons" in yard.briefing(), "a briefing")
    wait_for(lambda: files_with(home, VARNISH), "the standby briefing's file")


def id_of(yard: Yard, title: str) -> str:
    [lesson] = [it["id"] for it in yard.site.post("list")["lessons"] if it["title"] == title]
    return str(lesson)


def test_a_gateway_that_restarts_during_an_outage_briefs_new_and_open_runs(yard: Yard, tmp_path: Path) -> None:
    home = tmp_path / "pod"
    with remote_gateway(yard, home) as (url, process):
        await_standby_file(Yard(yard.site, url, yard.model), home)
        process.kill()
    reply, results = message_of([Call("list_tables", {}, '["berths"]')])
    with stalled(yard.site.daemon), remote_gateway(yard, home) as (url, process):
        restarted = Yard(yard.site, url, yard.model)
        open_run = chat(ABOUT_VARNISH)
        open_run["messages"] += [reply, *results]
        requests = [first_request(restarted)]
        for headers in {"Folklore-Run": "open"}, {}:
            HTTP.post(url + CHAT, json=open_run, headers=headers).raise_for_status()
            requests.append(yard.model.received[-1].body.decode())
        assert LESSON not in first_request(restarted, DOCKER)
        process.kill()
    for request in requests:
        assert [request.count(advice) for advice in (TABLES, VARNISH, MOORING)] == [1, 1, 1], request


def test_no_system_prompt_reaches_a_gateways_files(yard: Yard, tmp_path: Path) -> None:
    home = tmp_path / "pod"
    run = Run("handoff")
    messages = [{"role": "user", "content": ABOUT_VARNISH}]
    reply, results = message_of([Call("list_tables", {}, '["slipways"]')])
    with remote_gateway(yard, home) as (url, process):
        remote = Yard(yard.site, url, yard.model)
        await_standby_file(remote, home)
        remote.ask(run, CLERK, messages, reply)
        yard.site.daemon.kill()
        first_request(remote)
        remote.ask(run, DOCKER, [*messages, reply, *results], ANSWER)
        wait_for(lambda: files_with(home, "slipways"), "the queued step")
        process.kill()
    for agent in CLERK, DOCKER:
        assert not Daemon(home).has_on_disk(agent.system[:40].encode())


@pytest.mark.parametrize("command", ["remove", "forget"])
def test_a_lesson_that_is_gone_leaves_the_files_of_running_and_stopped_gateways(
    yard: Yard, tmp_path: Path, command: str
) -> None:
    daemon = yard.site.daemon
    running, stopped = tmp_path / "running", tmp_path / "stopped"
    with remote_gateway(yard, stopped) as (url, _):
        await_standby_file(Yard(yard.site, url, yard.model), stopped)
    # What the running gateway has kept under an earlier `--url`.
    [folder] = (stopped / "hooks/standby").iterdir()
    shutil.copytree(folder, running / "hooks/standby/earlier")
    with remote_gateway(yard, running) as (url, _):
        await_standby_file(Yard(yard.site, url, yard.model), running)
        daemon.cli(command, id_of(yard, "varnish"))
        wait_for(lambda: not files_with(running, VARNISH), "the running gateway's deletion")
    with remote_gateway(yard, stopped):
        wait_for(lambda: not files_with(stopped, VARNISH), "the restarted gateway's deletion")


def test_the_daemon_deletes_the_outdated_briefings_of_its_homes_stopped_gateways(daemon: Daemon) -> None:
    folder = daemon.home / "hooks/standby/stopped"
    folder.mkdir(parents=True)
    ids = {text: daemon.cli("teach", "--all-projects", text)["id"] for text in (VARNISH, MOORING, SPARES)}
    for agent, (text, lesson) in enumerate(ids.items()):
        briefing = {"agent": agent, "prompt": None, "lessons": [lesson], "text": text}
        staged = daemon.home.with_suffix(".staged")
        staged.write_text(json.dumps(briefing))
        staged.rename(folder / f"{agent:016x}.json")
    daemon.cli("forget", ids[VARNISH])
    assert not files_with(daemon.home, VARNISH)
    daemon.cli("withdraw", ids[MOORING])
    wait_for(lambda: not files_with(daemon.home, MOORING), "the deletion of a withdrawn lesson")
    assert files_with(daemon.home, SPARES)


def test_a_daemon_that_cannot_write_briefs_a_gateways_runs_and_gets_them_later(yard: Yard) -> None:
    daemon = yard.site.daemon
    daemon.cli("teach", "--project", "gateway", "--when", "no spare cleat", SPARES)
    runs = [Run(f"full-{number}") for number in range(3)]
    reply, results = message_of([Call("run_query", {}, "There is no spare cleat in stock.")])
    with gateway(daemon, yard.model.url) as url:
        cold = Yard(yard.site, url, yard.model)
        with unwritable(daemon):
            for run in runs:
                messages = [{"role": "user", "content": ABOUT_VARNISH}]
                cold.ask(run, CLERK, messages, reply)
                cold.ask(run, CLERK, [*messages, reply, *results], ANSWER)
                assert [run.requests[1].count(advice) for advice in (TABLES, VARNISH, SPARES)] == [1, 1, 1]
                assert VARNISH in run.requests[0]
            refusal = HTTP.post(f"{url}/folklore/end", headers={"Folklore-Run": runs[0].name})
            assert refusal.status_code == 503
            assert "the daemon cannot store the run" in refusal.text
        for run in runs:
            end_with_retries(url, {"Folklore-Run": run.name}, {})
    assert steps_of(daemon, "full-") == [1, 1, 1]
    assert load_of(daemon)["missed_briefings"]["count"] == 0


def test_a_daemon_that_cannot_write_briefs_a_hook_once(daemon: Daemon, tmp_path: Path) -> None:
    def prompt(text: str) -> str:
        event = {"hook_event_name": "UserPromptSubmit", "session_id": "full", "cwd": str(tmp_path), "prompt": text}
        command = [str(PROGRAM), "--data", str(daemon.home), "hook", "claude-code"]
        env = os.environ | {"FOLKLORE_TEST_WAIT_FACTOR": "25"}
        done = subprocess.run(command, input=json.dumps(event), env=env, capture_output=True, text=True, check=True)
        return done.stdout

    daemon.cli("teach", "--all-projects", SPARES)
    with unwritable(daemon):
        assert SPARES in prompt("Count the oars.")
        assert SPARES not in prompt("And the sails.")


def test_a_daemon_that_cannot_write_advises_an_adapter(daemon: Daemon, memory: Memory) -> None:
    daemon.cli("teach", "--all-projects", VARNISH)
    daemon.cli("teach", "--when", "no spare cleat", SPARES)
    begun = Recorder(memory, "Count the oars.")
    with unwritable(daemon):
        assert SPARES in begun.step("run_query {}", "There is no spare cleat in stock.").text
        assert VARNISH in Recorder(memory, "Count the sails.").context.text


@pytest.mark.parametrize("step", [0, 1])
@pytest.mark.parametrize("fault", ["crash", "error"])
def test_a_request_that_is_repeated_at_another_gateway_gets_its_text_and_adds_no_step(
    yard: Yard, fault: str, step: int
) -> None:
    daemon = yard.site.daemon
    daemon.cli("teach", "--project", "gateway", "--when", "no spare cleat", SPARES)
    run = Run("repeated")
    reply, results = message_of([Call("run_query", {}, "There is no spare cleat in stock.")])
    task = {"role": "user", "content": ABOUT_VARNISH}
    turns = [([task], reply), ([task, reply, *results], ANSWER)]
    with gateway_process(daemon, yard.model.url) as (url, process):
        for messages, answer in turns[:step]:
            Yard(yard.site, url, yard.model).ask(run, CLERK, messages, answer)

        def fail(handler: Handler, _: Received) -> None:
            if fault == "crash":
                process.kill()
                process.wait()
            else:
                handler.reply(b"{}", 500)

        yard.model.respond = fail
        body = chat("") | {"model": "agent"}
        body["messages"][1:] = turns[step][0]
        with pytest.raises(httpx.HTTPError):
            HTTP.post(url + CHAT, json=body, headers={"Folklore-Run": run.name}).raise_for_status()
        first_attempt = yard.model.received[-1].json["messages"]
        daemon.cli("status")
        for messages, answer in turns[step:]:
            yard.ask(run, CLERK, messages, answer)
    assert run.requests[step] == "\n".join(message.get("content") or "" for message in first_attempt)
    assert [run.requests[-1].count(advice) for advice in (TABLES, VARNISH, SPARES)] == [1, 1, 1]
    end_with_retries(yard.url, {"Folklore-Run": run.name}, {})
    assert steps_of(daemon, run.name) == [1]


def test_an_answered_first_request_is_a_repeat_only_if_its_reply_may_have_been_lost(yard: Yard) -> None:
    task = {"role": "user", "content": ABOUT_VARNISH}
    # What happens after the first reply, and the run's steps. A conversation of its own adds its prompt as a step.
    for between, steps in [("crash", 1), ("stop", 1), ("retry", 1), ("nothing", 2), ("step and crash", 3)]:
        run = Run(uuid.uuid4().hex)
        other = yard.labelled()
        other.headers["x-stainless-retry-count"] = "1" if between == "retry" else "0"
        with gateway_process(yard.site.daemon, yard.model.url) as (url, process):
            first = Yard(yard.site, url, yard.model)
            reply, results = message_of([Call("list_tables", {}, '["berths"]')])
            first.ask(run, CLERK, [task], reply)
            if between == "step and crash":
                first.ask(run, CLERK, [task, reply, *results], ANSWER)
            if between.endswith(("crash", "stop")):
                process.send_signal(signal.SIGTERM if between == "stop" else signal.SIGKILL)
                process.wait()
            reply, results = message_of([Call("list_tables", {}, '["berths"]')])
            other.ask(run, CLERK, [task], reply)
            yard.ask(run, CLERK, [task, reply, *results], ANSWER)
        assert [request.count(VARNISH) for request in run.requests] == [1] * len(run.requests), between
        end_with_retries(yard.url, {"Folklore-Run": run.name}, {})
        assert steps_of(yard.site.daemon, run.name) == [steps], between
