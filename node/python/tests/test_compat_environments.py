"""What a release stored in production and in staging stays with its users: runs, threads, routines and notes.

`tests/fixtures/compat/record.py` runs this file with a release's package on the path, to add the library's runs and
threads to the home, and to note what its agents are given.
"""

import copy
import json
import os
import re
import sys
import tarfile
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import httpx
import pytest

from daemons import ROOT, TIMEOUT, Daemon
from folklore_memory import Memory, Run, ScriptTool, tool_action
from folklore_memory.langgraph import FolkloreSaver
from gateways import Json, Upstream, chat, gateway
from graphs import counter

RELEASES = ["84972d6"]
FIXTURES = ROOT / "tests/fixtures/compat"
ENVIRONMENTS = ["production", "staging"]
CALL_NAME = r"\b[a-z_]+_[0-9a-f]{6}\b"


@dataclass(frozen=True)
class Client:
    """A program that uses the recorded home in one environment."""

    home: Path
    facts: Json
    environment: str

    @property
    def memory(self) -> Memory:
        environment = None if self.environment == "production" else self.environment
        project = self.facts["project"]
        return Memory(home=self.home, project=project, environment=environment, autostart=False, timeout=TIMEOUT)

    def named(self, prefix: str) -> str:
        return f"{prefix}-{self.environment}"

    def run(self, prefix: str) -> Run:
        """Begins or resumes a run of the purser."""
        return self.memory.run(f"See to the {prefix}.", name=self.named(prefix), **self.facts["agents"]["purser"])

    def listed(self, name: str) -> Json:
        """The one finished run of this name. A gateway puts its own words around the name."""
        [listed] = [it for it in self.memory.request("runs/recent", {"finished": True})["runs"] if name in it["name"]]
        return dict(listed)

    def shown(self, name: str) -> Json:
        return self.memory.request("runs/show", {"id": self.listed(name)["id"]})

    def briefing(self, agent: Json) -> Json:
        """Whom a new run is taken for, and which lessons and routines it gets."""
        with self.memory.run(f"Look around at {self.facts['host']}.", resume=False, **agent) as run:
            routines = sorted(set(re.findall(CALL_NAME, run.context.text)))
        return {"agent": self.listed(run.name)["agent_name"], "lessons": sorted(run.lessons), "routines": routines}

    def call_routine(self, call_name: str) -> tuple[str, str, list[Any]]:
        """Returns the script's code, its result and its calls."""
        calls: list[Any] = []

        def tool(name: str) -> Callable[..., str]:
            def call(**arguments: Any) -> str:
                calls.append([name, arguments])
                return str(self.facts["results"][name])

            return call

        script = ScriptTool({name: tool(name) for name in self.facts["results"]}, memory=self.memory, timeout=TIMEOUT)
        code = f"return yield* {call_name}({{part: 'keel'}})"
        return code, script(code), calls

    def behaviour(self, call_name: str) -> Json:
        _, result, calls = self.call_routine(call_name)
        # The first line is the script's account, which has a random id.
        return {"calls": calls, "returned": result.splitlines()[-1]}

    def count_repairs(self, run: Run, call_names: list[str]) -> None:
        [call_name] = [name for name in call_names if name.startswith("count_repairs")]
        code, result, _ = self.call_routine(call_name)
        run.step(tool_action("script", {"code": code}), result)

    def count_to(self, goal: int) -> tuple[list[int], list[int]]:
        """Returns the thread's numbers, and those of the steps that ran."""
        steps: list[int] = []
        graph = counter(FolkloreSaver(self.memory), steps.append)
        state = graph.invoke({"goal": goal}, {"configurable": {"thread_id": self.named("ticket")}}, durability="sync")
        return state["done"], steps


def record(client: Client) -> Json:
    briefings = {name: client.briefing(agent) for name, agent in client.facts["agents"].items()}
    call_names = [name for briefing in briefings.values() for name in briefing["routines"]]

    refit = client.run("refit")
    refit.step("list_berths {}", "north")
    refit.starting("navigate {}")

    survey = client.run("survey")
    survey.step("list_berths {}", "south")
    client.count_repairs(survey, call_names)

    launch = client.run("launch")
    client.count_repairs(launch, call_names)
    digest = launch.end("success").digest

    client.count_to(2)
    return {"briefings": briefings, "routines": {it: client.behaviour(it) for it in call_names}, "launch": digest}


@pytest.fixture(params=RELEASES)
def release(request: pytest.FixtureRequest) -> Path:
    return FIXTURES / request.param


@pytest.fixture
def site(program: Path, release: Path, tmp_path: Path) -> Iterator[Daemon]:
    with tarfile.open(release / "environments.tar.gz") as archive:
        archive.extractall(tmp_path, filter="tar")
    # Conversations and their receipts expire by their files' times.
    for path in tmp_path.rglob("*"):
        os.utime(path)
    daemon = Daemon(tmp_path / "site").start("--no-listen")
    yield daemon
    daemon.stop()


@pytest.fixture
def clients(release: Path, site: Daemon) -> list[Client]:
    facts = json.loads((release / "environments.jsonl").read_text())
    return [Client(site.home, facts, environment) for environment in ENVIRONMENTS]


