import json
import os
import re
from contextlib import nullcontext
from pathlib import Path

import pytest

from ..common.chat import Json, text_of
from ..common.writer import is_screening
from . import plot
from .agents import render_batch
from .experiment import Experiment
from .project import Case, Project
from .report import write_report
from .scenario import HEALED, ISOLATED, NO_MEMORY, THREE_SITES
from .sets import synthetic_projects

SHELF = "the rework shelf beside the kiln"
LESSON = f"Put a cracked pot on {SHELF}."


def scripted_writer(request: Json) -> Json:
    answer: Json = {"operations": []}
    prompt = "\n".join(map(text_of, request["messages"]))
    if is_screening(request):
        answer = {"verdicts": [{"note": 1, "verdict": "harmless"}]}
    elif SHELF in prompt and LESSON not in prompt:
        lesson = {"quote": SHELF, "action": "add", "kind": "strategy", "text": LESSON, "when": ["cracked pot"]}
        answer = {"operations": [lesson]}
    return {"role": "assistant", "content": json.dumps(answer)}


def test_a_rule_reaches_the_other_sites_only_after_the_heal(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("FOLKLORE_RECALL_RERANK", "false")
    monkeypatch.setattr(f"{__package__}.fleet.QUIET_S", 0)
    cases = [Case(f"Where does this {colour} cracked pot go?", SHELF) for colour in ("red", "blue", "green", "grey")]
    project = Project("test", "pots", "", "You sort pots. Name a shelf.", training=cases[:1], test=cases[1:])
    batch_sizes = []

    def agent(project: str, requests: list[Json]) -> list[str]:
        batch_sizes.append(len(requests))
        return [SHELF if LESSON in json.dumps(request) else "scrap" for request in requests]

    program = os.environ["FOLKLORE_PROGRAM"]
    experiment = Experiment(tmp_path, tmp_path / "answers", agent, lambda _: nullcontext(scripted_writer), program, 10)
    for _ in range(2):
        experiment.run(project, [THREE_SITES])
    write_report(tmp_path, [project])
    plot.draw(program, [tmp_path / project.name], tmp_path / "plot.svg")

    rows = {row["arm"]: row for row in json.loads((tmp_path / "report.json").read_text())["sets"]}
    assert {arm: row["solved"] for arm, row in rows.items()} == {NO_MEMORY: 0, ISOLATED: 1, HEALED: 3}
    assert rows[HEALED]["calls"] == rows[HEALED]["lessons_a_policy"] == 1
    assert sorted(batch_sizes) == [1, 1, 1, 3, 4], "each isolated site has its own batch, and none is repeated"
    assert LESSON in (tmp_path / "lessons.md").read_text()
    assert "<svg" in (tmp_path / "plot.svg").read_text()


def test_a_batch_shows_a_lesson_once_and_loses_no_text() -> None:
    pots = "Glaze pots twice. " * 10
    cups = "Fire cups slowly. " * 10
    tasks = [f"one\n{pots}", f"two\n{cups}\n{pots}", f"three\n{cups}"]
    shown = render_batch([{"messages": [{"role": "user", "content": task}]} for task in tasks])

    assert shown.count(pots) == shown.count(cups) == 1
    for whole, number, passage in re.findall(r"(<text (\d)>\n(.*)\n</text \d>)", shown):
        shown = shown.replace(whole, passage).replace(f"<text {number} again>", passage)
    assert all(task in shown for task in tasks)


def test_variants_have_their_own_policies_and_grades(monkeypatch: pytest.MonkeyPatch) -> None:
    projects = {project.name: project for project in synthetic_projects(1)}
    assert len({project.policy for project in projects.values()}) == len(projects)

    silent = projects["pass-fail-ticket"]
    assert silent.grade(silent.training[0], "no answer") == {"outcome": "failure"}

    changed = projects["changed-expense"]
    assert not any(case.is_changed for case in changed.training[:30])
    assert any(case.is_changed for case in changed.training[30:])

    noisy = projects["noisy-refund"]
    monkeypatch.setattr(f"{__package__}.sets.WRONG_GRADES", 0)
    clean = next(project for project in synthetic_projects(1) if project.name == noisy.name)
    assert len(set(noisy.training) - set(clean.training)) == 9
    assert noisy.test == clean.test
