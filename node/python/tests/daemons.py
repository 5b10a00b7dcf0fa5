"""Real daemons on loopback, each with a temporary home."""

import json
import os
import secrets
import select
import signal
import subprocess
import sys
import time
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import Any, TypeVar

T = TypeVar("T")

ROOT = Path(__file__).resolve().parents[3]
TARGET = ROOT / os.environ.get("CARGO_TARGET_DIR", "target")
PROGRAM = Path(os.environ.get("FOLKLORE_PROGRAM") or TARGET / "debug/folklore").resolve()
RELEASED_PROGRAM = Path(os.environ.get("FOLKLORE_RELEASED_PROGRAM") or PROGRAM).resolve()
TIMEOUT = 120


def wait_for(condition: Callable[[], T | None], what: str) -> T:
    """Poll until `condition` returns a true value, and return it."""
    deadline = time.monotonic() + TIMEOUT
    pause = 0.05
    while not (value := condition()):
        assert time.monotonic() < deadline, f"timed out waiting for {what}"
        time.sleep(pause)
        pause = min(1.5 * pause, 0.5)
    return value


class Daemon:
    """A home and its daemon. `url`, `token` and `pid` change at every start."""

    # Divides a debug build's pauses between background tasks.
    speedup = 1
    # Divides its size limits.
    size_divisor = 1
    program = PROGRAM

    def __init__(self, home: Path) -> None:
        self.home = home
        self.url = ""
        self.token = ""
        self.pid = 0

    @property
    def headers(self) -> dict[str, str]:
        return {"Authorization": f"Bearer {self.token}"}

    def cli(self, *args: str, stdin: str = "") -> Any:
        """Run a subcommand that must succeed, and return its JSON result."""
        done = self._run(*args, stdin=stdin)
        assert done.returncode == 0, done.stdout + done.stderr
        return json.loads(done.stdout)

    def text(self, *args: str, may_fail: bool = False) -> str:
        """Run a subcommand, and return all that it prints for a person."""
        done = self._run(*args, as_json=False)
        assert may_fail or done.returncode == 0, done.stdout + done.stderr
        return done.stdout + done.stderr

    def start(self, *flags: str) -> "Daemon":
        self.pid = self.cli("up", "--detach", *flags)["pid"]
        info = json.loads((self.home / "daemon.json").read_text())
        self.url, self.token = f"http://{info['http']}", info["token"]
        return self

    def start_cut_off(self) -> "Daemon":
        """With a network key of its own, it can neither reach a peer nor be reached."""
        key = self.home.with_suffix(".key")
        key.write_text(f"/key/swarm/psk/1.0.0/\n/base16/\n{secrets.token_hex(32)}\n")
        key.chmod(0o600)
        return self.start("--no-listen", "--psk", str(key))

    def stop(self) -> None:
        self._run("down")

    def restart_with_edit(self, old: str, new: str = "") -> None:
        """Replace a text that the settings file must have, or remove it."""
        self.stop()
        file = self.home / "folklore.toml"
        assert old in file.read_text()
        file.write_text(file.read_text().replace(old, new))
        self.start()

    def kill(self) -> None:
        """A dying process still accepts connections and holds its home's lock, so this waits for its end."""
        if sys.platform == "linux":
            process = os.pidfd_open(self.pid)
            signal.pidfd_send_signal(process, signal.SIGKILL)
            has_ended, _, _ = select.select([process], [], [], TIMEOUT)
            os.close(process)
            assert has_ended, "timed out waiting for the daemon's end"
        else:
            os.kill(self.pid, getattr(signal, "SIGKILL", signal.SIGTERM))
            wait_for(lambda: self._run("status").returncode, "the daemon's end")

    def has_on_disk(self, data: bytes) -> bool:
        """Search the home's files, and begin again if the daemon moves one meanwhile."""
        while True:
            with suppress(FileNotFoundError):
                return any(data in path.read_bytes() for path in self.home.rglob("*") if path.is_file())

    def _run(self, *args: str, stdin: str = "", as_json: bool = True) -> subprocess.CompletedProcess[str]:
        command = [str(self.program), "--data", str(self.home), *(["--json"] if as_json else []), *args]
        env = {name: value for name, value in os.environ.items() if not name.startswith("FOLKLORE_")}
        # However busy the machine is, a debug build then replies to a step only after the step's commits.
        env["FOLKLORE_TEST_WAIT_FACTOR"] = "25"
        env["FOLKLORE_TEST_SPEEDUP"] = str(self.speedup)
        env["FOLKLORE_TEST_SIZE_DIVISOR"] = str(self.size_divisor)
        # The daemon then ignores SIGXFSZ as Python does, so that a limit on file sizes makes its writes fail.
        return subprocess.run(
            command,
            input=stdin,
            env=env,
            capture_output=True,
            text=True,
            timeout=TIMEOUT,
            check=False,
            restore_signals=False,
        )
