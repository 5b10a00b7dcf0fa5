"""A model behind `folklore gateway`, with default settings."""

import json
import subprocess
from collections.abc import Iterator, Sequence
from contextlib import contextmanager

import httpx

from .chat import Chat, Json, added_text, serve
from .nodes import BANK, Node, SiteError


class Gateway:
    """Handles one request at a time. `added` is the text that the gateway added to the latest one."""

    def __init__(self, client: httpx.Client, forwarded: list[Json]) -> None:
        self._client = client
        self._forwarded = forwarded
        self.added = ""

    @property
    def url(self) -> str:
        """The base URL that an agent is given."""
        return str(self._client.base_url.join("/v1"))

    def set_project(self, project: str) -> None:
        self._client.headers["Folklore-Project"] = project

    def chat(self, run: str, request: Json) -> Json:
        response = post(self._client, "/v1/chat/completions", {"model": "agent", **request}, {"Folklore-Run": run})
        self.added = added_text(request["messages"], self._forwarded.pop()["messages"])
        return dict(response.json()["choices"][0]["message"])

    def correct(self, run: str, correction: str) -> None:
        headers = {"Folklore-Run": run, "Folklore-Outcome": "failure"}
        post(self._client, "/folklore/end", {"correction": correction}, headers)

    def grade(self, run: str, fields: Json) -> None:
        post(self._client, "/folklore/end", fields, {"Folklore-Run": run})


@contextmanager
def open_gateway(node: Node, model: Chat, options: Sequence[str] = ("--bank", BANK)) -> Iterator[Gateway]:
    forwarded: list[Json] = []

    def upstream(request: Json) -> Json:
        forwarded.append(request)
        return model(request)

    with gateway_client(node, upstream, list(options), timeout_s=None) as client:
        yield Gateway(client, forwarded)


@contextmanager
def gateway_client(node: Node, model: Chat, options: list[str], timeout_s: float | None) -> Iterator[httpx.Client]:
    """Runs `folklore gateway` with `options` in front of `model`."""
    with serve(model) as url, gateway_to(node, url, options, timeout_s) as client:
        yield client


@contextmanager
def gateway_to(node: Node, url: str, options: list[str], timeout_s: float | None) -> Iterator[httpx.Client]:
    """Runs `folklore gateway` with `options` in front of the model server at `url`."""
    command = [*node.command, "--json", "gateway", "--upstream", url, "--listen", "127.0.0.1:0", *options]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as process:
        try:
            assert process.stdout
            if not (line := process.stdout.readline()):
                raise SiteError(f"folklore gateway exited with {process.wait()}")
            address = json.loads(line)["url"].removesuffix("/v1")
            with httpx.Client(base_url=address, timeout=timeout_s, trust_env=False) as client:
                yield client
        finally:
            process.terminate()


def post(client: httpx.Client, path: str, body: Json, headers: dict[str, str]) -> httpx.Response:
    response = client.post(path, json=body, headers=headers)
    if response.is_error:
        raise SiteError(f"the gateway answered {path} with {response.status_code}: {response.text}")
    return response
