"""The LangGraph checkpointer, against real daemons."""

import base64
import os
import random
import subprocess
import sys
import zlib
from collections.abc import AsyncIterator
from dataclasses import dataclass
from pathlib import Path
from typing import Annotated, Any, TypedDict

import ormsgpack
import pytest
from cryptography.fernet import Fernet
from langgraph.channels import DeltaChannel
from langgraph.checkpoint.base import empty_checkpoint
from langgraph.checkpoint.conformance import checkpointer_test, validate
from langgraph.checkpoint.serde.encrypted import EncryptedSerializer
from langgraph.types import Command

import graphs
from daemons import TIMEOUT, Daemon, wait_for
from folklore_memory import (
    BadRequestError,
    ConflictError,
    Memory,
    NotFoundError,
    RefusedError,
    StateError,
    TakenOverError,
)
from folklore_memory.langgraph import FolkloreSaver, _entries, _log
from graphs import THREAD, counter, refund

KEY = _log.key_of("order-7")
TOKEN = "ghp" + "_" + "a1B2c3" * 6


@dataclass
class Order:
    number: int


class Cipher:
    def __init__(self) -> None:
        self._fernet = Fernet(Fernet.generate_key())

    def encrypt(self, plaintext: bytes) -> tuple[str, bytes]:
        return "fernet", self._fernet.encrypt(plaintext)

    def decrypt(self, ciphername: str, ciphertext: bytes) -> bytes:
        return self._fernet.decrypt(ciphertext)


def team(daemon: Daemon) -> Memory:
    return Memory(home=daemon.home, bank="team", autostart=False, timeout=TIMEOUT)


def wait_for_copies(writer: Daemon, holder: Daemon) -> None:
    stored = team(writer).request("state/list", {"bank": "team"})
    client = team(holder)
    wait_for(lambda: client.request("state/list", {"bank": "team"}) == stored, "the copies")


def save(saver: FolkloreSaver, payload: object, config: Any = THREAD, **fields: str) -> Any:
    return saver.put(config, empty_checkpoint() | {"channel_values": {"payload": payload}} | fields, {}, {})


def load(saver: FolkloreSaver) -> Any:
    return saver.get(THREAD)["channel_values"]["payload"]


def write(memory: Memory, data: bytes, **fields: object) -> Any:
    return memory.request("state/write", {"key": KEY, "data": base64.b64encode(data).decode(), **fields})


def entries(memory: Memory) -> list[bytes]:
    return [base64.b64decode(entry) for entry in memory.request("state/read", {"key": KEY})["entries"]]


async def test_passes_every_suite_of_the_conformance_tests(memory: Memory) -> None:
    @checkpointer_test(name="FolkloreSaver")
    async def saver() -> AsyncIterator[FolkloreSaver]:
        yield FolkloreSaver(memory)

    report = await validate(saver)
    report.print_report()
    assert report.results
    assert {name: result.failures for name, result in report.results.items() if not result.passed} == {}


def test_killed_graph_continues_at_another_node(daemon: Daemon, peer: Daemon) -> None:
    assert subprocess.run([sys.executable, graphs.__file__, daemon.home, "3"], timeout=5 * TIMEOUT).returncode
    wait_for_copies(daemon, peer)
    daemon.stop()
    steps: list[int] = []
    assert counter(FolkloreSaver(team(peer)), steps.append).invoke(None, THREAD)["done"] == [0, 1, 2, 3, 4]
    assert steps == [3, 4]

    daemon.start().cli("sync", "--wait")
    assert counter(FolkloreSaver(team(daemon)), steps.append).invoke(None, THREAD)["done"] == [0, 1, 2, 3, 4]
    assert steps == [3, 4]


