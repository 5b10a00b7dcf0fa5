"""A plain client of the script route, at a daemon or a gateway."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from typing import Any

import httpx

from daemons import Daemon
from gateway_agents import HTTP
from gateways import Json

# Gives a call's result. One that begins with "Error" has failed.
Tools = Callable[[str, Json], str]


def echo(tool: str, arguments: Json) -> str:
    return f"{tool} got {arguments}"


@dataclass
class ScriptRoute:
    url: str
    headers: dict[str, str] = field(default_factory=dict)

    @classmethod
    def of_daemon(cls, daemon: Daemon, token: str = "") -> "ScriptRoute":
        return cls(f"{daemon.url}/v1/script", {"Authorization": f"Bearer {token or daemon.token}"})

    @classmethod
    def of_gateway(cls, url: str) -> "ScriptRoute":
        return cls(f"{url}/folklore/script")

    def post(self, **body: Any) -> httpx.Response:
        return HTTP.post(self.url, json=body, headers=self.headers)

    def start(self, code: str, names: Sequence[str] = ("look",)) -> Json:
        reply: Json = self.post(code=code, tools=names).raise_for_status().json()
        return reply

    def answer(self, reply: Json, *texts: str, **fields: Any) -> httpx.Response:
        results = [{"text": text, "is_error": text.startswith("Error")} for text in texts]
        return self.post(**{"script": reply["script"], "round": reply["round"], "results": results} | fields)

    def run(self, code: str, tools: Tools = echo, names: Sequence[str] = ("look",)) -> str:
        """Runs a script to its end, and returns the text for the model."""
        reply = self.start(code, names)
        while reply["calls"]:
            texts = [tools(call["tool"], call["arguments"]) for call in reply["calls"]]
            reply = self.answer(reply, *texts).raise_for_status().json()
        return str(reply["text"])
