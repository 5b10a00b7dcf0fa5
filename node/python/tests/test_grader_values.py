"""Every way to report an outcome accepts the values that graders return."""

import json
import uuid
from enum import Enum
from typing import Any

import httpx
import pytest

from daemons import TIMEOUT, Daemon
from folklore_memory import Memory, report_outcome
from folklore_memory._grades import grader_text, outcome_name
from test_report_outcome import call_model


class Grade(Enum):
    FAILED = "failure"


def test_an_outcome_may_be_a_boolean_a_reward_or_an_enum() -> None:
    assert {outcome_name(value) for value in (True, 1, 1.0, "SUCCESS")} == {"success"}
    assert {outcome_name(value) for value in (False, 0, 0.0, Grade.FAILED)} == {"failure"}


def test_any_correction_becomes_text() -> None:
    absent: list[object] = [None, False, float("nan"), " ", [], {}]
    assert {grader_text(value) for value in absent} == {""}
    assert grader_text(0) == "0"
    assert grader_text(b"Ask first.\n") == "Ask first."
    assert grader_text({"account": "réserve"}) == '{"account": "réserve"}'
    assert grader_text({(1, 2): 3}) == "{(1, 2): 3}"
    assert grader_text(AssertionError("expected 7")) == "AssertionError: expected 7"


def test_the_gateway_stores_a_boolean_without_a_correction(daemon: Daemon, url: str) -> None:
    runs: list[tuple[Any, bool, str]] = [(1207, True, "success"), (uuid.uuid4(), False, "failure")]
    for run, passed, stored in runs:
        call_model(f"{url}/v1", {"Folklore-Run": str(run)})
        assert report_outcome(run, passed, correction=None, gateway=httpx.URL(f"{url}/v1/"), timeout=TIMEOUT)
        assert f'"outcome": "{stored}"' in json.dumps(daemon.cli("why", str(run)))


def test_a_run_ends_with_a_boolean_without_a_correction(memory: Memory) -> None:
    with memory.run("Build zlib") as run:
        run.step("make")
        run.outcome = True
        run.correction = None
    assert run.result is not None
    assert run.result.outcome == "success"
    with memory.run("Build libpng") as run:
        run.step("make")
        assert run.end(False, correction=None, reason=None).outcome == "failure"
    with pytest.raises(ValueError, match="the correction is empty"):
        memory.correct(run.name, None)
