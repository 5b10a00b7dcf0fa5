"""A grade counts once for its whole run, through restarts, on any replica and at any site, or its sender is told."""

import itertools
import json
import os
import signal
import subprocess
import uuid
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from claims import Fleet, Site
from daemons import PROGRAM, TIMEOUT, Daemon, wait_for
from gateway_agents import CHAT, HTTP, end_with_retries
from gateways import Handler, Json, Received, Upstream, chat, gateway, serving
from readme_fleet import reserved_port

pytestmark = pytest.mark.skipif(os.name != "posix", reason="needs Unix")

ANSWER = "Booked to freight."
CORRECTION = "Use the claims account."
SECRET = "ghp_" + "a1B2c3D4e5F6g7H8i9J0k1L2m3N4o5P6q7R8"


def echo(handler: Handler, request: Received) -> None:
    """Says what the request's `say` has, or else calls a tool."""
    text = request.json["say"]
    arguments = None if text else json.dumps({"command": "look up"})
    handler.reply(json.dumps(chat(uuid.uuid4().hex, arguments, text)[0]).encode())


class Agent:
    def __init__(self, name: str, task: str = "Refund a damaged parcel.") -> None:
        self.name = name
        self.messages: list[Json] = [{"role": "user", "content": task}]

    def ask(self, url: str, say: str = "", outcome: str = "") -> "Agent":
        body = {"model": "m", "messages": self.messages, "say": say, "tools": [{"name": "bash"}]}
        response = HTTP.post(url + CHAT, json=body, headers={"Folklore-Run": self.name, "Folklore-Outcome": outcome})
        reply = response.raise_for_status().json()["choices"][0]["message"]
        sender = {"role": "user"} if say else {"role": "tool", "tool_call_id": reply["tool_calls"][0]["id"]}
        self.messages += [reply, sender | {"content": f"turn {len(self.messages) // 2}"}]
        return self

    def grade(self, url: str, outcome: str = "failure", correction: str = "") -> Json:
        return end_with_retries(url, {"Folklore-Run": self.name}, {"outcome": outcome, "correction": correction})


class Replica:
    """A gateway with a home of its own."""

    def __init__(self, home: Path, flags: list[str], token: str) -> None:
        self.home = home
        self.command = [str(PROGRAM), "--data", str(home), "gateway", "--listen=127.0.0.1:0", *flags]
        self.env = os.environ | {"FOLKLORE_TOKEN": token, "FOLKLORE_TEST_SPEEDUP": "10"}
        self.start()

    def start(self) -> None:
        self.process = subprocess.Popen(self.command, stdout=subprocess.PIPE, text=True, env=self.env)
        assert self.process.stdout
        self.url = self.process.stdout.readline().strip()

    def stop(self, how: int = signal.SIGTERM) -> None:
        self.process.send_signal(how)
        self.process.communicate(timeout=TIMEOUT)


class Cluster:
    """One daemon on a fixed port, and three gateways."""

    def __init__(self, site: Site, model: str) -> None:
        self.site = site
        self.address = f"127.0.0.1:{reserved_port()}"
        token = site.daemon.cli("token", "create", "agents", "--bank=fleet")["token"]
        site.daemon.stop()
        self.start_daemon()
        flags = [f"--url=http://{self.address}", f"--upstream={model}", "--bank=fleet", f"--wait-ms={TIMEOUT}000"]
        self.replicas = [Replica(site.daemon.home.with_suffix(f".{n}"), flags, token) for n in range(3)]
        self.await_gateways(3)

    def await_gateways(self, count: int) -> None:
        listed = self.site.daemon.home / "hooks/gateways.json"
        wait_for(lambda: listed.exists() and listed.read_text().count("number") == count, f"{count} gateways")

    def start_daemon(self) -> None:
        self.site.daemon.start("--serve", self.address, "--behind-proxy")


@pytest.fixture
def fleet(new_daemon: Callable[[], Daemon], upstream: Upstream) -> Fleet:
    fleet = Fleet(new_daemon, upstream)
    fleet.write = lambda _: []
    return fleet


@pytest.fixture
def model() -> Iterator[str]:
    with serving() as server:
        server.respond = echo
        yield server.url


