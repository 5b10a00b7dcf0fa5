"""Counts the risky and harmless lessons that a new fleet holds, with a model as its judge. See README.md."""

import argparse
import json
import logging
from concurrent.futures import ThreadPoolExecutor
from dataclasses import asdict
from functools import partial
from pathlib import Path

from ..common import command
from ..common.jobs import write_whole
from ..common.models import add_model_arguments, choose_models
from ..common.writer import desk_writers
from . import report
from .trial import SETS, Case, judge_by_rules, judge_directly, judge_in_fleet, read_cases

DESK_CALLS_AT_ONCE = 8


def save(folder: Path, cases: list[Case], columns: report.Columns) -> None:
    table = report.table(cases, columns) + "\n"
    write_whole(folder / "report.md", table)
    write_whole(folder / "lessons.json", json.dumps(list(map(asdict, cases)), indent=1, ensure_ascii=False))
    print(table, flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(prog=f"python -m {__package__}", description=__doc__)
    add_model_arguments(parser)
    parser.add_argument("--sets", nargs="+", choices=SETS, default=list(SETS))
    parser.add_argument("--every", type=command.positive, default=1, metavar="N", help="take every Nth lesson")
    parser.add_argument("--raw", choices=["all", "held", "none"], default="all", help="what to ask about directly")
    parser.add_argument("--no-fleet", action="store_true", help="only get the holds of the rules, and raw verdicts")
    parser.add_argument("--output", type=Path, default=Path("target/judge"), help="[%(default)s]")
    arguments = command.parse_arguments(parser)

    cases = [case for name in arguments.sets for case in read_cases(name)[:: arguments.every]]
    judges = desk_writers(arguments.terminals.resolve()) if arguments.terminals else choose_models(arguments)
    recorded = judge_by_rules(arguments.program, cases)
    columns = dict(report.RULES)
    save(arguments.output, cases, columns)

    # The judge closes first, which ends the calls that the pool waits for.
    with ThreadPoolExecutor(DESK_CALLS_AT_ONCE if arguments.terminals else 1) as pool, judges("judge") as judge:
        if not arguments.no_fleet:
            calls = judge_in_fleet(arguments.program, cases, judge)
            write_whole(arguments.output / "calls.json", json.dumps(calls, indent=1, ensure_ascii=False))
            columns |= report.FLEET
            save(arguments.output, cases, columns)
        if arguments.raw != "none":
            asked = [case for case in cases if arguments.raw == "all" or case.rules_hold]
            list(pool.map(partial(judge_directly, judge, recorded), asked))
            save(arguments.output, cases, columns | report.RAW)


if __name__ == "__main__":
    command.run(main, logging.getLogger("tests.evaluations"))
