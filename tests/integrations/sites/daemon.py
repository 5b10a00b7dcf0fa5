"""A daemon in the network namespace of its site."""

import http.client
import json
import subprocess
import time
from contextlib import closing, suppress
from pathlib import Path
from typing import Any

from ..fleet.clients import PATIENCE_SECONDS, UNREACHABLE, wait_until
from ..fleet.network import Network

BANK = "fleet"
FIRST_PEER_PORT = 4000


class Daemon:
    def __init__(self, network: Network, site: str, number: int, program: Path, scratch: Path) -> None:
        self.network = network
        self.site = site
        self.name = f"{site}{number}"
        self.home = scratch / self.name
        self.address = f"{network.addresses[site]}:{FIRST_PEER_PORT + number}"
        self.program = program
        self.process: subprocess.Popen[bytes] | None = None
        network.cleanup.callback(self.kill)

    def start(self) -> None:
        self.network.enter(self.site)
        command = [str(self.program), "--data", str(self.home), "up", "--listen", self.address]
        with self.home.with_suffix(".log").open("a") as log:
            self.process = subprocess.Popen(command, env={}, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        deadline = time.monotonic() + PATIENCE_SECONDS
        while self.process.poll() is None and time.monotonic() < deadline:
            with suppress(*UNREACHABLE):
                if self._notice()["pid"] == self.process.pid and self.call("status"):
                    return
            time.sleep(0.05)
        raise AssertionError(f"{self.name} did not start: see {log.name}")

    def kill(self) -> None:
        if self.process:
            self.process.kill()
            self.process.wait()

    def crash(self) -> None:
        self.kill()
        self.start()

    def join(self, owner: "Daemon", **options: object) -> None:
        """Start, and join with an invitation of its own, which gives it a vote of its own."""
        self.start()
        self.call("bank/join", ticket=owner.call("bank/invite", bank=BANK, name=self.name)["ticket"], **options)

    def call(self, route: str, **body: object) -> Any:
        """The HTTP API listens on the site's loopback, so the calling thread moves there."""
        self.network.enter(self.site)
        notice = self._notice()
        method, data = ("POST", json.dumps(body)) if body else ("GET", None)
        with closing(http.client.HTTPConnection(notice["http"], timeout=PATIENCE_SECONDS)) as connection:
            connection.request(method, f"/v1/{route}", data, {"Authorization": f"Bearer {notice['token']}"})
            response = connection.getresponse()
            text = response.read().decode()
        assert response.status == http.client.OK, f"{self.name} {route} {data}: {response.status} {text}"
        return json.loads(text)

    def root(self) -> str:
        """The hash of the bank's records on this node."""
        return str(next(bank["held_root"] for bank in self.call("banks")["banks"] if bank["name"] == BANK))

    def stored_ids(self) -> set[str]:
        ids: list[str] = []
        while page := self.call("list", bank=BANK, limit=500, offset=len(ids))["lessons"]:
            ids += [lesson["id"] for lesson in page]
        return set(ids)

    def thread_versions(self) -> dict[str, str]:
        """The digests of the threads that this node itself stores, by key."""
        return {thread["key"]: thread["digest"] for thread in self.call("threads/list", bank=BANK)["threads"]}

    def _notice(self) -> Any:
        return json.loads((self.home / "daemon.json").read_text())


def settle(what: str, nodes: list[Daemon]) -> None:
    """Wait until the nodes have the same records. Each poll stops at the first difference."""

    def agree() -> bool:
        root = nodes[0].root()
        return all(node.root() == root for node in nodes[1:])

    wait_until(what, agree)