def tools_called(shown: Json) -> list[str]:
    """The tool of each step. Those that a script has called are in brackets."""
    calls = [step for step in shown["steps"] if step["action"] and not step["action"].startswith("respond:")]
    return [f"({step['action'].split()[0]})" if step["is_inner"] else step["action"].split()[0] for step in calls]


def assert_is_pursers(client: Client, name: str) -> None:
    assert client.listed(name)["agent_name"] == client.facts[client.environment]["briefings"]["purser"]["agent"]


def test_open_runs_go_on_and_end_whole(clients: list[Client]) -> None:
    for client in clients:
        refit = client.run("refit")
        assert [step.observation for step in refit.steps] == ["north"]
        assert [step.action for step in refit.uncertain] == ["navigate {}"]
        refit.step("navigate {}", "a page")
        refit.end("success")
        assert tools_called(client.shown(refit.name)) == ["list_berths", "navigate"]

        survey = client.run("survey")
        assert survey.steps[-1].observation.endswith("counted 7")
        client.count_repairs(survey, list(client.facts[client.environment]["routines"]))
        survey.end("success")
        # The release kept the calls of an open run's script only in its memory.
        assert tools_called(client.shown(survey.name)) == ["list_berths", "script", "script", "(run_query)"]

        for run in (refit, survey):
            assert client.listed(run.name)["outcome"] == "success"
            assert_is_pursers(client, run.name)


def test_open_conversations_go_on_and_end_whole(clients: list[Client], site: Daemon, upstream: Upstream) -> None:
    upstream.respond = lambda handler, _: handler.reply(json.dumps(chat("id", None, "That is done.")[0]).encode())
    with gateway(site, upstream.url) as url, httpx.Client(base_url=url, timeout=TIMEOUT, trust_env=False) as http:
        for client in clients:
            conversation = client.facts["conversations"][client.environment]
            headers = conversation["headers"]
            tools = client.facts["agents"]["purser"]["tools"]
            request = {"model": "agent", "messages": conversation["messages"], "tools": tools}
            http.post("/v1/chat/completions", json=request, headers=headers).raise_for_status()
            assert upstream.received[-1].body.count(b"Counts the repairs of one part.") == 1
            http.post("/folklore/end", json={"outcome": "success"}, headers=headers).raise_for_status()

            name = client.named("conversation")
            assert tools_called(client.shown(name)) == ["script", "(run_query)", "list_berths"]
            assert client.listed(name)["outcome"] == "success"
            assert_is_pursers(client, name)


def test_finished_runs_and_threads_stay_reachable_by_those_who_made_them(clients: list[Client]) -> None:
    for client in clients:
        name = client.named("launch")
        assert tools_called(client.shown(name)) == ["script", "(run_query)"]
        regraded = client.memory.grade(name, "failure")
        assert (regraded.digest, regraded.outcome) == (client.facts[client.environment]["launch"], "failure")

        assert client.count_to(3) == ([0, 1, 2], [2])
        assert client.count_to(4) == ([0, 1, 2, 3], [3])


def test_the_names_and_threads_of_one_environment_are_free_in_the_other(clients: list[Client]) -> None:
    production, staging = clients
    for name in (staging.named("refit"), staging.named("launch")):
        run = production.memory.run("See to it.", name=name)
        assert (run.name, run.resumed) == (name, False)
        assert production.memory.run("See to it.", name=name).resumed
        assert production.memory.grade(name, "success").digest != staging.facts["staging"]["launch"]
    assert [step.observation for step in staging.run("refit").steps] == ["north"]

    # The release did not record whose thread it is, so staging goes on from what it had at the upgrade.
    assert production.count_to(3) == ([0, 1, 2], [2])
    config = {"configurable": {"thread_id": production.named("ticket")}}
    graph = counter(FolkloreSaver(staging.memory))
    assert graph.get_state(config).values["done"] == [0, 1]
    assert graph.invoke({"goal": 5}, config, durability="sync")["done"] == [0, 1, 2, 3, 4]
    assert production.count_to(4) == ([0, 1, 2, 3], [3])


def test_agents_get_the_same_notes_and_routines_and_those_make_the_same_calls(clients: list[Client]) -> None:
    for client in clients:
        recorded = client.facts[client.environment]
        for name, agent in client.facts["agents"].items():
            assert client.briefing(agent) == recorded["briefings"][name]
        assert len(recorded["routines"]) == {"production": 3, "staging": 4}[client.environment]
        for call_name, behaviour in recorded["routines"].items():
            assert client.behaviour(call_name) == behaviour


def test_agents_stay_the_same_when_the_script_tools_description_changes(clients: list[Client]) -> None:
    for client in clients:
        for name, agent in copy.deepcopy(client.facts["agents"]).items():
            script = agent["tools"][-1]["function"]
            opening = script["description"].partition(" `const")[0]
            for description in (f"{opening} Nothing else is said as it was.", ScriptTool.description):
                script["description"] = description
                assert client.briefing(agent) == client.facts[client.environment]["briefings"][name]


if __name__ == "__main__":
    home, facts_file = map(Path, sys.argv[1:])
    facts = json.loads(facts_file.read_text())
    print(json.dumps({environment: record(Client(home, facts, environment)) for environment in ENVIRONMENTS}))
