"""Clients in forked workers, and clients that meet an older daemon."""

import json
import multiprocessing
from multiprocessing.synchronize import Barrier

import pytest

from daemons import TIMEOUT, Daemon
from folklore_memory import BadRequestError, Memory
from scenarios import needs_unix, warnings

TITLES = ["Rotate nginx logs", "Vacuum postgres tables", "Renew the TLS certificate", "Drain a kubernetes node"]


def recall_repeatedly(memory: Memory, title: str, start: Barrier) -> None:
    start.wait(TIMEOUT)
    for _ in range(10):
        assert [hit.lesson.title for hit in memory.recall(title)] == [title]
    memory.close()


@needs_unix
def test_forked_workers_get_their_own_answers(memory: Memory) -> None:
    for title in TITLES:
        memory.teach(title, "Follow the runbook.", task=title)
    fork = multiprocessing.get_context("fork")
    start = fork.Barrier(len(TITLES))
    clients = [memory, memory.failing_fast(timeout=30, cooldown=0)] * 2
    workers = [fork.Process(target=recall_repeatedly, args=(*job, start)) for job in zip(clients, TITLES, strict=True)]
    for worker in workers:
        worker.start()
    for worker in workers:
        worker.join()
    assert [worker.exitcode for worker in workers] == [0] * len(TITLES)
    assert memory.recall(TITLES[0])


def pretend_released(daemon: Daemon) -> None:
    """Remove the build from the notice, as the first releases wrote none."""
    path = daemon.home / "daemon.json"
    notice = json.loads(path.read_text())
    path.write_text(json.dumps({name: notice[name] for name in ("pid", "http", "token")}))


def test_an_older_daemon_is_restarted(daemon: Daemon, caplog: pytest.LogCaptureFixture) -> None:
    pretend_released(daemon)
    with Memory(home=daemon.home) as memory:
        pids = {memory.request("status")["pid"] for _ in range(2)}
    assert len(pids - {daemon.pid}) == len(pids) == 1
    assert not warnings(caplog)


def test_without_autostart_it_is_only_explained(
    daemon: Daemon, memory: Memory, caplog: pytest.LogCaptureFixture
) -> None:
    pretend_released(daemon)
    assert memory.request("status")["pid"] == daemon.pid
    with pytest.raises(BadRequestError, match=r"older.*folklore down.*novelty"):
        memory.request("list", {"novelty": True})
    (warning,) = warnings(caplog)
    assert "older" in warning
