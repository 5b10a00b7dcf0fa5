"""A daemon on loopback."""

import http.client
import json
import subprocess
import time
from collections.abc import Callable
from contextlib import ExitStack, closing, suppress
from pathlib import Path
from typing import Any

PATIENCE_SECONDS = 120


def seconds_until(what: str, condition: Callable[[], object]) -> float:
    began = time.monotonic()
    while not condition():
        assert time.monotonic() - began < PATIENCE_SECONDS, f"not within {PATIENCE_SECONDS} s: {what}"
        time.sleep(0.1)
    return time.monotonic() - began


class Daemon:
    def __init__(self, program: Path, home: Path, cleanup: ExitStack, *flags: str) -> None:
        self.program = program
        self.home = home
        self.flags = flags
        cleanup.callback(self.kill)
        self.start()

    def start(self) -> None:
        """Each start takes a new port."""
        command = [str(self.program), "--data", str(self.home), "up", "--listen", "127.0.0.1:0", *self.flags]
        with self.home.with_suffix(".log").open("a") as log:
            self.process = subprocess.Popen(
                command, env={"HF_HUB_OFFLINE": "1"}, stdin=subprocess.DEVNULL, stdout=log, stderr=log
            )
        seconds_until(f"{self.home.name} starts", self._is_up)

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()

    def call(self, route: str, **body: object) -> Any:
        notice = self._notice()
        method, data = ("POST", json.dumps(body)) if body else ("GET", None)
        with closing(http.client.HTTPConnection(notice["http"], timeout=PATIENCE_SECONDS)) as connection:
            connection.request(method, f"/v1/{route}", data, {"Authorization": f"Bearer {notice['token']}"})
            response = connection.getresponse()
            text = response.read().decode()
        assert response.status == http.client.OK, f"{self.home.name} {route}: {response.status} {text}"
        return json.loads(text)

    def address(self) -> str:
        return str(self.call("status")["network"]["announced"][0])

    def link_count(self) -> int:
        return sum(peer["connected"] for peer in self.call("peers")["peers"])

    def _is_up(self) -> bool:
        assert self.process.poll() is None, f"see {self.home.with_suffix('.log')}"
        with suppress(OSError, ValueError):
            return bool(self._notice()["pid"] == self.process.pid and self.call("status"))
        return False

    def _notice(self) -> Any:
        return json.loads((self.home / "daemon.json").read_text())
