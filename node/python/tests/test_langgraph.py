"""The LangGraph checkpointer, against real daemons."""

import base64
import os
import random
import subprocess
import sys
from collections.abc import AsyncIterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import ormsgpack
import pytest
from langchain_core.messages import HumanMessage
from langgraph.checkpoint.base import empty_checkpoint
from langgraph.checkpoint.conformance import checkpointer_test, validate
from langgraph.checkpoint.serde.encrypted import EncryptedSerializer
from langgraph.graph import START, MessagesState, StateGraph
from langgraph.types import Command

import graphs
from daemons import TIMEOUT, Daemon
from folklore_memory import Memory, RefusedError, StateError, TakenOverError
from folklore_memory.langgraph import FolkloreSaver, _turns
from folklore_memory.langgraph._chunks import chunk_id
from folklore_memory.langgraph._entries import key_of
from folklore_memory.langgraph._sealing import pack, seal
from graphs import THREAD, Deltas, counter, refund
from threads import Cipher, Traffic, config, load, save, team, wait_for_copies

KEY = key_of("order-7")
TOKEN = "ghp" + "_" + "a1B2c3" * 6


@dataclass
class Order:
    number: int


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


def test_thread_stays_on_its_node_until_the_client_names_the_bank(memory: Memory, daemon: Daemon, peer: Daemon) -> None:
    daemon.cli("bank", "use", "team")
    save(FolkloreSaver(memory), 1)
    assert FolkloreSaver(team(peer)).get(THREAD) is None
    save(FolkloreSaver(team(daemon)), 2)
    assert len(list(FolkloreSaver(team(peer)).list(THREAD))) == 2


def test_latest_checkpoint_does_not_depend_on_the_clock(memory: Memory) -> None:
    earlier_id = empty_checkpoint()["id"]
    saver = FolkloreSaver(memory)
    save(saver, "second site", save(saver, "first site"), id=earlier_id)
    assert load(FolkloreSaver(memory)) == "second site"


def test_earlier_checkpoint_can_be_forked(memory: Memory) -> None:
    counter(FolkloreSaver(memory)).invoke({"goal": 3}, THREAD)
    graph = counter(FolkloreSaver(memory))
    earlier = next(it for it in graph.get_state_history(THREAD) if it.values["done"] == [0])
    assert graph.checkpointer.forks(THREAD) == []
    graph.invoke(None, graph.update_state(earlier.config, {"done": ["fork"]}))
    assert graph.get_state(THREAD).values["done"] == [0, "fork", 2]
    assert [graph.get_state(fork).values["done"] for fork in graph.checkpointer.forks(THREAD)] == [[0, 1, 2]]


def test_pruning_keeps_what_a_delta_channel_needs(memory: Memory) -> None:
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


def test_state_is_exact_at_another_node_and_a_read_token_does_not_get_it(daemon: Daemon, peer: Daemon) -> None:
    payload = [f" {TOKEN} ana@example.com e\u0301\u200b\x00\x1b[0m\r\n", random.Random(1).randbytes(500_000)]
    save(FolkloreSaver(team(daemon)), payload)
    wait_for_copies(daemon, peer)
    reader = Memory(peer.url, token=peer.cli("token", "create", "viewer", "--scope", "read")["token"], bank="team")
    with pytest.raises(RefusedError):
        load(FolkloreSaver(reader))
    daemon.stop()
    assert load(FolkloreSaver(team(peer))) == payload


def test_first_read_does_not_grow_with_the_history(memory: Memory) -> None:
    traffic = Traffic(memory)
    received = {}
    for goal in (10, 600):
        latest = THREAD
        saver = FolkloreSaver(memory)
        saver.delete_thread("order-7")
        for number in range(goal):
            latest = save(saver, number, latest)
        traffic.received_bytes = 0
        assert load(FolkloreSaver(memory)) == goal - 1
        received[goal] = traffic.received_bytes
    assert received[600] < 1.2 * received[10]
    history = FolkloreSaver(memory).list(THREAD)
    assert [it.checkpoint["channel_values"]["payload"] for it in history] == list(reversed(range(600)))


def test_step_takes_one_request(memory: Memory, monkeypatch: pytest.MonkeyPatch) -> None:
    # However busy the machine is, a task's writes then wait until the checkpoint comes.
    monkeypatch.setattr(_turns, "LINGER_SECONDS", TIMEOUT)
    traffic = Traffic(memory)
    counter(FolkloreSaver(memory)).invoke({"goal": 20}, THREAD, durability="sync")
    assert traffic.routes.count("threads/read") == 1
    # The input and the start are steps too. A task's writes are sent apart only if they come after the checkpoint.
    assert 22 <= traffic.routes.count("threads/write") < 2 * 21


@pytest.mark.parametrize("is_encrypted", [False, True])
def test_growing_conversation_is_not_sent_again(memory: Memory, is_encrypted: bool) -> None:
    serde = EncryptedSerializer(Cipher()) if is_encrypted else None
    traffic = Traffic(memory)
    messages = [random.Random(number).randbytes(20_000) for number in range(50)]
    for count in range(len(messages)):
        # Each turn is taken by a new process.
        saver = FolkloreSaver(memory, serde=serde)
        saver.get(THREAD)
        save(saver, messages[: count + 1])
    # Whole checkpoints would be 25 times as large as the messages, before base64.
    assert traffic.sent_bytes < 4 * sum(map(len, messages))
    assert load(FolkloreSaver(memory, serde=serde)) == messages


