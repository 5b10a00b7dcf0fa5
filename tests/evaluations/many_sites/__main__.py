"""Measures the model calls of a fleet that heals from a partition, or that a new site joins. See README.md."""

import argparse
import logging
import os
import shutil
import tempfile
from pathlib import Path

from ..common import command
from ..common.nodes import SiteError
from . import heal, join
from .fleet import Fleet
from .writer import ScriptedWriter, all_marks, risky_notes

logger = logging.getLogger(__package__)

DEFAULT_PADDING = 20


def shapes(text: str) -> list[str]:
    names = text.split(",")
    if not set(names) <= set(heal.SHAPES):
        raise argparse.ArgumentTypeError(f"a round is one of {', '.join(heal.SHAPES)}")
    return names


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog=f"python -m {__package__}", description=__doc__)
    commands = parser.add_subparsers(dest="command", required=True)

    healing = commands.add_parser("heal", help=heal.__doc__)
    healing.add_argument("--sites", type=command.positive, required=True, metavar="N")
    healing.add_argument("--rounds", type=shapes, default=["alone"], help="partitions, as alone,halves,whole [alone]")
    healing.add_argument("--kill", action="store_true", help="kill and restart N random daemons after each heal")
    healing.add_argument("--padding", type=int, metavar="LINES", help="comment lines in a routine [%(default)s]")
    healing.add_argument("--idle", type=command.positive, default=120, metavar="S", help="idle period [%(default)s]")

    joining = commands.add_parser("join", help=join.__doc__)
    joining.add_argument("--hosts", type=command.positive, required=True, metavar="N")

    program = os.environ.get("FOLKLORE_PROGRAM", "folklore")
    for subcommand, quiet_s in ((healing, 20), (joining, 130)):
        subcommand.set_defaults(padding=DEFAULT_PADDING)
        add = subcommand.add_argument
        add("--quiet", type=command.positive, default=quiet_s, metavar="S", help="pause to end a count [%(default)s]")
        add("--timeout", type=command.positive, default=600, metavar="S", help="limit of each wait [%(default)s]")
        add("--program", default=program, help="the folklore binary")

    arguments = parser.parse_args()
    if arguments.command == "heal":
        max_rewrites = len(list(all_marks())) - 1
        if arguments.sites < 2 or arguments.sites * len(arguments.rounds) > max_rewrites:
            parser.error(f"--sites must be at least 2, and sites times rounds at most {max_rewrites}")
    elif not join.VISITED_HOSTS <= arguments.hosts <= join.MAX_HOSTS:
        parser.error(f"--hosts must be from {join.VISITED_HOSTS} to {join.MAX_HOSTS}")
    if not shutil.which(arguments.program):
        parser.error(f"{arguments.program} not found: run `pip install .` or give --program")
    return arguments


def measure(arguments: argparse.Namespace, folder: Path) -> None:
    fleet = Fleet(arguments.program, folder, ScriptedWriter(arguments.padding, risky_notes()), arguments.timeout)
    if arguments.command == "join":
        print(join.run(fleet, arguments.hosts, arguments.quiet).table())
        return
    plan = heal.Plan(arguments.sites, arguments.rounds, arguments.kill, arguments.quiet, arguments.idle)
    result = heal.Experiment(fleet, plan).run()
    print(result.table(), flush=True)
    if failures := result.failures():
        raise SiteError("; ".join(failures))


def main() -> None:
    arguments = parse_arguments()
    # The daemons inherit the environment, and must keep their real intervals.
    for name in [name for name in os.environ if name.startswith("FOLKLORE_TEST_")]:
        del os.environ[name]
    folder = Path(tempfile.mkdtemp(prefix="many-sites-"))
    try:
        measure(arguments, folder)
    except BaseException:
        logger.error("the sites' homes and calls.jsonl are kept in %s", folder)
        raise
    shutil.rmtree(folder)


if __name__ == "__main__":
    command.run(main, logging.getLogger("tests.evaluations"))
