import json
from pathlib import Path

from .scores import Answer, split_of, summary


def test_a_frequent_error_counts_once_in_the_average_over_errors() -> None:
    found, missed = Answer("a", frozenset("a")), Answer("b", frozenset())
    assert summary([found, found, found, missed]).startswith("found 3 of 4 (75.0%), 50.0% over 2 errors;")


def test_a_lesson_is_wrong_unless_its_error_is_in_the_output() -> None:
    later = [Answer("a", frozenset("ab"), allowed=frozenset("b")), Answer("a", frozenset("ac"))]
    others = [Answer(None, frozenset("a")), *[Answer(None, frozenset())] * 3]
    assert summary(later + others).endswith("wrong lesson 1 of 2 (50.0%); other failures answered 1 of 4 (25.0%)")


def test_each_lesson_is_in_the_split_of_its_error() -> None:
    for split in ("tune", "test"):
        lines = Path(__file__).with_name(f"{split}.jsonl").read_text().splitlines()
        assert {split_of(json.loads(line)["error"]) for line in lines} == {split}


def test_each_lesson_has_one_to_four_phrases() -> None:
    for split in ("tune", "test"):
        lines = Path(__file__).with_name(f"{split}.jsonl").read_text().splitlines()
        assert {len(json.loads(line)["when"]) for line in lines} <= {1, 2, 3, 4}
