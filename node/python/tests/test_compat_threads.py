"""LangGraph threads that a release saved read back whole, and go on.

`tests/fixtures/compat/record.py` runs this file with a release's package on the path, to save the threads.
"""

import base64
import hashlib
import json
import random
import sys
import tarfile
from collections.abc import Callable, Iterator
from datetime import date
from pathlib import Path
from typing import Any

import pytest
from cryptography.fernet import Fernet
from langchain_core.messages import HumanMessage
from langgraph.checkpoint.base import empty_checkpoint
from langgraph.checkpoint.serde.encrypted import EncryptedSerializer
from langgraph.types import Command

from daemons import ROOT, TIMEOUT, Daemon
from folklore_memory import Memory
from folklore_memory.langgraph import FolkloreSaver
from graphs import counter, refund

RELEASES = ["657bd4d", "1c6277c", "afba5ee", "a364124", "8ea12d7", "25a9932", "04cef0c", "84972d6"]
# The clients of the other releases have the saver of afba5ee, so their threads are only read back.
DISTINCT_RELEASES = ["657bd4d", "1c6277c", "afba5ee", "84972d6"]
FIXTURES = ROOT / "tests/fixtures/compat"
SHARED_THREADS = ["finished", "interrupted", "moved", "encrypted"]
# The random bytes are long enough to be stored in several chunks.
PAYLOAD = {
    "text": "e\u0301\x00\r\n ana@example.com",
    "bytes": random.Random(1).randbytes(6_000),
    "due": date(2026, 3, 14),
    "message": HumanMessage("Refund order 7", id="first"),
}


class Cipher:
    """Its key opens only the recorded thread."""

    _fernet = Fernet(base64.urlsafe_b64encode(bytes(32)))

    def encrypt(self, plaintext: bytes) -> tuple[str, bytes]:
        return "fernet", self._fernet.encrypt(plaintext)

    def decrypt(self, ciphername: str, ciphertext: bytes) -> bytes:
        return self._fernet.decrypt(ciphertext)


def config(thread: str) -> dict[str, Any]:
    return {"configurable": {"thread_id": thread}}


def client(home: Path, bank: str | None = "team") -> Memory:
    return Memory(home=home, bank=bank, autostart=False, timeout=TIMEOUT)


def saver(home: Path, thread: str) -> FolkloreSaver:
    if thread == "local":
        return FolkloreSaver(client(home, bank=None))
    if thread == "encrypted":
        return FolkloreSaver(client(home), serde=EncryptedSerializer(Cipher()))
    return FolkloreSaver(client(home))


def count_to(home: Path, thread: str, goal: int, **state: object) -> Any:
    return counter(saver(home, thread)).invoke({"goal": goal, **state}, config(thread), durability="sync")


def history(home: Path, thread: str) -> list[dict[str, Any]]:
    """Every checkpoint of a thread and its subgraphs. `PAYLOAD` stands as a word, to keep the recording small."""

    def plain(value: object) -> str:
        return "PAYLOAD" if value == PAYLOAD else repr(value)

    rows = []
    for saved in saver(home, thread).list(config(thread)):
        values = saved.checkpoint["channel_values"]
        # The graph's input is a channel of its own.
        values.update({f"input.{name}": value for name, value in values.pop("__start__", {}).items()})
        rows.append(
            {
                "config": saved.config,
                "parent": saved.parent_config,
                "metadata": saved.metadata,
                "checkpoint": saved.checkpoint | {"channel_values": {name: plain(it) for name, it in values.items()}},
                "writes": [[task, channel, plain(value)] for task, channel, value in saved.pending_writes],
            }
        )
    return rows


def save_threads(writer: Path, holder: Path) -> None:
    count_to(writer, "local", 2)
    count_to(writer, "finished", 3, payload=PAYLOAD)
    count_to(writer, "encrypted", 2)
    refund(saver(writer, "interrupted"), []).invoke({}, config("interrupted"), durability="sync")

    count_to(holder, "moved", 2)
    count_to(writer, "moved", 3)
    saver(writer, "moved").prune(["moved"])
    count_to(writer, "moved", 4)

    count_to(writer, "deleted", 1)
    saver(writer, "deleted").delete_thread("deleted")

    for thread in SHARED_THREADS:
        assert history(holder, thread)
    client(writer).request("sync", {"wait": True})


