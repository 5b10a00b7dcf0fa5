"""Counts the complaints that a site finds in public conversations, and the tokens that this costs. See README.md."""

import argparse
import json
import logging
from pathlib import Path

from ..common import command
from ..common.jobs import write_whole
from ..common.models import add_model_arguments, choose_models
from ..common.writer import desk_writers
from .conversations import Conversation, read_state_bench, read_tau_bench, sample
from .labelling import read_labels, write_dump
from .report import report
from .trial import find_complaints


def measure(arguments: argparse.Namespace, conversations: list[Conversation], labelled: set[str]) -> None:
    models = desk_writers(arguments.terminals.resolve()) if arguments.terminals else choose_models(arguments)
    with models("complaints") as model:
        result = find_complaints(arguments.program, conversations, model)
    text = report(conversations, labelled, result)
    write_whole(arguments.output / "report.md", text)
    write_whole(arguments.output / "complaints.json", json.dumps(result.complaints, indent=1, ensure_ascii=False))
    write_whole(arguments.output / "calls.json", json.dumps(result.calls, indent=1, ensure_ascii=False))
    print(text)


def main() -> None:
    parser = argparse.ArgumentParser(prog=f"python -m {__package__}", description=__doc__)
    parser.add_argument("--tau-bench", type=Path, metavar="DIR", help="a folder of tau-bench's result files")
    parser.add_argument("--state-bench", type=Path, metavar="DIR", help="a checkout of microsoft/STATE-Bench")
    parser.add_argument("--each", type=command.positive, default=60, metavar="N", help="conversations of each set")
    parser.add_argument("--output", type=Path, default=Path("target/complaints"), help="[%(default)s]")
    steps = parser.add_subparsers(dest="step", required=True)
    steps.add_parser("dump", help="write the conversations as text, for a model to label")
    measuring = steps.add_parser("measure", help="play the conversations, and compare with the labels")
    measuring.add_argument("labels", type=Path)
    add_model_arguments(measuring)
    arguments = command.parse_arguments(parser)

    conversations = []
    if arguments.tau_bench:
        conversations += sample(read_tau_bench(arguments.tau_bench), arguments.each)
    if arguments.state_bench:
        conversations += sample(read_state_bench(arguments.state_bench), arguments.each)
    if not conversations:
        parser.error("no conversations: give --tau-bench or --state-bench")
    if arguments.step == "dump":
        write_dump(conversations, arguments.output / "dump")
        return
    try:
        labelled = read_labels(arguments.labels, conversations)
    except ValueError as error:
        parser.error(str(error))
    measure(arguments, conversations, labelled)


if __name__ == "__main__":
    command.run(main, logging.getLogger("tests.evaluations"))
