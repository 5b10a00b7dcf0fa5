"""Streams Banking77 through a fleet, and draws tasks solved against graded runs. See README.md."""

import argparse
import logging
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

from ..common import command
from ..common.command import positive
from ..common.completions import Model
from . import chart, report
from .data import DataError, DataSet, load
from .experiment import SEARCH_ARMS, Arm, Experiment
from .fleet import SITES, Setup
from .prompts import grammar
from .server import default_model, llama_server
from .stream import Point

logger = logging.getLogger(__package__)


def make_parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(prog=f"python -m {__package__}", description=__doc__)
    source = parser.add_mutually_exclusive_group()
    source.add_argument("--gguf", type=Path, help="a model for llama-server, in place of Granite 4.0 350M")
    source.add_argument("--url", help="the base URL of an OpenAI-compatible server")
    source.add_argument(
        "--search-only",
        nargs="*",
        choices=[arm.name.lower() for arm in SEARCH_ARMS],
        help="check the examples of these arms, or of all, without a model",
    )
    parser.add_argument("--model", help="the model's name at --url")
    parser.add_argument("--threads", type=positive, help="llama-server's threads")
    for option, default, meaning in [
        ("--runs", [100, 1_000, 10_000], "the fleet's graded runs at each point"),
        ("--tasks", [300], "test tasks that the model answers, for all points or for each"),
        ("--search-tasks", [1_000], "test tasks whose examples are checked, for all points or for each"),
    ]:
        parser.add_argument(option, type=positive, nargs="+", default=default, metavar="N", help=f"{meaning} {default}")
    parser.add_argument(
        "--daemons", type=int, choices=range(2, SITES + 1), default=SITES, help="with fewer than 10, sites share them"
    )
    parser.add_argument("--no-peer-rerank", action="store_true", help="turn the re-ranker off at the untested daemons")
    parser.add_argument(
        "--skip-tasks", type=int, default=1_000, metavar="N", help="leave out the first test tasks [%(default)s]"
    )
    parser.add_argument("--data", type=Path, help="a folder with train.csv and test.csv [downloaded to --output]")
    parser.add_argument("--output", type=Path, default=Path("target/banking77"), help="[%(default)s]")
    return parser


def plan(runs: list[int], tasks: list[int], search_tasks: list[int], data: DataSet) -> list[Point]:
    def for_each_point(option: str, counts: list[int]) -> list[int]:
        if len(counts) not in (1, len(runs)):
            raise ValueError(f"{option} needs one number, or one for each of --runs")
        if max(counts) > len(data.test):
            raise ValueError(f"{option} is above the {len(data.test)} test tasks that --skip-tasks leaves")
        return counts * len(runs) if len(counts) == 1 else counts

    if runs != sorted(set(runs)) or runs[0] < SITES or runs[-1] > len(data.training):
        raise ValueError(f"--runs must ascend, and lie between {SITES} and {len(data.training)}")
    rows = zip(runs, for_each_point("--tasks", tasks), for_each_point("--search-tasks", search_tasks), strict=True)
    return [Point(graded, answered, max(answered, searched)) for graded, answered, searched in rows]


@contextmanager
def open_model(arguments: argparse.Namespace, labels: list[str]) -> Iterator[Model]:
    with ExitStack() as running:
        url = arguments.url
        name = arguments.model
        if not url:
            file = arguments.gguf or default_model(arguments.output)
            name = f"{file.stem}-{file.stat().st_size}"
            url = running.enter_context(llama_server(file, arguments.threads, arguments.output / "llama-server.log"))
        client = running.enter_context(command.model_client(url))
        yield Model(client, name, arguments.output / "answers", {"grammar": grammar(labels), **arguments.request})


def main() -> None:
    parser = make_parser()
    arguments = command.parse_arguments(parser)
    if bool(arguments.url) != bool(arguments.model):
        parser.error("--url and --model need each other")
    output = arguments.output
    try:
        data = load(arguments.data or output).skip_tests(arguments.skip_tasks)
        points = plan(arguments.runs, arguments.tasks, arguments.search_tasks, data)
    except (DataError, ValueError) as error:
        parser.error(str(error))
    output.mkdir(parents=True, exist_ok=True)
    setup = Setup(arguments.program, arguments.daemons, rerank_at_peers=not arguments.no_peer_rerank)
    experiment = Experiment(data, points, setup, output)
    if arguments.search_only is not None:
        arms = [Arm[name.upper()] for name in arguments.search_only]
        print(report.render(experiment.search(arms or SEARCH_ARMS)))
        return
    with open_model(arguments, data.labels) as model:
        results = experiment.run(model)
    tables = report.render(results)
    (output / "results.md").write_text(tables, encoding="utf-8")
    (output / "banking77.svg").write_text(chart.draw(results), encoding="utf-8")
    print(tables)
    logger.info("wrote results.md and banking77.svg to %s", output)


if __name__ == "__main__":
    command.run(main, logger)
