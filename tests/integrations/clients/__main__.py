"""Checks Folklore with real clients and a scripted model."""

import argparse
import os
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

from . import scenarios
from .sandboxed import sandboxed
from .users import REPOSITORY, USERS, User

SCENARIOS = ("hooks", "notes", "tools", "project", "transcripts", "plugin", "gateway", "sandboxed", "two-sites")
RECORDINGS = REPOSITORY / "tests/fixtures/clients"

# Only loopback, an empty environment and no system-wide client settings. Every process ends with the namespace.
ISOLATE = """
ip link set lo up
for dir in /etc/claude-code /etc/codex /etc/gemini-cli /etc/opencode /etc/github-copilot; do
  [ ! -d $dir ] || mount -t tmpfs none $dir
done
exec env -i PATH="$PATH" PYTHONDONTWRITEBYTECODE=1 "$@"
"""


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="python3 -m tests.integrations.clients", description=__doc__)
    parser.add_argument("binary", type=Path, help="the folklore program")
    parser.add_argument("clients_dir", type=Path, help="where the pinned clients are, or will be installed with npm")
    parser.add_argument("--client", action="append", choices=USERS, help="repeatable [default: all]")
    parser.add_argument("--scenario", action="append", choices=SCENARIOS, help="repeatable [default: all]")
    parser.add_argument("--record", action="store_true", help="replace the recordings that CI replays")
    parser.add_argument("--isolated-in", type=Path, help=argparse.SUPPRESS)
    return parser.parse_args()


def partner(client: str) -> str:
    """The client at site B."""
    names = list(USERS)
    return names[(names.index(client) + 1) % len(names)]


def install(client: str, clients_dir: Path) -> None:
    if not (clients_dir / client / "node_modules").exists():
        flags = ["--prefix", str(clients_dir / client), "--ignore-scripts", "--no-audit", "--no-fund"]
        subprocess.run(["npm", "install", *flags, USERS[client].package], check=True)


def run_isolated(args: argparse.Namespace, client: str, scenario: str) -> bool:
    """Keeps the work folder of a failure: it has every command's output and every request to the model."""
    work = tempfile.mkdtemp(prefix="folklore-clients-")
    namespaces = ["--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"]
    unshare = ["unshare", *(["--map-root-user"] if os.getuid() else []), *namespaces, "sh", "-ec", ISOLATE, "sh"]
    words = [
        sys.executable,
        "-m",
        "tests.integrations.clients",
        str(args.binary.resolve()),
        str(args.clients_dir.resolve()),
    ]
    words += ["--client", client, "--scenario", scenario, "--isolated-in", work, *(["--record"] if args.record else [])]
    if subprocess.run([*unshare, *words], cwd=REPOSITORY, check=False).returncode != 0:
        print(f"  see {work}", flush=True)
        return False
    shutil.rmtree(work)
    return True


def run_scenario(args: argparse.Namespace, client: str, scenario: str) -> bool:
    def user(name: str) -> User:
        return USERS[name](args.clients_dir, args.isolated_in / name, args.binary)

    label = client
    if scenario == "two-sites":
        label, checks = f"{client} to {partner(client)}", scenarios.two_sites(user(client), user(partner(client)))
    elif scenario == "sandboxed":
        checks = sandboxed(user(client))
    elif scenario == "hooks":
        checks = scenarios.hooks(user(client), RECORDINGS if args.record else None)
    else:
        checks = getattr(scenarios, scenario)(user(client))
    results = dict(checks)
    verdict = "not applicable" if not results else "PASS" if all(results.values()) else "FAIL"
    print(f"{label}, {scenario}: {verdict}", *(name if ok else f"{name}=FAILED" for name, ok in results.items()))
    return all(results.values())


def main() -> int:
    args = parse_arguments()
    runs = [(client, scenario) for client in args.client or USERS for scenario in args.scenario or SCENARIOS]
    if args.isolated_in:
        return 0 if run_scenario(args, *runs[0]) else 1
    for client, scenario in runs:
        for name in (client, partner(client)) if scenario == "two-sites" else (client,):
            install(name, args.clients_dir)
    failures = sum(not run_isolated(args, *run) for run in runs)
    return 1 if failures else 0


if __name__ == "__main__":
    sys.exit(main())
