"""A fleet learns from STAR's conversations. Fresh agents then choose the next action of others, in five arms."""

import argparse
import logging
import os
import shutil
from pathlib import Path

from ..agent_benchmark import command
from ..transfer.models import add_model_arguments, choose_models
from .agents import FolderAgents, api_agents
from .experiment import ARMS, WITHOUT_MEMORY, Experiment, Plan
from .report import report


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m tests.evaluations.star", description=__doc__)
    parser.add_argument("clone", type=Path, help="a clone of RasaHQ/STAR")
    add_model_arguments(parser)
    parser.add_argument("--tests", type=command.positive, default=Plan.tests, help="test conversations")
    parser.add_argument("--training", type=command.positive, default=Plan.training, help="training conversations")
    parser.add_argument("--attempted", type=command.positive, default=Plan.attempted, help="those that the model tries")
    parser.add_argument("--seed", type=int, default=Plan.seed, help="chooses the conversations and their points")
    parser.add_argument("--batch", type=command.positive, default=100, help="the test points in one folder")
    parser.add_argument("--max-calls-on-passes", type=int, metavar="N", help="the writer's further ones get no lesson")
    parser.add_argument("--output", type=Path, default=Path("target/star"))
    arguments = command.parse_arguments(parser)
    if arguments.attempted > arguments.training:
        parser.error("--attempted must not exceed --training")

    plan = Plan(arguments.tests, arguments.training, arguments.attempted, arguments.seed)
    program = os.path.abspath(shutil.which(arguments.program) or arguments.program)
    experiment = Experiment(arguments.clone, plan, program, arguments.output.resolve())
    models = choose_models(arguments)
    agents = FolderAgents(arguments.terminals.resolve()) if arguments.terminals else api_agents(models)

    has_learned = experiment.learn(agents, models, arguments.max_calls_on_passes)
    arms = ARMS if has_learned else WITHOUT_MEMORY
    actions = {arm: experiment.evaluate(agents, arm, arguments.batch) for arm in arms}
    if has_learned:
        print(report(experiment, actions))
    if not has_learned or None in actions.values():
        print("Repeat this command when the folders above are answered.")


if __name__ == "__main__":
    command.run(main, logging.getLogger("tests.evaluations"))
