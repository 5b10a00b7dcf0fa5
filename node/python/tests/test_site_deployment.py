"""`service install` and deploy/folklore-site each make a site. A script stands in for systemd."""

import json
import os
import re
import subprocess
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path

import httpx
import pytest

from daemons import PROGRAM, TIMEOUT, Daemon, wait_for
from gateways import Json, Upstream
from readme_fleet import reserved_port
from test_fleet_model import KEY, Provider

SITE_SCRIPT = Path(__file__).resolve().parents[3] / "deploy/folklore-site"
TOKEN = "0123456789abcdef" * 2
# A unit's process holds a lock for as long as it runs.
SYSTEMCTL = r"""#!/bin/sh
for name; do :; done
cd "$XDG_CONFIG_HOME"
is_active() { ! flock -n "$name.lock" true; }
stop() { if is_active; then kill "$(cat "$name.pid")"; flock "$name.lock" true; fi; }
case $2 in
is-active) is_active ;;
disable) stop ;;
restart)
    stop
    exec 9> "$name.lock"
    flock 9
    eval "exec $(sed -n 's/^ExecStart=//p' "systemd/user/$name.service")" > "$name.log" 2>&1 &
    echo $! > "$name.pid" ;;
esac
"""


@pytest.fixture
def site(new_daemon: Callable[[], Daemon], tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Daemon]:
    for name, script in {"systemctl": SYSTEMCTL, "loginctl": "#!/bin/sh\n"}.items():
        (tmp_path / name).write_text(script)
        (tmp_path / name).chmod(0o755)
    (tmp_path / "folklore").symlink_to(PROGRAM)
    (tmp_path / "key").write_text(KEY)
    (tmp_path / "agents").write_text(TOKEN)
    monkeypatch.setenv("PATH", str(tmp_path), prepend=os.pathsep)
    monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path))
    site = new_daemon()
    yield site
    service(site, "uninstall")


def service(site: Daemon, verb: str, options: str = "", exit_code: int = 0) -> Json:
    command = [str(PROGRAM), "--json", "--data", str(site.home), "service", verb, "--manager=systemd-user"]
    result = subprocess.run(command + options.split(), capture_output=True, text=True, timeout=TIMEOUT)
    assert result.returncode == exit_code, result.stdout + result.stderr
    return dict(json.loads(result.stdout or "{}"))


def assert_fleet_defaults(site: Daemon) -> None:
    report = site.cli("fleet", "set")
    assert report["identifiers_only"]
    assert report["retention"]["keep_seconds"] == 30 * 24 * 3600
    assert site.cli("bank", "policy", "fleet")["author_quota"] == 200_000_000


def model_of(site: Daemon) -> str:
    return str(site.cli("status")["induction"]["service"].split()[0])


def test_service_install_makes_changes_and_removes_a_site(site: Daemon, upstream: Upstream, tmp_path: Path) -> None:
    port = reserved_port()
    options = f"--upstream {Provider(upstream).url} --model current --key-file {tmp_path}/key --gateway-port {port}"
    installed = service(site, "install", f"{options} --gateways 1 -- --behind-proxy")
    assert installed["running"]
    assert [gateway["running"] for gateway in installed["gateways"]] == [True]
    assert httpx.get(f"http://127.0.0.1:{port}/v1/models", trust_env=False).status_code == 401
    doctor = subprocess.run([PROGRAM, "--data", site.home, "doctor"], capture_output=True, text=True, timeout=TIMEOUT)
    assert re.search(r"^ok +gateway +answers", doctor.stdout, re.MULTILINE)
    assert_fleet_defaults(site)

    service(site, "install", "--model unknown", exit_code=1)
    wait_for(lambda: service(site, "status")["running"], "the service")
    assert service(site, "install", "--model alias")["gateways"] == installed["gateways"]
    assert model_of(site) == "openai:alias"
    service(site, "uninstall")
    assert not list(tmp_path.glob("systemd/user/*"))


def test_service_install_joins_with_a_ticket(site: Daemon, daemon: Daemon) -> None:
    fleet = daemon.cli("fleet", "init")
    assert service(site, "install", f"--ticket {fleet['ticket']}")["running"]
    assert site.cli("fleet", "set")["bank"] == fleet["bank"]


def test_gateway_options_are_checked_before_any_change(site: Daemon, upstream: Upstream) -> None:
    three = f"--upstream {upstream.url} --gateways 3"
    for options in ("--gateways 1", f"{three} --gateway-port 65535", f"{three} -- --unknown"):
        service(site, "install", options, exit_code=2)
    plan = service(site, "install", f"--dry-run {three} -- --behind-proxy")
    for port, gateway in zip((7878, 7879, 7880), plan["gateways"], strict=True):
        assert f'"gateway" "--listen=127.0.0.1:{port}" "--behind-proxy"' in gateway["contents"]
    assert len(service(site, "install", f"--dry-run --upstream {upstream.url}")["gateways"]) == 1
    assert not site.home.exists()


def test_the_site_script_sets_up_once_and_never_starts_a_fleet_unasked(
    site: Daemon, upstream: Upstream, tmp_path: Path
) -> None:
    address = f"127.0.0.1:{reserved_port()}"
    env = os.environ | {
        "FOLKLORE_DATA": str(site.home),
        "SITE_SECRETS": str(tmp_path),
        "SITE_SERVE": address,
        "SITE_UPSTREAM": Provider(upstream).url,
        "SITE_MODEL": "current",
    }
    command = [str(SITE_SCRIPT), "daemon"]

    def accepts_agents() -> bool:
        status = [str(PROGRAM), f"--url=http://{address}", "status"]
        return subprocess.run(status, env=env | {"FOLKLORE_TOKEN": TOKEN}, capture_output=True).returncode == 0

    @contextmanager
    def running(**variables: str) -> Iterator[None]:
        with subprocess.Popen(command, env=env | variables) as process:
            try:
                wait_for(accepts_agents, "the daemon")
                yield
            finally:
                process.terminate()

    refused = subprocess.run(command, env=env, capture_output=True, text=True, timeout=TIMEOUT)
    assert refused.returncode == 2
    assert "restore its backup" in refused.stderr
    refused = subprocess.run(command, env=env | {"SITE_MODEL": ""}, capture_output=True, text=True, timeout=TIMEOUT)
    assert refused.returncode == 2
    assert "set SITE_MODEL" in refused.stderr
    with running(SITE_NEW_FLEET="true"):
        assert_fleet_defaults(site)
    upstream.received.clear()
    with running():
        assert not upstream.received
    with running(SITE_MODEL="alias"):
        assert model_of(site) == "openai:alias"


def test_set_up_warns_only_of_variables_that_differ_from_the_saved_settings(site: Daemon, upstream: Upstream) -> None:
    address = f"127.0.0.1:{reserved_port()}"
    env = os.environ | {"FOLKLORE_NETWORK_LISTEN": address, "FOLKLORE_GATEWAY_UPSTREAM": f"{upstream.url}/other"}
    command = [str(PROGRAM), "--data", str(site.home), "fleet", "init", "--address", address]
    command += ["--upstream", upstream.url]
    result = subprocess.run(command, env=env, capture_output=True, text=True, timeout=TIMEOUT, check=True)
    assert re.findall(r"(\S+) is saved, but", result.stderr) == ["gateway.upstream"]
