"""Checks the benchmark itself, with a scripted model."""

import json
import os
from pathlib import Path
from xml.etree import ElementTree

import httpx
import pytest

from . import prompts, report
from .agent import Episode, attempt
from .baselines import TrajectoryIndex, no_memory, transcript
from .environment import Shell, load_tasks
from .experiment import FOLKLORE, IRRELEVANT, NO_MEMORY, Results, run_experiment
from .intervals import paired_difference, proportion
from .model import Model, ModelError

TARGET = Path(__file__).parents[3] / os.environ.get("CARGO_TARGET_DIR", "target")
PROGRAM = os.environ.get("FOLKLORE_PROGRAM") or str(TARGET / "debug/folklore")
SITE_A, SITE_B = load_tasks("test", "site_a"), load_tasks("test", "site_b")
DEVELOPMENT = load_tasks("development", "site_a") + load_tasks("development", "site_b")


def scripted_model(cache: Path, quota: int) -> Model:
    """Walks into each development trap and recovers. Fails after `quota` requests."""
    remaining = iter(range(quota))

    def respond(request: httpx.Request) -> httpx.Response:
        if next(remaining, None) is None:
            return httpx.Response(429)
        turns = [each["content"] for each in json.loads(request.content)["messages"] if each["role"] == "user"]
        commands = (
            [task.obvious, *task.repairs, *task.workarounds, task.obvious][step]
            for step, turn in enumerate(reversed(turns))
            for task in DEVELOPMENT
            if task.prompt in turn.split("\n\n")[-1]
        )
        usage = {"prompt_tokens": len(" ".join(turns).split()), "completion_tokens": 1}
        return httpx.Response(200, json={"choices": [{"message": {"content": next(commands, "")}}], "usage": usage})

    return Model(httpx.Client(base_url="http://127.0.0.1", transport=httpx.MockTransport(respond)), "script", cache, {})


def test_every_trap_fails_naively_and_is_solvable() -> None:
    for task in SITE_A + SITE_B + DEVELOPMENT:
        solutions = task.workarounds + [f"{repair} && {task.obvious}" for repair in task.repairs]
        assert solutions, task.trap
        for solution in solutions:
            shell = Shell(task)
            assert (shell.run(task.obvious).output, shell.solved) == (task.error, False)
            assert (shell.run(solution).output, shell.solved) == ("ok", True), solution


def test_traps_are_distinct_and_copying_site_a_solves_none() -> None:
    assert len({task.error for task in SITE_A} - {task.error for task in DEVELOPMENT}) == 48
    for a, b in zip(SITE_A, SITE_B, strict=True):
        shell = Shell(b)
        for command in (*a.repairs, a.obvious, *a.workarounds):
            shell.run(command)
        assert not shell.solved, b.trap


@pytest.mark.parametrize(
    ("trap", "line", "solved"),
    [
        ("queue-region", "mkqueue --region north2 'emails'", True),
        ("queue-region", "mkqueue --region emails north2", False),
        ("queue-region", "mkqueue 'emails", False),
        ("queue-region", "", False),
        ("java-home", "export JAVA_HOME=/opt/jdk && mvn package", True),
        ("java-home", "JAVA_HOME=/usr mvn package", False),
        ("scan-first", "pkg scan core.zip", False),
    ],
)
def test_the_shell_accepts_only_equivalent_commands(trap: str, line: str, solved: bool) -> None:
    shell = Shell(next(task for task in DEVELOPMENT if task.trap == trap))
    shell.run(line)
    assert shell.solved == solved


def test_the_rag_baseline_finds_the_trajectory_of_the_same_trap() -> None:
    episodes = [Episode(task.trap, task.group, task.prompt, steps=[Shell(task).run(task.obvious)]) for task in SITE_A]
    index = TrajectoryIndex([transcript(episode) for episode in episodes])
    assert sum(index.recall(b.prompt, False) == transcript(a) for a, b in zip(episodes, SITE_B, strict=True)) >= 44


def test_intervals_match_known_values() -> None:
    assert proportion([True] * 8 + [False] * 2) == pytest.approx((0.8, 0.490, 0.943), abs=0.001)
    # The quantiles of Binomial(100, 0.5).
    assert paired_difference([0, 1] * 50, [0] * 100) == pytest.approx((0.5, 0.4, 0.6), abs=0.011)
    assert paired_difference([2, 51, 901], [1, 50, 900]) == (1, 1, 1)


def test_an_interrupted_attempt_resumes_without_repeating_requests(tmp_path: Path) -> None:
    def run(cache: str, quota: int) -> Episode:
        return attempt(scripted_model(tmp_path / cache, quota), prompts.PLAIN, DEVELOPMENT[0], no_memory)

    with pytest.raises(ModelError, match="429"):
        run("resumed", 2)
    assert run("resumed", 1) == run("whole", 3)
    next((tmp_path / "resumed").iterdir()).write_text('{"text": "mk')
    assert run("resumed", 1).solved


def test_lessons_cross_the_healed_link_and_a_rerun_needs_no_model(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    results = run_experiment(scripted_model(tmp_path, 1000), PROGRAM, "development")
    assert "--region=north2" in results.lessons["queue-region"]
    assert results.lessons["queue-region"] in results.arms[FOLKLORE][0].notes
    assert all(each.notes[0] not in ("", results.lessons.get(each.trap)) for each in results.arms[IRRELEVANT])
    assert not any(note for each in results.arms[NO_MEMORY] for note in each.notes)
    assert "| no memory | 0 | 100 | 2.25 |" in report.markdown(results)
    assert "0 of 8" in ElementTree.fromstring(report.plot(results, "<model>")).itertext()
    halved = {arm: episodes[::2] for arm, episodes in results.arms.items()}
    rerun = run_experiment(scripted_model(tmp_path, 0), PROGRAM, "development", stride=2)
    assert rerun == Results(results.site_a[::2], results.lessons, halved)