@pytest.fixture
def cluster(fleet: Fleet, model: str) -> Iterator[Cluster]:
    cluster = Cluster(fleet.add_site(), model)
    yield cluster
    for replica in cluster.replicas:
        if replica.process.returncode is None:
            replica.stop(signal.SIGKILL)


def runs_of(site: Site, name: str) -> list[tuple[str | None, int]]:
    runs = site.post("runs", all=True)["runs"]
    return [(run["outcome"], run["steps"]) for run in runs if f":{name}." in run["name"]]


def corrected_run(site: Site, correction: str = CORRECTION) -> str:
    """The conversation that the writer has read with a correction."""
    prompt = wait_for(lambda: next((it for it in site.prompts if correction in it), None), "the writer")
    return prompt.split("\nCONVERSATION\n")[1]


def test_runs_that_cross_replicas_during_an_outage_count_once_and_whole(cluster: Cluster) -> None:
    urls = [replica.url for replica in cluster.replicas]
    # For each run, the replica of each call, and the calls at which the outage begins and ends.
    plans = list(itertools.product(["0120", "2112"], itertools.combinations(range(5), 2)))
    agents = [Agent(f"job-{number}") for number in range(len(plans))]

    def play(phase: int) -> None:
        for agent, (route, outage) in zip(agents, plans, strict=True):
            for call in range(*(0, *outage, 4)[phase : phase + 2]):
                agent.ask(urls[int(route[call])], ANSWER if call == 3 else "")
            if phase == 2:
                assert "warning" not in agent.grade(urls[2])

    play(0)
    cluster.site.daemon.kill()
    play(1)
    cluster.start_daemon()
    play(2)
    for agent, plan in zip(agents, plans, strict=True):
        assert agent.grade(urls[0]) == {"run": agent.name, "conversations": 1}
        assert runs_of(cluster.site, agent.name) == [("failure", 3)], plan


def test_a_grade_waits_for_the_answer_that_a_stopped_replica_has_on_disk(cluster: Cluster) -> None:
    first, second, third = cluster.replicas
    agent = Agent("job").ask(first.url)
    cluster.site.daemon.stop()
    agent.ask(first.url).ask(second.url, f"{ANSWER} The token is {SECRET}")
    Agent("labelled").ask(second.url, ANSWER, outcome="success")
    first.stop(signal.SIGKILL)
    second.stop()
    assert Daemon(second.home).has_on_disk(ANSWER.encode())
    assert not Daemon(second.home).has_on_disk(SECRET.encode())
    cluster.start_daemon()
    early = HTTP.post(f"{third.url}/folklore/end", json={"outcome": "failure"}, headers={"Folklore-Run": agent.name})
    assert (early.status_code, early.headers["Retry-After"]) == (503, "1")
    assert "try again" in early.text

    # The answer arrives before the reply that preceded it.
    second.start()
    wait_for(lambda: any(outcome for outcome, _ in runs_of(cluster.site, "labelled")), "the queued outcome")
    wait_for(lambda: not Daemon(second.home).has_on_disk(ANSWER.encode()), "the queue")
    assert runs_of(cluster.site, "labelled") == [("success", 0)]
    doubtful = Agent("labelled").grade(third.url, "success")
    assert doubtful["stored"]
    assert "may lack steps" in doubtful["warning"]
    first.start()
    wait_for(lambda: "warning" not in Agent("labelled").grade(third.url, "success"), "the successor's report")
    assert [agent.grade(it.url, correction=CORRECTION)["queued"] for it in (third, first, second)] == [1, 0, 0]
    assert runs_of(cluster.site, "job") == [("failure", 2)]
    after_last_step = corrected_run(cluster.site).split("> turn 1")[1]
    assert ANSWER in after_last_step
    assert "> look up" not in after_last_step


def test_steps_that_die_in_a_gateways_memory_are_warned_of(cluster: Cluster) -> None:
    first, second, _ = cluster.replicas
    agent = Agent("job").ask(first.url, "Which parcel?")
    first.stop()
    second.stop()
    cluster.await_gateways(1)
    second.command[-1] = "--wait-ms=300"
    second.start()
    cluster.await_gateways(2)
    os.kill(json.loads((cluster.site.daemon.home / "daemon.json").read_text())["pid"], signal.SIGSTOP)
    try:
        agent.ask(second.url, ANSWER)
        wait_for(lambda: any(lock.stat().st_size for lock in second.home.glob("hooks/gateway-*/*.lock")), "the note")
        second.stop(signal.SIGKILL)
    finally:
        cluster.site.daemon.kill()
    cluster.start_daemon()
    second.start()
    assert "may lack steps" in agent.grade(second.url)["warning"]


