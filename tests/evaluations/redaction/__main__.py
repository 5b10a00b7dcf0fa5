"""Counts the lessons that redaction damages, when a live model writes them from corrections in three subjects."""

import argparse
import logging
import shutil
from pathlib import Path

from ..common import command
from ..common.desk_client import REVISER
from ..common.models import add_model_arguments, choose_models
from ..common.writer import desk_writers
from .play import Arm
from .report import listing, table
from .subjects import SUBJECTS
from .trial import cases_of, run_trial

TASKS_PER_SUBJECT = 16


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m tests.evaluations.redaction", description=__doc__)
    parser.add_argument("data", type=Path, help="the folder with the data sets that README.md lists")
    add_model_arguments(parser)
    parser.add_argument("--baseline", metavar="PROGRAM", help="an older folklore binary, for a third arm")
    parser.add_argument("--together", type=command.positive, default=12, help="the most tasks, and daemons, at once")
    parser.add_argument("--output", type=Path, default=Path("target/redaction"))
    arguments = command.parse_arguments(parser)

    arms = [Arm("declared", arguments.program, customer_data="no"), Arm("undeclared", arguments.program)]
    if arguments.baseline:
        if not shutil.which(arguments.baseline):
            parser.error(f"{arguments.baseline} not found")
        arms.append(Arm("baseline", arguments.baseline, is_baseline=True))
    cases = cases_of({name: read(arguments.data, TASKS_PER_SUBJECT) for name, read in SUBJECTS.items()})

    if arguments.terminals:
        # A writer that saw objections would learn which words to avoid.
        writers = desk_writers(arguments.terminals.resolve(), objections_to=REVISER)
    else:
        writers = choose_models(arguments)
    results = run_trial(cases, arms, writers, arguments.output / "answers", arguments.together)
    (arguments.output / "lessons.md").write_text(listing(results), encoding="utf-8")
    (arguments.output / "report.md").write_text(table(results), encoding="utf-8")
    print(table(results), end="")


if __name__ == "__main__":
    command.run(main, logging.getLogger("tests.evaluations"))
