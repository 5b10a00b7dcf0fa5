"""What the command lines of the evaluations share."""

import argparse
import json
import logging
import os
import shutil
import signal
import sys
from collections.abc import Callable

import httpx

from folklore_memory import FolkloreError

from .completions import ModelError
from .nodes import SiteError

REPLY_TIMEOUT_S = 900


def positive(text: str) -> int:
    if int(text) < 1:
        raise ValueError(text)
    return int(text)


def parse_arguments(parser: argparse.ArgumentParser, *, needs_program: bool = True) -> argparse.Namespace:
    parser.add_argument("--request", type=json.loads, default={}, help="JSON fields for each request; null removes one")
    if needs_program:
        program = os.environ.get("FOLKLORE_PROGRAM", "folklore")
        parser.add_argument("--program", default=program, help="the folklore binary")
    arguments = parser.parse_args()
    if not isinstance(arguments.request, dict):
        parser.error("--request must be a JSON object")
    if needs_program and not shutil.which(arguments.program):
        parser.error(f"{arguments.program} not found: run `pip install .` or give --program")
    return arguments


def model_client(url: str) -> httpx.Client:
    key = os.environ.get("FOLKLORE_LLM_KEY", "").strip()
    headers = {"Authorization": f"Bearer {key}"} if key else {}
    return httpx.Client(base_url=url, headers=headers, timeout=REPLY_TIMEOUT_S)


def run(main: Callable[[], None], logger: logging.Logger) -> None:
    logging.basicConfig(format="%(message)s")
    logger.setLevel(logging.INFO)
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # Unwinding stops the daemons.
    try:
        main()
    except (ModelError, SiteError, FolkloreError, OSError, httpx.InvalidURL) as error:
        sys.exit(f"error: {error}")
    except KeyboardInterrupt:
        sys.exit("interrupted: repeat the command to resume")
