"""Fleets work out hidden policies from graded runs, and fresh agents then decide new cases. See README.md."""

import argparse
import logging
import os
import shutil
from collections.abc import Callable
from functools import partial
from pathlib import Path

from ..common import command
from ..common.jobs import side_by_side
from ..common.models import choose_models
from ..common.runner import simulator_beside
from ..common.writer import desk_writers
from . import plot
from .agents import api_agent, desk_agent
from .experiment import Experiment
from .project import Project
from .report import write_report
from .scenario import ONE_SITE, THREE_SITES
from .sets import BASE, synthetic_projects
from .sop_bench import sop_projects

ALL = "all"


def make_parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(prog=f"python -m {__package__}", description=__doc__)
    mode = parser.add_mutually_exclusive_group(required=True)
    mode.add_argument("--url", help="an OpenAI-compatible API, whose key is FOLKLORE_LLM_KEY")
    mode.add_argument("--terminals", type=Path, metavar="DIR", help="the desk for models with a shell")
    mode.add_argument("--report", action="store_true", help="only report the results so far")
    parser.add_argument("--model", help="the model's name at --url")
    parser.add_argument("--seed", type=int, default=1, help="draws the synthetic policies and cases [%(default)s]")
    parser.add_argument("--sop-bench", type=Path, metavar="CHECKOUT", help="adds the set `sop`")
    parser.add_argument("--one-site", nargs="*", default=[ALL], metavar="SET", help="sets or projects [all]")
    parser.add_argument("--three-sites", nargs="*", default=[BASE], metavar="SET", help="sets or projects [base]")
    parser.add_argument("--no-memory-only", action="store_true", help="only get the answers that need no build")
    parser.add_argument("--round-size", type=command.positive, default=10, help="a site's grades in a round [10]")
    parser.add_argument("--output", type=Path, default=Path("target/policies"), help="[%(default)s]")
    parser.add_argument("--name", default="run", help="keeps builds or settings apart in --output [%(default)s]")
    parser.add_argument("--program", default=os.environ.get("FOLKLORE_PROGRAM", "folklore"), help="the folklore binary")
    return parser


def names_of(project: Project) -> set[str]:
    return {ALL, project.set_name, project.name}


def run_projects(arguments: argparse.Namespace, projects: list[Project], folder: Path) -> None:
    if arguments.terminals:
        writers = desk_writers(arguments.terminals.resolve())
        agent = desk_agent(arguments.terminals.resolve())
    else:
        writers = choose_models(arguments)
        agent = api_agent(writers)
    experiment = Experiment(folder, folder.parent / "answers", agent, writers, arguments.program, arguments.round_size)
    chosen = {ONE_SITE: arguments.one_site, THREE_SITES: arguments.three_sites}
    jobs: list[Callable[[], None]] = []
    for project in projects:
        if fleets := [fleet for fleet, names in chosen.items() if names_of(project).intersection(names)]:
            jobs.append(partial(experiment.run, project, [] if arguments.no_memory_only else fleets))
    side_by_side(jobs)


def main() -> None:
    parser = make_parser()
    arguments = command.parse_arguments(parser, needs_program=False)
    if bool(arguments.url) != bool(arguments.model):
        parser.error("--url and --model need each other")
    projects = synthetic_projects(arguments.seed)
    if arguments.sop_bench:
        projects += sop_projects(arguments.sop_bench)
    known = {name for project in projects for name in names_of(project)}
    if unknown := {*arguments.one_site, *arguments.three_sites} - known:
        parser.error(f"unknown set {min(unknown)}: give --sop-bench, or choose from {', '.join(sorted(known))}")
    if not arguments.no_memory_only:
        program = shutil.which(arguments.program)
        if not program or not shutil.which(simulator_beside(program)):
            parser.error(f"found no {arguments.program} beside a folklore-sim: run `pip install .` or give --program")
        arguments.program = os.path.abspath(program)

    folder = arguments.output.resolve() / f"{arguments.name}-{arguments.seed}"
    try:
        if not arguments.report:
            run_projects(arguments, projects, folder)
    finally:
        print(write_report(folder, projects))
    if not arguments.no_memory_only:
        plot.draw(arguments.program, [folder / project.name for project in projects], folder / "pass-rate.svg")


if __name__ == "__main__":
    command.run(main, logging.getLogger("tests.evaluations"))
