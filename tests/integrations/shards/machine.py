"""A home on loopback that stands in for one machine."""

import http.client
import json
import os
import signal
import subprocess
import time
from collections.abc import Callable
from contextlib import closing, suppress
from pathlib import Path
from typing import Any

PATIENCE_SECONDS = 1800


class NotFoundError(AssertionError):
    """The daemon answered 404."""


def wait_until(what: str, condition: Callable[[], object]) -> None:
    began = time.monotonic()
    while not condition():
        assert time.monotonic() - began < PATIENCE_SECONDS, f"not within {PATIENCE_SECONDS} s: {what}"
        time.sleep(0.5)
    print(f"{time.monotonic() - began:5.0f} s  {what}", flush=True)


class Machine:
    def __init__(self, program: Path, home: Path) -> None:
        self.program = program
        self.home = home
        self.commands = 0
        """The commands that its operator has typed. Checks use the HTTP API, and are not counted."""
        self.is_killed = False

    def type(self, *arguments: str | Path) -> str:
        self.commands += 1
        command = [self.program, "--data", self.home, *arguments]
        done = subprocess.run(command, env={"HF_HUB_OFFLINE": "1"}, capture_output=True, text=True, check=False)
        assert done.returncode == 0, f"{self.home.name}: {done.stderr}"
        return done.stdout.strip()

    def call(self, route: str, **body: object) -> Any:
        notice = self._notice()
        method, data = ("POST", json.dumps(body)) if body else ("GET", None)
        with closing(http.client.HTTPConnection(notice["http"], timeout=PATIENCE_SECONDS)) as connection:
            connection.request(method, f"/v1/{route}", data, {"Authorization": f"Bearer {notice['token']}"})
            response = connection.getresponse()
            text = response.read().decode()
        if response.status == http.client.NOT_FOUND:
            raise NotFoundError(f"{self.home.name} {route}: {text}")
        assert response.status == http.client.OK, f"{self.home.name} {route}: {response.status} {text}"
        return json.loads(text)

    def bank(self, name: str) -> Any:
        return next(bank for bank in self.call("banks")["banks"] if bank["name"] == name)

    def memory_mib(self) -> tuple[float, float]:
        """The heap (RssAnon), and all resident memory, which includes mapped files."""
        fields = dict(line.split(":", 1) for line in self._proc("status").splitlines())
        return int(fields["RssAnon"].split()[0]) / 1024, int(fields["VmRSS"].split()[0]) / 1024

    def cpu_seconds(self) -> float:
        return sum(map(int, self._proc("stat").rpartition(")")[2].split()[11:13])) / os.sysconf("SC_CLK_TCK")

    def kill(self) -> None:
        if not self.is_killed:
            self.is_killed = True
            with suppress(FileNotFoundError, ProcessLookupError):
                os.kill(self._notice()["pid"], signal.SIGKILL)

    def _proc(self, name: str) -> str:
        return Path(f"/proc/{self._notice()['pid']}/{name}").read_text()

    def _notice(self) -> Any:
        return json.loads((self.home / "daemon.json").read_text())
