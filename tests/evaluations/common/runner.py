"""Runs a scenario on the own-agent runner of `folklore-sim`."""

import atexit
import os
import subprocess
from collections.abc import Mapping
from pathlib import Path

from .chat import Chat, Json
from .completions import ModelError
from .jobs import ROOT
from .nodes import SiteError


class Runner:
    """Interrupts `folklore-sim` when the model fails. It repeats an interrupted task, but not one that has crashed."""

    _process: subprocess.Popen[bytes]

    def __init__(self, model: Chat) -> None:
        self._model = model
        self._error: Exception | None = None

    def ask(self, request: Json) -> Json:
        try:
            return self._model(request)
        except Exception as error:
            self._error = self._error or error
            self._stop()
            raise ModelError(str(error)) from error

    def run(self, program: str, scenario: Path, variables: Mapping[str, str] | None = None) -> None:
        summary = scenario.with_name("summary.txt")
        environment = {**os.environ, "PYTHONPATH": str(ROOT), **(variables or {})}
        with summary.open("w") as output:
            command = runner_command(program, scenario)
            self._process = subprocess.Popen(command, stdout=output, stderr=output, env=environment)
        # Ctrl-C unwinds only the main thread.
        atexit.register(self._stop)
        try:
            status = self._process.wait()
        finally:
            self._stop()
        if self._error:
            raise self._error
        if status:
            raise SiteError(f"folklore-sim exited with {status} in {scenario.parent}\n{summary.read_text()}")

    def _stop(self) -> None:
        self._process.terminate()
        self._process.wait()


def runner_command(program: str, scenario: Path) -> list[str]:
    """The results go to the scenario's folder."""
    options = ["--real", "--program", program, "--out", str(scenario.parent)]
    return [simulator_beside(program), "run", str(scenario), *options]


def simulator_beside(program: str) -> str:
    return str(Path(program).with_name("folklore-sim"))