def test_a_name_that_is_used_again_keeps_its_earlier_grade(cluster: Cluster) -> None:
    first, second, _ = cluster.replicas
    Agent("job").ask(first.url, ANSWER).grade(second.url, "success")
    Agent("job").ask(second.url).ask(second.url, ANSWER).grade(first.url, "failure")
    assert sorted(runs_of(cluster.site, "job")) == [("failure", 1), ("success", 0)]


def test_a_call_that_passed_unread_is_warned_of_on_every_route(cluster: Cluster) -> None:
    first, second, third = cluster.replicas
    agent = Agent("job").ask(first.url, ANSWER)
    cluster.site.daemon.kill()
    body = {"previous_response_id": "resp_elsewhere", "input": "Go on", "say": ANSWER}
    HTTP.post(f"{second.url}/v1/responses", json=body, headers={"Folklore-Run": "job"}).raise_for_status()
    cluster.start_daemon()
    assert "may lack steps" in agent.grade(third.url)["warning"]
    assert "may lack steps" in cluster.site.post("end", run="job", outcome="failure")["no_lesson"][0]["reason"]


def test_a_grade_follows_its_run_to_another_site_or_warns(fleet: Fleet, model: str) -> None:
    here, there = fleet.add_site(), fleet.add_site()
    there.daemon.cli("sync", "--wait")
    with gateway(here.daemon, model) as first, gateway(there.daemon, model) as second:
        for name, opening in [("tools", ""), ("chat", "Which parcel?")]:
            agent = Agent(name).ask(first, opening).ask(second, ANSWER)
            correction = f"{CORRECTION} Also for {name}."
            replies = [agent.grade(url, correction=correction) for url in (first, second, first)]
            assert [(reply["queued"], reply.get("warning")) for reply in replies] == [(1, None), (0, None), (0, None)]
            assert (runs_of(here, name), runs_of(there, name)) == ([(None, 0)], [("failure", 1)])
            assert ANSWER in corrected_run(there, correction)
        assert "site" in Agent("passed").ask(first, "Which parcel?").ask(second, ANSWER).grade(first, "success")

        planner = Agent("team", "Plan the refund.").ask(first, "Look it up.")
        Agent("team").ask(second, ANSWER)
        for url in (first, second):
            assert "another site may have a part" in planner.grade(url)["warning"]

        fleet.split([here], [there])
        assert "warning" not in Agent("whole").ask(first, ANSWER).grade(first)
        assert "another site may have a part" in Agent("cut").ask(first).ask(second, ANSWER).grade(first)["warning"]
        assert HTTP.get(f"{there.daemon.url}/readyz").is_success


def test_a_refused_node_is_not_ready_and_warns_its_graders(new_daemon: Callable[[], Daemon], model: str) -> None:
    owner, member, reader, refused = (new_daemon() for _ in range(4))
    ticket = owner.cli("fleet", "init")["ticket"]
    read_only = owner.cli("bank", "invite", "fleet", "--read-only")["ticket"]
    for node, invitation in [(member, ticket), (reader, read_only)]:
        node.cli("init", "--join", invitation)
        node.start().cli("sync", "--wait")
    refused.cli("init", "--join", ticket)
    refused.start()
    wait_for(lambda: "does not accept" in HTTP.get(f"{refused.url}/readyz").text, "the refusal")
    # Readiness is checked in the background, and an admission takes a moment to reach all members.
    wait_for(lambda: all(HTTP.get(f"{node.url}/readyz").is_success for node in (member, reader)), "the admissions")
    assert HTTP.get(f"{refused.url}/readyz").status_code == 503
    with gateway(refused, model, "--bank=fleet") as url:
        assert "does not accept" in Agent("job").ask(url, ANSWER).grade(url)["warning"]
    assert "does not accept" in refused.cli("end", "job", "--outcome=success")["no_lesson"][0]["reason"]
