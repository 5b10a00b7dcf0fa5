"""Sets up, checks and reports the library trial."""

import argparse
import json
import secrets
import shlex
import shutil
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from ..live.machine import REMOTES, HarnessError, Machine, on_host
from ..live.report import SHORT_ID, table
from ..live.runs import RECEIVED, Run
from ..live.sites import REPLACED, add_program, keep_program
from .templates import template
from .trial import ARMS, MOUNTS, ROOT, WITH_BANK, LibraryTrial, projects

BANK = "libraries.git"
COLUMNS = ["solved", "commands", "failed commands", "lessons delivered"]


def copy_machine(source: Machine, target: Machine) -> None:
    target.folder.mkdir(parents=True)
    parts = [source.folder / name for name in ("home", "checkout", "git", "tmp", MOUNTS)]
    on_host("cp", "--archive", *parts, target.folder)


@contextmanager
def scratch_copy(trial: LibraryTrial, source: Machine) -> Iterator[Machine]:
    machine = trial.machine_at(f"scratch/{secrets.token_hex(4)}", source.project)
    copy_machine(source, machine)
    try:
        with machine.running():
            yield machine
    finally:
        shutil.rmtree(machine.folder)


def publish(trial: LibraryTrial, program: Path, lessons: Path) -> Path:
    """Publish the lesson files from a curator's machine, and return the bare repository."""
    remote = f"{REMOTES}/{BANK}"
    shutil.rmtree(trial.folder / BANK, ignore_errors=True)
    with scratch_copy(trial, template(trial, projects()[0])) as curator:
        add_program(curator, program)
        shutil.copytree(lessons, curator.folder / "tmp" / lessons.name)
        curator.require("git", "init", "--bare", remote)
        key = f"FOLKLORE_CURATOR_KEY={secrets.token_hex(32)}"
        curator.require("env", key, "folklore", "bank", "publish", "--from", f"/tmp/{lessons.name}", "--to", remote)
        return (curator.folder / "git" / BANK).rename(trial.folder / BANK)


def received(run: Run) -> set[str]:
    return {lesson["id"][:SHORT_ID] for lesson in json.loads((run.folder / RECEIVED).read_text())["lessons"]}


def set_up(run: Run, program: Path, bank: Path) -> None:
    machine = run.machine
    add_program(machine, program)
    with machine.running():
        machine.require("folklore", "up", "--detach")
        machine.require("folklore", "install", "claude-code", "--no-import", "--no-reflect")
        if run.arm == WITH_BANK:
            shutil.copytree(bank, machine.folder / "git" / BANK)
            machine.require("folklore", "bank", "join", f"{REMOTES}/{BANK}")
        machine.stop_node(RECEIVED)
    client = [sys.executable, "-P", "-m", f"{__package__}.client", str(run.trial.folder), run.name]
    run.executable.parent.mkdir(parents=True, exist_ok=True)
    run.executable.write_text(f'#!/bin/sh\nPYTHONPATH={shlex.quote(str(ROOT))} exec {shlex.join(client)} "$@"\n')
    run.executable.chmod(0o755)


def prepare(trial: LibraryTrial, program: Path, bank: Path) -> None:
    if any(run.state() != "new" for run in trial.runs):
        raise HarnessError(f"runs have started; run `stop`, then move or delete {trial.folder / 'runs'}")
    templates = {project.name: template(trial, project) for project in projects()}
    stop(trial)
    shutil.rmtree(trial.folder / "runs", ignore_errors=True)
    program = keep_program(trial, program, "program")
    if bank.suffix != ".git":
        bank = publish(trial, program, bank)
    for run in trial.runs:
        copy_machine(templates[run.task.name], run.machine)
        set_up(run, program, bank)
        print(f"{run.executable}\t{len(received(run))} lessons", flush=True)


def verify(trial: LibraryTrial, only: list[str] | None) -> None:
    for project in projects():
        if only and project.name not in only:
            continue
        with scratch_copy(trial, template(trial, project)) as machine:
            code, _, _ = machine.execute("bash", "-ec", project.check)
            if code == 0:
                raise HarnessError(f"{project.name}: the check passes without a solution")
            machine.require("bash", "-ec", project.solution)
            machine.require("bash", "-ec", project.check)
        print(f"{project.name}: fails untouched, passes solved", flush=True)


def measure(trial: LibraryTrial, run: Run) -> list[int]:
    """Check a copy of the run's project, and return a value for each of COLUMNS."""
    with scratch_copy(trial, run.machine) as machine:
        code, stdout, stderr = machine.execute("timeout", "180", "bash", "-ec", run.task.check)
    (run.folder / "check.log").write_text(stdout + stderr)
    calls = run.events("call")
    failed = [call for call in calls if call["code"]]
    shown = [hook["context"] for hook in run.events("hook")] + [it["output"] for it in run.events("call", "tool")]
    delivered = [lesson for lesson in received(run) if any(lesson in text for text in shown)]
    return [int(code == 0), len(calls), len(failed), len(delivered)]


def report(trial: LibraryTrial) -> None:
    results = [(run, measure(trial, run)) for run in trial.runs if run.state() != "new"]
    rows = [[run.task.name, ARMS[run.arm], run.state(), *counts] for run, counts in results]
    table("Runs", ["task", "arm", "state", *COLUMNS], rows)
    totals = []
    for arm, label in ARMS.items():
        measured = [counts for run, counts in results if run.arm == arm]
        totals.append([label, len(measured), *map(sum, zip(*measured, strict=True))])
    table("Totals", ["arm", "runs", *COLUMNS], totals)
    for run in trial.runs:
        for event in run.events("hook", "fault"):
            if fault := event.get("stderr") or event.get("text"):
                print(f"\nFault in {run.name}: {fault.strip()}")


def stop(trial: LibraryTrial) -> None:
    for path in trial.folder.glob("*/*/pid"):
        Machine(path.parent, "", []).halt()


def main() -> None:
    parser = argparse.ArgumentParser(prog=f"python3 -m {__package__}", description=__doc__)
    commands = parser.add_subparsers(dest="command", required=True)
    preparing = commands.add_parser("prepare", help="set up a machine for each task and arm")
    preparing.add_argument("program", type=Path, help="a build of folklore")
    preparing.add_argument(
        "--bank", type=Path, default=ROOT / "docs/examples/library-bank", help="lesson files, or a published NAME.git"
    )
    verifying = commands.add_parser("verify", help="show that each check fails untouched and passes solved")
    verifying.add_argument("--only", action="append", choices=[project.name for project in projects()])
    commands.add_parser("report", help="check the started runs and print the results")
    commands.add_parser("stop", help="end all daemons and remove their namespaces")
    for command in commands.choices.values():
        command.add_argument("folder", type=Path)
    arguments = parser.parse_args()
    trial = LibraryTrial(arguments.folder.resolve())
    if any(trial.folder.is_relative_to(path) or ROOT.is_relative_to(path) for path in REPLACED):
        raise HarnessError(f"the folder and this repository must be outside {', '.join(REPLACED)}")
    match arguments.command:
        case "prepare":
            prepare(trial, arguments.program, arguments.bank.resolve())
        case "verify":
            verify(trial, arguments.only)
        case "report":
            report(trial)
        case "stop":
            stop(trial)


if __name__ == "__main__":
    try:
        main()
    except (HarnessError, FileNotFoundError) as error:
        sys.exit(f"error: {error}")
