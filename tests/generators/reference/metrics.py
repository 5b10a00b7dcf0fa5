"""Lists the series of a daemon and a gateway, from the descriptions that they serve."""

import json
import re
import subprocess
import time
import urllib.error
import urllib.request
from collections.abc import Callable, Iterator
from contextlib import contextmanager

from . import markdown
from .program import TIMEOUT_SECONDS, Program

INTRODUCTION = """\
[Monitoring](../guides/monitoring.md#metrics-and-alerts) shows how to scrape these series.
Most appear only once they have a value. The daemon also has libp2p's own series, and with a control group
[its differences](../guides/control-group.md#metrics)."""
SERIES = re.compile(r"^# HELP (folklore_\w+) (.*?)\.?\n# TYPE \1 (\w+)$", re.MULTILINE)
# The commands of `use` return before these are counted.
LATE_SERIES = [
    "folklore_announced_records_total",
    "folklore_bodies_received_total",
    "folklore_sessions_ended_total",
    "folklore_wire_bytes_total",
]


def request(url: str, headers: dict[str, str], body: bytes | None = None) -> str:
    """The response's body, whatever its status."""
    without_proxy = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    try:
        response = without_proxy.open(urllib.request.Request(url, body, headers), timeout=TIMEOUT_SECONDS)
    except urllib.error.HTTPError as error:
        response = error
    with response:
        return str(response.read(), "utf-8")


def wait_for(scrape: Callable[[], str], names: list[str]) -> str:
    deadline = time.monotonic() + TIMEOUT_SECONDS
    while True:
        text = scrape()
        missing = [name for name in names if name not in text]
        if not missing:
            return text
        if time.monotonic() > deadline:
            raise TimeoutError(f"the daemon has no series {missing}")
        time.sleep(0.1)


@contextmanager
def running(program: Program) -> Iterator[None]:
    program.output("up", "--detach")
    try:
        yield
    finally:
        program.output("down")


def use(program: Program, daemon_scrape: Callable[[], str]) -> str:
    """Grade a run, recall, and exchange lessons with a peer. Returns the daemon's metrics after that."""
    program.output("begin", "Refund an order", "--name", "job")
    program.output("end", "job", "--outcome", "success")
    program.output("recall", "Refund an order")
    peer = Program(program.path, program.home / "peer")
    peer.home.mkdir()
    peer.output("init", "--join", program.output("bank", "invite").strip())
    with running(peer):
        peer.output("sync", "--wait")
        peer.output("teach", "--all-projects", "Refund each card separately.")
        program.output("teach", "--all-projects", "Look the order up first.")
        peer.output("sync", "--wait")
    return wait_for(daemon_scrape, LATE_SERIES)


def scrape_gateway(program: Program, upstream: str) -> str:
    """The metrics of a gateway that has had one unreadable call and one grade."""
    command = [str(program.path), "gateway", "--json", "--listen", "127.0.0.1:0", "--upstream", upstream]
    with subprocess.Popen(command, env=program.env(), stdout=subprocess.PIPE, stderr=subprocess.DEVNULL) as gateway:
        try:
            assert gateway.stdout is not None
            url = json.loads(gateway.stdout.readline())["url"]
            request(f"{url}/v1/completions", {}, b"{}")
            request(f"{url}/folklore/end", {"Folklore-Run": "job", "Folklore-Outcome": "success"}, b"")
            return request(f"{url}/folklore/metrics", {})
        finally:
            gateway.terminate()


def table(scraped: str) -> str:
    rows = [[f"`{name}`", kind, markdown.escape(meaning)] for name, meaning, kind in sorted(SERIES.findall(scraped))]
    return markdown.table(["series", "type", "meaning"], rows)


def render(program: Program) -> str:
    with running(program):
        [file] = program.home.rglob("daemon.json")
        daemon = json.loads(file.read_text(encoding="utf-8"))
        url = f"http://{daemon['http']}"
        of_daemon = use(program, lambda: request(f"{url}/metrics", {"Authorization": f"Bearer {daemon['token']}"}))
        # No model need answer, so the daemon stands in for the upstream.
        of_gateway = scrape_gateway(program, url)
    blocks = [INTRODUCTION, "## The daemon", table(of_daemon), "## A gateway", table(of_gateway)]
    return markdown.page("Metrics", blocks)
