"""Site A learns GDPevo's training tasks while it is cut off. Fresh agents then do the test tasks at site B."""

import argparse
import logging
import os
import re
import shutil
from collections.abc import Callable
from functools import partial
from pathlib import Path

from ..agent_benchmark import command
from ..transfer.models import choose_models
from .dataset import HALVES, Company
from .experiment import NO_MEMORY, SKILLS, TRAINING, Half, Staff, run_baseline
from .fleet import INIT_OPTIONS, FleetArm, run_fleet_arm
from .report import write_report

ARMS = (TRAINING, *NO_MEMORY, *SKILLS, *INIT_OPTIONS)


def variable(text: str) -> str:
    if not re.match(r"\w+=", text):
        raise ValueError(text)
    return text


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
    parser.add_argument("--writers", type=command.positive, default=3, help="the models that write a fleet's lessons")
    parser.add_argument("--name", help="store the Folklore arm under this name, as a variant")
    parser.add_argument("--reuse", metavar="ARM", help="the variant copies that arm's site B instead of learning")
    parser.add_argument(
        "--site-b-env", type=variable, action="append", default=[], metavar="NAME=VALUE", help="for the variant's tests"
    )
    arguments = command.parse_arguments(parser, needs_program=False)

    fleet_arms = INIT_OPTIONS.keys() & arguments.arms
    if not (arguments.checkout / "data" / "task_groups").is_dir():
        parser.error(f"{arguments.checkout} has no data/task_groups: give a checkout of Prism-Shadow/GDPevo")
    if (arguments.reuse or arguments.site_b_env) and not arguments.name:
        parser.error("--reuse and --site-b-env need --name")
    if arguments.name and (len(fleet_arms) != 1 or arguments.name in ARMS):
        parser.error("--name needs exactly one Folklore arm in --arms, and must differ from the built-in arms")
    if fleet_arms and not arguments.report:
        program = shutil.which(arguments.program)
        if not program:
            parser.error(f"{arguments.program} not found: run `pip install .` or give --program")
        arguments.program = os.path.abspath(program)
    return arguments


def run_arms(arguments: argparse.Namespace, halves: list[Half], staff: Staff) -> None:
    def job(half: Half, arm: str) -> Callable[[], None]:
        if arm not in INIT_OPTIONS:
            return partial(run_baseline, half, arm, staff)
        name = arguments.name or arm
        fleet_arm = FleetArm(
            name=name,
            program=arguments.program,
            learned_by=arguments.reuse or name,
            init_options=INIT_OPTIONS[arm],
            variables_at_b=arguments.site_b_env,
            writers=arguments.writers,
        )
        return partial(run_fleet_arm, half, fleet_arm, staff)

    staff.together([half.check for half in halves])
    jobs = [job(half, arm) for half in halves for arm in arguments.arms]
    if arguments.terminals:
        staff.together(jobs)
        return
    # One arm at a time spares the API's rate limit.
    for one_arm in jobs:
        staff.together([one_arm])


def main() -> None:
    arguments = parse_arguments()
    output = arguments.output.resolve()
    checkout = arguments.checkout.resolve()
    halves = [Half(output / name, [Company(checkout, group) for group in groups]) for name, groups in HALVES.items()]
    chosen = [half for half in halves if half.folder.name in arguments.halves]
    if arguments.terminals:
        run_arms(arguments, chosen, Staff(arguments.terminals.resolve()))
    elif arguments.url:
        with choose_models(arguments)("agents and writers") as model:
            run_arms(arguments, chosen, Staff(model))
    print(write_report(output, halves), end="")


if __name__ == "__main__":
    command.run(main, logging.getLogger("tests.evaluations"))
