import json
import sqlite3
from contextlib import closing
from pathlib import Path

import pytest

from .benchmark import TEST, TRAINING, Arm
from .geoquery import DATABASE, QUESTIONS, GeoQuery


@pytest.fixture
def benchmark(tmp_path: Path) -> GeoQuery:
    """An invented database and questions in the benchmark's format."""
    (tmp_path / DATABASE).parent.mkdir(parents=True)
    with closing(sqlite3.connect(tmp_path / DATABASE)) as connection:
        connection.executescript(
            "CREATE TABLE town (name text, shire text);"
            "INSERT INTO town VALUES ('ash', 'north'), ('elm', 'north'), ('oak', 'south');"
        )
    sentences = [
        {"question-split": split, "text": "towns in shire0", "variables": {"shire0": shire}}
        for split, shire in [("test", "north"), ("test", "west"), ("train", "south")]
    ]
    entry = {"sql": ["SELECT name FROM town WHERE shire = 'shire0' ;"], "sentences": sentences}
    (tmp_path / QUESTIONS).write_text(json.dumps([entry]))
    return GeoQuery(tmp_path)


def test_a_question_without_rows_is_left_out(benchmark: GeoQuery) -> None:
    assert benchmark.batches(TEST) == [["test-000"]]
    assert benchmark.batches(TRAINING) == [["training-001"]]


@pytest.mark.parametrize(
    ("reply", "solved"),
    [
        ("SELECT name FROM town WHERE name < 'f' ORDER BY name DESC", True),
        ("```sql\nSELECT a.name FROM town a, town b WHERE a.shire = 'north';\n```", True),
        ("SELECT name FROM town", False),
        ("SELECT name, shire FROM town WHERE shire = 'north'", False),
        ("DELETE FROM town WHERE shire = 'north' RETURNING name", False),
        ("WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i FROM n) SELECT count(*) FROM n", False),
        ("I do not know.", False),
    ],
)
def test_a_query_is_graded_by_its_rows(benchmark: GeoQuery, reply: str, solved: bool) -> None:
    attempt = benchmark.attempt("test-000", {"agent": lambda request: {"role": "assistant", "content": reply}}, Arm())

    assert attempt.solved == solved
    assert attempt.messages[1]["content"] == "towns in north"
    assert "WHERE" not in attempt.messages[0]["content"], "the agent must not see the reference query"
