"""An erasure reaches the queues, the threads and the log of a home, or fails and names the copy."""

import json
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

import httpx
import pytest
from langgraph.checkpoint.serde.encrypted import EncryptedSerializer

from daemons import TIMEOUT, Daemon, wait_for
from example_sites import GLAZE
from folklore_memory import Memory
from folklore_memory.langgraph import FolkloreSaver
from folklore_memory.langgraph._chunks import MAX_LEAF_BYTES, _leaves
from folklore_memory.langgraph._sealing import pack
from gateways import Upstream, gateway
from test_erasure import TASK, WORD
from test_erasure_restore import found
from test_state_logs import OlderClient, entries
from threads import Cipher, config, load, save, team, wait_for_copies

ERASE = ("runs", "drop", "--words", WORD)


def failure(daemon: Daemon, *command: str) -> str:
    done = daemon._run(*command)
    assert done.returncode == 1, done.stdout + done.stderr
    return str(json.loads(done.stdout)["left"])


class Site:
    """Its gateways call the daemon by its address, so they queue while it is down, and do not start it."""

    def __init__(self, daemon: Daemon, upstream: Upstream) -> None:
        self.daemon = daemon
        self._upstream = upstream
        self._address = daemon.url.removeprefix("http://")
        self._token = daemon.cli("token", "create", "gateway")["token"]

    def start(self) -> Daemon:
        return self.daemon.start("--http", self._address)

    @contextmanager
    def gateway(self) -> Iterator[str]:
        env = {"FOLKLORE_TOKEN": self._token, "FOLKLORE_TEST_SPEEDUP": "8"}
        with gateway(self.daemon, self._upstream.url, "--url", self.daemon.url, wait_ms=200, **env) as url:
            yield url

    def chat_during_an_outage(self, url: str) -> None:
        self.daemon.stop()
        for run, task in [("erased", TASK), ("kept", GLAZE)]:
            body = {"model": "m", "messages": [{"role": "user", "content": task}]}
            body["tools"] = [{"type": "function", "function": {"name": "bash"}}]
            with httpx.Client(headers={"Folklore-Run": run}, timeout=TIMEOUT, trust_env=False) as client:
                client.post(f"{url}/v1/chat/completions", json=body).raise_for_status()
            wait_for(lambda task=task: self.daemon.has_on_disk(task.encode()), "the queued step")


@pytest.mark.parametrize("selection", [("--words", WORD), ("erased",)], ids=["words", "name"])
def test_a_conversation_in_a_stopped_gateways_queue_is_erased(
    daemon: Daemon, upstream: Upstream, selection: tuple[str, ...]
) -> None:
    site = Site(daemon, upstream)
    with site.gateway() as url:
        site.chat_during_an_outage(url)
    assert found(site.start(), WORD) == ["queued conversation"]
    daemon.cli("runs", "drop", *selection)
    assert not daemon.has_on_disk(WORD.encode())
    with site.gateway():
        wait_for(lambda: "conversation" in found(daemon, GLAZE), "the other conversation")
    assert [run["task"] for run in daemon.cli("runs", "--all")["runs"]] == [GLAZE]


def test_an_erasure_waits_for_a_running_gateways_queue(daemon: Daemon, upstream: Upstream) -> None:
    site = Site(daemon, upstream)
    with site.gateway() as url:
        wait_for((daemon.home / "hooks/gateways.json").exists, "the gateway's first report")
        site.chat_during_an_outage(url)
        site.start().cli(*ERASE)
    assert not daemon.has_on_disk(WORD.encode())
    assert found(daemon, GLAZE) == ["conversation"]


def test_a_gateway_that_is_out_of_reach_fails_the_erasure(daemon: Daemon, memory: Memory) -> None:
    def call(**fields: Any) -> None:
        memory.request("hook/gateways", {"scope": {}, "gateway": 7031, "call": {"replaces": [], **fields}})

    daemon.cli("teach", f"Ask {WORD} before a refund.")
    call(type="report", round=0, unsent=[1])
    assert "gateway 7031" in failure(daemon, *ERASE)
    assert not daemon.has_on_disk(WORD.encode())
    call(type="leave")
    daemon.cli(*ERASE)


def test_outboxes_and_the_log_lose_only_the_customers_text(daemon: Daemon) -> None:
    outbox = daemon.home / "hooks/outbox-elsewhere"
    outbox.mkdir(parents=True)
    for name, session, text in [("1", "erased", TASK), ("2", "erased", "It is the blue one."), ("3", "kept", GLAZE)]:
        event = {"id": name, "origin": {"session": session}, "kind": {"type": "prompt", "text": text}}
        (outbox / f"{name}.json").write_text(json.dumps({"event": event, "reply_lost": True}))
    with (daemon.home / "daemon.log").open("a") as log:
        log.write(f"{TASK}\n{GLAZE}\n")
    daemon.cli(*ERASE)
    assert [path.name for path in outbox.iterdir()] == ["3.json"]
    assert not daemon.has_on_disk(WORD.encode())
    assert GLAZE in (daemon.home / "daemon.log").read_text()


def test_a_run_that_is_under_way_fails_the_erasure(daemon: Daemon) -> None:
    daemon.cli("begin", TASK, "--name", "ticket-7")
    assert "ticket-7" in failure(daemon, *ERASE)
    assert "the erasure is incomplete" in daemon.text(*ERASE, may_fail=True)


def cut_within_the_word() -> bytes:
    """A long value whose chunks each have only a part of the word."""
    saver = FolkloreSaver(Memory(autostart=False))
    for length in range(MAX_LEAF_BYTES - 50, MAX_LEAF_BYTES):
        value = b" " * length + WORD.encode() + b" " * 50
        if not any(WORD.encode() in leaf for leaf in _leaves(pack([saver.serde.dumps_typed(value)]))):
            return value
    raise AssertionError("no chunk ends within the word")


def test_threads_with_the_words_are_deleted_at_every_member(daemon: Daemon, peer: Daemon) -> None:
    saver = FolkloreSaver(team(daemon))
    save(saver, "Thank you.", save(saver, TASK, config("in its history")))
    save(saver, cut_within_the_word(), config("across chunks"))
    save(saver, GLAZE, config("kept"))
    local = FolkloreSaver(Memory(home=daemon.home, autostart=False))
    save(local, {"messages": [TASK.upper()]}, config("local"))
    OlderClient(team(daemon)).save(TASK)
    wait_for_copies(daemon, peer)

    titles = {holder["title"] for holder in daemon.cli(*ERASE, "--yes")["found"]}
    assert titles == {"in its history", "across chunks", "local", ""}
    wait_for_copies(daemon, peer)
    assert local.get(config("local")) is None
    for member in (daemon, peer):
        assert found(member, WORD) == []
        assert entries(team(member)) == []
        saver = FolkloreSaver(team(member))
        assert [saved.config["configurable"]["thread_id"] for saved in saver.list(None)] == ["kept"]
        assert load(saver, config("kept")) == GLAZE


def test_an_encrypted_thread_fails_the_erasure_and_stays(daemon: Daemon, memory: Memory) -> None:
    saver = FolkloreSaver(memory, serde=EncryptedSerializer(Cipher()))
    save(saver, TASK, config("ticket-7"))
    assert "encrypted threads" in failure(daemon, *ERASE)
    assert load(saver, config("ticket-7")) == TASK
    saver.delete_thread("ticket-7")
    daemon.cli(*ERASE)
