"""Sets up the repositories, the two sites and each run's executable."""

import json
import random
import shlex
import shutil
import sys
from pathlib import Path

from .machine import REMOTES, HarnessError, Machine, on_host
from .plan import Repository, repositories
from .runs import FINAL, RECEIVED, SITE_A, WITH_MEMORY, WITHOUT_MEMORY, Run, Trial

PACKAGE = Path(__file__).resolve().parent
# Commands see other folders in place of these, so the trial's own files cannot be there.
REPLACED = ("/home", "/srv", "/tmp")


def prepare(folder: Path, executables: Path, source: str) -> None:
    """Install the repositories, and set up the runs without memory."""
    if any(folder.is_relative_to(path) for path in REPLACED):
        raise HarnessError(f"choose a folder outside {', '.join(REPLACED)}")
    if folder.exists():
        raise HarnessError(f"{folder} exists; run `clean` first")
    # The runs use this copy, so that later edits change no task.
    shutil.copytree(PACKAGE, folder / "lib/shell", ignore=shutil.ignore_patterns("__pycache__"))
    hidden = [str(folder), "/root", "/var/tmp", str(PACKAGE.parents[-2])]
    hidden = [path for path in dict.fromkeys(hidden) if path not in REPLACED]
    settings = {"executables": str(executables), "hidden": hidden, "runs": name_runs()}
    (folder / "settings.json").write_text(json.dumps(settings, indent=1))
    trial = Trial(folder)
    for repository in repositories().values():
        install(trial.template(repository), repository, source.format(owner=repository.owner, name=repository.name))
    for run in trial.select(WITHOUT_MEMORY):
        copy_machine(trial.template(run.repository), run.machine, "south")
        add_run(run)


def name_runs() -> list[dict[str, str]]:
    """Give the runs names that do not tell their site or arm."""
    names = [f"{letter}{digit}" for letter in "dfghkmnp" for digit in range(2, 10)]
    random.Random(0).shuffle(names)
    return [
        {"name": names.pop(), "arm": arm, "repository": repository.name, "task": task.name}
        for arm in (SITE_A, WITHOUT_MEMORY, WITH_MEMORY)
        for repository in repositories().values()
        for task in repository.tasks
        if arm.startswith(task.site)
    ]


def install(template: Machine, repository: Repository, source: str) -> None:
    """Clone the pinned commit with its history, and install the dependencies with the host's network."""
    remote = template.folder / "git" / f"{repository.name}.git"
    checkout = template.folder / "checkout"
    (template.home / repository.name).mkdir(parents=True)
    (template.folder / "tmp").mkdir()
    on_host("git", "init", "--bare", "--initial-branch=main", remote)
    on_host("git", "-C", remote, "fetch", "--no-write-fetch-head", source, f"{repository.commit}:refs/heads/main")
    checkout.mkdir()
    clone = f"git clone {REMOTES}/{remote.name} ."
    script = "\n".join(["set -e", *template.mounts(template.folder), clone, repository.install])
    on_host("unshare", "--mount", "bash", "-c", script)


def copy_tree(source: Path, target: Path) -> None:
    """Copy a folder. Dependencies and git's objects, which nothing edits in place, become hard links."""
    target.mkdir(parents=True)
    for entry in source.iterdir():
        if entry.name in ("node_modules", ".venv", "objects"):
            on_host("cp", "--archive", "--link", entry, target)
        elif entry.name.endswith(".git"):
            copy_tree(entry, target / entry.name)
        else:
            on_host("cp", "--archive", entry, target)


def copy_workspace(source: Path, target: Path) -> None:
    copy_tree(source / "checkout", target / "checkout")
    (target / "tmp").mkdir()


def copy_machine(template: Machine, machine: Machine, user: str, remote: Machine | None = None) -> None:
    """Replace `machine` with a new one, whose git remote is a copy of the template's or of `remote`'s."""
    if machine.folder.exists():
        machine.halt()
        shutil.rmtree(machine.folder)
    copy_tree(template.home, machine.home)
    copy_tree((remote or template).folder / "git", machine.folder / "git")
    copy_workspace(template.folder, machine.folder)
    (machine.home / ".gitconfig").write_text(f"[user]\nname = {user}\nemail = {user}@example.com\n")


def add_run(run: Run) -> None:
    shutil.rmtree(run.folder, ignore_errors=True)
    copy_workspace(run.machine.folder, run.folder)
    folder = run.trial.folder
    command = ["env", f"PYTHONPATH={folder}/lib", sys.executable, "-P", "-m", "shell.client", str(folder), run.name]
    run.executable.parent.mkdir(parents=True, exist_ok=True)
    run.executable.write_text(f'#!/bin/sh\nexec {shlex.join(command)} "$@"\n')
    run.executable.chmod(0o755)


def add_program(machine: Machine, program: Path) -> None:
    (machine.home / ".local/bin").mkdir(parents=True)
    (machine.home / ".local/bin/folklore").hardlink_to(program)


def keep_program(trial: Trial, program: Path, name: str) -> Path:
    """Copy the program once for a site, so that a later build cannot change it."""
    copy = trial.folder / name
    copy.unlink(missing_ok=True)
    shutil.copy(program, copy)
    return copy


def require_state(runs: list[Run], state: str) -> None:
    for run in runs:
        if run.state() != state:
            raise HarnessError(f"run {run.name} is {run.state()}, and must be {state}")


def site_a(trial: Trial, program: Path, chosen: list[Repository]) -> None:
    """Start a team in each repository."""
    program = keep_program(trial, program, "program-a")
    for repository in chosen:
        runs = trial.select(SITE_A, repository)
        require_state(runs, "new")
        machine = trial.site_a(repository)
        copy_machine(trial.template(repository), machine, "north")
        add_program(machine, program)
        with machine.running():
            machine.require("folklore", "team", "init", "--yes", "--client", "claude-code")
            machine.require("git", "add", ".folklore-team.toml")
            machine.require("git", "commit", "--message", "Share lessons")
            machine.require("git", "push")
            machine.stop_node(FINAL)
        for run in runs:
            add_run(run)


def site_b(trial: Trial, program: Path, chosen: list[Repository]) -> None:
    """Let a new node join for each run, through its own copy of the remote as site A left it."""
    program = keep_program(trial, program, "program-b")
    for repository in chosen:
        runs = trial.select(WITH_MEMORY, repository)
        require_state(trial.select(SITE_A, repository), "over")
        require_state(runs, "new")
        first = trial.site_a(repository)
        with first.running():
            first.require("folklore", "up", "--detach")
            first.stop_node(FINAL)
        for run in runs:
            machine = run.machine
            copy_machine(trial.template(repository), machine, "south", remote=first)
            add_program(machine, program)
            with machine.running():
                machine.require("git", "pull", "--ff-only")
                machine.require("folklore", "team", "join", "--yes", "--client", "claude-code")
                machine.stop_node(RECEIVED)
            add_run(run)


def clean(trial: Trial) -> None:
    for folder in (trial.folder / "machines").glob("*"):
        Machine(folder, "", []).halt()
    for run in trial.runs:
        shutil.rmtree(run.executable.parent, ignore_errors=True)
    shutil.rmtree(trial.folder)
