"""Usage, as root: python3 -m tests.integrations.fleet [compose] [helm] [guide] [restarts]"""

import json
import os
import re
import shutil
import signal
import subprocess
import sys
import tempfile
from contextlib import ExitStack
from pathlib import Path

from .clients import Agent, Client, Prometheus, wait_until
from .containers import DEPLOY, ROOT, Container
from .manifests import Release, compose_up
from .network import API_PORT, Network
from .production import guide, restarts

LOSS_PERCENT = 3
TIME_LIMIT_SECONDS = 1800
TOOLS = ["bwrap", "docker-compose", "helm", "ip", "nft", "prometheus", "promtool", "setpriv", "sysctl"]
TOOLS += ["curl", "nginx", "openssl", "socat", "tinyproxy"]


def compose(network: Network, volumes: Path) -> None:
    network.lose_packets(LOSS_PERCENT)
    services = compose_up(network, volumes, "compose.yaml", behind_nat="site-c")
    sites = a, b, c = [services[f"site-{letter}"] for letter in "abc"]
    wait_until(
        "the sites and the relay are healthy", lambda: all(it.is_healthy() for it in [*sites, services["relay"]])
    )
    tokens = agent_token, metrics_token = [a.output("cat", f"/run/{it}") for it in ("sites/agents", "metrics/token")]
    agents = [Agent(site, agent_token) for site in sites]
    prometheus = Prometheus(services["prometheus"], port=9090)
    wait_until(
        "each site syncs with both others", lambda: len(prometheus.query("folklore_bank_in_sync_peers == 2")) == 3
    )

    network.partition(c.host, [a.host, b.host])
    wait_until("site-c falls back to the relay", lambda: '"relayed"' in c.output("folklore", "peers", "--json"))
    check_replication("through the relay", agents[2], agents[0])
    assert not prometheus.firing()

    network.partition(c.host, ["relay"])
    alert = ("FolkloreBankCutOff", f"{c.host}:{API_PORT}")
    wait_until("the partition alert fires, for site-c alone", lambda: prometheus.firing() == {alert})
    assert "cut off" in c.run("folklore", "doctor").stdout
    assert agents[2].lessons[-1] not in agents[0].stored_lessons()
    crash(c)
    assert Client(c).call("/readyz")["ok"]
    assert alert in prometheus.firing()
    network.heal()
    wait_until("the alert clears", lambda: not prometheus.query("ALERTS"))

    network.partition(a.host, [b.host, c.host, "relay"])
    crash(b)
    check_replication("without the owner", agents[1], agents[2])
    crash(a)
    network.heal()
    check_replication("after healing", agents[0], agents[1])

    check_dashboard(prometheus)
    for node in [*sites, services["relay"]]:
        metrics = Client(node, metrics_token).call("/metrics")
        subprocess.run(["promtool", "check", "metrics"], input=metrics, text=True, check=True)
    check_outcome(sites, agents, tokens)
    assert network.packets_lost() > 0
    print(f"        {network.packets_lost()} packets were dropped at random")


def helm(network: Network, volumes: Path) -> None:
    release = Release(network, volumes, "memory")
    followers = [release.start_pod(ordinal) for ordinal in range(1, release.workload()["replicas"])]
    wait_until("the other pods wait for pod 0", lambda: all(pod.log.read_text() for pod in followers))
    pods = [release.start_pod(0), *followers]
    wait_until("the pods are up", lambda: all(pod.is_healthy() for pod in pods))
    for pod in pods:
        for port, host, path in release.probes():
            assert Client(pod, port=port, host=host).call(path)["ok"]
        # A PodMonitor scrapes a pod by its address.
        scraper = Client(pod, release.tokens["prometheus"], host=network.addresses[pod.host])
        assert "folklore_store_writable 1" in scraper.call("/metrics")
    agents = [Agent(pod, release.tokens["agents"], host=release.name) for pod in pods]

    second = Release(network, volumes, "branch", "--set=bank.ticketSecret=invitation,replicas=1")
    second.store("Secret", "invitation", {"ticket": pods[0].output("folklore", "bank", "invite")})
    pods.append(second.start_pod(0))
    agents.append(Agent(pods[-1], second.tokens["agents"]))
    wait_until(
        "a second release joins with a ticket",
        lambda: "3 of 3 other members" in pods[1].run("folklore", "peers").stdout,
    )
    check_replication("between the releases", agents[-1], agents[1])

    pods[0].kill()
    crash(pods[1])
    check_replication("without pod 0", agents[1], agents[2])
    pods[0].start()
    check_replication("from pod 0 again", agents[0], agents[2])
    check_outcome(pods, agents, list(release.tokens.values()))


