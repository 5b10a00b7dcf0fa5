"""Chooses the proxy for a remote daemon from the environment, as the `folklore` command does."""

import os
import socket
import warnings
from contextlib import suppress
from ipaddress import ip_address, ip_network

import httpx

_LOOPBACK = ["localhost", "127.0.0.0/8", "::1", "::ffff:127.0.0.0/104", "0.0.0.0", "::"]


def proxy_for(url: str) -> httpx.Proxy | None:
    """None for loopback, a host in NO_PROXY, and a proxy that is not HTTP or HTTPS.

    A proxy can read the token of an `http://` daemon. It is used for one only if FOLKLORE_PROXY names it, or if this
    machine has no route to the daemon.
    """
    with suppress(httpx.InvalidURL):
        daemon = httpx.URL(url)
        if any(_matches(daemon, entry) for entry in _LOOPBACK):
            return None
        if named := _variable("folklore_proxy"):
            return _parse(named)
        exempt = _variable("no_proxy").lower().replace(",", " ").split()
        value = _variable(f"{daemon.scheme}_proxy") or _variable("all_proxy")
        if not value or any(_matches(daemon, entry) for entry in exempt):
            return None
        proxy = _parse(value)
        if proxy and daemon.scheme == "http":
            if _has_route(daemon):
                return None
            warnings.warn(
                f"this machine has no route to the daemon, so its token goes unencrypted through the proxy {proxy.url}:"
                " use https://, or agree by naming that proxy in FOLKLORE_PROXY",
                stacklevel=3,
            )
        return proxy
    return None


def _parse(value: str) -> httpx.Proxy | None:
    proxy = httpx.URL(value if "://" in value else f"http://{value}")
    return httpx.Proxy(proxy) if proxy.scheme in ("http", "https") else None


def _has_route(daemon: httpx.URL) -> bool:
    """Connecting a UDP socket sends nothing. It only consults the routing table."""
    with suppress(OSError, UnicodeError):
        for family, kind, _, _, address in socket.getaddrinfo(daemon.host, daemon.port or 80, type=socket.SOCK_DGRAM):
            with suppress(OSError), socket.socket(family, kind) as probe:
                probe.connect(address)
                return True
    return False


def _variable(name: str) -> str:
    return os.environ.get(name.upper(), "").strip() or os.environ.get(name, "").strip()


def _matches(daemon: httpx.URL, entry: str) -> bool:
    host = daemon.host.rstrip(".")
    pattern = entry.removesuffix(f":{daemon.port or (443 if daemon.scheme == 'https' else 80)}").strip("*.[]")
    with suppress(ValueError):
        return ip_address(host) in ip_network(pattern, strict=False)
    return entry == "*" or f".{host}".endswith(f".{pattern}")
