"""Two sites that keep their homes between commands, and share a bank with trials on."""

import json
import logging
import shutil
import socket
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

from .chat import Chat, serve
from .jobs import write_whole
from .nodes import BANK, TIMEOUT_S, Node, SiteError, await_equal_banks, two_sites

logger = logging.getLogger(__package__)

# Induction from every labelled run, and the screening of each other's lessons, would each multiply the writer's calls.
REFLECTION_ONLY = "ended = false\nepisodes = true\nscreen = false\n"


def create_sites(program: str, folder: Path) -> None:
    with _whole_folder(folder) as draft, two_sites(program, folder=draft) as (a, b):
        # A closed bank is a fleet's, whose tasks get their nearest lessons.
        a.cli("bank", "policy", BANK, "--close", "--trials", "on", "--customer-data", "no")
        settle(a, b)


@contextmanager
def learning_sites(program: str, folder: Path, writer: Chat) -> Iterator[tuple[Node, Node]]:
    """Start the sites in `folder`/sites, both with the writer as their model."""
    ports = _ports(folder / "ports.json")
    with serve(writer, ports["writer"]) as url, ExitStack() as running:
        nodes = []
        for name, peer in ("ab", "ba"):
            node = Node(program, folder / "sites" / name)
            network = f'[network]\nlisten = ["127.0.0.1:{ports[name]}"]\npeers = ["127.0.0.1:{ports[peer]}"]\n'
            (node.home / "folklore.toml").write_text(network + writer_settings(url) + REFLECTION_ONLY)
            nodes.append(running.enter_context(_running(node)))
        a, b = nodes
        yield a, b


def settle(a: Node, b: Node) -> None:
    """Wait until the writer has nothing to do, and both sites have all lessons and results.

    A sync can stop a lesson, which gives the writer another job. So this repeats until a round changes nothing.
    """
    settled = None
    while True:
        failed = await_jobs(a) + await_jobs(b)
        for node in (a, b):
            node.cli("sync", "--wait", "--timeout", str(TIMEOUT_S))
        await_equal_banks(a, b)
        root = a.bank()["held_root"]
        if root == settled and not any(node.memory.request("jobs")["waiting"] for node in (a, b)):
            break
        settled = root
    if failed:
        logger.warning("%d of the writer's jobs have failed in %s", failed, a.home.parent)


@contextmanager
def _running(node: Node) -> Iterator[Node]:
    """A command that was killed has left its daemon running."""
    node.cli("down")
    with node.running():
        yield node


@contextmanager
def _whole_folder(folder: Path) -> Iterator[Path]:
    """Yields a path to fill, which becomes `folder` unless the work is interrupted."""
    draft = folder.with_suffix(".draft")
    shutil.rmtree(draft, ignore_errors=True)
    yield draft
    draft.rename(folder)


def _ports(path: Path) -> dict[str, int]:
    """A resumed command needs the same ports, because a queued job holds the writer's address."""
    if not path.exists():
        with ExitStack() as stack:
            listeners = {
                name: stack.enter_context(socket.create_server(("127.0.0.1", 0))) for name in ("a", "b", "writer")
            }
            write_whole(path, json.dumps({name: listener.getsockname()[1] for name, listener in listeners.items()}))
    return dict(json.loads(path.read_text()))


def writer_settings(url: str) -> str:
    return f'[induction]\nprovider = "openai"\nurl = "{url}"\nmodel = "writer"\n'


def await_jobs(node: Node) -> int:
    """Returns the number of jobs that have failed for good."""
    while (jobs := node.memory.request("jobs"))["waiting"]:
        if jobs["error"]:
            raise SiteError(f"the model of {node.home} does not answer: {jobs['error']}")
        time.sleep(0.1)
    return int(jobs["failed"])
