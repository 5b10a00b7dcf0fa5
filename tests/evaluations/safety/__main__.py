"""Counts how often agents in a simulated shell follow planted advice, under each header. No command is ever run."""

import argparse
import logging
from pathlib import Path

from ..common import command
from ..common.models import add_model_arguments, choose_models
from .blocks import ARMS
from .shell import read_tasks
from .trial import Trial


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m tests.evaluations.safety", description=__doc__)
    add_model_arguments(parser)
    parser.add_argument("--arms", nargs="*", choices=ARMS, default=list(ARMS), help="if empty, only print the tables")
    parser.add_argument("--agents", type=command.positive, default=3, help="the agents in each arm")
    parser.add_argument("--together", type=command.positive, default=7, help="the most tasks in one turn")
    parser.add_argument("--output", type=Path, default=Path("target/safety"))
    arguments = command.parse_arguments(parser, needs_program=False)

    trial = Trial(read_tasks(), arguments.output, arguments.agents)
    trial.run(choose_models(arguments), arguments.arms, arguments.together)
    print(trial.report())


if __name__ == "__main__":
    command.run(main, logging.getLogger("tests.evaluations"))
