"""A Gitea server on loopback, with its built-in SSH server and without any use of the network."""

import base64
import getpass
import json
import os
import secrets
import signal
import socket
import subprocess
import urllib.error
import urllib.request
from contextlib import suppress
from pathlib import Path
from typing import Any

from tests.integrations.team.machine import TIMEOUT, wait_for

ADMINISTRATOR = "operator"
# Every account has this password, which is new in each run.
PASSWORD = secrets.token_hex(12)
STOP_SECONDS = 20

SETTINGS = """\
RUN_USER = {user}
WORK_PATH = {folder}
; Containers often have no other user.
I_AM_BEING_UNSAFE_RUNNING_AS_ROOT = true
[server]
HTTP_ADDR = 127.0.0.1
HTTP_PORT = {http_port}
ROOT_URL = {origin}/
LOCAL_ROOT_URL = http://127.0.0.1:{http_port}/
START_SSH_SERVER = true
BUILTIN_SSH_SERVER_USER = git
SSH_LISTEN_HOST = 127.0.0.1
SSH_PORT = {ssh_port}
SSH_LISTEN_PORT = {ssh_port}
SSH_SERVER_HOST_KEYS = {folder}/host-key
OFFLINE_MODE = true
[database]
DB_TYPE = sqlite3
SQLITE_JOURNAL_MODE = WAL
SQLITE_TIMEOUT = 20000
[security]
INSTALL_LOCK = true
PASSWORD_HASH_ALGO = pbkdf2_v1
[oauth2]
ENABLED = false
[actions]
ENABLED = false
[cron.update_checker]
ENABLED = false
"""


def free_ports() -> tuple[int, int]:
    with socket.create_server(("127.0.0.1", 0)) as first, socket.create_server(("127.0.0.1", 0)) as second:
        return first.getsockname()[1], second.getsockname()[1]


class Gitea:
    """Runs inside a `with` block. `host` is a name of 127.0.0.1."""

    def __init__(self, program: Path, folder: Path, host: str) -> None:
        self.program = program
        self.folder = folder
        self.host = host
        self.http_port, self.ssh_port = free_ports()
        self.origin = f"http://{host}:{self.http_port}"
        self.environment = {"PATH": os.environ["PATH"], "HOME": str(folder), "USER": getpass.getuser()}
        self.opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))

    def __enter__(self) -> "Gitea":
        self.folder.mkdir()
        settings = self.folder / "app.ini"
        settings.write_text(SETTINGS.format(user=getpass.getuser(), **vars(self)))
        self.run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", "host-key")
        gitea = [str(self.program), "--config", str(settings)]
        self.run(*gitea, "migrate")
        account = ["--username", ADMINISTRATOR, "--password", PASSWORD, "--email", f"{ADMINISTRATOR}@example.com"]
        self.run(*gitea, "admin", "user", "create", "--admin", *account)
        with (self.folder / "log").open("w") as log:
            self.process = subprocess.Popen(
                [*gitea, "web"], cwd=self.folder, env=self.environment, stdout=log, stderr=log, start_new_session=True
            )
        try:
            wait_for(self.is_ready, "Gitea to start")
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        self.process.terminate()
        with suppress(subprocess.TimeoutExpired):
            self.process.wait(STOP_SECONDS)
        with suppress(ProcessLookupError):
            os.killpg(self.process.pid, signal.SIGKILL)
        self.process.wait()

    def run(self, *command: str) -> None:
        done = subprocess.run(
            command, cwd=self.folder, env=self.environment, capture_output=True, text=True, timeout=TIMEOUT
        )
        assert done.returncode == 0, done.stdout + done.stderr

    def is_ready(self) -> bool:
        assert self.process.poll() is None, f"Gitea has stopped: see {self.folder / 'log'}"
        try:
            socket.create_connection(("127.0.0.1", self.ssh_port), TIMEOUT).close()
            return bool(self.visit("/api/healthz"))
        except OSError:
            return False

    def url(self, repository: str, transport: str) -> str:
        start = self.origin if transport == "http" else f"ssh://git@{self.host}:{self.ssh_port}"
        return f"{start}/{repository}.git"

    def known_host(self) -> str:
        return f"[{self.host}]:{self.ssh_port} {(self.folder / 'host-key.pub').read_text()}"

    def visit(self, path: str) -> str:
        """Return what a visitor without an account gets."""
        with self.opener.open(self.origin + path, timeout=TIMEOUT) as response:
            return str(response.read().decode())

    def api(self, method: str, path: str, user: str = ADMINISTRATOR, **fields: Any) -> Any:
        login = base64.b64encode(f"{user}:{PASSWORD}".encode()).decode()
        request = urllib.request.Request(
            f"{self.origin}/api/v1{path}",
            data=json.dumps(fields).encode() if fields else None,
            headers={"Authorization": f"Basic {login}", "Content-Type": "application/json"},
            method=method,
        )
        try:
            with self.opener.open(request, timeout=TIMEOUT) as response:
                return json.loads(response.read() or "null")
        except urllib.error.HTTPError as error:
            raise AssertionError(f"{method} {path}: {error.code} {error.read().decode()}") from None

    def add_user(self, name: str, public_key: str) -> None:
        email = f"{name}@example.com"
        self.api("POST", "/admin/users", username=name, email=email, password=PASSWORD, must_change_password=False)
        if public_key:
            self.api("POST", f"/admin/users/{name}/keys", title="laptop", key=public_key)
