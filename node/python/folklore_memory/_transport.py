"""JSON over HTTP, with one deadline for a call and its retries."""

import functools
import json
import os
import re
import ssl
import time
import uuid
from dataclasses import dataclass

import httpx

from ._daemon import Endpoint, LocalDaemon
from ._errors import BY_STATUS, BadRequestError, FolkloreError, NotFoundError, TakenOverError, UnavailableError
from ._types import Json

FIRST_BACKOFF_S = 0.1
# How a daemon of any release refuses a route or field that it does not know.
_UNKNOWN = re.compile(r"no endpoint at /|there is nothing at /|unknown (field|variant)")
# How it refuses a write to a run that another agent has resumed.
_TAKEN_OVER = re.compile(r"was resumed as|taken over")


def _tls(ca_file: str | None) -> ssl.SSLContext:
    if ca_file:
        return ssl.create_default_context(cafile=ca_file)
    return _system_tls(ssl.get_default_verify_paths())


@functools.lru_cache(maxsize=1)
def _system_tls(_paths: ssl.DefaultVerifyPaths) -> ssl.SSLContext:
    """The system's certificates take about 0.1 s to load, so clients share them while their paths stay the same."""
    return ssl.create_default_context()


class Connections:
    """One connection pool for each process. A forked child that used its parent's sockets would get others' answers."""

    def __init__(self, ca_file: str | None, proxy: httpx.Proxy | None = None) -> None:
        self.is_closed = False
        self.proxy = proxy
        self._tls = _tls(ca_file)
        self._pool = self._open()

    def client(self) -> httpx.Client:
        # The inherited pool is not closed, because another thread may have held its lock during the fork.
        if self._pool[0] != os.getpid():
            self._pool = self._open()
        return self._pool[1]

    def close(self) -> None:
        self.is_closed = True
        self.client().close()

    def _open(self) -> tuple[int, httpx.Client]:
        # With `trust_env`, requests to a local daemon would go through the environment's proxy too.
        return os.getpid(), httpx.Client(verify=self._tls, trust_env=False, proxy=self.proxy)


@dataclass
class Transport:
    target: Endpoint | LocalDaemon
    connections: Connections
    timeout: float
    retries: int
    environment: str | None = None
    """Every request names it, so that no call reaches the runs, threads or lessons of another."""
    cooldown: float = 0
    """Circuit breaker: for this many seconds after the daemon was unavailable, calls fail at once."""
    blocked_until: float = 0

    def call(self, route: str, body: Json | None = None, *, key: str | None = None) -> Json:
        """POST `body` without its `None` values, or GET if there is no body."""
        if self.connections.is_closed:
            raise FolkloreError("the client is closed")
        if time.monotonic() < self.blocked_until:
            raise UnavailableError("the daemon was unavailable a moment ago")
        content = None if body is None else encode_body(body)
        key, deadline = key or uuid.uuid4().hex, time.monotonic() + self.timeout
        attempt = 0
        while True:
            try:
                return self._send(self._endpoint(attempt, deadline), route, content, key, deadline)
            except UnavailableError:
                backoff = FIRST_BACKOFF_S * 2**attempt
                if attempt >= self.retries or time.monotonic() + backoff >= deadline:
                    self.blocked_until = time.monotonic() + self.cooldown
                    raise
            time.sleep(backoff)
            attempt += 1

    def _endpoint(self, attempt: int, deadline: float) -> Endpoint:
        if isinstance(self.target, Endpoint):
            return self.target
        # A killed daemon leaves its address behind, so a retry does not rely on it.
        found = self.target.find_current(_remaining(deadline)) if attempt == 0 else None
        return found or self.target.start(_remaining(deadline))

    def _send(self, endpoint: Endpoint, route: str, content: bytes | None, key: str, deadline: float) -> Json:
        headers = {
            "Authorization": f"Bearer {endpoint.token}",
            "Content-Type": "application/json",
            "Idempotency-Key": key,
        }
        if self.environment:
            headers["Folklore-Environment"] = self.environment
        method, url = "GET" if content is None else "POST", f"{endpoint.url}/v1/{route}"
        client = self.connections.client()
        encoded = httpx.Headers(headers, encoding="utf-8")
        try:
            response = client.request(method, url, content=content, headers=encoded, timeout=_remaining(deadline))
        except (httpx.HTTPError, httpx.InvalidURL) as error:
            # `Proxy.url` has no credentials.
            via = f" through the proxy {proxy.url}" if (proxy := self.connections.proxy) else ""
            raise UnavailableError(f"no answer from {endpoint.url}{via}: {error}") from error
        if response.status_code == httpx.codes.UNAUTHORIZED and isinstance(self.target, LocalDaemon):
            raise UnavailableError(f"the daemon of {self.target.home} is no longer at {endpoint.url}")
        try:
            return decode_response(response, source=url)
        except (BadRequestError, NotFoundError) as error:
            if _UNKNOWN.search(str(error)) and (advice := endpoint.advice()):
                raise type(error)(f"{advice} (it answered: {error})") from None
            raise


def _remaining(deadline: float) -> float:
    return max(deadline - time.monotonic(), 0.001)


def encode_body(body: Json) -> bytes:
    present = {name: value for name, value in body.items() if value is not None}
    # Output decoded with `surrogateescape` has lone surrogates, which UTF-8 cannot carry.
    return json.dumps(present, ensure_ascii=False).encode(errors="replace")


def decode_response(response: httpx.Response, *, source: str) -> Json:
    try:
        data = response.json()
        if response.is_success and isinstance(data, dict):
            return data
        message = data["error"]["message"]
    except (ValueError, KeyError, TypeError):
        message = f"unexpected response from {source} (HTTP {response.status_code})"
    if response.status_code == httpx.codes.FORBIDDEN and _TAKEN_OVER.search(str(message)):
        raise TakenOverError(message)
    raise BY_STATUS.get(response.status_code, FolkloreError)(message)
