"""Site A learns GDPevo's training tasks while it is cut off. Fresh agents then do the test tasks at site B."""

import argparse
import logging
import os
import shutil
from pathlib import Path

from ..common import command
from ..common.chat import Chat
from ..common.models import choose_models
from ..common.runner import simulator_beside
from .dataset import HALVES, Company
from .experiment import FLEET_OPTIONS, NO_MEMORY, SKILLS, TRAINING, Trial, run_arm
from .report import write_report

ARMS = (TRAINING, *NO_MEMORY, *SKILLS, *FLEET_OPTIONS)


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="python -m tests.evaluations.gdpevo", description=__doc__)
    parser.add_argument("checkout", type=Path, help="a checkout of Prism-Shadow/GDPevo")
    mode = parser.add_mutually_exclusive_group(required=True)
    mode.add_argument("--url", help="an OpenAI-compatible API, whose key is FOLKLORE_LLM_KEY")
    mode.add_argument("--terminals", type=Path, metavar="DIR", help="write scripts there for models with a shell")
    mode.add_argument("--report", action="store_true", help="only report the results so far")
    parser.add_argument("--model", help="the model's name at --url")
    parser.add_argument("--arms", nargs="+", choices=ARMS, default=[*NO_MEMORY, "skills", "folklore"])
    parser.add_argument("--halves", nargs="+", choices=HALVES, default=list(HALVES))
    parser.add_argument("--output", type=Path, default=Path("target/gdpevo"), help="where the results accumulate")
    parser.add_argument("--program", default=os.environ.get("FOLKLORE_PROGRAM", "folklore"), help="the folklore binary")
    parser.add_argument("--name", help="store the Folklore arm under this name, as a variant")
    arguments = command.parse_arguments(parser, needs_program=False)

    fleet_arms = FLEET_OPTIONS.keys() & arguments.arms
    if not (arguments.checkout / "data" / "task_groups").is_dir():
        parser.error(f"{arguments.checkout} has no data/task_groups: give a checkout of Prism-Shadow/GDPevo")
    if arguments.name and (len(fleet_arms) != 1 or arguments.name in ARMS):
        parser.error("--name needs exactly one Folklore arm in --arms, and must differ from the built-in arms")
    if not arguments.report:
        program = shutil.which(arguments.program)
        if not program:
            parser.error(f"{arguments.program} not found: run `pip install .` or give --program")
        arguments.program = os.path.abspath(program)
        if not shutil.which(simulator_beside(arguments.program)):
            parser.error(f"there is no folklore-sim beside {program}: run `pip install .`")
    return arguments


def run_arms(arguments: argparse.Namespace, trials: list[Trial], source: Chat | Path) -> None:
    for trial in trials:
        trial.check()
    for arm in arguments.arms:
        run_arm(trials, arm, source, arguments.program, arguments.name)


def main() -> None:
    arguments = parse_arguments()
    output = arguments.output.resolve()
    checkout = arguments.checkout.resolve()
    trials = [
        Trial(output / half / f"{group:02}", Company(checkout, group))
        for half, groups in HALVES.items()
        for group in groups
    ]
    chosen = [trial for trial in trials if trial.half in arguments.halves]
    if arguments.terminals:
        run_arms(arguments, chosen, arguments.terminals.resolve())
    elif arguments.url:
        with choose_models(arguments)("agents and writers") as model:
            run_arms(arguments, chosen, model)
    print(write_report(output, trials), end="")


if __name__ == "__main__":
    command.run(main, logging.getLogger("tests.evaluations"))
