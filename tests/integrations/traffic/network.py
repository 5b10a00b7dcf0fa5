"""A namespace for each daemon, so that the kernel counts its traffic. A site is a /24."""

from itertools import combinations
from pathlib import Path

from ..fleet.network import ROUTER, Network

SITES = "abc"
GATEWAY = "10.77.255.1"
SENT_BYTES_COLUMN = 8


class SiteNetwork(Network):
    def add_member(self, host: str, site: str, number: int) -> None:
        subnet = f"10.77.{SITES.index(site)}"
        address = f"{subnet}.{number + 1}"
        self.addresses[site] = f"{subnet}.0/24"
        self.addresses[host] = address
        self._add_namespace(host)
        self._run(ROUTER, "sysctl net.ipv4.ip_forward=1")
        self._run(ROUTER, f"ip link add name {host} type veth peer name eth0 netns {self.namespace(host)}")
        for end, device, own, other in ((ROUTER, host, GATEWAY, address), (host, "eth0", address, GATEWAY)):
            self._run(end, f"ip address add {own} peer {other} dev {device}")
            # Segmentation offload would count the headers of several packets once.
            self._run(end, f"ip link set dev {device} gso_max_segs 1 up")
        self._run(host, f"ip route add default via {GATEWAY}")

    def isolate_sites(self) -> None:
        for site, other in combinations(SITES, 2):
            self.partition(site, [other])

    def bytes_sent(self, host: str) -> int:
        """Everything that left the host's interface, including Ethernet headers."""
        self.enter(host)
        counters = Path("/proc/thread-self/net/dev").read_text().split("eth0:")[1].split()
        return int(counters[SENT_BYTES_COLUMN])
