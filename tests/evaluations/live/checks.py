"""Runs the tasks' checks, each on a copy of a workspace and on a machine without Folklore."""

import json
import os
import shutil
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from .machine import HarnessError, Machine
from .plan import Repository, Task
from .runs import Trial
from .sites import copy_machine, copy_workspace

RESULTS = "checks.json"


@contextmanager
def scratch_machine(trial: Trial, repository: Repository, workspace: Path) -> Iterator[Machine]:
    machine = trial.machine(f"scratch-{os.getpid()}", repository)
    copy_machine(trial.template(repository), machine, "south")
    shutil.rmtree(machine.folder / "checkout")
    shutil.rmtree(machine.folder / "tmp")
    copy_workspace(workspace, machine.folder)
    try:
        with machine.running():
            yield machine
    finally:
        shutil.rmtree(machine.folder)


def run_checks(machine: Machine, repository: Repository, task: Task) -> dict[str, tuple[bool, str]]:
    """Return for each check whether it passed, and its output."""
    results = {}
    for name, script in task.checks().items():
        code, stdout, stderr = machine.execute("bash", "-c", repository.script(script))
        results[name] = (code == 0, stdout + stderr)
    return results


def check(trial: Trial) -> None:
    """Check each finished run that has no result yet."""
    for run in trial.runs:
        if run.state() != "over" or (run.folder / RESULTS).exists():
            continue
        with scratch_machine(trial, run.repository, run.folder) as machine:
            results = run_checks(machine, run.repository, run.task)
        (run.folder / RESULTS).write_text(json.dumps(results, indent=1))
        print(run.name, run.arm, run.task.name, {name: passed for name, (passed, _) in results.items()}, flush=True)


def verify(trial: Trial, chosen: list[Repository]) -> None:
    """Show that every check fails on the untouched checkout, and passes after the reference solution."""
    for repository in chosen:
        for task in repository.tasks:
            with scratch_machine(trial, repository, trial.template(repository).folder) as machine:
                # With the tests touched, a check must fail on behaviour and not merely for want of a new test.
                machine.require("sh", "-c", "for folder in test tests; do [ ! -d $folder ] || : > $folder/.new; done")
                for name, (passed, _) in run_checks(machine, repository, task).items():
                    if passed:
                        raise HarnessError(f"{task.name}: the {name} check passes without a solution")
                machine.require("bash", "-c", repository.script(task.solution))
                for name, (passed, output) in run_checks(machine, repository, task).items():
                    if not passed:
                        raise HarnessError(f"{task.name}: the {name} check fails on the solution:\n{output}")
            print(f"{repository.name} {task.name}: fails untouched, passes solved", flush=True)
