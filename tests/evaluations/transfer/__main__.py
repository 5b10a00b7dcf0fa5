"""Site A learns during a partition. Site B then does other tasks with no memory, a file of notes, and Folklore."""

import argparse
import logging
import os
import shutil
from pathlib import Path

from ..agent_benchmark import command
from . import report
from .benchmark import ARMS, DEVELOPMENT, TEST, Benchmark
from .driver import Driver
from .formula import Formula
from .geoquery import GeoQuery
from .models import add_model_arguments, choose_models
from .sde import SdeBench

STAGES = ["work", "learn", *ARMS]


def load(name: str, sources: Path) -> Benchmark:
    if name == "formula":
        return Formula(sources)
    if name == "geoquery":
        return GeoQuery(sources)
    if name == "sde-bench":
        return SdeBench(sources)
    # tau2 reads these when it is imported. Without the first, it goes online.
    os.environ["LITELLM_LOCAL_MODEL_COST_MAP"] = "True"
    os.environ["LOGURU_LEVEL"] = "ERROR"
    os.environ["TAU2_DATA_DIR"] = str(sources / "tau2-bench/data")
    from .banking import Banking

    return Banking()


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m tests.evaluations.transfer", description=__doc__)
    parser.add_argument("benchmark", choices=["formula", "geoquery", "sde-bench", "tau-banking"])
    parser.add_argument("sources", type=Path, help="the folder with the benchmarks' clones")
    add_model_arguments(parser)
    parser.add_argument("--split", choices=[TEST, DEVELOPMENT], default=TEST)
    parser.add_argument("--stages", nargs="*", choices=STAGES, default=STAGES, help="with none, only print the table")
    parser.add_argument("--output", type=Path, default=Path("target/transfer"))
    arguments = command.parse_arguments(parser)

    benchmark = load(arguments.benchmark, arguments.sources.resolve())
    tasks = sorted(task for batch in benchmark.batches(arguments.split) for task in batch)
    if not tasks:
        parser.error(f"{arguments.benchmark} has no {arguments.split} tasks in {arguments.sources}")
    folder = arguments.output.resolve() / arguments.benchmark
    program = os.path.abspath(shutil.which(arguments.program) or arguments.program)
    driver = Driver(benchmark, choose_models(arguments), program, folder)
    for stage in arguments.stages:
        if stage == "work":
            driver.work()
        elif stage == "learn":
            driver.learn()
        else:
            driver.evaluate(arguments.split, stage)
    print(report.table(report.scores(folder, arguments.split, tasks)))


if __name__ == "__main__":
    command.run(main, logging.getLogger(__package__))
