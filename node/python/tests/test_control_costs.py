"""What memory costs and saves for each agent, through a real gateway whose upstream reports its tokens."""

import json
import re
import uuid
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from boatyard import CLERK, DOCKER, SUBJECTS, TABLES, Agent, Call, Run, Yard, launching, lesson, message_of, writes
from claims import Fleet, Site
from daemons import Daemon, wait_for
from gateways import Json, Upstream, gateway, serving

CRANE = "The crane stands at the north slip, and `book_crane` books it for an hour."
MIN_GROUP = 30
CLERK_NAME = "clerk"
DOCKER_NAME = "docker"
GRAFANA = Path(__file__).parents[3] / "deploy/monitoring/dashboard.json"


class MeteredYard(Yard):
    """Its model reports a token for every four bytes of a request, and a tenth of them as cached."""

    LISTING = json.dumps([f"archive_{number}" for number in range(2_000)])

    def ask(self, run: Run, agent: Agent, messages: list[Json], reply: Json) -> None:
        def answer(request: Json) -> bytes:
            tokens = len(json.dumps(request)) // 4
            usage = {"prompt_tokens": tokens, "completion_tokens": 20}
            usage_details = {"prompt_tokens_details": {"cached_tokens": tokens // 10}}
            choice = {"index": 0, "message": reply, "finish_reason": "stop"}
            return json.dumps({"choices": [choice], "usage": usage | usage_details}).encode()

        self.model.respond = lambda handler, request: handler.reply(answer(request.json))
        self.headers["Folklore-Agent"] = DOCKER_NAME if agent == DOCKER else CLERK_NAME
        system = {"role": "system", "content": agent.system}
        self.post(run, "v1/chat/completions", {"model": "agent", "messages": [system, *messages], "tools": agent.tools})
        run.requests.append(json.dumps(self.model.received[-1].json["messages"]))

    def launch(self, boat: int) -> bool:
        """A run that is the same whatever it is told. Returns whether it got the playbook."""
        return "north slip" in self.work(f"Launch boat {boat}.", launching(boat), DOCKER).requests[0]

    def look_up(self, subject: str) -> bool:
        """A run that skips a long listing if it has the playbook. Returns whether it had."""
        run = Run(f"run-{uuid.uuid4().hex[:8]}")
        messages: list[Json] = [{"role": "user", "content": f"Count the repairs of {subject}."}]
        reply, results = message_of([Call("describe_table", {"name": "berths"}, '["id"]')])
        self.ask(run, CLERK, messages, reply)
        messages += [reply, *results]
        has_playbook = "yard_jobs" in run.requests[0]
        if not has_playbook:
            reply, results = message_of([Call("list_tables", {}, self.LISTING)])
            self.ask(run, CLERK, messages, reply)
            messages += [reply, *results]
        self.ask(run, CLERK, messages, {"role": "assistant", "content": "Seven."})
        self.post(run, "folklore/end", {})
        return has_playbook


@pytest.fixture
def site(new_daemon: Callable[[], Daemon], upstream: Upstream) -> Site:
    fleet = Fleet(new_daemon, upstream)
    fleet.write = writes(lesson(TABLES), lesson(CRANE, title="Launching", quote="The crane is booked"))
    return fleet.add_site(speedup=1)


@contextmanager
def metered_yard(site: Site) -> Iterator[MeteredYard]:
    with serving() as model, gateway(site.daemon, model.url) as url:
        yield MeteredYard(site, url, model)


def learn_playbooks(site: Site) -> None:
    with metered_yard(site) as yard:
        yard.count()
        yard.launch(1)
        yard.launch(2)
        wait_for(lambda: sum(agent["totals"]["runs"] for agent in agents_of(site).values()) == 4, "the runs' ends")
        site.read_held_runs()


def agents_of(site: Site) -> dict[str, Json]:
    return {agent["name"]: agent for agent in site.post("stats")["agents"]}


def fill_groups(run: Callable[[int], bool]) -> int:
    """Plays runs until each group is large enough, and returns their number."""
    served: list[bool] = []
    while min(served.count(True), served.count(False)) < MIN_GROUP:
        served.append(run(len(served)))
        assert len(served) < 200, "the groups do not fill"
    return len(served)


def test_without_a_control_group_each_agent_has_a_trend_with_its_playbooks_versions(site: Site) -> None:
    learn_playbooks(site)
    stats = site.post("stats")
    agents = agents_of(site)
    assert stats["control"] is None
    assert set(agents) == {CLERK_NAME, DOCKER_NAME}
    for agent in agents.values():
        assert (agent["totals"]["runs"], agent["totals"]["turns"], agent["totals"]["estimated"]) == (2, 6, False)
        assert sum(point["input_tokens"] for point in agent["trend"]) == agent["totals"]["input_tokens"] > 0
        assert [mark["changes"] for mark in agent["playbook_changes"]] == [1]
        assert agent["control"] is None
    shares = [2 * agent["writer_tokens_per_run"] for agent in agents.values()]
    assert sum(shares) == pytest.approx(stats["totals"]["writer_tokens"])
    assert min(shares) > 0
    assert [agent["writer_tokens"] for agent in agents.values()] == pytest.approx(shares)


def test_an_agent_for_which_memory_only_adds_tokens_is_told_that_it_costs_more(site: Site) -> None:
    learn_playbooks(site)
    site.daemon.stop()
    assert site.daemon.cli("fleet", "set", "--control-share", "0.5")["control_share"] == 0.5
    site.daemon.stop()
    site.daemon.start()
    with metered_yard(site) as yard:
        runs = fill_groups(yard.launch) + fill_groups(lambda number: yard.look_up(SUBJECTS[number % len(SUBJECTS)]))

        def have_ended() -> bool:
            control = site.post("stats")["control"]
            return bool(control["with_lessons"]["conversations"] + control["without_lessons"]["conversations"] == runs)

        wait_for(have_ended, "the runs' ends")
        site.settle()
        exported = site.client.get(f"{yard.url}/folklore/metrics").text
    agents = agents_of(site)
    docker, clerk = agents[DOCKER_NAME]["control"], agents[CLERK_NAME]["control"]
    assert (docker["verdict"], docker["cost"]["verdict"]) == ("hurts", "costs-more"), docker["summary"]
    assert docker["summary"].startswith("Memory costs more than it saves")
    assert (clerk["verdict"], clerk["cost"]["verdict"]) == ("helps", "saves"), clerk["summary"]

    cost = docker["cost"]
    assert (cost["turns"]["difference"]["estimate"], cost["estimated"]) == (0, 0)
    assert (cost["tool_calls"]["with_lessons"], cost["tool_calls"]["without_lessons"]) == (2, 2)
    assert clerk["cost"]["tool_calls"]["difference"]["estimate"] == -1
    assert cost["tokens"]["difference"]["low"] > 0
    docker_stats = agents[DOCKER_NAME]
    served = docker_stats["totals"]["runs"] - docker["without_lessons"]["conversations"]
    assert docker_stats["writer_tokens"] == pytest.approx(served * docker_stats["writer_tokens_per_run"])
    assert cost["cached_input_tokens"]["with_lessons"] > 0
    assert cost["writer_tokens"] == pytest.approx(agents[DOCKER_NAME]["writer_tokens_per_run"]) != 0
    net = cost["net_tokens"]["difference"]["estimate"]
    assert net == pytest.approx(cost["tokens"]["difference"]["estimate"] + cost["writer_tokens"])

    text = site.daemon.text("stats")
    assert f"control group of {DOCKER_NAME}:\n  {docker['summary']}" in text
    assert re.search(rf"net tokens each .* \+{net:.0f} ", text), text

    exported += site.client.get(f"{site.daemon.url}/metrics", headers=site.daemon.headers).text
    series = dict(line.rsplit(" ", 1) for line in exported.splitlines() if not line.startswith("#"))
    label = f'agent="{DOCKER_NAME}"'
    assert float(series[f'folklore_control_difference{{{label},measure="net_tokens",kind="estimate"}}']) == net
    assert float(series[f'folklore_control_verdict{{{label},verdict="hurts",tokens="costs-more"}}']) == 1
    assert float(series[f"folklore_agent_run_turns{{{label}}}"]) == 3
    totals = agents[DOCKER_NAME]["totals"]
    assert float(series[f"folklore_agent_runs{{{label}}}"]) == totals["runs"]
    assert (
        float(series[f'folklore_agent_run_tokens{{{label},kind="input"}}']) == totals["input_tokens"] / totals["runs"]
    )
    plotted = set(re.findall(r"folklore_(?:agent|control|gateway)_\w+", GRAFANA.read_text()))
    assert plotted
    assert plotted <= {name.partition("{")[0] for name in series}
    check_weights(site, cost)


def check_weights(site: Site, cost: Json) -> None:
    """The docker's verdict is about tokens at the usual ratios, and about money once every model has a price."""
    tokens, cached, output = (cost[it]["without_lessons"] for it in ("tokens", "cached_input_tokens", "output_tokens"))
    plain = tokens - cached - output
    assert cost["weighted_tokens"]["without_lessons"] == pytest.approx(plain + cached / 10 + 5 * output)
    assert cost["net_dollars"] is None
    assert "cached input counts 0.1 times" in site.daemon.text("stats")

    def stats_with(prices: str) -> Json:
        site.daemon.stop()
        with (site.daemon.home / "folklore.toml").open("a") as settings:
            settings.write(prices)
        site.daemon.start()
        return site.post("stats")

    stats = stats_with("\n[prices.agent]\ninput = 2\noutput = 8\ncache_read = 1\n")
    (writer,) = [it for it in stats["models"] if it["role"] == "writer"]
    assert (stats["money"]["saved"], stats["money"]["unpriced"]) == (None, [writer["model"]])

    stats = stats_with(f'\n[prices."{writer["model"]}"]\ninput = 0\noutput = 0\n')
    each = agents_of(site)[DOCKER_NAME]["control"]["cost"]["net_dollars"]
    assert each["without_lessons"] == pytest.approx((2 * plain + cached + 8 * output) / 1e6)
    each, saved = stats["control"]["cost"]["net_dollars"], stats["money"]["saved"]
    assert saved["conversations"] == stats["control"]["with_lessons"]["conversations"]
    assert saved["dollars"]["estimate"] == pytest.approx(-each["difference"]["estimate"] * saved["conversations"])
    assert saved["dollars"]["low"] < saved["dollars"]["estimate"] < saved["dollars"]["high"]
    exported = site.client.get(f"{site.daemon.url}/metrics", headers=site.daemon.headers).text
    (gauge,) = re.findall(r'folklore_saved_dollars{kind="estimate"} (.*)', exported)
    assert float(gauge) == pytest.approx(saved["dollars"]["estimate"])
    text = site.daemon.text("stats")
    assert re.search(r"\$\S+ +(saved|lost) in \d+ conversations with lessons", text), text


@pytest.mark.parametrize("share", ["20", "-0.1", "nan", "20%"])
def test_a_share_outside_0_to_1_is_refused(new_daemon: Callable[[], Daemon], share: str) -> None:
    said = new_daemon().text("fleet", "init", "--control-share", share, may_fail=True)
    assert "expected a number from 0 to 1" in said