@pytest.fixture
def _fast_sweeps(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(Daemon, "speedup", 60)


@pytest.mark.usefixtures("_fast_sweeps")
def test_thread_moves_back_and_forth_is_pruned_and_deleted(daemon: Daemon, peer: Daemon) -> None:
    steps: list[int] = []
    savers = [FolkloreSaver(team(node)) for node in (daemon, peer)]
    for turn in range(8):
        saver = savers[turn % 2]
        if turn == 5:
            saver.prune(["order-7"])
        counter(saver, steps.append).invoke({"goal": 0}, THREAD)
    assert steps == list(range(8))
    assert len(list(savers[0].list(THREAD))) == 1 + 3 * 3

    savers[0].delete_thread("order-7")
    assert [saver.get(THREAD) for saver in savers] == [None, None]
    wait_for(lambda: not peer.cli("runs")["runs"] and not daemon.cli("runs")["runs"], "the deletion")
    assert counter(savers[1]).invoke({"goal": 1}, THREAD)["done"] == [0]


async def test_interrupted_subgraph_and_pending_writes_move_to_another_node(daemon: Daemon, peer: Daemon) -> None:
    calls: list[str] = []
    here, there = (refund(FolkloreSaver(team(node)), calls) for node in (daemon, peer))
    await here.ainvoke({}, THREAD)
    history = list(here.get_state_history(THREAD))
    assert [snapshot async for snapshot in there.aget_state_history(THREAD)] == history
    assert [question.value for question in history[0].interrupts] == ["Refund?"]
    assert (await there.ainvoke(Command(resume="yes"), THREAD))["done"] == ["notify", "check", "yes"]
    assert sorted(calls) == ["check", "notify"]


@pytest.mark.parametrize("first_process_reads", [False, True])
def test_reading_takes_nothing_over_and_writing_stops_the_first_agent(
    daemon: Daemon, peer: Daemon, first_process_reads: bool
) -> None:
    saver = FolkloreSaver(team(daemon))
    rival = counter(FolkloreSaver(team(peer)))
    steps: list[int] = []

    def on_step(number: int) -> None:
        steps.append(number)
        assert rival.get_state(THREAD).values["done"] == list(range(number))
        if number == 2:
            rival.invoke(None, THREAD)
            daemon.cli("sync", "--wait")
            if first_process_reads:
                saver.get(THREAD)

    with pytest.raises(TakenOverError, match="order-7"):
        counter(saver, on_step).invoke({"goal": 5}, THREAD, durability="sync")
    assert steps == [0, 1, 2]
    assert counter(saver).invoke({"goal": 6}, THREAD)["done"] == list(range(6))


def test_run_that_was_resumed_elsewhere_raises_taken_over(daemon: Daemon, peer: Daemon) -> None:
    first, second, _ = (team(node).run("Refund", name="job", recall=False) for node in (daemon, daemon, peer))
    daemon.cli("sync", "--wait")
    for run in (first, second):
        with pytest.raises(TakenOverError):
            run.step("refund 7")


def test_state_is_exact_at_another_node_and_no_route_for_runs_shows_it(daemon: Daemon, peer: Daemon) -> None:
    payload = [f" {TOKEN} ana@example.com e\u0301\u200b\x00\x1b[0m\r\n", random.Random(1).randbytes(500_000)]
    save(FolkloreSaver(team(daemon)), payload)
    # This entry's base64 looks like a credential.
    write(team(daemon), base64.b64decode("AAA+" + "AKIA" + "Q3ZK7M2XW5TB4NRD" + "+AAA"), bank="team", key="raw")
    wait_for_copies(daemon, peer)
    for memory in (team(daemon), team(peer)):
        run = next(run for run in memory.request("runs", {})["runs"] if run["task_key"] == KEY)
        assert memory.request("runs/show", {"id": run["id"]})["steps"] == []
        lease = run["name"] + "@1"
        for route, body in [
            ("refine", {"run": run["name"]}),
            ("episodes/request", {"run": run["name"]}),
            ("step", {"run": lease, "n": run["steps"] + 1, "action": "ls"}),
            ("end", {"run": lease, "outcome": "failure"}),
            ("begin", {"name": "state:mine", "task": "Refund"}),
        ]:
            with pytest.raises((BadRequestError, NotFoundError)):
                memory.request(route, body)
    reader = Memory(peer.url, token=peer.cli("token", "create", "viewer", "--scope", "read")["token"], bank="team")
    with pytest.raises(RefusedError):
        load(FolkloreSaver(reader))
    daemon.stop()
    assert load(FolkloreSaver(team(peer))) == payload
    assert peer.cli("resume", run["name"])["steps"] == []


def test_thread_stays_on_its_node_until_the_client_names_the_bank(memory: Memory, daemon: Daemon, peer: Daemon) -> None:
    daemon.cli("bank", "use", "team")
    save(FolkloreSaver(memory), 1)
    assert FolkloreSaver(team(peer)).get(THREAD) is None
    save(FolkloreSaver(team(daemon)), 2)
    assert len(list(FolkloreSaver(team(peer)).list(THREAD))) == 2


def test_hundreds_of_threads_are_copied_and_leave_room_for_runs(daemon: Daemon, peer: Daemon) -> None:
    memory = team(daemon)
    for number in range(300):
        write(memory, b"state", bank="team", key=f"thread-{number}")
        if number % 50 == 49:
            wait_for_copies(daemon, peer)
    assert len(team(peer).request("state/list", {"bank": "team"})["states"]) == 300
    daemon.cli("begin", "Refund")


def test_thread_without_a_reachable_copy_is_refused_until_it_is_deleted(daemon: Daemon, peer: Daemon) -> None:
    save(FolkloreSaver(team(daemon)), "lost")
    wait_for_copies(daemon, peer)
    peer.cli("sync", "--wait")
    daemon.stop()
    peer.cli("runs", "drop", peer.cli("runs")["runs"][0]["id"])
    saver = FolkloreSaver(team(peer))
    with pytest.raises(RefusedError, match="no copy of it can be reached"):
        counter(saver).invoke({"goal": 1}, THREAD)
    saver.delete_thread("order-7")
    save(saver, "new")
    daemon.start().cli("sync", "--wait")
    assert load(FolkloreSaver(team(daemon))) == "new"


def test_thread_that_was_begun_twice_is_refused_until_one_is_dropped(daemon: Daemon, peer: Daemon) -> None:
    peer.stop()
    save(FolkloreSaver(team(daemon)), "first")
    daemon.stop()
    save(FolkloreSaver(team(peer.start())), "second")
    [run] = peer.cli("runs")["runs"]
    daemon.start().cli("sync", "--wait")
    with pytest.raises(RefusedError, match=run["name"] + ".*runs drop"):
        load(FolkloreSaver(team(peer)))
    peer.cli("runs", "drop", run["name"])
    assert load(FolkloreSaver(team(peer))) == "first"


def test_long_thread_outgrows_one_run_and_keeps_its_history(memory: Memory) -> None:
    saver = FolkloreSaver(memory)
    for number in range(2100):
        save(saver, number)
    assert len(entries(memory)) < 100
    history = FolkloreSaver(memory).list(THREAD)
    assert [it.checkpoint["channel_values"]["payload"] for it in history] == list(reversed(range(2100)))


def test_growing_conversation_is_stored_once(memory: Memory) -> None:
    saver = FolkloreSaver(memory)
    messages = [random.Random(number).randbytes(2000) for number in range(100)]
    for count in range(len(messages)):
        save(saver, messages[: count + 1])
    assert sum(map(len, entries(memory))) < 2 * sum(map(len, messages))
    assert load(FolkloreSaver(memory)) == messages


def test_oversized_state_is_refused_and_the_thread_goes_on(memory: Memory) -> None:
    saver = FolkloreSaver(memory)
    save(saver, "before")
    with pytest.raises(StateError, match="16 MiB"):
        save(saver, os.urandom(17 << 20))
    save(saver, "after")
    assert len(list(FolkloreSaver(memory).list(THREAD))) == 2


def test_latest_checkpoint_does_not_depend_on_the_clock(memory: Memory) -> None:
    earlier_id = empty_checkpoint()["id"]
    saver = FolkloreSaver(memory)
    save(saver, "second site", save(saver, "first site"), id=earlier_id)
    assert load(FolkloreSaver(memory)) == "second site"


def test_earlier_checkpoint_can_be_forked(memory: Memory) -> None:
    counter(FolkloreSaver(memory)).invoke({"goal": 3}, THREAD)
    graph = counter(FolkloreSaver(memory))
    earlier = next(it for it in graph.get_state_history(THREAD) if it.values["done"] == [0])
    graph.invoke(None, graph.update_state(earlier.config, {"done": ["fork"]}))
    assert graph.get_state(THREAD).values["done"] == [0, "fork", 2]


def test_pruning_keeps_what_a_delta_channel_needs(memory: Memory) -> None:
    class Deltas(TypedDict):
        done: Annotated[list, DeltaChannel(lambda done, writes: sum(writes, done), snapshot_frequency=4)]
        goal: int

    saver = FolkloreSaver(memory)
    counter(saver, schema=Deltas).invoke({"goal": 10}, THREAD)
    saver.prune(["order-7"])
    assert len(list(saver.list(THREAD))) == 3
    assert counter(FolkloreSaver(memory), schema=Deltas).get_state(THREAD).values["done"] == list(range(10))


def test_only_listed_types_are_constructed(memory: Memory, tmp_path: Path) -> None:
    saver = FolkloreSaver(memory)
    with pytest.raises(StateError, match=r"Order.*types="):
        counter(saver).invoke({"goal": 1, "payload": Order(7)}, THREAD)
    assert load(FolkloreSaver(memory, types=[Order])) == Order(7)

    save(saver, ormsgpack.Ext(0, ormsgpack.packb(["os", "mkdir", str(tmp_path / "made")])))
    with pytest.raises(StateError, match=r"os\.mkdir"):
        load(saver)
    assert not (tmp_path / "made").exists()


def test_encrypted_thread_needs_its_key_to_read_and_to_write(memory: Memory) -> None:
    serde = EncryptedSerializer(Cipher())
    save(FolkloreSaver(memory, serde=serde), TOKEN)
    assert load(FolkloreSaver(memory, serde=serde)) == TOKEN
    for other, reason in [(None, "is encrypted"), (EncryptedSerializer(Cipher()), "with this key")]:
        with pytest.raises(StateError, match=reason):
            load(FolkloreSaver(memory, serde=other))
    FolkloreSaver(memory).delete_thread("order-7")
    save(FolkloreSaver(memory), "forged")
    with pytest.raises(StateError, match="not encrypted"):
        load(FolkloreSaver(memory, serde=serde))


def test_malformed_entries_are_refused(memory: Memory) -> None:
    def sealed(*fields: object) -> bytes:
        return _entries.seal(ormsgpack.packb(fields), None)

    saver = FolkloreSaver(memory)
    for data, reason in [
        (b"\x02", "upgrade"),
        (b"\x01\x07", "malformed"),
        (b"\x01" + ormsgpack.packb([None, zlib.compress(bytes(99))[:-5]]), "incomplete"),
        (sealed("order-7"), "malformed"),
        (sealed("order-8", [], [], []), "another thread"),
        (sealed("order-7", [(0, 0)], [], []), "missing chunks"),
        (sealed("order-7", [b"", *((n, n) for n in range(64))], [], []), "larger than"),
    ]:
        write(memory, data)
        with pytest.raises(StateError, match=reason):
            saver.get(THREAD)
        saver.delete_thread("order-7")


def test_write_may_be_retried_but_must_follow_the_current_version(memory: Memory) -> None:
    version = None
    for data, replace in [(b"first", False), (b"snapshot", True), (bytes(300_000), False)]:
        written = write(memory, data, version=version, replace=replace)
        assert write(memory, data, version=version, replace=replace) == written
        with pytest.raises(ConflictError):
            write(memory, b"rival", version=version)
        version = written["version"]
    assert entries(memory) == [b"snapshot", bytes(300_000)]
