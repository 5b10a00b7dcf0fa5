"""Reads the README's fleet example, and turns it into a shell session with both sites on this machine."""

import atexit
import re
import socket

from sessions import Step

SECTION = "### Connect two sites"
# The quick start's agents, which stand for the reader's own.
RUNS = {
    "A": Step(
        'python3 node/python/examples/refund_agent.py job-1 "Refund order 12, a damaged parcel."',
        ["returns", "failure: expected reserve"],
    ),
    "B": Step(
        'node node/typescript/examples/refund_agent.mjs job-2 "Order 31 came as a damaged parcel. Refund it."',
        ["reserve", "success"],
    ),
}


def fleet_session(readme: str) -> list[Step]:
    """The README's commands with other addresses and another model, and the waits that a typing user does not need."""
    section = readme.split(SECTION)[1].split("\n##")[0]
    [setup] = re.findall(r"```sh\n(.*?)```", section, re.DOTALL)
    [model] = re.findall(r"\bMODEL=(\S+)", setup)
    model_port, peer_port, *gateway_ports = (reserved_port() for _ in range(4))
    server = f"http://127.0.0.1:{model_port}"
    # The SDKs choose their API by the start of the model's name.
    scripted = f"{model}-scripted"
    steps = [
        Step(f"python3 docs/examples/refund_model.py {model_port} {scripted} &"),
        until(f"curl -sf {server}/v1/models"),
    ]
    for (site, run), port in zip(RUNS.items(), gateway_ports, strict=True):
        replacements = {
            model: scripted,
            "https://api.openai.com": f"{server} --gateway-port {port}",
            "a.example.com:4001": f"127.0.0.1:{peer_port}",
            "127.0.0.1:7878": f"127.0.0.1:{port}",
        }
        steps.append(Step(f"export FOLKLORE_DATA=$TMPDIR/{site}"))
        steps += commands_at(site, replaced(setup, replacements))
        steps.append(until(f"curl -sf http://127.0.0.1:{port}/folklore/health"))
        if site == "B":
            steps.append(until("folklore list | grep 'reserve account'"))
        steps.append(run)
    return steps


def replaced(block: str, replacements: dict[str, str]) -> str:
    for old, new in replacements.items():
        assert old in block, f"the README's example no longer has {old}"
        block = block.replace(old, new)
    assert set(re.findall(r"://([^:/\s]+)", block)) == {"127.0.0.1"}, "the example would call a real server"
    return block


def commands_at(site: str, block: str) -> list[Step]:
    """A line is for both sites, unless its comment names one. A variable carries the ticket between them."""
    steps = []
    for line in block.splitlines():
        command, _, comment = (part.strip() for part in line.partition("#"))
        if comment.startswith("site ") and not comment.startswith(f"site {site}"):
            continue
        if "prints a ticket" in comment:
            steps.append(Step(f"TICKET=$({command})"))
        else:
            steps.append(Step(command.replace("TICKET", "$TICKET")))
    return steps


def until(condition: str) -> Step:
    return Step(f"for _ in {{1..480}}; do {condition} && break; sleep 0.25; done; {condition}")


def reserved_port() -> int:
    """A port for a server that starts later. See tests/src/ports.rs for how a connection reserves it."""
    with socket.create_server(("127.0.0.1", 0)) as listener:
        client = socket.create_connection(listener.getsockname())
        accepted, _ = listener.accept()
        atexit.register(client.close)
        atexit.register(accepted.close)
        return int(listener.getsockname()[1])
