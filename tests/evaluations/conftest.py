"""Fixtures for the tests of all evaluations."""

import pytest


@pytest.fixture(autouse=True)
def _long_waits(monkeypatch: pytest.MonkeyPatch) -> None:
    """Evaluations use the default deadlines, after which a gateway on a busy machine goes on without lessons."""
    monkeypatch.setenv("FOLKLORE_TEST_WAIT_FACTOR", "25")
