"""Measures neighbours, idle traffic, bytes per delivery and heal times of daemons in three sites."""

import argparse
import os
import shutil
import signal
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path

from .fleet import Fleet
from .network import SITES, SiteNetwork

MAX_NODES = 250
REST_SECONDS = 45


def measure(fleet: Fleet, options: argparse.Namespace) -> Iterator[str]:
    fleet.join()
    time.sleep(REST_SECONDS)
    yield fleet.describe_links()
    yield f"idle: {fleet.measure_idle(options.idle)}"
    yield fleet.measure_deliveries()
    for _ in range(options.heals):
        yield fleet.measure_heal(options.apart)
        time.sleep(REST_SECONDS)
        yield fleet.describe_links()


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="python3 -m tests.integrations.traffic", description=__doc__)
    parser.add_argument("programs", type=Path, nargs="+", help="each gets a fleet of its own, in turn")
    parser.add_argument("--nodes", type=int, default=30, help="default: 30")
    parser.add_argument("--idle", type=float, default=300, help="seconds (default: 300)")
    parser.add_argument("--apart", type=float, default=120, help="seconds of each partition (default: 120)")
    parser.add_argument("--heals", type=int, default=3, help="default: 3")
    options = parser.parse_args()
    if not len(SITES) <= options.nodes <= MAX_NODES:
        parser.error(f"--nodes must be from {len(SITES)} to {MAX_NODES}")
    if os.geteuid() != 0 or not all(map(shutil.which, ["ip", "nft", "sysctl"])):
        parser.error("run this as root, with iproute2, nftables and procps installed")
    return options


def main() -> None:
    options = parse_options()
    for stop in (signal.SIGHUP, signal.SIGTERM):
        signal.signal(stop, lambda number, _: sys.exit(f"stopped by {signal.Signals(number).name}"))
    for program in options.programs:
        scratch = Path(tempfile.mkdtemp(prefix="folklore-traffic-"))
        print(f"{program}, {options.nodes} nodes; homes and logs are kept in {scratch} after a failure", flush=True)
        with ExitStack() as cleanup:
            fleet = Fleet(SiteNetwork(cleanup, scratch / "hosts"), program.resolve(), options.nodes, scratch)
            for line in measure(fleet, options):
                print(f"  {line}", flush=True)
        shutil.rmtree(scratch)


if __name__ == "__main__":
    main()
