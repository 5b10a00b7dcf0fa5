"""Sends a script's requests to a daemon or a gateway, each at most once."""

import time
import weakref
from dataclasses import replace

import httpx

from ._errors import UnavailableError
from ._fail_open import COOLDOWN_S
from ._gateway import Gateway
from ._memory import Memory
from ._script_offer import Offer
from ._types import Json


class _DaemonRoute:
    def __init__(self, memory: Memory, timeout: float) -> None:
        self._transport = replace(memory._transport, timeout=timeout, retries=0, cooldown=0, blocked_until=0)

    def post(self, body: Json) -> Json:
        return self._transport.call("script", body)


class _GatewayRoute:
    def __init__(self, gateway: Gateway, timeout: float) -> None:
        self._gateway = gateway
        self._timeout = timeout
        self._connections = gateway.connect()
        self._is_verified = False
        weakref.finalize(self, self._connections.close)

    def post(self, body: Json) -> Json:
        try:
            if not self._is_verified:
                self._gateway.verify(self._connections, self._timeout)
                self._is_verified = True
            return self._gateway.post(self._connections, "script", body, {}, self._timeout)
        except httpx.HTTPError as error:
            raise UnavailableError(f"no answer from the gateway at {self._gateway.address}: {error}") from error


class ScriptRoute:
    """The `script` route of `memory`'s daemon, or else of a gateway."""

    def __init__(
        self, memory: Memory | None, gateway: str | httpx.URL | None, token: str | None, timeout: float
    ) -> None:
        if memory and (gateway or token):
            raise ValueError("give either memory, or gateway and token")
        self._route = _DaemonRoute(memory, timeout) if memory else _GatewayRoute(Gateway(gateway, token), timeout)
        self._bank = memory.bank if memory else None
        self._timeout = timeout
        self._blocked_until = 0.0

    def start(self, code: str, offer: Offer) -> Json:
        if time.monotonic() < self._blocked_until:
            raise UnavailableError("it did not answer a moment ago")
        tools = list(offer.tools.values())
        return self.post({"code": code, "tools": tools, "tool_choice": offer.tool_choice, "bank": self._bank})

    def post(self, body: Json) -> Json:
        began = time.monotonic()
        try:
            return self._route.post(body)
        except UnavailableError:
            # A refused connection costs the agent no time, so only a long wait opens the circuit breaker.
            if time.monotonic() - began > self._timeout / 2:
                self._blocked_until = time.monotonic() + COOLDOWN_S
            raise
