"""The proxy variables of the environment."""

import os
import socket
import threading
from http.server import BaseHTTPRequestHandler, HTTPServer

import pytest

from folklore_memory import Memory, UnavailableError
from folklore_memory._proxy import proxy_for


@pytest.fixture(autouse=True)
def no_inherited_proxy(monkeypatch: pytest.MonkeyPatch) -> None:
    for name in [name for name in os.environ if name.lower().endswith("_proxy")]:
        monkeypatch.delenv(name)


def test_a_proxy_is_asked_for_a_tunnel_and_named_without_its_password(monkeypatch: pytest.MonkeyPatch) -> None:
    seen: list[str] = []

    class Refusing(BaseHTTPRequestHandler):
        def do_CONNECT(self) -> None:
            seen.append(f"{self.path}\n{self.headers}")
            self.send_error(403)

    with HTTPServer(("127.0.0.1", 0), Refusing) as server:
        threading.Thread(target=server.handle_request, daemon=True).start()
        monkeypatch.setenv("HTTPS_PROXY", f"http://ann:hunter2@127.0.0.1:{server.server_port}")
        with pytest.raises(UnavailableError, match=f"through the proxy http://127.0.0.1:{server.server_port}: 403"):
            Memory("https://memory.test:8443", token="the-token", retries=0).context("x")
    (request,) = seen
    assert request.startswith("memory.test:8443")
    assert "Basic YW5uOmh1bnRlcjI=" in request
    assert "the-token" not in request


@pytest.mark.parametrize("variable", ["HTTP_PROXY", "http_proxy", "ALL_PROXY"])
def test_a_daemon_with_a_route_is_reached_without_the_proxy(monkeypatch: pytest.MonkeyPatch, variable: str) -> None:
    resolve = socket.getaddrinfo
    monkeypatch.setattr(socket, "getaddrinfo", lambda _, *args, **options: resolve("127.0.0.1", *args, **options))
    monkeypatch.setenv(variable, "127.0.0.1:3128")
    assert proxy_for("http://memory.test:8080") is None
    monkeypatch.setenv("FOLKLORE_PROXY", "127.0.0.1:3129")
    assert getattr(proxy_for("http://memory.test:8080"), "url", None) == "http://127.0.0.1:3129"


def test_a_daemon_without_a_route_is_reached_through_the_proxy_with_a_warning(monkeypatch: pytest.MonkeyPatch) -> None:
    def fail(*_: object, **__: object) -> None:
        raise socket.gaierror

    monkeypatch.setattr(socket, "getaddrinfo", fail)
    monkeypatch.setenv("HTTP_PROXY", "ann:hunter2@127.0.0.1:3128")
    with pytest.warns(UserWarning, match="unencrypted through the proxy http://127.0.0.1:3128:"):
        assert proxy_for("http://memory.test") is not None


@pytest.mark.parametrize(
    ("host", "no_proxy", "is_direct"),
    [
        ("localhost", "", True),
        ("127.0.0.9:1", "", True),
        ("[::1]", "", True),
        ("m.test", "x, *.TEST", True),
        ("m.test", "m.test:443", True),
        ("10.1.2.3", "10.0.0.0/8", True),
        ("10.1.2.3", "*", True),
        ("m.test", "est,m.test:80", False),
    ],
)
def test_exempt_hosts(monkeypatch: pytest.MonkeyPatch, host: str, no_proxy: str, is_direct: bool) -> None:
    monkeypatch.setenv("all_proxy", "proxy.test:3128")
    monkeypatch.setenv("NO_PROXY", no_proxy)
    assert (proxy_for(f"https://{host}") is None) == is_direct
