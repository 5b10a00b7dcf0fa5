"""A developer's machine: a home folder, a git remote, and namespaces with only loopback and its own processes."""

import fcntl
import json
import os
import shlex
import signal
import subprocess
import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

HOME = "/home/dev"
REMOTES = "/srv/git"
ENVIRONMENT = {"HOME": HOME, "PATH": f"{HOME}/.local/bin:{HOME}/.venv/bin:/usr/bin:/bin", "LANG": "C.UTF-8"}
# A machine whose conversation is abandoned stops by itself.
LIFETIME_SECONDS = 3 * 3600
TIMEOUT_SECONDS = 600


class HarnessError(Exception):
    """A step of the set-up failed, or was asked for at the wrong time."""


def on_host(*command: str | Path) -> None:
    done = subprocess.run(command, capture_output=True, text=True)
    if done.returncode:
        raise HarnessError(f"{shlex.join(map(str, command))} failed:\n{done.stdout}{done.stderr}")


@dataclass(frozen=True)
class Machine:
    """`folder` holds home/, git/ and a workspace of the machine's own. A workspace holds checkout/ and tmp/."""

    folder: Path
    project: str
    hidden: list[str]

    @property
    def home(self) -> Path:
        return self.folder / "home"

    @property
    def checkout(self) -> str:
        """The path at which commands see the checkout."""
        return f"{HOME}/{self.project}"

    @contextmanager
    def locked(self) -> Iterator[None]:
        with (self.folder / "lock").open("w") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            yield

    def init_pid(self) -> int | None:
        """Return the first process of the namespaces, if they exist. Its command line rules out a reused id."""
        try:
            pid = int((self.folder / "pid").read_text())
            if os.fsencode(self.init_name()) in Path(f"/proc/{pid}/cmdline").read_bytes().split(b"\0"):
                return pid
        except (FileNotFoundError, ProcessLookupError):
            pass
        return None

    def init_name(self) -> str:
        return f"init-{self.folder.stat().st_ino}"

    def boot(self) -> None:
        if self.init_pid():
            return
        # The shell stays, to reap orphans. It still sees the host's /proc, and so can tell its id there.
        script = f"ip link set lo up && read -r pid _ < /proc/self/stat && echo $pid && sleep {LIFETIME_SECONDS}; exit"
        holder = subprocess.Popen(
            ["unshare", "--net", "--pid", "--fork", "sh", "-c", script, self.init_name()],
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.DEVNULL,
            env={"PATH": "/usr/sbin:/usr/bin:/sbin:/bin"},
            cwd="/",
            start_new_session=True,
        )
        assert holder.stdout
        pid = holder.stdout.readline()
        if not pid:
            raise HarnessError("cannot create namespaces; run as root, with unshare and ip installed")
        (self.folder / "pid").write_bytes(pid)

    def halt(self) -> None:
        """End the first process, which ends all others in its namespace and deletes the namespaces."""
        if pid := self.init_pid():
            os.kill(pid, signal.SIGKILL)
            while self.init_pid():
                time.sleep(0.02)
        (self.folder / "pid").unlink(missing_ok=True)

    @contextmanager
    def running(self) -> Iterator[None]:
        self.boot()
        try:
            yield
        finally:
            self.halt()

    def mounts(self, workspace: Path) -> list[str]:
        """Return the commands that show this home, remote and workspace in a private mount namespace."""
        binds = {
            HOME: self.home,
            self.checkout: workspace / "checkout",
            REMOTES: self.folder / "git",
            "/tmp": workspace / "tmp",
        }
        commands = ["mount -t tmpfs none /home", "mount -t tmpfs none /srv", f"mkdir {HOME} {REMOTES}"]
        commands += [shlex.join(["mount", "--bind", str(source), target]) for target, source in binds.items()]
        return [*commands, f"cd {self.checkout}"]

    def execute(self, *command: str, workspace: Path | None = None, stdin: str = "") -> tuple[int, str, str]:
        """Return the status, stdout and stderr. They go through files, which a background job cannot hold up."""
        pid = self.init_pid()
        if pid is None:
            raise HarnessError("the machine is not running")
        steps = self.mounts(workspace or self.folder)
        steps += [shlex.join(["mount", "-t", "tmpfs", "none", path]) for path in self.hidden]
        script = " && ".join([*steps, 'exec "$@"'])
        enter = ["nsenter", "--target", str(pid), "--net", "--pid", "unshare", "--mount-proc", "sh", "-c", script, "sh"]
        with open(os.memfd_create("out"), "w+b") as stdout, open(os.memfd_create("err"), "w+b") as stderr:
            done = subprocess.run(
                [*enter, "timeout", str(TIMEOUT_SECONDS), *command],
                input=stdin.encode(errors="replace"),
                stdout=stdout,
                stderr=stderr,
                env=ENVIRONMENT,
            )
            stdout.seek(0)
            stderr.seek(0)
            return done.returncode, stdout.read().decode(errors="replace"), stderr.read().decode(errors="replace")

    def require(self, *command: str) -> str:
        code, stdout, stderr = self.execute(*command)
        if code:
            raise HarnessError(f"{shlex.join(command)} failed:\n{stdout}{stderr}")
        return stdout

    def lessons(self) -> list[dict[str, Any]]:
        listing = json.loads(self.require("folklore", "--json", "list", "--limit", "1000"))
        return [
            {**entry, "details": json.loads(self.require("folklore", "--json", "show", entry["id"]))}
            for entry in listing["lessons"]
        ]

    def stop_node(self, snapshot: str) -> None:
        """Deliver what the node has learned, save its lessons in the file `snapshot`, and stop it."""
        self.require("folklore", "team", "sync")
        (self.folder / snapshot).write_text(json.dumps(self.lessons(), indent=1))
        self.require("folklore", "down")