def test_conversation_of_thirty_images_continues_at_another_node(daemon: Daemon, peer: Daemon) -> None:
    def build(node: Daemon) -> Any:
        builder = StateGraph(MessagesState).add_node("look", lambda _: {"messages": [("ai", "A parcel.")]})
        return builder.add_edge(START, "look").compile(checkpointer=FolkloreSaver(team(node)))

    images = [base64.b64encode(random.Random(number).randbytes(750_000)).decode() for number in range(30)]
    messages = [HumanMessage([{"type": "image", "base64": image, "mime_type": "image/png"}]) for image in images]
    graph = build(daemon)
    for turn in (messages[:24], messages[24:25], messages[25:29]):
        graph.invoke({"messages": turn}, THREAD)
    wait_for_copies(daemon, peer)
    daemon.stop()
    state = build(peer).invoke({"messages": messages[29:]}, THREAD)
    assert [message.content[0]["base64"] for message in state["messages"] if message.type == "human"] == images


def test_oversized_state_is_refused_and_the_thread_goes_on(memory: Memory) -> None:
    saver = FolkloreSaver(memory)
    save(saver, "before")
    with pytest.raises(StateError, match="128 MiB"):
        save(saver, bytes(129 << 20))
    save(saver, "after")
    assert len(list(FolkloreSaver(memory).list(THREAD))) == 2


def test_chunks_that_another_process_has_pruned_are_sent_again(memory: Memory) -> None:
    saver = FolkloreSaver(memory)
    payload = os.urandom(100_000)
    latest = save(saver, "small", save(saver, payload))
    FolkloreSaver(memory).prune(["order-7"])
    save(saver, payload, latest)
    assert load(FolkloreSaver(memory)) == payload


def test_list_of_all_threads_gives_the_newest_and_opens_few(memory: Memory) -> None:
    saver = FolkloreSaver(memory)
    saved = [save(saver, number, config(f"thread-{number % 40}")) for number in range(100)]
    saved.reverse()
    assert [it.config for it in saver.list(None)] == saved
    assert [it.config for it in saver.list(None, before=saved[50], limit=3)] == saved[51:54]
    traffic = Traffic(memory)
    assert [it.config for it in FolkloreSaver(memory).list(None, limit=5)] == saved[:5]
    assert traffic.routes.count("threads/read") < 20


def test_threads_can_be_deleted_while_they_are_listed(memory: Memory) -> None:
    saver = FolkloreSaver(memory)
    for number in range(6):
        saver.put(
            config(f"thread-{number % 2}"),
            empty_checkpoint() | {"channel_values": {"payload": os.urandom(10_000)}},
            {"source": "loop"},
            {},
        )
    for saved in FolkloreSaver(memory).list(None, filter={"source": "loop"}):
        saver.delete_thread(saved.config["configurable"]["thread_id"])
    assert list(saver.list(None)) == []


def test_many_threads_run_at_once_in_one_process(memory: Memory) -> None:
    graph = counter(FolkloreSaver(memory))
    with ThreadPoolExecutor(16) as pool:
        states = list(pool.map(lambda number: graph.invoke({"goal": 5}, config(number)), range(32)))
    assert [state["done"] for state in states] == [list(range(5))] * 32
    assert len(list(FolkloreSaver(memory).list(None))) == 32 * 7


def test_malformed_entries_are_refused(memory: Memory) -> None:
    def encoded(data: bytes) -> str:
        return base64.b64encode(data).decode()

    def header(thread_id: str, checkpoint_id: str) -> bytes:
        return pack([thread_id, ["", checkpoint_id], None, "", [], ["null", b""], ["null", b""], []])

    leaf = seal(b"leaf", None)
    doubling = [{"id": chunk_id([], leaf), "refs": [], "data": encoded(leaf)}]
    for _ in range(20):
        refs = [doubling[-1]["id"]] * 2
        doubling.append({"id": chunk_id(refs, b""), "refs": refs, "data": ""})

    saver = FolkloreSaver(memory)
    for data, reason in [
        (b"\x02", "upgrade"),
        (b"\x01\x07", "malformed"),
        (seal(pack(["order-7"]), None), "malformed"),
        (seal(bytes(100_000), None), "too large"),
        (seal(pack([header("order-8", "1"), b""]), None), "another thread"),
        (seal(pack([header("order-7", "2"), b""]), None), "another checkpoint"),
        (seal(pack([doubling[-1]["id"], b""]), None), "larger than"),
    ]:
        checkpoint = {"namespace": "", "id": "1", "refs": [doubling[-1]["id"]], "data": encoded(data)}
        memory.request("threads/write", {"key": KEY, "chunks": doubling, "checkpoints": [checkpoint]})
        with pytest.raises(StateError, match=reason):
            saver.get(THREAD)
        saver.delete_thread("order-7")
