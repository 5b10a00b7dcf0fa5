"""Makes a site with each kind of manifest, from the options that the deployment guide gives an operator."""

import json
import secrets
import ssl
import subprocess
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from . import model
from .clients import Client, wait_until
from .containers import DEPLOY, Container, Mount, tool_image
from .manifests import Release, compose_up, empty_volume, start_unit
from .network import API_PORT, Network

GATEWAY_PORTS = [7878, 7879, 7880]
BALANCER_PORT = 8443


@dataclass
class Server:
    container: Container
    port: int
    ready_path: str
    loopback_only: bool = False

    @property
    def address(self) -> str:
        host = "127.0.0.1" if self.loopback_only else self.container.network.addresses[self.container.host]
        return f"{host}:{self.port}"

    def await_ready(self) -> None:
        def is_ready() -> bool:
            assert self.container.process.poll() is None, self.container.log.read_text()[-2000:]
            return self.container.run("curl", "-sf", f"http://127.0.0.1:{self.port}{self.ready_path}").returncode == 0

        wait_until(f"{self.container.name} is ready", is_ready)

    def start(self) -> None:
        self.container.start()
        self.await_ready()

    def restart(self) -> None:
        self.container.stop()
        self.start()


class Site:
    """Starts nginx on the host `name`, and waits for the daemon and the gateways."""

    def __init__(self, name: str, volumes: Path, daemon: Container, gateways: list[Server], token: str) -> None:
        self.name = name
        self.daemon = Server(daemon, API_PORT, "/readyz")
        self.gateways = gateways
        self.token = token
        self.address = daemon.network.addresses.get(name) or daemon.network.add_host(name)
        self.nginx_files = empty_volume(volumes)
        self.tls = self._make_certificate()
        self.nginx = self._start_nginx(daemon.network)
        for server in [self.daemon, *gateways]:
            server.await_ready()
        wait_until(f"nginx of {name} runs", (self.nginx_files / "nginx.pid").exists)

    def cli(self, *words: str) -> Any:
        return json.loads(self.daemon.container.output("folklore", "--json", *words))

    def ticket(self) -> str:
        return self.daemon.container.output("folklore", "fleet", "init")

    def logs(self) -> str:
        files = [server.container.log for server in [self.daemon, *self.gateways]]
        return "".join(file.read_text() for file in [*files, self.nginx.log, *self.nginx_files.glob("*.log")])

    def _make_certificate(self) -> ssl.SSLContext:
        command = "openssl req -x509 -newkey ed25519 -nodes -keyout key.pem -out cert.pem -subj /CN=site -addext"
        words = [*command.split(), f"subjectAltName=IP:{self.address}"]
        subprocess.run(words, cwd=self.nginx_files, check=True, capture_output=True)
        (self.nginx_files / "key.pem").chmod(0o644)
        return ssl.create_default_context(cafile=self.nginx_files / "cert.pem")

    def _start_nginx(self, network: Network) -> Container:
        config = (DEPLOY / "site/nginx.conf").read_text()
        # This stands in for published ports, and for a Service's endpoints.
        for port, gateway in zip(GATEWAY_PORTS, self.gateways, strict=True):
            config = config.replace(f"127.0.0.1:{port}", gateway.address)
        (self.nginx_files / "nginx.conf").write_text(f"daemon off; events {{}} http {{\n{config}}}")
        spec = tool_image("nginx")
        for target in ("/etc/nginx", "/etc/folklore", "/var/log/nginx", "/var/lib/nginx", "/run"):
            spec.mounts.append(Mount(self.nginx_files, target, read_only=False))
        return Container(network, self.name, spec, f"{self.name}-nginx")


def chart_site(network: Network, volumes: Path, ticket: str = "") -> Site:
    values = [
        f"site.upstream={model.URL},site.model={model.NAME},site.keySecret=model,bank.name=fleet",
        "site.address=chart-folklore-sync:4001",
        "bank.ticketSecret=ticket" if ticket else "site.newFleet=true",
    ]
    release = Release(network, volumes, "chart", "--set", ",".join(values))
    release.store("Secret", "model", {"key": model.WRITER_KEY})
    release.store("Secret", "ticket", {"ticket": ticket})
    daemon = release.start_pod(0)
    for service in release.services():
        assert service not in release.services("-gateway")
        network.add_name(service, daemon.host)
    pods = [release.start_pod(ordinal, "-gateway") for ordinal in range(release.workload("-gateway")["replicas"])]
    site = Site("chart", volumes, daemon, [_gateway(pod) for pod in pods], release.tokens["agents"])
    for pod, suffix, metrics in ((daemon, "", "/metrics"), (pods[0], "-gateway", "/folklore/metrics")):
        for port, host, path in release.probes(suffix):
            Client(pod, port=port, host=host).call(path)
        scraper = Client(pod, release.tokens["prometheus"], port, host=network.addresses[pod.host])
        subprocess.run(["promtool", "check", "metrics"], input=scraper.call(metrics), text=True, check=True)
    return site


def compose_site(network: Network, volumes: Path, ticket: str = "") -> Site:
    etc, token = _etc_folklore(volumes, ticket, "SITE_ADDRESS=daemon:4001")
    services = compose_up(network, volumes, "site/compose.yaml", SITE_DIR=str(etc))
    daemon = services.pop("daemon")
    return Site("compose", volumes, daemon, [_gateway(service) for service in services.values()], token)


def systemd_site(network: Network, volumes: Path, host: str, ticket: str, *variables: str) -> Site:
    etc, token = _etc_folklore(volumes, ticket, *variables)
    daemon = start_unit(network, host, etc, ["folklore.service", "site/daemon.conf"])
    gateways = []
    for port in GATEWAY_PORTS:
        unit = start_unit(network, host, etc, ["site/folklore-gateway@.service"], str(port))
        gateways.append(Server(unit, port, "/folklore/ready", loopback_only=True))
    return Site(host, volumes, daemon, gateways, token)


def _gateway(container: Container) -> Server:
    return Server(container, GATEWAY_PORTS[0], "/folklore/ready")


def _etc_folklore(volumes: Path, ticket: str, *variables: str) -> tuple[Path, str]:
    """Return the folder with a site's options and secrets, and the agents' token."""
    etc = empty_volume(volumes)
    lines = [f"SITE_UPSTREAM={model.URL}", f"SITE_MODEL={model.NAME}", *variables]
    if not ticket:
        lines.append("SITE_NEW_FLEET=true")
    (etc / "site.env").write_text((DEPLOY / "site/site.env").read_text() + "\n".join(lines))
    token = secrets.token_hex(32)
    (etc / "secrets").mkdir()
    for name, text in {"agents": token, "key": model.WRITER_KEY, "ticket": ticket}.items():
        (etc / "secrets" / name).write_text(text)
    return etc, token