def crash(site: Container) -> None:
    site.kill()
    wait_until(f"{site.host} is killed", lambda: site.run(*site.spec.health_check).returncode != 0)
    site.start()
    wait_until(f"{site.host} is back", site.is_healthy)


def check_replication(how: str, writer: Agent, reader: Agent) -> None:
    # The next lesson may be in flight already.
    new = writer.progress() + 1
    wait_until(
        f"a new lesson travels {how}",
        lambda: writer.progress() > new and writer.lessons[new] in reader.stored_lessons(),
    )


def check_dashboard(prometheus: Prometheus) -> None:
    text = (DEPLOY / "monitoring/dashboard.json").read_text()
    panels = json.loads(re.sub(r"\$__rate_interval|\$__range", "1m", text.replace("$instance", ".*")))["panels"]
    queries = [target["expr"] for panel in panels for target in panel["targets"]]
    # This fleet has no gateway, control group or prices. Prometheus must accept their queries, and
    # node/python/tests/test_control_costs.py finds their series at a site that has them.
    for query in [it for it in queries if re.search("folklore_(agent|control|gateway|model|saved)_", it)]:
        prometheus.query(query)
        queries.remove(query)
    wait_until(
        f"all {len(queries)} Grafana queries return data", lambda: queries and all(map(prometheus.query, queries))
    )


def check_outcome(sites: list[Container], agents: list[Agent], tokens: list[str]) -> None:
    for agent in agents:
        agent.stop()
    wait_until(
        "the banks are equal",
        lambda: len({agent.client.call("/v1/banks")["banks"][0]["held_root"] for agent in agents}) == 1,
    )
    acknowledged = {lesson for agent in agents for lesson in agent.lessons}
    for site, agent in zip(sites, agents, strict=True):
        assert agent.runs, f"the agent at {site.host} wrote nothing"
        assert acknowledged <= agent.stored_lessons(), f"{site.host} lacks lessons"
        assert not agent.lost_runs(), f"{site.host} lost runs"
        site.output("folklore", "doctor", "--verify")
        assert not any(secret in site.log.read_text() for secret in [*tokens, "folklore1"])
    runs = sum(len(agent.runs) for agent in agents)
    print(f"        none of {len(acknowledged)} acknowledged lessons and {runs} runs was lost")


def main() -> None:
    scenarios = {"compose": compose, "helm": helm, "guide": guide, "restarts": restarts}
    chosen = sys.argv[1:] or list(scenarios)
    if os.geteuid() != 0 or not set(chosen) <= set(scenarios):
        sys.exit(__doc__)
    tools = Path(os.environ.get("CARGO_TARGET_DIR", ROOT / "target"), "deploy-tools")
    os.environ["PATH"] += f":{tools}/conda/bin:{tools}/usr/bin"
    if missing := [tool for tool in TOOLS if not shutil.which(tool)]:
        sys.exit(f"install {', '.join(missing)}: see tests/README.md")
    for stop in (signal.SIGALRM, signal.SIGHUP, signal.SIGTERM):
        signal.signal(stop, lambda number, _: sys.exit(f"stopped by {signal.Signals(number).name}"))
    signal.alarm(TIME_LIMIT_SECONDS)
    os.umask(0o022)
    for name in chosen:
        scratch = Path(tempfile.mkdtemp(prefix="folklore-fleet-"))
        print(f"{name}: logs and volumes are in {scratch}, and are kept after a failure", flush=True)
        with ExitStack() as cleanup:
            network = Network(cleanup, scratch / "hosts")
            network.add_host("agents")
            network.enter("agents")
            scenarios[name](network, scratch)
        shutil.rmtree(scratch)
        print(f"{name}: passed", flush=True)


if __name__ == "__main__":
    main()
