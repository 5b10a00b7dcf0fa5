"""Hosts in network namespaces, joined by one router. Nothing here has a link to the machine's own network."""

import ctypes
import os
import subprocess
from collections.abc import Iterable
from contextlib import ExitStack
from pathlib import Path

API_PORT = 8080
CLONE_NEWNET = 0x40000000
ROUTER = "router"


class Network:
    def __init__(self, cleanup: ExitStack, hosts_file: Path) -> None:
        self.cleanup = cleanup
        self.hosts_file = hosts_file
        self.addresses: dict[str, str] = {}
        hosts_file.write_text("127.0.0.1 localhost\n")
        self._add_namespace(ROUTER)
        chains = (f"chain {name} {{ type filter hook forward priority 0; }};" for name in ("loss", "partition"))
        self._run(ROUTER, f"nft table ip faults {{ {' '.join(chains)} }}")

    def namespace(self, host: str) -> str:
        return f"fleet-{os.getpid()}-{host}"

    def add_host(self, host: str, *, behind_nat: bool = False) -> str:
        """Return the address at which other hosts see it. A NAT forwards only the port of the HTTP API."""
        subnet = f"10.77.{len(self.addresses)}"
        edge = f"{host}-nat" if behind_nat else host
        self._attach(edge, ROUTER, subnet)
        if behind_nat:
            self._attach(host, edge, "192.168.7")
            outward = "type nat hook postrouting priority 100; oifname eth0 masquerade random;"
            inward = f"type nat hook prerouting priority -100; iifname eth0 tcp dport {API_PORT} dnat to 192.168.7.2;"
            self._run(edge, f"nft table ip nat {{ chain outward {{ {outward} }}; chain inward {{ {inward} }}; }}")
        self.addresses[host] = f"{subnet}.2"
        self.add_name(host, host)
        return self.addresses[host]

    def add_name(self, name: str, host: str) -> None:
        with self.hosts_file.open("a") as hosts:
            hosts.write(f"{self.addresses[host]} {name}\n")

    def enter(self, host: str) -> None:
        """Move this thread, and those that it starts, to a host."""
        with open(f"/run/netns/{self.namespace(host)}") as namespace:
            if ctypes.CDLL(None, use_errno=True).setns(namespace.fileno(), CLONE_NEWNET):
                raise OSError(ctypes.get_errno(), "cannot enter the namespace")

    def lose_packets(self, percent: int) -> None:
        self._run(ROUTER, f"nft add rule ip faults loss numgen random mod 100 lt {percent} counter drop")

    def packets_lost(self) -> int:
        return int(self._run(ROUTER, "nft list chain ip faults loss").split("packets")[1].split()[0])

    def partition(self, host: str, others: Iterable[str]) -> None:
        """Silently drop all packets between `host` and `others`."""
        for other in others:
            ends = self.addresses[host], self.addresses[other]
            for source, destination in (ends, ends[::-1]):
                self._run(ROUTER, f"nft add rule ip faults partition ip saddr {source} ip daddr {destination} drop")

    def heal(self) -> None:
        self._run(ROUTER, "nft flush chain ip faults partition")

    def _add_namespace(self, host: str) -> None:
        subprocess.run(["ip", "netns", "add", self.namespace(host)], check=True)
        self.cleanup.callback(subprocess.run, ["ip", "netns", "delete", self.namespace(host)], check=True)
        self._run(host, "ip link set lo up")

    def _attach(self, host: str, gateway: str, subnet: str) -> None:
        self._add_namespace(host)
        link = f"to{subnet}"
        self._run(gateway, "sysctl net.ipv4.ip_forward=1")
        self._run(gateway, f"ip link add name {link} type veth peer name eth0 netns {self.namespace(host)}")
        for end, device, number in ((gateway, link, 1), (host, "eth0", 2)):
            self._run(end, f"ip address add {subnet}.{number}/24 dev {device}")
            self._run(end, f"ip link set dev {device} up")
        self._run(host, f"ip route add default via {subnet}.1")

    def _run(self, host: str, command: str) -> str:
        return subprocess.check_output(["ip", "netns", "exec", self.namespace(host), *command.split()], text=True)
