"""Stands in for a container engine: bubblewrap gives a process its mounts, its user and a read-only root."""

import json
import os
import shutil
import signal
import subprocess
from dataclasses import dataclass, field
from pathlib import Path

from .network import Network

ROOT = Path(__file__).resolve().parents[3]
DEPLOY = ROOT / "deploy"
CERTIFICATES = "/etc/ssl/certs/ca-certificates.crt"
STOP_SECONDS = 120
UNPRIVILEGED_UID = 65534


@dataclass(frozen=True)
class Mount:
    source: Path
    target: str
    read_only: bool = True


@dataclass
class Spec:
    """What an image defines, and a manifest then overrides."""

    user: int
    volume: str
    mounts: list[Mount]
    entrypoint: list[str] = field(default_factory=list)
    command: list[str] = field(default_factory=list)
    env: dict[str, str] = field(default_factory=dict)
    health_check: list[str] = field(default_factory=list)


def folklore_image() -> Spec:
    """The last stage of the container file, with the local build as its program."""
    stage = (DEPLOY / "Containerfile").read_text().rsplit("\nFROM ", 1)[1]
    lines = [line.split(" ", 1) for line in stage.splitlines() if line[:1].isupper()]
    instructions = dict(lines)
    program = Path(os.environ.get("FOLKLORE_PROGRAM", ROOT / "target/debug/folklore")).resolve(strict=True)
    mounts = []
    for *_, source, target in (rest.split() for name, rest in lines if name == "COPY"):
        file = program if source.endswith("/release/folklore") else ROOT / source
        mounts.append(Mount(file, target + file.name if target.endswith("/") else target))
    return Spec(
        user=int(instructions["USER"].split(":")[0]),
        volume=instructions["VOLUME"],
        mounts=mounts,
        command=json.loads(instructions["CMD"]),
        env=dict(pair.split("=", 1) for pair in instructions["ENV"].split()),
        health_check=json.loads(instructions["HEALTHCHECK"].split(" CMD ")[1]),
    )


def tool_image(name: str, volume: str = "") -> Spec:
    program = Path(shutil.which(name) or name).resolve(strict=True)
    return Spec(UNPRIVILEGED_UID, volume, [Mount(program, f"/usr/local/bin/{name}")], entrypoint=[name])


class Container:
    """Starts at once, and is killed when its network is removed."""

    def __init__(self, network: Network, host: str, spec: Spec, name: str = "") -> None:
        self.network, self.host, self.spec = network, host, spec
        self.name = name or host.split(".")[0]
        self.log = network.hosts_file.with_name(f"{self.name}.log")
        self.start()
        network.cleanup.callback(self.kill)

    def start(self) -> None:
        with self.log.open("a") as log:
            command = self._confined(self.spec.entrypoint + self.spec.command)
            self.process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()

    def send(self, number: signal.Signals) -> None:
        """Signal the command itself, which is the child of bubblewrap's init process."""
        pid = self.process.pid
        for _ in range(2):
            pid = int(Path(f"/proc/{pid}/task/{pid}/children").read_text().split()[0])
        os.kill(pid, number)

    def stop(self) -> None:
        self.send(signal.SIGTERM)
        assert self.process.wait(STOP_SECONDS) == 0, f"{self.name}: {self.log.read_text()[-2000:]}"

    def run(self, *command: str) -> subprocess.CompletedProcess[str]:
        """Like `docker exec`."""
        return subprocess.run(self._confined(list(command)), capture_output=True, text=True, timeout=120)

    def output(self, *command: str) -> str:
        result = self.run(*command)
        assert result.returncode == 0, f"{self.host}: {result.stdout}{result.stderr}"
        return result.stdout.strip()

    def is_healthy(self) -> bool:
        assert self.process.poll() is None, f"{self.host} has exited: {self.log.read_text()[-2000:]}"
        return self.run(*self.spec.health_check).returncode == 0

    def _confined(self, command: list[str]) -> list[str]:
        words = ["ip", "netns", "exec", self.network.namespace(self.host), "bwrap", "--die-with-parent"]
        words += ["--unshare-pid", "--proc", "/proc", "--dev", "/dev", "--chdir", "/", "--clearenv"]
        system = [Path(path) for path in ("/bin", "/lib", "/lib64", "/usr/bin", "/usr/lib", "/usr/lib64", CERTIFICATES)]
        mounts = [Mount(path, str(path)) for path in system if path.exists()]
        for mount in [*mounts, Mount(self.network.hosts_file, "/etc/hosts"), *self.spec.mounts]:
            words += ["--dir", os.path.dirname(mount.target)]
            words += ["--ro-bind" if mount.read_only else "--bind", str(mount.source), mount.target]
        for name, value in {"PATH": "/usr/local/bin:/usr/bin:/bin", "HF_HUB_OFFLINE": "1", **self.spec.env}.items():
            words += ["--setenv", name, value]
        user = [f"--reuid={self.spec.user}", f"--regid={self.spec.user}", "--clear-groups"]
        return [*words, "--remount-ro", "/", "setpriv", *user, "--inh-caps=-all", "--bounding-set=-all", *command]
