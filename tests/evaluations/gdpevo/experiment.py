"""Each arm of each company is one scenario for `folklore-sim`, in OUTPUT/HALF/COMPANY/ARM."""

import json
import logging
import sys
from contextlib import ExitStack, nullcontext
from dataclasses import dataclass
from functools import partial
from pathlib import Path

from ..common.chat import Chat, Json, serve
from ..common.jobs import side_by_side, write_whole
from ..common.locks import lock_any
from ..common.models import Models
from ..common.runner import Runner
from ..common.writer import desk_writers
from .dataset import Company, Task
from .lessons import LEARNING, survey_lessons
from .pool import SeatPool
from .upstream import Upstream
from .workspace import company_server

logger = logging.getLogger(__package__)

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
class Trial:
    """All arms of one company. It has its own fleet, so companies can run side by side."""

    folder: Path
    company: Company

    @property
    def half(self) -> str:
        return self.folder.parent.name

    def scored_tasks(self, arm: str) -> list[Task]:
        return self.company.tasks("train" if arm == TRAINING else "test")

    def attempt_file(self, arm: str, task: Task) -> Path:
        return self.folder / arm / "attempts" / f"{task.name}.json"

    def journal(self, arm: str) -> list[Json]:
        """The runner's record of each finished task. A line that it is still writing is left out."""
        files = (self.folder / arm).glob("runs/*/attempts.jsonl")
        return [json.loads(line) for file in files for line in file.read_bytes().split(b"\n")[:-1]]

    def check(self) -> None:
        """Checks once that the server starts and that each right answer scores 1."""
        marker = self.folder / "checked"
        with lock_any([self.folder / "lock"]):
            if marker.exists():
                return
            with company_server(self.company):
                for task in self.company.tasks("train") + self.company.tasks("test"):
                    task.check_grader()
            marker.touch()


def run_arm(trials: list[Trial], arm: str, source: Chat | Path, program: str, variant: str | None = None) -> None:
    """`source` is a model, or a folder for terminals. A Folklore arm is stored as `variant`, if that is given."""
    name = arm
    if arm in FLEET_OPTIONS:
        name = variant or arm
        run_arm(trials, TRAINING, source, program)
    with ExitStack() as cleanup:
        agents, writers = _agents_and_writers(source, name, cleanup)

        def run(trial: Trial) -> None:
            with agents(trial.company.name) as agent, writers(trial.company.name) as writer:
                _run_company(trial, arm, Upstream(agent, writer, trial.folder / name), program)
            logger.info("%s: %s is done", name, trial.company.name)

        side_by_side([partial(run, trial) for trial in trials])


def _agents_and_writers(source: Chat | Path, label: str, cleanup: ExitStack) -> tuple[Models, Models]:
    if isinstance(source, Path):
        return SeatPool(source, label, cleanup).agent, desk_writers(source)
    model = nullcontext(source)
    return lambda company: model, lambda company: model


def _run_company(trial: Trial, arm: str, upstream: Upstream, program: str) -> None:
    folder = upstream.folder
    with lock_any([folder / "lock"]), ExitStack() as cleanup:
        if (folder / LEARNING).exists():
            return
        runner = Runner(upstream)
        _write_scenario(trial, arm, folder, cleanup.enter_context(serve(runner.ask)))
        runner.run(program, folder / "gdpevo.toml")
        if arm in FLEET_OPTIONS:
            journal = trial.journal(folder.name)
            if any(entry["restarts"] and not entry["is_held_out"] for entry in journal):
                logger.warning(
                    "a replay was repeated, which can change the lessons; for exact figures, delete %s", folder
                )
            counts = survey_lessons(folder, program) | {"failed_jobs": journal[-1]["learning"]["failed_jobs"]}
            write_whole(folder / LEARNING, json.dumps(counts))


def _write_scenario(trial: Trial, arm: str, folder: Path, url: str) -> None:
    lines = []
    memory = "none"
    cut = ""
    if arm in FLEET_OPTIONS:
        lines = [_line(task, site="a", learn=True) for task in trial.company.tasks("train")]
        memory = "folklore"
        cut = f'{{ kind = "drop-partition", at = "0 tasks", for = "{len(lines)} tasks" }}'
    skill = trial.company.skill(whole=arm == "skills-whole") if arm in SKILLS else ""
    lines += [_line(task, site="b", learn=False, skill=skill) for task in trial.scored_tasks(arm)]
    (folder / "tasks.jsonl").write_text("".join(lines))

    command = json.dumps([sys.executable, "-m", "tests.evaluations.gdpevo.program", str(trial.company.checkout)])
    scenario = SCENARIO.format(memory=memory, command=command, cut=cut, url=url, options=FLEET_OPTIONS.get(arm, ""))
    (folder / "gdpevo.toml").write_text(scenario)


def _line(task: Task, **fields: object) -> str:
    identity = {"task": task.name, "group": task.company.group, "split": task.split, "project": task.company.name}
    return json.dumps(identity | fields) + "\n"
