"""What a graph is told about a thread whose file was damaged."""

import random
from pathlib import Path

import pytest

from daemons import Daemon
from folklore_memory import Memory, StateError
from folklore_memory.langgraph import FolkloreSaver
from graphs import THREAD, Deltas, chat
from threads import load, save, team, wait_for_copies

# Chunks with nothing but random bytes stay as they are when they are compressed.
FIRST = random.Random(1).randbytes(20_000)
SECOND = random.Random(2).randbytes(20_000)


def damage(daemon: Daemon, payload: bytes) -> Path:
    """Overwrites a part of the payload, has the daemon find that, and returns the marker."""
    [file] = daemon.home.glob("threads/*/*")
    part = payload[9_000:9_008]
    assert part in file.read_bytes()
    file.write_bytes(file.read_bytes().replace(part, bytes(len(part))))
    Memory(home=daemon.home, autostart=False).request("doctor", {"verify": True})
    return file.with_suffix(".damaged")


def test_lost_latest_step_raises_until_the_loss_is_accepted(daemon: Daemon, memory: Memory) -> None:
    saver = FolkloreSaver(memory)
    first = save(saver, FIRST)
    save(saver, SECOND, first)
    marker = damage(daemon, SECOND)
    with pytest.raises(StateError, match="'order-7' was damaged, and its latest steps are lost"):
        load(saver)
    assert load(saver, first) == FIRST
    marker.unlink()
    assert load(saver) == FIRST


def test_lost_history_warns_until_it_is_pruned(
    daemon: Daemon, memory: Memory, caplog: pytest.LogCaptureFixture
) -> None:
    saver = FolkloreSaver(memory)
    save(saver, "third", save(saver, SECOND, save(saver, FIRST)))
    marker = damage(daemon, FIRST)
    assert load(saver) == "third"
    assert "damaged" in caplog.text
    assert "member" not in caplog.text
    assert marker.exists()
    saver.prune(["order-7"])
    assert not marker.exists()


def test_delta_channel_is_not_rebuilt_from_a_damaged_history(daemon: Daemon, memory: Memory) -> None:
    graph = chat(FolkloreSaver(memory), schema=Deltas)
    graph.invoke({"done": [FIRST, "hello"]}, THREAD, durability="sync")
    damage(daemon, FIRST)
    with pytest.raises(StateError, match="DeltaChannel"):
        graph.get_state(THREAD)
    graph.checkpointer.delete_thread("order-7")
    assert graph.invoke({"done": ["again"]}, THREAD)["done"] == ["again", "re: again"]


def test_read_waits_for_a_member_to_supply_lost_history(daemon: Daemon, peer: Daemon) -> None:
    saver = FolkloreSaver(team(daemon))
    first = save(saver, FIRST)
    save(saver, SECOND, first)
    wait_for_copies(daemon, peer)
    marker = damage(daemon, FIRST)
    assert load(saver, first) == FIRST
    assert not marker.exists()
