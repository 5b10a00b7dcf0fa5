"""Where the agent's code runs. Each attempt has its own copy of the company's server, because an API may have state."""

import os
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from functools import cached_property
from pathlib import Path
from typing import IO

from .dataset import Company, DatasetError, Task, child_environment

LOOPBACK = "127.0.0.1"
START_TIMEOUT_S = 300
CODE_TIMEOUT_S = 120
OUTPUT_BYTES = 20_000
# An interrupted agent is killed, and cannot clean up. That closes the server's stdin, which ends its process group.
START_SERVER = "exec 3<&0; (read -r <&3; kill -KILL -- -$$) & exec bash setup.sh"


class Workspace:
    def __init__(self, task: Task, cleanup: ExitStack) -> None:
        self._company = task.company
        self._cleanup = cleanup
        self._folder = Path(cleanup.enter_context(tempfile.TemporaryDirectory()))
        shutil.copytree(task.folder / "input", self._folder / "input")

    def run(self, code: str) -> str:
        variables = {"API_BASE": self._url, "TASK_ENV_BASE_URL": self._url}
        notes = []
        with tempfile.TemporaryFile() as output:
            with _process([sys.executable, "-u", "-"], self._folder, variables, output) as process:
                try:
                    process.communicate(code.encode(), CODE_TIMEOUT_S)
                except subprocess.TimeoutExpired:
                    notes.append(f"[stopped at the time limit of {CODE_TIMEOUT_S} s]")
            size = output.seek(0, os.SEEK_END)
            output.seek(0)
            text = output.read(OUTPUT_BYTES).decode(errors="replace").rstrip()
        if size > OUTPUT_BYTES:
            notes.append(f"[output cut after {OUTPUT_BYTES:,} of {size:,} bytes; print less at a time]")
        if process.returncode:
            notes.append(f"[exit code {process.returncode}]")
        return "\n".join([text or "[no output]", *notes])

    @cached_property
    def _url(self) -> str:
        """The server starts at the first call, so that a seat without an agent has none."""
        return self._cleanup.enter_context(company_server(self._company))


@contextmanager
def company_server(company: Company) -> Iterator[str]:
    with tempfile.TemporaryDirectory() as directory, tempfile.TemporaryFile() as log, socket.socket() as reservation:
        folder = Path(directory, "env")
        shutil.copytree(company.folder / "env", folder, ignore=shutil.ignore_patterns("judge_train_eval"))
        # On Linux, a bound socket that does not listen keeps the port from other attempts, but not from the server.
        reservation.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        reservation.bind((LOOPBACK, 0))
        port = reservation.getsockname()[1]
        if sys.platform != "linux":
            reservation.close()
        variables = {"TASK_ENV_BIND": LOOPBACK, "TASK_ENV_PORT": str(port)}
        with _process(["bash", "-c", START_SERVER], folder, variables, log) as process:
            deadline = time.monotonic() + START_TIMEOUT_S
            while not _is_listening(port):
                if process.poll() is not None or time.monotonic() > deadline:
                    log.seek(0)
                    raise DatasetError(f"the server of {company.name} did not start: {log.read().decode()}")
                time.sleep(0.1)
            yield f"http://{LOOPBACK}:{port}"


def _is_listening(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex((LOOPBACK, port)) == 0


@contextmanager
def _process(
    command: list[str], folder: Path, variables: dict[str, str], output: IO[bytes]
) -> Iterator[subprocess.Popen[bytes]]:
    """Kills the process and its children afterwards."""
    environment = child_environment() | variables
    with subprocess.Popen(
        command,
        cwd=folder,
        env=environment,
        stdin=subprocess.PIPE,
        stdout=output,
        stderr=output,
        start_new_session=True,
    ) as process:
        try:
            yield process
        finally:
            with suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)
