"""Shares the agents' terminals between companies that run side by side."""

import logging
import threading
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, field
from pathlib import Path

from ..common.chat import Chat, Json
from .seats import Seat, open_seat, reserve_script

logger = logging.getLogger(__package__)

SEATS = 8
POLL_S = 0.2


@dataclass
class Member:
    seat: Seat
    companies: set[str] = field(default_factory=set)
    is_busy: bool = False


class SeatPool:
    """A seat gets at most one task of a company, so its model learns nothing about a company from its context."""

    def __init__(self, folder: Path, label: str, cleanup: ExitStack) -> None:
        self._folder = folder
        self._label = label
        self._cleanup = cleanup
        self._members: list[Member] = []
        self._lock = threading.Lock()

    @contextmanager
    def agent(self, company: str) -> Iterator[Chat]:
        """The agent for a company's tasks, which come one after another."""
        with ExitStack() as task:
            seat: Seat | None = None

            def chat(request: Json) -> Json:
                nonlocal seat
                if seat is None or all(message["role"] != "assistant" for message in request["messages"]):
                    task.close()
                    seat = task.enter_context(self._borrow(company))
                reply = seat(request)
                if not reply.get("tool_calls"):
                    task.close()
                return reply

            yield chat

    @contextmanager
    def _borrow(self, company: str) -> Iterator[Seat]:
        while not (member := self._take(company)):
            time.sleep(POLL_S)
        try:
            yield member.seat
        finally:
            member.is_busy = False

    def _take(self, company: str) -> Member | None:
        with self._lock:
            while len(self._members) < SEATS:
                script = reserve_script(self._folder)
                self._members.append(Member(self._cleanup.enter_context(open_seat(script))))
                logger.info("%s: give a fresh model `%s start`", self._label, script)
            for member in self._members:
                if member.seat.is_taken and not member.is_busy and company not in member.companies:
                    member.is_busy = True
                    member.companies.add(company)
                    return member
        return None
