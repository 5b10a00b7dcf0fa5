"""Lessons and checks that the tests of the client and the adapters share."""

import os
from pathlib import Path
from typing import Any

import pytest

from folklore_memory import Memory

needs_unix = pytest.mark.skipif(os.name != "posix", reason="needs Unix")

TASK = "Refund an order that was paid with two cards"
ADVICE = {
    "Split refunds": "Refund each card separately.",
    "Expired cards": "Offer store credit if a card has expired.",
    "Shipping fees": "Keep the shipping fee unless the parcel was damaged.",
}
BUILD, FIX, ERROR = "./build.sh", "chmod +x build.sh", "bash: ./build.sh: Permission denied"


def teach_refunds(memory: Memory) -> list[str]:
    return [memory.teach(title, content, task=TASK) for title, content in ADVICE.items()]


def learn_fix(memory: Memory) -> str:
    with memory.run("Compile the project") as run:
        run.step(BUILD, ERROR, returncode=126)
        run.step(FIX)
        run.step(BUILD, "built")
        (lesson,) = run.end().lessons
    return lesson


def broken_project(directory: Path) -> Path:
    """A project in which BUILD fails until FIX has run."""
    directory.mkdir()
    (directory / "build.sh").write_text("#!/bin/sh\necho built\n")
    return directory


def runs(memory: Memory) -> list[tuple[str | None, int]]:
    """The outcome and length of each of the node's own runs."""
    listed = memory.request("runs", {"all": True})["runs"]
    return [(run["outcome"], run["steps"]) for run in listed if not run["copy_of"]]


def attempts(memory: Memory, task: str) -> Any:
    return memory.request("attempts", {"task": task})["tasks"][0]["runs"]


def warnings(caplog: pytest.LogCaptureFixture) -> list[str]:
    return [each.message for each in caplog.records if (each.name, each.levelname) == ("folklore_memory", "WARNING")]
