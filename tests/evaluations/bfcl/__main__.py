"""Run BFCL multi-turn at two sites. Repeat the command to resume it. An API key is read from FOLKLORE_LLM_KEY."""

import argparse
import json
import sys
from contextlib import ExitStack
from dataclasses import asdict
from importlib.util import find_spec
from pathlib import Path

import httpx

from ..agent_benchmark import command
from ..agent_benchmark.command import positive
from ..agent_benchmark.model import Model

if not find_spec("bfcl_eval"):
    sys.exit("error: BFCL is not installed: run `pip install --no-deps -r tests/evaluations/bfcl/requirements.txt`")

from . import report, scripted
from .author import Author, folder_author
from .experiment import Setup, logger, run_experiment
from .grammar import with_grammar
from .tasks import split

SAMPLING = {"max_tokens": 1024, "stop": None}


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="python -m tests.evaluations.bfcl", description=__doc__)
    agent = parser.add_mutually_exclusive_group(required=True)
    agent.add_argument("--url", help="an OpenAI-compatible API with tool calls, such as http://127.0.0.1:8080/v1")
    agent.add_argument("--scripted", action="store_true", help="no model: count the errors that the gateway answers")
    parser.add_argument("--model", help="the model's name, which is also part of the cache key")
    parser.add_argument("--grammar", action="store_true", help="for llama-server with smollm3.jinja: force valid calls")
    author = parser.add_mutually_exclusive_group()
    author.add_argument("--author-url", help="an OpenAI-compatible API whose model reflects on site A's runs")
    author.add_argument("--author-folder", type=Path, help="write each reflection's prompt here, and await its answer")
    parser.add_argument("--author-model", help="the model's name at --author-url")
    parser.add_argument("--author-key-file", type=Path, help="the key for --author-url, if it is not the agent's")
    parser.add_argument("--skip-trajectories", action="store_true", help="leave out the arm with raw trajectories")
    parser.add_argument("--sample", action="store_true", help="only the 32 tasks of the file system or the vehicle")
    parser.add_argument("--tasks", type=positive, nargs=2, metavar=("A", "B"), help="only the first tasks of each site")
    parser.add_argument("--max-steps", type=positive, default=20, help="requests in a turn; default: %(default)s")
    parser.add_argument("--out", type=Path, default="target/bfcl", help="default: %(default)s")
    arguments = command.parse_arguments(parser)
    if bool(arguments.url) != bool(arguments.model):
        parser.error("--url and --model go together")
    if bool(arguments.author_url) != bool(arguments.author_model):
        parser.error("--author-url and --author-model go together")
    if arguments.author_key_file and not arguments.author_url:
        parser.error("--author-key-file needs --author-url")
    if arguments.grammar and arguments.scripted:
        parser.error("--grammar needs --url")
    return arguments


def open_author(arguments: argparse.Namespace, cleanup: ExitStack) -> Author | None:
    if arguments.author_folder:
        return cleanup.enter_context(folder_author(arguments.author_folder))
    if arguments.author_url:
        return Author(arguments.author_url, arguments.author_model, arguments.author_key_file)
    return None


def main() -> None:
    arguments = parse_arguments()
    a, b = split(arguments.sample)
    if arguments.tasks:
        a, b = a[: arguments.tasks[0]], b[: arguments.tasks[1]]
    if arguments.scripted:
        client = httpx.Client(base_url="http://127.0.0.1", transport=scripted.endpoint(a + b))
        name, render = "scripted", report.scripted_markdown
    else:
        client, name, render = command.model_client(arguments.url), "results", report.markdown
    with client, ExitStack() as cleanup:
        model = Model(client, arguments.model or name, arguments.out / "replies", SAMPLING | arguments.request)
        setup = Setup(
            model=with_grammar(model.complete) if arguments.grammar else model.complete,
            program=arguments.program,
            author=open_author(arguments, cleanup),
            max_steps=arguments.max_steps,
            has_trajectories=not arguments.skip_trajectories,
        )
        finished = None
        try:
            for finished in run_experiment(setup, a, b):
                (arguments.out / f"{name}.json").write_text(json.dumps(asdict(finished), indent=1), encoding="utf-8")
        finally:  # An interrupted run reports the tasks that all arms have done.
            if finished:
                tables = render(finished)
                (arguments.out / f"{name}.md").write_text(tables, encoding="utf-8")
                print(tables, end="")


if __name__ == "__main__":
    command.run(main, logger)
