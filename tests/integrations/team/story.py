"""Three laptops that are never online together, and a CI job behind a proxy, each in a network namespace.

Run it in a namespace of its own: unshare -rn python3 -m tests.integrations.team.story PROGRAM FOLDER
"""

import base64
import os
import socket
import ssl
import subprocess
import sys
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

from .machine import Conversation, Machine, wait_for
from .servers import WRITER, GitServer, Proxy

GIT_HOST = "10.0.0.1"
LIBRARIES = ("north", "south", "west", "east")


def ip(arguments: str, enter: tuple[str, ...] = ()) -> None:
    subprocess.run([*enter, "ip", *arguments.split()], check=True)


class Host:
    """A namespace with one link to this process's namespace, which forwards nothing between them."""

    def __init__(self, cleanup: ExitStack, number: int, has_route: bool) -> None:
        holder = cleanup.enter_context(subprocess.Popen(["unshare", "-n", "cat"], stdin=subprocess.PIPE))
        wait_for(lambda: os.readlink(f"/proc/{holder.pid}/ns/net") != os.readlink("/proc/self/ns/net"), "a namespace")
        self.enter = ("nsenter", "--preserve-credentials", "-n", "-t", str(holder.pid))
        self.link, self.gateway = f"link{number}", f"10.0.{number}.1"
        ip(f"link add {self.link} up type veth peer name eth0 netns {holder.pid}")
        ip(f"address add {self.gateway}/24 dev {self.link}")
        for command in ("link set lo up", "link set eth0 up", f"address add 10.0.{number}.2/24 dev eth0"):
            ip(command, self.enter)
        if has_route:
            ip(f"route add default via {self.gateway}", self.enter)
        ip(f"link set {self.link} down")

    @contextmanager
    def online(self) -> Iterator[None]:
        ip(f"link set {self.link} up")
        yield
        ip(f"link set {self.link} down")


def certificate(folder: Path) -> tuple[ssl.SSLContext, Path]:
    key, chain = folder / "key.pem", folder / "certificate.pem"
    options = f"-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=git -addext subjectAltName=IP:{GIT_HOST}"
    command = ["openssl", "req", "-x509", *options.split(), "-keyout", str(key), "-out", str(chain)]
    subprocess.run(command, check=True, capture_output=True)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(chain, key)
    return context, chain


def expect_briefing(machine: Machine, libraries: tuple[str, ...]) -> None:
    briefing = Conversation(machine).briefing()
    assert all(f"-l{library}" in briefing for library in libraries), f"{machine.home.name} got: {briefing}"
    print(f"{machine.home.name} is briefed with the fixes of {', '.join(libraries)}")


def main(program: Path, folder: Path, cleanup: ExitStack) -> None:
    assert [name for _, name in socket.if_nameindex() if name.startswith(("e", "w"))] == [], "run it with unshare -rn"
    ip("link set lo up")
    ip(f"address add {GIT_HOST}/32 dev lo")
    forwarding = Path("/proc/sys/net/ipv4/ip_forward")
    forwarding.write_text("0")
    server = GitServer(folder / "server", GIT_HOST)
    url = server.create("acme/shop.git")
    hosts = {name: Host(cleanup, n, name != "ci") for n, name in enumerate((*LIBRARIES[:3], "ci", "newcomer"), 1)}
    machines = {name: Machine(program, folder / name, WRITER * (name != "ci"), it.enter) for name, it in hosts.items()}
    for machine in machines.values():
        machine.speed_up()
        cleanup.callback(machine.stop)

    # No command delivers these: the daemon does so by itself.
    for count, name in enumerate(LIBRARIES[:3], 1):
        with hosts[name].online():
            laptop = machines[name].clone(url)
            laptop.folklore("up", "--detach", "--no-listen")
            print(laptop.start_team() if name == "north" else laptop.folklore("team", "join", "--yes"))
            Conversation(laptop).learn(name)
            wait_for(lambda it=laptop: it.mailbox()["undelivered"] == 0, "the push")  # type: ignore[misc]
            expect_briefing(laptop, LIBRARIES[:count])
            laptop.stop()

    with hosts["ci"].online():
        tls, authority = certificate(folder)
        secure, job = GitServer(server.root, GIT_HOST, tls), machines["ci"]
        proxy, secure_url = Proxy(hosts["ci"].gateway, secure), f"{secure.origin}/acme/shop.git"
        assert "connect" in job.run("git", "ls-remote", secure_url).stderr, "the job must have no direct route"
        job.environment |= {"HTTPS_PROXY": proxy.url, "GIT_SSL_CAINFO": str(authority)}
        # As in GitHub's checkout action, only the checkout's own settings have the token.
        header = f"Authorization: Basic {base64.b64encode(f'x:{WRITER}'.encode()).decode()}"
        job.clone(secure_url, "--depth=1", "--config", f"http.{secure.origin}/.extraheader={header}")
        tunnels = proxy.tunnels
        print(job.folklore("team", "join", "--ci", "--client", "claude-code"))
        expect_briefing(job, LIBRARIES[:3])
        Conversation(job).overcome("east")
        print(job.folklore("team", "sync"))
        assert proxy.tunnels > tunnels
        job.stop()

    for name in LIBRARIES[:3]:
        with hosts[name].online():
            laptop = machines[name]
            laptop.folklore("up", "--detach", "--no-listen")
            wait_for(lambda it=laptop: it.mailbox()["lessons"] == len(LIBRARIES), "the fetch")  # type: ignore[misc]
            expect_briefing(laptop, LIBRARIES)
            laptop.stop()

    with hosts["newcomer"].online():
        newcomer = machines["newcomer"].clone(url)
        print(newcomer.folklore("team", "join", "--yes"))
        expect_briefing(newcomer, LIBRARIES)
        print(newcomer.folklore("team", "status"))

    # With a route between them, two members find each other through the mailbox and then outlive it.
    forwarding.write_text("1")
    with hosts["north"].online(), hosts["newcomer"].online():
        north = machines["north"]
        north.folklore("up", "--detach", "--listen", "0.0.0.0:4001")
        north.folklore("team", "sync")
        newcomer.folklore("team", "sync")
        server.is_down = True
        north.teach("Sent directly")
        wait_for(lambda: "Sent directly" in newcomer.titles(), "gossip")
    print("all fixes reached all members")


if __name__ == "__main__":
    with ExitStack() as stack:
        main(Path(sys.argv[1]).resolve(), Path(sys.argv[2]).resolve(), stack)
