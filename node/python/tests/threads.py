"""Helpers for the tests of the LangGraph checkpointer."""

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

from cryptography.fernet import Fernet
from langgraph.checkpoint.base import empty_checkpoint

from daemons import TIMEOUT, Daemon, wait_for
from folklore_memory import Memory
from folklore_memory.langgraph import FolkloreSaver
from graphs import THREAD


class Cipher:
    def __init__(self) -> None:
        self._fernet = Fernet(Fernet.generate_key())

    def encrypt(self, plaintext: bytes) -> tuple[str, bytes]:
        return "fernet", self._fernet.encrypt(plaintext)

    def decrypt(self, ciphername: str, ciphertext: bytes) -> bytes:
        return self._fernet.decrypt(ciphertext)


def team(daemon: Daemon) -> Memory:
    return Memory(home=daemon.home, bank="team", autostart=False, timeout=TIMEOUT)


def config(thread_id: object) -> Any:
    return {"configurable": {"thread_id": thread_id}}


def save(saver: FolkloreSaver, payload: object, config: Any = THREAD, **fields: str) -> Any:
    return saver.put(config, empty_checkpoint() | {"channel_values": {"payload": payload}} | fields, {}, {})


def load(saver: FolkloreSaver, config: Any = THREAD) -> Any:
    return saver.get(config)["channel_values"]["payload"]


def wait_for_copies(*daemons: Daemon) -> None:
    """Until the daemons store the same threads and state logs. The checks ask no peer, so they fetch nothing."""

    def stored(memory: Memory) -> object:
        threads = memory.request("threads/list", {"bank": "team"})["threads"]
        return {it["key"]: it["digest"] for it in threads}, memory.request("state/list", {"bank": "team"})

    first, *others = map(team, daemons)
    wait_for(lambda: all(stored(other) == stored(first) for other in others), "the copies")


@contextmanager
def apart(first: Daemon, second: Daemon) -> Iterator[None]:
    """Both daemons run, and cannot reach each other. They have healed after the block."""
    wait_for_copies(first, second)
    second.stop()
    second.start_cut_off()
    yield
    second.stop()
    second.start()
    wait_for_copies(first, second)


class Traffic:
    """Records what a client exchanges with its daemon."""

    def __init__(self, memory: Memory) -> None:
        self.routes: list[str] = []
        self.sent_bytes = 0
        self.received_bytes = 0
        self._request = memory.request
        memory.request = self._record

    def _record(self, route: str, body: Any = None) -> Any:
        response = self._request(route, body)
        self.routes.append(route)
        self.sent_bytes += len(repr(body))
        self.received_bytes += len(repr(response))
        return response
