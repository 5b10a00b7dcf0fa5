import json
import os
import sys
import threading
from functools import partial
from http.server import HTTPServer, SimpleHTTPRequestHandler
from pathlib import Path
from xml.etree import ElementTree

import httpx
import pytest

from ..common.completions import Model
from . import chart, report
from .__main__ import plan
from .bm25 import Bm25Index
from .data import DataError, DataSet, Task, load
from .experiment import Arm, Experiment
from .fleet import Setup, copy_nearest
from .stream import Point

KILN = Task("My kiln does not heat up.", "desk_heron")
GLAZE = Task("The glaze arrived frozen.", "desk_ibis")
WHEEL = Task("The wheel wobbles at speed.", "desk_stoat")
DATA = DataSet(
    training=[KILN] * 2 + [GLAZE] * 9 + [WHEEL] * 9,
    test=[
        Task("Why does the kiln not heat?", KILN.label),
        Task("Our glaze came frozen.", GLAZE.label),
        Task("Our wheel wobbles.", WHEEL.label),
    ],
)


def test_the_fleet_solves_what_other_sites_saw_and_a_second_run_asks_no_model(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("HF_HUB_OFFLINE", "1")
    monkeypatch.setenv("HF_HUB_CACHE", str(tmp_path / "no-models"))
    requests = []

    def complete(request: httpx.Request) -> httpx.Response:
        requests.append(request)
        choice = {"message": copy_nearest(json.loads(request.content))}
        return httpx.Response(200, json={"choices": [choice], "usage": {"prompt_tokens": 1, "completion_tokens": 1}})

    client = httpx.Client(base_url="http://127.0.0.1", transport=httpx.MockTransport(complete))
    model = Model(client, "scripted", tmp_path / "answers", {})
    points = plan([10, 20], [3], [3], DATA)
    setup = Setup(os.environ["FOLKLORE_PROGRAM"], daemons=2, rerank_at_peers=False)
    experiment = Experiment(DATA, points, setup, tmp_path)

    early, late = results = experiment.run(model)

    assert early.solved[Arm.FLEET] == [True, True, False]
    assert late.solved == {
        Arm.FLEET: [True, True, True],
        Arm.ALONE: [True, False, False],
        Arm.BM25: [True, True, True],
        Arm.COPY: [True, True, True],
        Arm.NONE: [False, False, False],
    }
    assert late.searches[Arm.FLEET].snapshot.examples == 3, "neither repeats nor test tasks are stored"
    assert "| connected fleet | 67 (21 to 94) | 100 (44 to 100) |" in report.render(results)
    assert "33 % one site alone" in ElementTree.fromstring(chart.draw(results)).itertext()

    assert late.searches[Arm.NOISY].nearest_right[0], "the random grader never saw the kiln"
    if sys.platform == "linux":
        assert "daemon" in late.searches[Arm.FLEET].snapshot.cpu_seconds
    without_reranker = [path for path in tmp_path.rglob("folklore.toml") if "\nrerank = false" in path.read_text()]
    assert {path.parent.name for path in without_reranker} == {"home-1"}

    searched = experiment.search([Arm.NOISY])
    assert searched[-1].searches == {Arm.NOISY: late.searches[Arm.NOISY]}
    assert "Tasks solved" not in report.render(searched)

    requests.clear()
    assert experiment.run(model) == results
    assert not requests


def test_downloaded_test_tasks_that_repeat_a_training_task_are_left_out(tmp_path: Path) -> None:
    (tmp_path / "train.csv").write_text("text,category\nMy kiln is cold.,kiln\n")
    (tmp_path / "test.csv").write_text('text,category\n"\nmy kiln is COLD",kiln\n"Cold, again",kiln\n')
    with HTTPServer(("127.0.0.1", 0), partial(SimpleHTTPRequestHandler, directory=str(tmp_path))) as server:
        threading.Thread(target=server.serve_forever, args=[0.01], daemon=True).start()
        source = f"http://127.0.0.1:{server.server_port}"
        try:
            with pytest.raises(DataError, match="save that file as"):
                load(tmp_path / "copy", f"{source}/missing")
            assert load(tmp_path / "copy", source).test == [Task("Cold, again", "kiln")]
        finally:
            server.shutdown()


def test_bm25_prefers_rare_words_and_puts_the_nearest_last() -> None:
    assert Bm25Index([KILN, GLAZE, WHEEL]).nearest("the kiln", 2) == [GLAZE, KILN]


def test_only_the_last_of_four_sites_grades_at_random_and_always_alike() -> None:
    data = DataSet([Task(f"task {number}", f"desk_{number}") for number in range(100)], test=[])
    graded = data.with_random_grader(4)
    changed = [number for number, task in enumerate(graded) if task != data.training[number]]
    assert len(changed) > 20, "a random label is seldom the right one"
    assert {number % 4 for number in changed} == {3}
    assert graded == data.with_random_grader(4)


def test_skipping_must_leave_a_test_task() -> None:
    assert DATA.skip_tests(0) == DATA
    assert DATA.skip_tests(2).test == DATA.test[2:]
    for count in (-1, 3):
        with pytest.raises(ValueError, match="--skip-tasks"):
            DATA.skip_tests(count)


def test_a_plan_must_fit_the_data() -> None:
    assert plan([10, 20], [1, 3], [2], DATA) == [Point(10, 1, 2), Point(20, 3, 3)]
    for runs in ([9], [21], [20, 10]):
        with pytest.raises(ValueError, match="--runs must"):
            plan(runs, [1], [1], DATA)
    for tasks in ([4], [1, 2]):
        with pytest.raises(ValueError, match="--tasks"):
            plan([10], tasks, [1], DATA)
