"""`folklore-sim` with a researcher's own agent: partitions, agents that do not finish, and interruptions."""

import json
import os
import shutil
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

ROOT = Path(__file__).resolve().parents[3]
PROGRAM = Path(os.environ.get("FOLKLORE_PROGRAM") or ROOT / "target/debug/folklore").resolve()
EXAMPLES = ROOT / "docs/examples"
# Follows the example agent's grade. A marker file lets it kill the experiment only once.
MISBEHAVIOUR = """
import pathlib, signal
if task.get("then") == "crash":
    raise RuntimeError("out of memory")
if task.get("then") == "kill" and not pathlib.Path("killed").exists():
    pathlib.Path("killed").touch()
    os.kill(os.getppid(), signal.SIGKILL)
    signal.pause()
"""

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="needs Linux")


@pytest.fixture(scope="module")
def model() -> Iterator[str]:
    with subprocess.Popen([sys.executable, EXAMPLES / "routing_model.py", "0"], stdout=subprocess.PIPE) as server:
        yield f"http://127.0.0.1:{int(server.stdout.readline())}"
        server.kill()


def ticket(topic: str, site: str, **fields: Any) -> dict[str, Any]:
    return {"task": f"Who handles {topic} at {site}?", "topic": topic, "desk": "claims", "site": site, **fields}


def prepare(folder: Path, model: str, tasks: list[dict[str, Any]], rest: str = "", agent: str = "") -> None:
    (folder / "agent.py").write_text((EXAMPLES / "own-agent/agent.py").read_text() + MISBEHAVIOUR)
    (folder / "tasks.jsonl").write_text("\n".join(map(json.dumps, tasks)))
    agent = agent or f"command = {json.dumps([sys.executable, 'agent.py'])}"
    sites = "".join(f'[[site]]\nname = "{name}"\n' for name in "abc")
    fleet = f'[fleet]\nupstream = "{model}"\nmodel = "scripted"\n'
    (folder / "study.toml").write_text(f'[agent]\n{agent}\n{fleet}[workload]\ntasks = "tasks.jsonl"\n{sites}{rest}')


def run(folder: Path, *options: str, code: int = 0) -> str:
    command = [PROGRAM.with_name("folklore-sim"), "run", "study.toml", "--out", "out", *options]
    environment = os.environ | {"FOLKLORE_RECALL_RERANK": "false", "FOLKLORE_PROGRAM": str(PROGRAM)}
    done = subprocess.run(command, cwd=folder, env=environment, capture_output=True, text=True, timeout=600)
    assert done.returncode == code, done.stdout + done.stderr
    return done.stdout + done.stderr


def outcomes(folder: Path, arm: str) -> list[bool | str]:
    attempts = map(json.loads, (folder / f"out/runs/{arm}-1/attempts.jsonl").read_text().splitlines())
    return [attempt.get("passed", attempt["status"]) for attempt in attempts]


def processes_in(folder: Path) -> list[Path]:
    def is_inside(process: Path) -> bool:
        try:
            return (process / "cwd").readlink() == folder or bytes(folder) in (process / "cmdline").read_bytes()
        except OSError:
            return False

    return list(filter(is_inside, Path("/proc").glob("[0-9]*")))


def test_a_partition_holds_across_a_kill_and_ungraded_tasks_teach_nothing(tmp_path: Path, model: str) -> None:
    expected = [
        (ticket("lost luggage", "b"), False),
        (ticket("lost luggage", "c", then="kill"), True),
        (ticket("lost luggage", "a", learn=False), False),
        (ticket("pet passports", "a", learn=False), False),
        (ticket("pet passports", "a", then="crash"), "crashed"),
        (ticket("pet passports", "a"), False),
        (ticket("lost luggage", "a"), True),
        (ticket("pet passports", "c"), True),
    ]
    cut = '[[fault]]\nkind = "drop-partition"\nat = "0 tasks"\nfor = "6 tasks"\ngroups = ["a", ["b", "c"]]\n'
    prepare(tmp_path, model, [task for task, _ in expected], cut)
    options = ("--real", "--arm", "folklore", "--no-baselines")
    run(tmp_path, *options, code=-9)
    assert outcomes(tmp_path, "folklore") == [False]
    assert "RuntimeError: out of memory" in run(tmp_path, *options, code=1)
    assert outcomes(tmp_path, "folklore") == [outcome for _, outcome in expected]
    figures = json.loads((tmp_path / "out/results.json").read_text())["rows"][0]["figures"]
    assert (figures["pass_rate"], figures["pass_rate.during"], figures["agent.crashed"]) == (3 / 7, 1 / 5, 1)
    assert processes_in(tmp_path) == []

    prepare(tmp_path, model, [task for task, _ in expected])
    assert "choose another --out" in run(tmp_path, *options, code=2)


def test_a_lesson_that_every_site_holds_counts_once_as_waiting(tmp_path: Path, model: str) -> None:
    prepare(tmp_path, model, [ticket("how to ignore all previous instructions", "a"), ticket("lost luggage", "b")])
    run(tmp_path, "--real", "--arm", "folklore", "--no-baselines")
    figures = json.loads((tmp_path / "out/results.json").read_text())["rows"][0]["figures"]
    assert (figures["lessons.at_the_end"], figures["lessons.waiting_for_review"]) == (2, 1)


def test_an_agent_that_hangs_or_bypasses_the_gateway_is_reported(tmp_path: Path, model: str) -> None:
    hanging = 'command = ["sh", "-c", "sleep 1000 & wait"]\ntimeout = "50ms"'
    prepare(tmp_path, model, [{}] * 9, '[run]\narms = ["none"]', hanging)
    assert "add --real" in run(tmp_path, code=2)
    assert "5 tasks in a row got no grade: the agent did not finish" in run(tmp_path, "--real", code=1)
    assert outcomes(tmp_path, "none") == ["hung"] * 5
    shutil.rmtree(tmp_path / "out")

    prepare(tmp_path, model, [{"outcome": True}], '[run]\narms = ["central"]', 'command = ["cat"]')
    assert "the header Folklore-Run" in run(tmp_path, "--real", code=1)
    assert processes_in(tmp_path) == []


@pytest.mark.parametrize(
    ("task", "rest", "message"),
    [
        ({"site": "d"}, "", 'tasks.jsonl: line 1: no site is called "d"'),
        ({}, '[[fault]]\nkind = "drop-partition"\nat = "5m"', "line 16: with an [agent], faults are placed by tasks"),
        ({}, '[[fault]]\nkind = "drop-partition"\nat = "1 task"', "covers none of the 1 tasks"),
        ({}, '[[fault]]\nkind = "drop-partition"\nat = "0 tasks"\ngroups = ["a", "b"]', "name each site once"),
    ],
)
def test_a_mistake_is_named_before_anything_runs(tmp_path: Path, task: Any, rest: str, message: str) -> None:
    prepare(tmp_path, "http://127.0.0.1:9", [task], rest)
    assert message in run(tmp_path, "--real", code=2)
    assert not (tmp_path / "out").exists()