@pytest.fixture(params=DISTINCT_RELEASES)
def release(request: pytest.FixtureRequest) -> Path:
    return FIXTURES / request.param


@pytest.fixture
def start(program: Path, release: Path, tmp_path: Path) -> Iterator[Callable[[str], Path]]:
    """Starts one of the release's homes, which cannot reach the other."""
    with tarfile.open(release / "threads.tar.gz") as archive:
        archive.extractall(tmp_path, filter="tar")
    daemons = {name: Daemon(tmp_path / name) for name in ("writer", "holder")}
    yield lambda name: daemons[name].start("--no-listen").home
    for daemon in daemons.values():
        daemon.stop()


@pytest.mark.parametrize("release", RELEASES, indirect=True)
@pytest.mark.parametrize(("name", "threads"), [("writer", ["local", *SHARED_THREADS]), ("holder", SHARED_THREADS)])
def test_threads_read_back_whole(release: Path, start: Callable[[str], Path], name: str, threads: list[str]) -> None:
    recorded = dict(map(json.loads, (release / "threads.jsonl").read_text().splitlines()))
    home = start(name)
    for thread in threads:
        assert recorded[thread]
        assert history(home, thread) == recorded[thread], thread
    finished = counter(saver(home, "finished")).get_state(config("finished"))
    assert finished.values == {"done": [0, 1, 2], "goal": 3, "payload": PAYLOAD}
    assert history(home, "deleted") == []


@pytest.mark.parametrize("name", ["writer", "holder"])
def test_threads_go_on_without_repeating_a_step(start: Callable[[str], Path], name: str) -> None:
    home = start(name)
    calls: list[str] = []
    graph = refund(saver(home, "interrupted"), calls)
    assert [question.value for question in graph.get_state(config("interrupted")).interrupts] == ["Refund?"]
    assert graph.invoke(Command(resume="yes"), config("interrupted"))["done"] == ["notify", "check", "yes"]
    assert calls == []

    steps: list[int] = []
    assert counter(saver(home, "moved"), steps.append).invoke({"goal": 6}, config("moved"))["done"] == list(range(6))
    assert steps == [4, 5]


def test_history_stays_whole_after_the_first_write(release: Path, start: Callable[[str], Path]) -> None:
    recorded = dict(map(json.loads, (release / "threads.jsonl").read_text().splitlines()))
    home = start("writer")
    for thread in ["local", *SHARED_THREADS]:
        saver(home, thread).put(recorded[thread][-1]["config"], empty_checkpoint(), {}, {})
        assert history(home, thread)[1:] == recorded[thread], thread


@pytest.mark.parametrize("release", ["657bd4d"], indirect=True)
def test_late_steps_of_an_old_client_become_a_fork(
    start: Callable[[str], Path], memory: Memory, caplog: pytest.LogCaptureFixture
) -> None:
    """Replays the entries that the release's client wrote, with newer turns in between."""
    key = "langgraph-" + hashlib.sha256(b"finished").hexdigest()[:32]
    entries = client(start("writer")).request("state/read", {"bank": "team", "key": key})["entries"]
    graph = counter(FolkloreSaver(memory))
    thread = config("finished")
    version = None
    for number, data in enumerate(entries):
        if number == len(entries) // 2:
            newer = graph.invoke({"goal": 8}, thread)
        version = memory.request("state/write", {"key": key, "data": data, "version": version})["version"]
    assert graph.get_state(thread).values == newer
    assert "kept as a fork" in caplog.text
    assert [graph.get_state(fork).values["done"] for fork in graph.checkpointer.forks(thread)] == [[0, 1, 2]]
    assert graph.invoke({"goal": 9}, thread)["done"] == list(range(9))


if __name__ == "__main__":
    writer, holder = map(Path, sys.argv[1:])
    save_threads(writer, holder)
    for thread in ["local", *SHARED_THREADS]:
        print(json.dumps([thread, history(writer, thread)]))
