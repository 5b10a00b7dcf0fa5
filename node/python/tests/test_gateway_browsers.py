"""Browser agents that change only their base URL become runs with a goal, named elements and what changed."""

import json
import secrets
from dataclasses import dataclass, field

import pytest

from daemons import Daemon, wait_for
from gateway_agents import CHAT, HTTP
from gateways import Json, Upstream, chat

GOAL = "How many berths are free?"
MENU = ["Tides", "Fuel", *(f"Notice {number}" for number in range(300))]


@dataclass
class Agent:
    """Writes one new prompt for each step. Its `form` of reply is "tags", "json" or "forced"."""

    url: str
    model: Upstream
    form: str
    goal: str = GOAL
    headers: dict[str, str] = field(default_factory=dict)
    history: list[str] = field(default_factory=list)

    def call(self, system: str, texts: list[str], reply: str) -> None:
        turns = [{"role": ["user", "assistant"][at % 2], "content": text} for at, text in enumerate(texts)]
        body: Json = {"messages": [{"role": "system", "content": system}, *turns]}
        response = chat("id", None, reply)[0]
        if self.form == "forced":
            body |= {"tools": [{"type": "function", "function": {"name": "Reply"}}], "tool_choice": "required"}
            call = {"id": secrets.token_hex(), "type": "function", "function": {"name": "Reply", "arguments": reply}}
            response["choices"][0]["message"] = {"role": "assistant", "tool_calls": [call]}
        self.model.respond = lambda handler, _: handler.reply(json.dumps(response).encode())
        assert HTTP.post(self.url + CHAT, json=body, headers=self.headers).status_code == 200

    def first_id(self) -> int:
        """Element numbers differ on each page."""
        return 1000 * (len(self.history) + 1)

    def prompt(self, content: str | None) -> str:
        element = "[{}] link '{}', visible" if self.form == "tags" else "[{}]<a />\n\t{}"
        links = [element.format(number, label) for number, label in enumerate(MENU, self.first_id())]
        page = "\n".join([*links[:150], content, *links[150:]]) if content else "empty page"
        past = "\n".join(self.history)
        if self.form == "tags":
            return f"# Rules\nTake one step.\n## Goal:\n{self.goal}\n# Page\n{page}\n# History\n{past}"
        return f"<history>\n{past}\n</history>\n<task>\n{self.goal}\n</task>\n<page>\n{page}\n</page>"

    def click(self, content: str | None, label: str, retried: tuple[str, ...] = ()) -> None:
        number = self.first_id() + MENU.index(label)
        note = f"I will open {label}."
        if self.form == "tags":
            reply = f"<think>{note}</think><action>click('{number}')</action>"
        else:
            reply = json.dumps({"memory": note, "action": [{"click": {"index": number}}]})
        self.call("You browse.", [self.prompt(content), *retried], reply)
        self.history.append(f"click('{number}')" if self.form == "tags" else note)


def runs(daemon: Daemon) -> list[Json]:
    show = f"{daemon.url}/v1/runs/show"
    listed = daemon.cli("runs", "--all")["runs"]
    return [HTTP.post(show, json={"id": run["id"]}, headers=daemon.headers).json() for run in listed]


def results(run: Json) -> list[str]:
    return [step["observation"] for step in run["steps"] if step["action"]]


@pytest.mark.parametrize("form", ["tags", "json", "forced"])
def test_parallel_runs_keep_their_goals_elements_and_changes(
    url: str, upstream: Upstream, daemon: Daemon, form: str
) -> None:
    agents = [Agent(url, upstream, form, goal) for goal in (GOAL, GOAL, "Order diesel.")]
    for content, label in [("Welcome", "Tides"), ("High water", "Fuel"), ("0 records found", "Tides")]:
        for agent in agents:
            agent.click(content, label)
    found = runs(daemon)
    assert sorted(run["run"]["task"] for run in found) == [GOAL, GOAL, "Order diesel."]
    for run in found:
        start, first, second = run["steps"]
        assert "Welcome" in start["observation"]
        assert len(start["observation"]) < 500
        assert "link 'Tides'" in first["action"]
        assert "link 'Fuel'" in second["action"]
        assert results(run) == ["New on the page:\nHigh water", "New on the page:\n0 records found"]


@pytest.mark.parametrize("malformed_at", [0, 1])
@pytest.mark.parametrize("form", ["tags", "json"])
def test_a_malformed_reply_does_not_split_the_run(
    url: str, upstream: Upstream, daemon: Daemon, form: str, malformed_at: int
) -> None:
    agent = Agent(url, upstream, form)
    for at, content in enumerate(["Welcome", "High water", "0 records found"]):
        retried: tuple[str, ...] = ()
        for _ in range(2 if at == malformed_at else 0):
            agent.call("You browse.", [agent.prompt(content), *retried], "Let me see.")
            if form == "tags":
                retried += ("Let me see.", "The reply has no action.")
        agent.click(content, "Tides", retried)
    [run] = runs(daemon)
    assert run["run"]["task"] == GOAL
    assert results(run)[-2:] == ["New on the page:\nHigh water", "New on the page:\n0 records found"]


@pytest.mark.parametrize("form", ["tags", "json"])
def test_a_run_may_begin_on_a_blank_page(url: str, upstream: Upstream, daemon: Daemon, form: str) -> None:
    agent = Agent(url, upstream, form)
    agent.click(None, "Tides")
    agent.click("Welcome", "Fuel")
    [run] = runs(daemon)
    assert run["run"]["task"] == GOAL
    assert "Welcome" in results(run)[0]


@pytest.mark.parametrize("headers", [{}, {"Folklore-Run": "job"}])
def test_a_judge_is_no_part_of_the_run(url: str, upstream: Upstream, daemon: Daemon, headers: dict[str, str]) -> None:
    agent = Agent(url, upstream, "json", headers=headers)
    for content in ["Welcome", "High water"]:
        agent.click(content, "Fuel")
        for shown in [f"Was this done? {GOAL}", f"Rate: {GOAL}\n[4] <button> 'Go'", agent.prompt(content)]:
            agent.call("You judge runs.", [shown], '{"verdict": true}')
    [run] = runs(daemon)
    assert len(run["steps"]) == 2
    if headers:
        assert "link 'Fuel'" in wait_for(lambda: runs(daemon)[0]["answer"], "the answer")


def test_snapshots_in_tool_results_are_reduced_to_their_change(url: str, upstream: Upstream, daemon: Daemon) -> None:
    links = "\n".join(f'- link "{label}" [ref=e{number}]' for number, label in enumerate(MENU))
    messages: list[Json] = [{"role": "user", "content": GOAL}]
    for number, content in enumerate(["Welcome", None, "0 records found"]):
        call = {"id": str(number), "function": {"name": "browser_click", "arguments": '{"ref": "e1"}'}}
        result = f"Clicked.\n```yaml\n{links}\n- paragraph: {content}\n```" if content else "Clicked."
        messages.append({"role": "assistant", "tool_calls": [call]})
        messages.append({"role": "tool", "tool_call_id": str(number), "content": result})
        HTTP.post(url + CHAT, json={"messages": messages})
    [run] = runs(daemon)
    assert results(run)[1:] == ["Clicked.", "Clicked.\nNew on the page:\n0 records found"]
    assert run["steps"][2]["action"] == """browser_click {"element":"link 'Fuel'","ref":"e1"}"""
