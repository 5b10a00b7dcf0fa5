import os

import pytest


@pytest.fixture
def program(monkeypatch: pytest.MonkeyPatch) -> str:
    monkeypatch.setenv("FOLKLORE_RECALL_RERANK", "false")
    monkeypatch.setattr(f"{__package__}.sites.QUIET_S", 0)
    return os.environ["FOLKLORE_PROGRAM"]
