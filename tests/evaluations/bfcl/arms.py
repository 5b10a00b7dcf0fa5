"""The two memories: raw trajectories, and Folklore's gateway."""

import json
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from functools import partial

import httpx

from ..agent_benchmark.baselines import TrajectoryIndex
from ..agent_benchmark.command import REPLY_TIMEOUT_S
from ..agent_benchmark.model import post_completion
from ..agent_benchmark.sites import BANK, Node, SiteError
from .relay import Send
from .simulator import is_error
from .tasks import Json

# With the default, the notes would depend on how busy the model keeps the machine.
WAIT_MS = 10_000


def with_trajectories(index: TrajectoryIndex, send: Send) -> Send:
    """Adds a trajectory where the gateway adds lessons: to the first prompt and to errors, each one once."""

    def annotated(request: Json) -> Json:
        given, messages = {""}, []
        for position, message in enumerate(request["messages"]):
            text = message["content"]
            failed = message["role"] == "tool" and is_error(text)
            if (position == 0 or failed) and (trajectory := index.recall(text, failed)) not in given:
                given.add(trajectory)
                text += f"\n\nBEGIN EXAMPLE (an earlier attempt at another task)\n{trajectory}\nEND EXAMPLE"
            messages.append({**message, "content": text})
        return {**request, "messages": messages}

    return lambda request: send(annotated(request))


class Gateway:
    def __init__(self, client: httpx.Client) -> None:
        self._client = client

    @contextmanager
    def run(self, name: str) -> Iterator[Send]:
        """One conversation. It gets no project and no outcome label."""
        self._client.headers["Folklore-Run"] = name
        yield partial(post_completion, self._client)
        try:
            self._client.post(self._client.base_url.join("/folklore/end")).raise_for_status()
        except httpx.HTTPError as error:
            raise SiteError(f"the gateway did not end run {name}: {error}") from error


@contextmanager
def gateway(node: Node, upstream: str) -> Iterator[Gateway]:
    """A gateway on the sites' shared bank. Its settings are the defaults, but for the wait."""
    command = [*node.command, "gateway", "--upstream", upstream, "--listen", "127.0.0.1:0", "--bank", BANK]
    command += ["--wait-ms", str(WAIT_MS)]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as process:
        try:
            assert process.stdout
            if not (line := process.stdout.readline()):
                raise SiteError(f"folklore gateway exited with {process.wait()}")
            url = json.loads(line)["url"].removesuffix("/v1")
            with httpx.Client(base_url=f"{url}/v1", timeout=REPLY_TIMEOUT_S, trust_env=False) as client:
                yield Gateway(client)
        finally:
            process.terminate()
