"""Scenarios for sites of one daemon and three gateways behind nginx."""

import json
import os
import signal
from collections.abc import Callable
from functools import partial
from pathlib import Path

from . import model
from .clients import wait_until
from .containers import Container, Mount, tool_image
from .network import Network
from .runs import Traffic
from .sites import Site, chart_site, compose_site, systemd_site

RUNS = int(os.environ.get("FLEET_RUNS", "1000"))
RUNS_IN_AN_OUTAGE = 15
CORRECTION = "Refunds for a damaged parcel go to the reserve account."


def guide(network: Network, volumes: Path) -> None:
    """The deployment guide: three sites, a second owner, and a site whose only way out is an HTTP proxy."""
    model.serve(network)
    first = compose_site(network, volumes)
    second = chart_site(network, volumes, first.ticket())
    first.cli("bank", "owner", second.cli("status")["node"], "--bank", "fleet")
    second.cli("sync", "--wait")
    first.daemon.container.stop()

    network.add_host("systemd")
    network.partition("systemd", [first.daemon.container.host, second.daemon.container.host])
    start_tunnel(network, volumes, "systemd", "chart-folklore-sync:4001")
    third = systemd_site(network, volumes, "systemd", second.ticket(), "FOLKLORE_NETWORK_PEERS=127.0.0.1:4002")
    teacher = Traffic(third)
    teacher.grade(teacher.run(), "failure", CORRECTION)
    await_lesson(Traffic(second))
    first.daemon.start()
    await_lesson(Traffic(first))

    teacher.run(system="A long prompt. " * 200_000)
    for site in (first, second, third):
        policy = site.cli("bank", "policy", "fleet")
        assert policy["closed"]
        assert policy["identifiers_only"]
        assert policy["author_quota"] == 200_000_000
        assert site.cli("runs", "retention")["policy"]["keep_seconds"] == 30 * 24 * 3600
        check_logs(site)


def restarts(network: Network, volumes: Path) -> None:
    """Two sites serve streamed and graded runs while every process restarts, a daemon is killed and the link is cut."""
    model.serve(network)
    first = Traffic(chart_site(network, volumes))
    second = Traffic(compose_site(network, volumes, first.site.ticket()))
    faults: list[Callable[[], None]] = []
    for traffic in (first, second):
        traffic.start()
        faults += [gateway.restart for gateway in traffic.site.gateways]
        faults += [partial(restart_daemon, traffic), partial(traffic.site.nginx.send, signal.SIGHUP)]
    faults += [partial(cut_link, second, first), partial(kill_daemon, first)]

    def has_served(runs: int) -> bool:
        return first.progress() + second.progress() >= runs

    await_runs(first)
    for number, fault in enumerate(faults, 1):
        fault()
        share = RUNS * number // len(faults)
        wait_until(f"{share} runs are served", partial(has_served, share))
    first.stop()
    second.stop()
    runs = first.runs + second.runs
    repeated = sum(run.retries > 0 for run in runs)
    warned = sum(bool(run.warning) for run in runs)
    print(f"        {len(runs)} runs, no failed model call; {repeated} grades were sent again, {warned} had a warning")
    problems = first.audit() + second.audit()
    assert not problems, "\n".join(problems)
    for site in (first.site, second.site):
        checks = json.loads(site.daemon.container.run("folklore", "doctor", "--verify", "--json").stdout)["checks"]
        # Runs that began in an outage got no lessons, which the row "briefings" rightly reports.
        failed = [check for check in checks if not check["ok"] and check["name"] != "briefings"]
        assert not failed, failed
        check_logs(site)


def restart_daemon(traffic: Traffic) -> None:
    traffic.site.daemon.container.stop()
    await_runs(traffic)
    traffic.site.daemon.start()


def kill_daemon(traffic: Traffic) -> None:
    """Also restarts a gateway while events wait in its queue, as an upgrade does."""
    traffic.site.daemon.container.kill()
    await_runs(traffic)
    traffic.site.gateways[0].restart()
    await_runs(traffic)
    traffic.site.daemon.start()


def cut_link(teacher: Traffic, learner: Traffic) -> None:
    daemon = teacher.site.daemon.container
    daemon.network.partition(daemon.host, [learner.site.daemon.container.host])
    teacher.grade(teacher.run(), "failure", CORRECTION)
    await_lesson(teacher)
    wait_until("the cut is noticed", lambda: "cut off" in daemon.run("folklore", "doctor").stdout)
    assert not any("reserve" in run.answer for run in learner.runs)
    daemon.network.heal()
    await_lesson(learner)


def await_runs(traffic: Traffic) -> None:
    goal = traffic.progress() + RUNS_IN_AN_OUTAGE
    wait_until(f"{traffic.site.name} reaches run {goal}", lambda: traffic.progress() >= goal)


def await_lesson(traffic: Traffic) -> None:
    def follows_lesson() -> bool:
        run = traffic.run()
        traffic.grade(run, "success")
        return "reserve" in run.answer

    wait_until(f"an agent at {traffic.site.name} follows the correction", follows_lesson)


def start_tunnel(network: Network, volumes: Path, host: str, target: str) -> None:
    """Lead port 4002 of `host` to `target`, through an HTTP proxy."""
    config = volumes / "tinyproxy.conf"
    config.write_text(f"Listen {network.add_host('proxy')}\nPort 3128\nTimeout 600\n")
    proxy = tool_image("tinyproxy")
    proxy.mounts.append(Mount(config, "/etc/tinyproxy/tinyproxy.conf"))
    proxy.command = ["-d"]
    Container(network, "proxy", proxy)
    tunnel = tool_image("socat")
    tunnel.command = ["TCP-LISTEN:4002,bind=127.0.0.1,fork,reuseaddr", f"PROXY:proxy:{target},proxyport=3128"]
    Container(network, host, tunnel, "tunnel")


def check_logs(site: Site) -> None:
    logs = site.logs()
    assert not any(secret in logs for secret in (site.token, model.WRITER_KEY, "folklore1")), site.name
