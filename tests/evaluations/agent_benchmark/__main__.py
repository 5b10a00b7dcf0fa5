"""Run the agent benchmark. Repeat the command to resume it. An API key is read from FOLKLORE_LLM_KEY."""

import argparse
import json
from dataclasses import asdict
from pathlib import Path

from . import command, report
from .experiment import logger, run_experiment
from .model import Model


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="python -m tests.evaluations.agent_benchmark", description=__doc__)
    parser.add_argument("--url", required=True, help="an OpenAI-compatible API, such as http://127.0.0.1:8080/v1")
    parser.add_argument("--model", required=True, help="the model's name, which is also part of the cache key")
    parser.add_argument("--split", choices=["test", "development"], default="test", help="default: %(default)s")
    parser.add_argument("--stride", type=command.positive, default=1, help="site B attempts one trap in so many")
    parser.add_argument("--out", type=Path, default="target/agent-benchmark", help="default: %(default)s")
    return command.parse_arguments(parser)


def main() -> None:
    arguments = parse_arguments()
    with command.model_client(arguments.url) as client:
        model = Model(client, arguments.model, arguments.out / "replies", arguments.request)
        results = run_experiment(model, arguments.program, arguments.split, arguments.stride)
    tables = report.markdown(results)
    files = {"md": tables, "svg": report.plot(results, arguments.model), "json": json.dumps(asdict(results), indent=1)}
    for extension, text in files.items():
        (arguments.out / f"{arguments.split}.{extension}").write_text(text, encoding="utf-8")
    print(tables, end="")


if __name__ == "__main__":
    command.run(main, logger)
