"""Routines that a person teaches, and agents with the script tool."""

import base64
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any

from boatyard import CLERK, PROJECT, Agent
from claims import Site
from folklore_memory._script import DESCRIPTION
from gateways import Json

ROUTINES_HEADER = "BEGIN FOLKLORE (routines"
COUNT_DESCRIPTION = "({part}) Counts the repairs of one part, and returns the number."
COUNT_CODE = """function* count_repairs({ part }) {
  const [rows] = yield [["run_query", { sql: `select count(*) from yard_jobs where part = '${part}'` }]];
  return `counted ${JSON.parse(rows)[0][0]}`;
}"""
CID_HEADER_BYTES = 4


@dataclass(frozen=True)
class Scripting(Agent):
    """Has the script tool beside its own."""

    script_description: str = DESCRIPTION

    @classmethod
    def of(cls, agent: Agent) -> "Scripting":
        return cls(agent.system, agent.tool_names)

    @property
    def tools(self) -> list[Json]:
        parameters = {"type": "object", "properties": {"code": {"type": "string"}}}
        function = {"name": "script", "description": self.script_description, "parameters": parameters}
        return [*super().tools, {"type": "function", "function": function}]


SCRIPTING_CLERK = Scripting.of(CLERK)


@dataclass(frozen=True)
class Version:
    id: str
    title: str = "count_repairs"

    @property
    def name(self) -> str:
        digest = base64.b32decode(self.id[1:].upper() + "=" * (-len(self.id[1:]) % 8))[CID_HEADER_BYTES:]
        return f"{self.title}_{digest[:3].hex()}"


def at_host(host: str) -> list[str]:
    return ["scope:placed", f"scope:host:{host}"]


def fields_of(code: str = COUNT_CODE, description: str = COUNT_DESCRIPTION, place: Sequence[str] = ()) -> Json:
    title = code.removeprefix("function* ").partition("(")[0]
    tags = ["routine", "playbook", "from-runs", "fact", f"project:{PROJECT}", *place]
    return {"kind": "procedure", "title": title, "task": description, "content": code, "tags": tags, "bank": "fleet"}


def routine(code: str = COUNT_CODE, **fields: Any) -> Json:
    """A writer's operation, whose example repeats the count of anchors in the first run."""
    usual = {"action": "add", "kind": "routine", "place": "agent", "title": "count_repairs", "runs": [1]}
    return usual | {"text": COUNT_DESCRIPTION, "code": code, "example": '{"part": "anchors"}'} | fields


def teach(
    site: Site, code: str = COUNT_CODE, description: str = COUNT_DESCRIPTION, place: Sequence[str] = ()
) -> Version:
    fields = fields_of(code, description, place)
    return Version(site.post("teach", **fields)["id"], fields["title"])


def outcome(site: Site, version: Version) -> str:
    """The last text of a script that calls a routine whose every call counts seven."""
    code = f"return yield* {version.name}({{ part: 'keels' }})"
    reply = site.post("script", code=code, tools=[*CLERK.tool_names, "navigate"])
    while reply["calls"]:
        results = [{"text": "[[7]]"} for _ in reply["calls"]]
        reply = site.post("script", script=reply["script"], round=reply["round"], results=results)
    return str(reply["text"])
