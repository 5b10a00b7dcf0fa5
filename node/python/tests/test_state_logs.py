"""The routes `state/*`, in which release 0.1.1 keeps a LangGraph thread, and the checkpointer's use of such logs."""

import base64
import http.client
import os
import sys
import zlib
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from typing import Any

import pytest
from langgraph.checkpoint.base import empty_checkpoint
from langgraph.checkpoint.serde.jsonplus import JsonPlusSerializer

from daemons import TIMEOUT, Daemon, wait_for
from folklore_memory import BadRequestError, ConflictError, Memory, NotFoundError, RefusedError, StateError
from folklore_memory.langgraph import FolkloreSaver
from folklore_memory.langgraph._entries import key_of
from folklore_memory.langgraph._sealing import pack, seal
from graphs import THREAD
from threads import config, load, save, team, wait_for_copies

KEY = key_of("order-7")


def write(memory: Memory, data: bytes, **fields: object) -> Any:
    request = {"bank": memory.bank, "key": KEY, "data": base64.b64encode(data).decode(), **fields}
    return memory.request("state/write", request)


def entries(memory: Memory, key: str = KEY) -> list[bytes]:
    found = memory.request("state/read", {"bank": memory.bank, "key": key})
    return [base64.b64decode(entry) for entry in found["entries"]]


class OlderClient:
    """Saves checkpoints of `THREAD` in the format of release 0.1.1."""

    def __init__(self, memory: Memory) -> None:
        self._memory = memory
        self._version = None
        self._latest = None
        self._chunk_count = 0

    def save(self, payload: object) -> None:
        checkpoint = empty_checkpoint()
        serialized = [JsonPlusSerializer().dumps_typed(value) for value in (checkpoint, {}, payload)]
        body, metadata, value = ([tag, self._chunk_count + index] for index, (tag, _) in enumerate(serialized))
        stored = [["", checkpoint["id"]], self._latest, body, metadata, {"payload": value}]
        entry = pack(["order-7", [data for _, data in serialized], [stored], []])
        self._version = write(self._memory, seal(entry, None), version=self._version)["version"]
        self._latest = checkpoint["id"]
        self._chunk_count += len(serialized)


def payloads(saver: FolkloreSaver, config: Any = THREAD, **options: Any) -> list[object]:
    return [saved.checkpoint["channel_values"]["payload"] for saved in saver.list(config, **options)]


def test_log_is_copied_at_the_first_write_and_again_when_it_grows(memory: Memory) -> None:
    older = OlderClient(memory)
    older.save(1)
    older.save(2)
    saver = FolkloreSaver(memory)
    latest = saver.get_tuple(THREAD).config
    assert payloads(saver, None) == [2, 1]
    assert payloads(saver, before=latest) == [1]
    assert memory.request("threads/list", {})["total"] == 0

    save(saver, 3, latest)
    assert payloads(FolkloreSaver(memory), None) == [3, 2, 1]
    older.save(4)
    assert payloads(FolkloreSaver(memory)) == [3, 4, 2, 1]
    assert [load(saver, fork) for fork in saver.forks(THREAD)] == [4]

    saver.prune(["order-7"])
    older.save(5)
    assert payloads(saver) == [3, 5]
    saver.delete_thread("order-7")
    assert payloads(saver, None) == []
    assert entries(memory) == []


def test_log_stays_the_latest_while_only_the_older_client_adds_checkpoints(memory: Memory) -> None:
    older = OlderClient(memory)
    older.save(1)
    saver = FolkloreSaver(memory)
    saver.put_writes(saver.get_tuple(THREAD).config, [("payload", 0)], "task")
    older.save(2)
    assert payloads(saver) == [2, 1]


def test_reading_does_not_share_a_local_log(memory: Memory, daemon: Daemon, peer: Daemon) -> None:
    daemon.cli("bank", "use", "team")
    OlderClient(memory).save("local")
    assert payloads(FolkloreSaver(team(daemon)), None) == ["local"]
    assert FolkloreSaver(team(peer)).get(THREAD) is None


def test_log_without_a_reachable_copy_blocks_only_its_own_thread(daemon: Daemon, peer: Daemon) -> None:
    OlderClient(team(daemon)).save("lost")
    wait_for_copies(daemon, peer)
    peer.cli("sync", "--wait")
    daemon.stop()
    peer.cli("runs", "drop", peer.cli("runs")["runs"][0]["id"])
    saver = FolkloreSaver(team(peer))
    with pytest.raises(RefusedError, match="no copy of it can be reached"):
        load(saver)
    save(saver, "other", config("other"))
    assert payloads(saver, None) == ["other"]
    saver.delete_thread("order-7")
    save(saver, "new")
    daemon.start().cli("sync", "--wait")
    assert payloads(FolkloreSaver(team(daemon))) == ["new"]


