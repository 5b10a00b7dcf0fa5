"""Daemons in three sites, and the measurements on them."""

import random
import string
import time
from dataclasses import dataclass
from pathlib import Path
from statistics import mean

from ..fleet.clients import PATIENCE_SECONDS
from ..sites.daemon import BANK, Daemon
from .network import SITES, SiteNetwork

MB_A_DAY = 86_400 / 1e6
LESSONS = 30
LESSON_WORDS = 40
POLL_SECONDS = 0.1


@dataclass(frozen=True)
class Sent:
    """A daemon's bytes, by who counted them. Earlier releases report only messages."""

    kernel: int
    reported: int
    messages: int

    def since(self, earlier: "Sent") -> "Sent":
        return Sent(self.kernel - earlier.kernel, self.reported - earlier.reported, self.messages - earlier.messages)


class Fleet:
    def __init__(self, network: SiteNetwork, program: Path, size: int, scratch: Path) -> None:
        self.network = network
        self.random = random.Random(1)
        # Sites join one after another, which makes it hardest to find neighbours at other sites.
        self.site_of: dict[Daemon, str] = {}
        for number in range(size):
            site = SITES[number * len(SITES) // size]
            host = f"host{number}{site}"
            network.add_member(host, site, number)
            self.site_of[Daemon(network, host, number, program, scratch)] = site
        self.nodes = list(self.site_of)

    def join(self) -> None:
        owner, *members = self.nodes
        for node in self.nodes:
            node.start()
        owner.call("bank/create", name=BANK)
        ticket = owner.call("bank/invite", bank=BANK, name="members")["ticket"]
        for member in members:
            member.call("bank/join", ticket=ticket)
        self._await_equal_records()

    def describe_links(self) -> str:
        statuses = {node: node.call("status") for node in self.nodes}
        sites = {status["node"]: self.site_of[node] for node, status in statuses.items()}
        neighbours = {
            node: [sites[peer["id"]] for peer in status["peers"] if peer["connected"]]
            for node, status in statuses.items()
        }
        counts = [len(found) for found in neighbours.values()]
        spread = sum(bool(set(found) - {self.site_of[node]}) for node, found in neighbours.items())
        return (
            f"neighbours: {min(counts)} to {max(counts)}, mean {mean(counts):.1f}; {spread} nodes link to another site"
        )

    def measure_idle(self, seconds: float) -> str:
        began = time.monotonic()
        before = self._sent()
        time.sleep(seconds)
        elapsed = time.monotonic() - began
        sent = self._sent_since(before)
        rates = [it.kernel / elapsed for it in sent]
        return (
            f"{mean(rates):.0f} B/s a node, {mean(rates) * MB_A_DAY:.1f} MB a day "
            f"(busiest node {max(rates) * MB_A_DAY:.1f}); "
            f"status counts {mean(it.reported for it in sent) / elapsed:.0f} B/s, "
            f"messages {mean(it.messages for it in sent) / elapsed:.0f}"
        )

    def measure_deliveries(self) -> str:
        began = time.monotonic()
        before = self._sent()
        for _ in range(LESSONS):
            self._teach(self.random.choice(self.nodes))
            time.sleep(1)
        self._await_equal_records()
        sent = self._sent_since(before)
        deliveries = LESSONS * (len(self.nodes) - 1)
        return (
            f"{LESSONS} lessons in {time.monotonic() - began:.0f} s: {sum(it.kernel for it in sent) // deliveries} B a "
            f"delivery; status counts {sum(it.reported for it in sent) // deliveries}, "
            f"messages {sum(it.messages for it in sent) // deliveries}"
        )

    def measure_heal(self, apart_seconds: float) -> str:
        self.network.isolate_sites()
        for site in SITES:
            self._teach(self.random.choice([node for node in self.nodes if self.site_of[node] == site]))
        traffic = self.measure_idle(apart_seconds)
        assert len({node.root() for node in self.nodes}) == len(SITES), (
            "each site must agree, and differ from the others"
        )
        self.network.heal()
        began = time.monotonic()
        self._await_equal_records()
        return f"healed in {time.monotonic() - began:.1f} s; while apart: {traffic}"

    def _teach(self, node: Daemon) -> None:
        words = ["".join(self.random.choices(string.ascii_lowercase, k=6)) for _ in range(LESSON_WORDS)]
        title, content = " ".join(words[:5]), " ".join(words[5:])
        node.call("teach", bank=BANK, kind="pitfall", title=title, applies_when=title, content=content)

    def _await_equal_records(self) -> None:
        deadline = time.monotonic() + PATIENCE_SECONDS
        while time.monotonic() < deadline:
            root = self.nodes[0].root()
            if all(node.root() == root for node in reversed(self.nodes)):
                return
            time.sleep(POLL_SECONDS)
        raise AssertionError("the nodes did not converge")

    def _sent(self) -> list[Sent]:
        sent = []
        for node in self.nodes:
            status = node.call("status")
            reported = status.get("wire_traffic", status["traffic"])
            sent.append(Sent(self.network.bytes_sent(node.site), reported["bytes_out"], status["traffic"]["bytes_out"]))
        return sent

    def _sent_since(self, before: list[Sent]) -> list[Sent]:
        return [now.since(earlier) for now, earlier in zip(self._sent(), before, strict=True)]
