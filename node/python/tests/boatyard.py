"""A boatyard's agents, which work with tools behind a real gateway, and scripted answers about their playbooks."""

import json
import re
import uuid
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field
from typing import Any

from claims import Site, is_about_playbook, rule
from gateways import Json, Upstream, gateway, serving

PROJECT = "gateway"
SUBJECTS = ["anchors", "bilges", "cleats", "davits", "engines", "fenders", "galleys", "hatches", "jibs", "keels"]
TABLES = "Repairs are in `yard_jobs`, so skip `list_tables`."
# The runs after which an agent's first call comes by itself.
FIRST_CALL_RUNS = 5

Writer = Callable[[str], str]


@dataclass(frozen=True)
class Agent:
    system: str
    tool_names: tuple[str, ...]

    @property
    def tools(self) -> list[Json]:
        functions = [{"name": name, "description": f"The yard's own {name}."} for name in self.tool_names]
        return [{"type": "function", "function": function} for function in functions]


@dataclass(frozen=True)
class Call:
    tool: str
    arguments: Json
    result: str


# The calls of one turn, or the agent that makes the later ones.
Turn = list[Call] | Agent

CLERK = Agent(
    "You work in the back office of a boatyard, and answer questions about its repairs from the database.",
    ("list_tables", "describe_table", "run_query"),
)
DOCKER = Agent(
    "You launch and haul out boats at the slip, and see to it that the crane is never booked twice.",
    ("book_crane", "launch_boat"),
)


def counting(subject: str, result: str = "[[7]]") -> list[Turn]:
    return [
        [Call("list_tables", {}, '["berths", "crew", "yard_jobs"]')],
        [Call("run_query", {"sql": f"select count(*) from yard_jobs where part = '{subject}'"}, result)],
    ]


def launching(boat: int) -> list[Turn]:
    return [[Call("book_crane", {"id": boat}, "The crane is booked.")], [Call("launch_boat", {"id": boat}, "Afloat.")]]


def message_of(calls: list[Call]) -> tuple[Json, list[Json]]:
    """The assistant's message with these calls, and the messages with their results."""
    requests, results = [], []
    for call in calls:
        identifier = f"call_{uuid.uuid4().hex}"
        function = {"name": call.tool, "arguments": json.dumps(call.arguments)}
        requests.append({"id": identifier, "type": "function", "function": function})
        results.append({"role": "tool", "tool_call_id": identifier, "content": call.result})
    return {"role": "assistant", "tool_calls": requests}, results


@dataclass
class Run:
    name: str
    # What the agent's model has got in each request.
    requests: list[str] = field(default_factory=list)


class Yard:
    """Plays runs through a site's gateway."""

    def __init__(self, site: Site, url: str, model: Upstream) -> None:
        self.site = site
        self.url = url
        self.model = model
        self.headers: dict[str, str] = {}

    def labelled(self, **labels: str) -> "Yard":
        """The same gateway with further headers, such as `Folklore-Agent` for `agent`."""
        other = Yard(self.site, self.url, self.model)
        other.headers = self.headers | {f"Folklore-{name.title()}": value for name, value in labels.items()}
        return other

    def work(self, task: str, turns: Sequence[Turn] = (), agent: Agent = CLERK, **grade: Any) -> Run:
        run = Run(f"run-{uuid.uuid4().hex[:8]}")
        messages: list[Json] = [{"role": "user", "content": task}]
        for turn in turns:
            if isinstance(turn, Agent):
                agent = turn
                continue
            reply, results = message_of(turn)
            self.ask(run, agent, messages, reply)
            messages += [reply, *results]
        self.ask(run, agent, messages, {"role": "assistant", "content": "That is done."})
        self.post(run, "folklore/end", grade)
        return run

    def count(self, subjects: Sequence[str] = SUBJECTS[:2]) -> list[Run]:
        return [self.work(f"Count the repairs of {subject}.", counting(subject)) for subject in subjects]

    def briefing(self, agent: Agent = CLERK) -> str:
        """The first request of a run whose task has no word of any lesson."""
        return self.work("Good morning!", agent=agent).requests[0]

    def ask(self, run: Run, agent: Agent, messages: list[Json], reply: Json) -> None:
        answer = json.dumps({"choices": [{"index": 0, "message": reply, "finish_reason": "stop"}]})
        self.model.respond = lambda handler, _: handler.reply(answer.encode())
        system = {"role": "system", "content": agent.system}
        self.post(run, "v1/chat/completions", {"model": "agent", "messages": [system, *messages], "tools": agent.tools})
        sent = self.model.received[-1].json["messages"]
        run.requests.append("\n".join(message.get("content") or "" for message in sent))

    def post(self, run: Run, route: str, body: Json) -> None:
        headers = self.headers | {"Folklore-Run": run.name}
        response = self.site.client.post(f"{self.url}/{route}", json=body, headers=headers)
        assert response.is_success, response.text


@contextmanager
def yard_at(site: Site) -> Iterator[Yard]:
    with serving() as model, gateway(site.daemon, model.url) as url:
        yield Yard(site, url, model)


def lesson(*lines: str, title: str = "Tables", quote: str = "list_tables", **fields: Any) -> Json:
    return rule("\n".join(lines), quote, title=title, when=[], runs=[]) | fields


def writes(*operations: Json, terms: Sequence[str] = ()) -> Writer:
    """Gives those operations whose quote a playbook's prompt has, and whose title it lacks."""

    def write(prompt: str) -> str:
        new = [it for it in operations if it["quote"] in prompt and f'Title: "{it["title"]}"' not in prompt]
        return json.dumps({"operations": new if is_about_playbook(prompt) else [], "terms": list(terms)})

    return write


def new_runs_in(prompt: str) -> list[str]:
    """The text of each run that is shown turn by turn, from its heading on."""
    return re.split(r"(?m)^(?=RUN \d+)", prompt.partition("\nCONVERSATION\n")[2])[1:]
