"""Fixtures for tests against the binary in $FOLKLORE_PROGRAM (default: the debug build)."""

import os
import ssl
import tempfile
from collections.abc import Callable, Iterator
from pathlib import Path

import certifi
import pytest

from daemons import PROGRAM, Daemon
from folklore_memory import Memory
from gateways import Upstream, gateway, serving


def one_root_certificate(folder: str) -> str:
    """Each HTTP client would take 0.1 s to load them all, and the tests reach no public server."""
    first, footer, _ = certifi.contents().partition(ssl.PEM_FOOTER)
    file = Path(folder, "root.pem")
    file.write_text(f"{first}{footer}\n", encoding="ascii")
    return str(file)


def pytest_configure(config: pytest.Config) -> None:
    """Keep the frameworks offline and away from the user's files. They read these variables on import."""
    scratch = tempfile.TemporaryDirectory()
    config.add_cleanup(scratch.cleanup)
    for name in [name for name in os.environ if name.startswith(("FOLKLORE_", "LANGCHAIN_", "LANGSMITH_"))]:
        del os.environ[name]
    roots = one_root_certificate(scratch.name)
    os.environ.update(
        FOLKLORE_PROGRAM=str(PROGRAM),
        PYTHONPATH=str(Path(__file__).resolve().parents[1]),
        XDG_DATA_HOME=scratch.name,
        MSWEA_GLOBAL_CONFIG_DIR=scratch.name,
        MSWEA_SILENT_STARTUP="1",
        LANGSMITH_TRACING="false",
        LITELLM_LOCAL_MODEL_COST_MAP="True",
        HF_HUB_OFFLINE="1",
        HF_HUB_CACHE=scratch.name,
        DO_NOT_TRACK="1",
        SSL_CERT_FILE=roots,
    )
    # A client with `trust_env=False` ignores the variable, and asks certifi.
    certifi.where = lambda: roots


@pytest.fixture(scope="session")
def program() -> Path:
    assert PROGRAM.is_file(), f"{PROGRAM} is missing: run `cargo build` or set FOLKLORE_PROGRAM"
    return PROGRAM


@pytest.fixture
def new_daemon(program: Path, tmp_path: Path) -> Iterator[Callable[[], Daemon]]:
    """Makes daemons that are not started yet. They are stopped after the test, whoever started them."""
    made: list[Daemon] = []

    def make() -> Daemon:
        made.append(Daemon(tmp_path / f"home{len(made)}"))
        return made[-1]

    yield make
    for daemon in made:
        daemon.stop()


@pytest.fixture
def daemon(new_daemon: Callable[[], Daemon]) -> Daemon:
    return new_daemon().start()


@pytest.fixture
def peer(daemon: Daemon, new_daemon: Callable[[], Daemon]) -> Daemon:
    """A second node, which shares the private bank `team` with `daemon`."""
    daemon.cli("bank", "create", "team")
    peer = new_daemon()
    peer.cli("init", "--join", daemon.cli("bank", "invite", "team")["ticket"])
    peer.start().cli("sync", "--wait")
    return peer


@pytest.fixture
def memory(daemon: Daemon) -> Iterator[Memory]:
    with Memory(home=daemon.home, autostart=False) as memory:
        yield memory


@pytest.fixture
def absent(tmp_path: Path) -> Memory:
    """A client whose daemon is away."""
    return Memory(home=tmp_path / "absent", autostart=False, retries=0)


@pytest.fixture(autouse=True)
def _separate_run_locks(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))


@pytest.fixture
def upstream() -> Iterator[Upstream]:
    with serving() as upstream:
        yield upstream


@pytest.fixture
def url(daemon: Daemon, upstream: Upstream) -> Iterator[str]:
    """The address of a gateway in front of `upstream`."""
    with gateway(daemon, upstream.url) as url:
        yield url
