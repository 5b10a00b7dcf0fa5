"""Two sites learn Formula in graded runs, with trials. Fresh agents then do the test set in four arms."""

import argparse
import logging
import os
import shutil
from pathlib import Path

from ...agent_benchmark import command
from ..formula import read_questions
from ..models import add_model_arguments, choose_models
from .experiment import ALL_ARMS, TRIALS_OFF, Experiment
from .plan import AGENTS_AFTER_CHANGE, AGENTS_BEFORE_CHANGE, SETTINGS
from .report import report

STAGES = ["train", *ALL_ARMS]


def waves(text: str) -> list[int]:
    return [command.positive(size) for size in text.split(",")]


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m tests.evaluations.transfer.trials", description=__doc__)
    parser.add_argument("setting", choices=SETTINGS)
    parser.add_argument("sources", type=Path, help="the folder with the clone of ace")
    add_model_arguments(parser)
    parser.add_argument("--stages", nargs="*", choices=STAGES, default=STAGES, help="if empty, only print the tables")
    parser.add_argument("--waves", type=waves, default="1,1,2,3,3", help="the agents in each wave of training")
    parser.add_argument("--waves-after-change", type=waves, default="2,2,2")
    parser.add_argument("--together", type=command.positive, default=17, help="the most questions in one turn")
    parser.add_argument("--output", type=Path, default=Path("target/trials"))
    arguments = command.parse_arguments(parser)
    if sum(arguments.waves) > AGENTS_BEFORE_CHANGE or sum(arguments.waves_after_change) > AGENTS_AFTER_CHANGE:
        parser.error(
            f"there are questions for {AGENTS_BEFORE_CHANGE} agents, and {AGENTS_AFTER_CHANGE} after the change"
        )

    experiment = Experiment(
        questions=read_questions(arguments.sources.resolve()),
        models=choose_models(arguments),
        program=os.path.abspath(shutil.which(arguments.program) or arguments.program),
        folder=arguments.output.resolve(),
        waves=arguments.waves,
        waves_after_change=arguments.waves_after_change,
        together=arguments.together,
    )
    if {"train", "file", "folklore", TRIALS_OFF} & set(arguments.stages):
        experiment.train(arguments.setting)
    experiment.evaluate(arguments.setting, [arm for arm in ALL_ARMS if arm in arguments.stages])
    print(report(experiment.questions, experiment.folder, arguments.setting))


if __name__ == "__main__":
    command.run(main, logging.getLogger("tests.evaluations"))
