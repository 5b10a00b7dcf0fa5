"""Sets up, checks and reports the live trial."""

import argparse
import sys
from pathlib import Path

from . import checks, report, sites
from .client import Client
from .machine import HarnessError
from .plan import repositories
from .runs import Trial

COMMANDS = {
    "prepare": "install the repositories and set up the runs without memory",
    "verify": "show that each check fails untouched and passes on its reference solution",
    "site-a": "start the teams and set up site A's runs",
    "site-b": "sync site A and set up site B's runs with memory",
    "list": "list the runs with their executables and states",
    "end": "end a conversation that its agent abandoned",
    "check": "check the finished runs",
    "report": "print the results as Markdown",
    "clean": "halt all machines, and delete the folder and the executables",
}


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="python3 -m tests.evaluations.live", description=__doc__)
    subparsers = parser.add_subparsers(dest="command", required=True)
    parser.set_defaults(only=None)
    commands = {name: subparsers.add_parser(name, help=text) for name, text in COMMANDS.items()}
    for command in commands.values():
        command.add_argument("folder", type=Path)
    commands["prepare"].add_argument("--executables", type=Path, default=Path("/srv/w"))
    commands["prepare"].add_argument(
        "--source", default="https://github.com/{owner}/{name}", help="where to clone from"
    )
    commands["end"].add_argument("run", help="the run's name")
    for name in ("site-a", "site-b"):
        commands[name].add_argument("program", type=Path, help="a build of folklore")
    for name in ("verify", "site-a", "site-b"):
        commands[name].add_argument("--only", action="append", choices=list(repositories()))
    return parser.parse_args()


def end(trial: Trial, name: str) -> None:
    run = next((run for run in trial.runs if run.name == name and run.state() == "open"), None)
    if run is None:
        raise HarnessError(f"no open run is named {name}")
    run.log("fault", text="the agent abandoned the conversation")
    run.machine.boot()
    Client(run).end()


def main() -> None:
    arguments = parse_arguments()
    folder = arguments.folder.resolve()
    if arguments.command == "prepare":
        sites.prepare(folder, arguments.executables.resolve(), arguments.source)
        return
    trial = Trial(folder)
    chosen = [repositories()[name] for name in arguments.only or repositories()]
    match arguments.command:
        case "verify":
            checks.verify(trial, chosen)
        case "site-a":
            sites.site_a(trial, arguments.program, chosen)
        case "site-b":
            sites.site_b(trial, arguments.program, chosen)
        case "list":
            for run in trial.runs:
                state = run.state() if run.executable.exists() else "not set up"
                print(run.executable, run.arm, run.repository.name, run.task.name, run.task.size, state, sep="\t")
        case "end":
            end(trial, arguments.run)
        case "check":
            checks.check(trial)
        case "report":
            report.report(trial)
        case "clean":
            sites.clean(trial)


if __name__ == "__main__":
    try:
        main()
    except (HarnessError, FileNotFoundError) as error:
        sys.exit(f"error: {error}")
