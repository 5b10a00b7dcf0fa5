"""An operator notices a renamed label, and mends its examples."""

import json
from collections.abc import Callable
from pathlib import Path
from urllib.request import Request, urlopen

import pytest

from daemons import TIMEOUT, Daemon

TABLE = "input,answer\nMy kiln is cold.,otter\n=SUM(A1) fails.,otter\nAn otter ate the glaze.,sea otter\n"


@pytest.fixture
def owner(new_daemon: Callable[[], Daemon]) -> Daemon:
    daemon = new_daemon().start()
    daemon.cli("fleet", "init", "--customer-data", "no", "--examples", "on")
    daemon.stop()
    daemon.start().cli("import", "-", "--project", "desk", "--yes", stdin=TABLE)
    return daemon


def metrics(daemon: Daemon) -> str:
    with urlopen(Request(f"{daemon.url}/metrics", headers=daemon.headers), timeout=TIMEOUT) as response:
        return str(response.read().decode())


def test_a_corrected_answer_is_reported_until_it_is_removed(owner: Daemon) -> None:
    for thing in ("wheel", "mixer", "dryer", "press", "oven", "pump", "fan", "lamp", "hoist", "sieve"):
        assert owner.cli("review")["total"] == 0
        owner.cli("begin", f"Our {thing} leaks.", "--name", thing)
        owner.cli("step", f"{thing}@1", stdin=json.dumps({"n": 1, "action": "respond: otter"}))
        owner.cli("end", thing, "--outcome", "wrong", "--expected", "ibis")
    [item] = owner.cli("review")["lessons"]
    assert 'remove --answer "otter"' in item["remedy"]
    assert "corrected 10 times" in owner._run("doctor").stdout
    assert 'answer="otter"} 10' in metrics(owner)
    assert "folklore_bank_examples{" in metrics(owner)

    owner.cli("remove", "--answer", "otter")
    assert "otter" not in metrics(owner)
    assert owner.cli("review")["total"] == 0


def test_a_label_is_renamed_through_a_table(owner: Daemon, tmp_path: Path) -> None:
    file = tmp_path / "old.csv"
    assert owner.cli("export", "--format", "examples", "--answer", "otter", "-o", str(file))["lessons"] == 2
    assert b"'=SUM" in file.read_bytes()
    assert len(owner.cli("remove", "--answer", "otter")["removed"]) == 2
    file.write_bytes(file.read_bytes().replace(b"otter", b"ibis"))
    owner.cli("import", str(file), "--yes")

    renamed = owner.cli("list", "--answer", "ibis")["lessons"]
    assert [example["project"] for example in renamed] == ["desk", "desk"]
    assert any(example["title"].startswith("=SUM") for example in renamed)
    assert owner.cli("list", "--examples", "OTTER")["total"] == 1
