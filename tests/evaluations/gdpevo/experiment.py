"""Each arm of each half is one scenario for `folklore-sim`, in OUTPUT/HALF/ARM."""

import json
import logging
import os
import subprocess
import sys
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path

from ..common.chat import Chat, Json, serve
from ..common.completions import ModelError
from ..common.jobs import write_whole
from ..common.locks import lock_any
from ..common.nodes import SiteError
from .dataset import Company, Split, Task
from .lessons import LEARNING, survey_lessons
from .upstream import Upstream
from .workspace import company_server

logger = logging.getLogger(__package__)

ROOT = Path(__file__).resolve().parents[3]
TRAINING = "training"
NO_MEMORY = ("none-1", "none-2")
SKILLS = ("skills", "skills-whole")
FLEET_OPTIONS = {"folklore": "", "no-customer-data": 'customer_data = "no"'}
SCENARIO = """\
run = {{ arms = ["{memory}"] }}
agent = {{ command = {command}, timeout = "24h" }}  # a terminal may wait long for its model
workload = {{ tasks = "tasks.jsonl" }}
site = [{{ name = "a" }}, {{ name = "b" }}]
fault = [{cut}]

[fleet]
upstream = "{url}"
model = "writer"
{options}
"""


@dataclass(frozen=True)
class Half:
    folder: Path
    companies: list[Company]

    def rounds(self, split: Split) -> list[tuple[Task, ...]]:
        """A round has one task of each company, so its agent learns nothing about a company from its context."""
        return list(zip(*(company.tasks(split) for company in self.companies), strict=True))

    def attempt_file(self, arm: str, task: Task) -> Path:
        return self.folder / arm / "attempts" / f"{task.name}.json"

    def journal(self, arm: str) -> list[Json]:
        """The runner's record of each finished task. A line that it is still writing is left out."""
        files = (self.folder / arm).glob("runs/*/attempts.jsonl")
        return [json.loads(line) for file in files for line in file.read_bytes().split(b"\n")[:-1]]

    def check(self) -> None:
        """Checks once that each server starts and that each right answer scores 1."""
        marker = self.folder / "checked"
        with lock_any([self.folder / "lock"]):
            if marker.exists():
                return
            for company in self.companies:
                with company_server(company):
                    for task in company.tasks("train") + company.tasks("test"):
                        task.check_grader()
            marker.touch()


def run_arm(half: Half, arm: str, source: Chat | Path, program: str, variant: str | None = None) -> None:
    """`source` is a model, or a folder for terminals. A Folklore arm is stored as `variant`, if that is given."""
    learns = arm in FLEET_OPTIONS
    name = variant if learns and variant else arm
    folder = half.folder / name
    if learns:
        run_arm(half, TRAINING, source, program)
    with lock_any([folder / "lock"]), ExitStack() as cleanup:
        if (folder / LEARNING).exists():
            return
        upstream = Upstream(source, folder, cleanup)
        if learns:
            upstream.await_writer()
        runner = Runner(upstream)
        _write_scenario(half, arm, folder, cleanup.enter_context(serve(runner.ask)))
        runner.run(program, folder)
        if learns:
            journal = half.journal(name)
            if any(entry["restarts"] and not entry["is_held_out"] for entry in journal):
                logger.warning(
                    "a replay was repeated, which can change the lessons; for exact figures, delete %s", folder
                )
            counts = survey_lessons(folder, program) | {"failed_jobs": journal[-1]["learning"]["failed_jobs"]}
            write_whole(folder / LEARNING, json.dumps(counts))


class Runner:
    """Interrupts `folklore-sim` when the model fails. It repeats an interrupted task, but not one that has crashed."""

    _process: subprocess.Popen[bytes]

    def __init__(self, model: Chat) -> None:
        self._model = model
        self._error: ModelError | None = None

    def ask(self, request: Json) -> Json:
        try:
            return self._model(request)
        except ModelError as error:
            self._error = error
            self._stop()
            raise

    def run(self, program: str, folder: Path) -> None:
        command = [simulator_beside(program), "run", str(folder / "gdpevo.toml"), "--real"]
        command += ["--program", program, "--out", str(folder)]
        summary = folder / "summary.txt"
        with summary.open("w") as output:
            self._process = subprocess.Popen(command, stdout=output, env=os.environ | {"PYTHONPATH": str(ROOT)})
        try:
            status = self._process.wait()
        finally:
            self._stop()
        if self._error:
            raise self._error
        if status:
            raise SiteError(f"folklore-sim exited with {status} in {folder}\n{summary.read_text()}")

    def _stop(self) -> None:
        self._process.terminate()
        self._process.wait()


def simulator_beside(program: str) -> str:
    return str(Path(program).with_name("folklore-sim"))


def _write_scenario(half: Half, arm: str, folder: Path, url: str) -> None:
    lines = []
    memory = "none"
    cut = ""
    if arm in FLEET_OPTIONS:
        lines = [_line(task, site="a", learn=True) for company in half.companies for task in company.tasks("train")]
        memory = "folklore"
        cut = f'{{ kind = "drop-partition", at = "0 tasks", for = "{len(lines)} tasks" }}'
    for number, tasks in enumerate(half.rounds("train" if arm == TRAINING else "test"), 1):
        for task in tasks:
            skill = task.company.skill(whole=arm == "skills-whole") if arm in SKILLS else ""
            lines.append(_line(task, site="b", learn=False, round=number, skill=skill))
    (folder / "tasks.jsonl").write_text("".join(lines))

    command = json.dumps([sys.executable, "-m", "tests.evaluations.gdpevo.program", str(half.companies[0].checkout)])
    scenario = SCENARIO.format(memory=memory, command=command, cut=cut, url=url, options=FLEET_OPTIONS.get(arm, ""))
    (folder / "gdpevo.toml").write_text(scenario)


def _line(task: Task, **fields: object) -> str:
    identity = {"task": task.name, "group": task.company.group, "split": task.split, "project": task.company.name}
    return json.dumps(identity | fields) + "\n"