def test_log_that_was_begun_twice_is_refused_until_one_is_dropped(daemon: Daemon, peer: Daemon) -> None:
    peer.stop()
    OlderClient(team(daemon)).save("first")
    daemon.stop()
    OlderClient(team(peer.start())).save("second")
    [run] = peer.cli("runs")["runs"]
    daemon.start().cli("sync", "--wait")
    saver = FolkloreSaver(team(peer))
    with pytest.raises(RefusedError, match=run["name"] + ".*runs drop"):
        load(saver)
    save(saver, "other", config("other"))
    assert payloads(saver, None) == ["other"]
    peer.cli("runs", "drop", run["name"])
    assert load(saver) == "first"


def test_malformed_logs_are_refused(memory: Memory) -> None:
    def sealed(*fields: object) -> bytes:
        return seal(pack(fields), None)

    saver = FolkloreSaver(memory)
    for number, (data, reason) in enumerate(
        [
            (b"\x02", "upgrade"),
            (b"\x01\x07", "malformed"),
            (b"\x01" + pack([None, zlib.compress(bytes(99))[:-5]]), "incomplete"),
            (sealed("2"), "malformed"),
            (sealed("order-8", [], [], []), "another thread"),
            (sealed("5", [(0, 0)], [], []), "missing chunks"),
            (sealed("6", [b"", *((n, n) for n in range(64))], [], []), "larger than"),
        ]
    ):
        write(memory, data, key=key_of(str(number)))
        with pytest.raises(StateError, match=reason):
            saver.get(config(number))


def test_write_may_be_retried_but_must_follow_the_current_version(memory: Memory) -> None:
    version = None
    for data, replace in [(b"first", False), (b"snapshot", True), (bytes(300_000), False)]:
        written = write(memory, data, version=version, replace=replace)
        assert write(memory, data, version=version, replace=replace) == written
        with pytest.raises(ConflictError):
            write(memory, b"rival", version=version)
        version = written["version"]
    assert entries(memory) == [b"snapshot", bytes(300_000)]


def test_log_is_exact_at_another_node_and_no_route_for_runs_shows_it(daemon: Daemon, peer: Daemon) -> None:
    # This entry's base64 looks like a credential.
    data = base64.b64decode("AAA+" + "AKIA" + "Q3ZK7M2XW5TB4NRD" + "+AAA")
    write(team(daemon), data)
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
        entries(reader)
    daemon.stop()
    assert entries(team(peer)) == [data]
    assert peer.cli("resume", run["name"])["steps"] == []


def test_returning_site_gets_hundreds_of_logs_which_leave_room_for_runs(daemon: Daemon, peer: Daemon) -> None:
    peer.stop()
    memory = team(daemon)
    for number in range(300):
        write(memory, b"waiting", key=f"thread-{number}")
    daemon.cli("begin", "Refund")
    peer.start().cli("sync", "--wait")
    wait_for_copies(daemon, peer)
    daemon.kill()
    memory = team(peer)
    assert [entries(memory, f"thread-{number}") for number in range(300)] == [[b"waiting"]] * 300


def test_dropped_log_leaves_the_disk(daemon: Daemon, memory: Memory) -> None:
    data = b"parcel for berth 9, door code 4471, " * 3
    stored = base64.b64encode(data)
    name, _ = write(memory, data)["version"].split("/", 1)
    assert daemon.has_on_disk(stored)
    daemon.cli("runs", "drop", name)
    daemon.stop()
    daemon.start()
    wait_for(lambda: not daemon.has_on_disk(stored), "the erasure")


@pytest.mark.skipif(sys.platform != "linux", reason="needs Linux")
def test_large_writes_at_once_do_not_kill_a_daemon_with_2_gib(daemon: Daemon) -> None:
    import resource

    def send(number: int) -> int | None:
        parts = [b'{"key": "thread-%d", "data": "' % number, data, b'"}']
        headers = daemon.headers | {"Content-Length": str(sum(map(len, parts)))}
        with closing(http.client.HTTPConnection(daemon.url.removeprefix("http://"), timeout=TIMEOUT)) as connection:
            try:
                connection.request("POST", "/v1/state/write", parts, headers)
                return connection.getresponse().status
            except ConnectionError:
                # The daemon has refused the request without reading its body.
                return None

    resource.prlimit(daemon.pid, resource.RLIMIT_DATA, (2 << 30, 2 << 30))
    data = base64.b64encode(os.urandom(15 << 20))
    with ThreadPoolExecutor(100) as pool:
        assert 200 in list(pool.map(send, range(100)))
    assert daemon.cli("status")["pid"] == daemon.pid
