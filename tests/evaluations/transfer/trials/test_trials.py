import os
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from ...agent_benchmark.intervals import over_agents
from ...agent_benchmark.model import ModelError
from ..benchmark import TRAINING
from ..chat import Chat, Json
from ..driver import read_attempts
from ..formula import Question
from .experiment import ALL_ARMS, Experiment
from .plan import CHANGE, CORRECTIONS, VERDICTS, Grader, evaluation_batches, grader_of, training_batches
from .report import report
from .scripted import KILN, LESSON, scripted_model


def invented_questions(targets: dict[str, str]) -> dict[str, Question]:
    """Twenty questions on each formula. As in the benchmark, the training set has more on some than on others."""
    questions: dict[str, Question] = {}
    for extra, (formula, target) in enumerate(targets.items()):
        for split in ["training"] * (7 + extra) + ["development"] * (9 - extra) + ["test"] * 4:
            number = len(questions)
            questions[f"{split}-{number:03}"] = Question(formula, KILN.format(pots=2 * number + 2), target)
    return questions


def test_no_agent_has_a_formula_twice_and_no_question_is_asked_twice() -> None:
    questions = invented_questions({f"formula {number}": "1.0" for number in range(8)})
    stages = [training_batches(questions, VERDICTS), training_batches(questions, CHANGE), evaluation_batches(questions)]

    assert [len(batches) for batches in stages] == [10, 6, 6]
    assert sorted(task for batches in stages for batch in batches for task in batch) == sorted(questions)
    orders = [tuple(questions[task].formula for task in batch) for batches in stages for batch in batches]
    assert all(len(set(order)) == len(order) for order in orders)
    assert len(set(orders[:10])) == 10, "each agent has its own order"


def test_the_change_swaps_the_conventions_of_rates_only() -> None:
    margin = "margin \N{MULTIPLICATION SIGN} 100"
    questions = invented_questions({"yield": "0.07", margin: "37.5", "ratio": "2.0", "alpha": "0.0"})
    grader = grader_of(questions, CHANGE)

    assert grader == Grader(now_percentages=["yield"], now_fractions=[margin])
    assert grader_of(questions, VERDICTS) == Grader()
    replies = ["0.07", "6.67", "7.6", "37.5", "0.38", "0.39", "2.0", "none"]
    passing = {item.formula: [reply for reply in replies if grader.passes(item, reply)] for item in questions.values()}
    assert passing == {"yield": ["6.67"], margin: ["0.38"], "ratio": ["2.0"], "alpha": []}


def test_an_interval_over_agents_is_the_t_interval_of_their_means() -> None:
    # The means 0, 0.5 and 1 have a standard deviation of 0.5.
    radius = 4.303 * 0.5 / 3**0.5
    assert over_agents([[0, 0], [0, 1], [1, 1], []]) == pytest.approx((0.5, 0.5 - radius, 0.5 + radius))


def test_training_resumes_and_the_change_starts_from_its_sites(tmp_path: Path) -> None:
    opened: list[str] = []

    def unreachable(request: Json) -> Json:
        raise ModelError("no reply")

    @contextmanager
    def models(label: str) -> Iterator[Chat]:
        fails = label == "corrections training agent 2" and label not in opened
        opened.append(label)
        yield unreachable if fails else scripted_model

    questions = invented_questions({"kiln yield": "0.5"})
    experiment = Experiment(questions, models, os.environ["FOLKLORE_PROGRAM"], tmp_path, [1, 9], [2], together=10)
    with pytest.raises(ModelError):
        experiment.train(CORRECTIONS)
    experiment.train(CHANGE)
    for _ in range(2):
        experiment.evaluate(CORRECTIONS, list(ALL_ARMS))
        experiment.evaluate(CHANGE, ["none", "file"])

    agents = [label for label in opened if "agent" in label]
    assert len(agents) == 10 + 1 + 2 + 5 * 4, "training, one repeat, the change, and five arms of four questions"
    training = read_attempts(tmp_path / CORRECTIONS / TRAINING).values()
    assert all(attempt.solved == (LESSON in attempt.memory) == bool(attempt.lessons) for attempt in training)
    assert all(attempt.solved != bool(attempt.correction) for attempt in training)
    assert any(attempt.solved for attempt in training)
    assert not any(attempt.correction for attempt in read_attempts(tmp_path / CHANGE / TRAINING).values())
    tables = report(questions, tmp_path, CORRECTIONS)
    assert "| no memory | 0 of 4 | 0.0 (0 to 0) |" in tables
    assert "| all lessons in a file | 4 of 4 | 100.0 (100 to 100) |" in tables
    assert "| Folklore |" in tables
    assert "Lessons: 1 in the file, 0 of them replacements" in tables
    assert "| Folklore, with trials off after training | 4 of 4 |" in tables
    assert "| all lessons in a file | 4 of 4 |" in report(questions, tmp_path, CHANGE)
