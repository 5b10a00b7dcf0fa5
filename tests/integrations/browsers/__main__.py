"""Checks that real browser agents, which change only their base URL, pass a lesson from site A to site B.

It needs `chromium` on PATH, the program in FOLKLORE_PROGRAM, and node/python in PYTHONPATH.
"""

import argparse
import logging
import os
import shutil
import sys
import tempfile
from contextlib import ExitStack
from pathlib import Path

from tests.evaluations.common import command
from tests.evaluations.common.models import Models

from ..frameworks.__main__ import install_python
from . import live
from .cases import CASES
from .trial import Options, Trial

HERE = Path(__file__).resolve().parent
LIBRARY_OF_AGENT = {"agentlab": "agentlab", "browser-use-openai": "browser-use", "browser-use-anthropic": "browser-use"}
AGENTLAB = "agentlab==0.4.2"


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="python -m tests.integrations.browsers", description=__doc__)
    parser.add_argument("folder", type=Path, help="where the pinned libraries are, or will be installed")
    parser.add_argument("--agent", action="append", choices=LIBRARY_OF_AGENT, help="repeatable [default: all]")
    parser.add_argument("--case", action="append", choices=CASES, help="repeatable [default: all]")
    parser.add_argument("--named", action="store_true", help="send Folklore-Run, and grade each run by that name")
    parser.add_argument("--keep", action="store_true", help="keep the homes, and leave their daemons running")
    parser.add_argument("--wait-ms", type=command.positive, help="the gateways' wait for lessons, for a busy machine")
    model = parser.add_mutually_exclusive_group()
    model.add_argument("--url", help="a live model's OpenAI-compatible API, whose key is FOLKLORE_LLM_KEY")
    model.add_argument("--terminals", type=Path, metavar="DIR", help="write scripts there for models with a shell")
    parser.add_argument("--model", help="the model's name at --url")
    args = parser.parse_args()
    args.program = shutil.which(os.environ.get("FOLKLORE_PROGRAM", ""))
    if not args.program:
        parser.error("set FOLKLORE_PROGRAM to the folklore program")
    if not shutil.which("chromium"):
        parser.error("chromium is not on PATH: install it, on Debian with `apt-get install chromium`")
    if bool(args.url) != bool(args.model):
        parser.error("--url and --model need each other")
    return args


def install(folder: Path, library: str) -> Path:
    """Returns the interpreter. The libraries' requirements conflict, so each has its own environment."""
    venv = folder.resolve() / library
    unlisted = [AGENTLAB] if library == "agentlab" else []
    install_python(venv, "--no-deps", "-r", HERE / f"{library}.txt", *unlisted)
    return venv / "bin/python"


def live_models(args: argparse.Namespace) -> Models | None:
    if args.terminals:
        return live.terminals(args.terminals.resolve())
    if args.url:
        return live.api(args.url, args.model)
    return None


def check_agent(agent: str, folder: Path, options: Options) -> bool:
    """Keeps the work folder of a failure: it has the homes, the logs and every request to the models."""
    python = install(folder, LIBRARY_OF_AGENT[agent])
    work = Path(tempfile.mkdtemp(prefix=f"folklore-{agent}-"))
    print(f"{agent}: working in {work}", flush=True)
    with ExitStack() as cleanup:
        has_passed = Trial(agent, python, work, options, cleanup).run()
    if options.keeps_daemons:
        for site in "ab":
            print(f"  still running, until `down`: {options.program} --data {work / site} ui", flush=True)
    elif has_passed:
        shutil.rmtree(work)
    return has_passed


def main() -> None:
    args = parse_arguments()
    # A new fleet would otherwise download its re-ranker.
    os.environ.setdefault("HF_HUB_OFFLINE", "1")
    options = Options(
        program=args.program,
        cases={name: CASES[name] for name in args.case or CASES},
        models=live_models(args),
        is_named=args.named,
        keeps_daemons=args.keep,
        gateway_flags=["--wait-ms", str(args.wait_ms)] if args.wait_ms else [],
    )
    results = [check_agent(agent, args.folder, options) for agent in args.agent or LIBRARY_OF_AGENT]
    print(f"{sum(results)} of {len(results)} agents passed")
    sys.exit(0 if all(results) else 1)


if __name__ == "__main__":
    command.run(main, logging.getLogger(__package__))
