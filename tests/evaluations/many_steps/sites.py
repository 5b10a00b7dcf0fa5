"""The sites of a default fleet, whose homes outlast a command, and whose link can be cut."""

import logging
import re
import secrets
import shutil
import tempfile
import time
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from pathlib import Path

from ..common.chat import serve
from ..common.fleet import BEHIND_JOBS, POLL_S, QUIET_S, WatchedModel, no_answer
from ..common.nodes import BANK, TIMEOUT_S, Node, SiteError, await_equal_banks

logger = logging.getLogger(__package__)

DEFAULT_SITE = "c"
SETTINGS = "folklore.toml"
NETWORK_KEY = "swarm.key"
NO_LISTENER = "\n[network]\nno_listen = true\n"
# The longest that a daemon allows, for a model at a terminal.
WRITER_TIMEOUT = "timeout_s = 3600\n"
MAX_RELEASES = 3
UNSCREENED = "has not had its safety check"


class Sites:
    """`url` is where `writer` is served. The daemons restart whenever the link is cut or healed."""

    def __init__(self, program: str, homes: Sequence[Path], writer: WatchedModel, url: str) -> None:
        self.nodes = [Node(program, home) for home in homes]
        self._writer = writer
        self._url = url

    def create(self) -> None:
        owner, *members = self.nodes
        options = ["--model", "writer", "--model-url", self._url]
        with ExitStack() as running:
            for node in self.nodes:
                running.callback(node.cli, "down")
                running.enter_context(node.memory)
            owner.cli("fleet", "init", "--name", BANK, *options)
            for node in members:
                node.cli("fleet", "join", owner.cli("fleet", "init")["ticket"], *options)
            self.sync()
        for node in self.nodes:
            settings = node.home / SETTINGS
            settings.write_text(settings.read_text().replace("[induction]\n", f"[induction]\n{WRITER_TIMEOUT}"))

    @contextmanager
    def running(self, *, linked: bool) -> Iterator[None]:
        with ExitStack() as running:
            # A new `Node` is needed for each start, because its client closes with the daemon.
            self.nodes = [Node(node.command[0], node.home) for node in self.nodes]
            for node in self.nodes:
                node.cli("down")  # A command that was killed has left its daemon running.
                _configure(node.home, self._url, linked=linked)
            for node in self.nodes:
                running.enter_context(node.running())
            yield
            if not linked and any(node.memory.request("status")["traffic"]["bytes_in"] for node in self.nodes):
                raise SiteError("the sites reached each other although their link was cut")

    def sync(self) -> None:
        owner, *members = self.nodes
        for node in members:
            node.cli("sync", "--wait", "--timeout", str(TIMEOUT_S))
        for node in members:
            await_equal_banks(owner, node)

    def release_held_runs(self) -> None:
        """Has the writer read the runs that wait for more of their kind, and waits for its answers."""
        for _ in range(MAX_RELEASES):
            self.await_jobs()
            for node in self.nodes:
                node.cli("jobs", "retry", "attempts")
            self.await_quiet()
            if not any(node.memory.request("jobs")["held_tasks"] for node in self.nodes):
                return
        logger.warning("some runs are still held after %d releases", MAX_RELEASES)

    def await_agreement(self) -> None:
        """A sync can start a merge, whose result needs another sync."""
        roots = None
        while roots != self._roots():
            self.sync()
            roots = self._roots()
            self._await_screening()
            self.await_quiet()

    def await_jobs(self) -> None:
        while self._is_busy():
            time.sleep(POLL_S)

    def await_quiet(self) -> None:
        """Waits until no site has had work for `QUIET_S`, because some jobs are queued after a delay."""
        busy_at = time.monotonic()
        while self._is_busy() or time.monotonic() - max(busy_at, self._writer.active_at) < QUIET_S:
            time.sleep(POLL_S)
            if self._is_busy():
                busy_at = time.monotonic()

    def _await_screening(self) -> None:
        """A site holds other sites' routines until its model has judged them, which is no job."""
        deadline = time.monotonic() + TIMEOUT_S
        for node in self.nodes:
            while any(UNSCREENED in entry["reason"] for entry in node.memory.request("review", {})["lessons"]):
                if time.monotonic() > deadline:
                    logger.warning("routines still wait for a screener after %d s", TIMEOUT_S)
                    return
                time.sleep(POLL_S)

    def _roots(self) -> list[str]:
        return [node.bank()["held_root"] for node in self.nodes]

    def _is_busy(self) -> bool:
        if self._writer.error:
            raise self._writer.error
        if self._writer.pending:
            return True
        queues = (node.memory.request("jobs") for node in self.nodes)
        return any(jobs["waiting"] or BEHIND_JOBS in (jobs["screening_paused"] or "") for jobs in queues)


@contextmanager
def disposable_copy(program: str, home: Path) -> Iterator[Node]:
    """Runs a copy of a stopped site, without peers or a writer. Whatever it learns is deleted with it."""
    with tempfile.TemporaryDirectory() as folder, serve(no_answer) as url:
        copy = shutil.copytree(home, Path(folder, "home"))
        _configure(copy, url, linked=False)
        with Node(program, copy).running() as node:
            yield node


@contextmanager
def empty_site(program: str) -> Iterator[Path]:
    """The home of a stopped site of a new fleet."""
    with tempfile.TemporaryDirectory() as folder:
        home = Path(folder, "home")
        writer = WatchedModel(no_answer)
        with serve(writer) as url:
            Sites(program, [home], writer, url).create()
        yield home


def _configure(home: Path, writer_url: str, *, linked: bool) -> None:
    """A site that is cut off does not listen, and has a network key of its own, which fails the dials that it makes."""
    settings = (home / SETTINGS).read_text().replace(NO_LISTENER, "")
    settings = re.sub(r'(?m)^url = ".*"$', f'url = "{writer_url}"', settings)
    key = home / NETWORK_KEY
    key.unlink(missing_ok=True)
    if not linked:
        settings += NO_LISTENER
        key.touch(mode=0o600)
        key.write_text(f"/key/swarm/psk/1.0.0/\n/base16/\n{secrets.token_hex(32)}\n")
    (home / SETTINGS).write_text(settings)
