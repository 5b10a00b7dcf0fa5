"""Rewrites the reference of commands: python3 -m tests.generators.reference [PROGRAM]."""

import argparse
import tempfile
from pathlib import Path

from . import commands
from .program import ROOT, Program, default_path

PAGE = "docs/reference/commands.md"


def main() -> None:
    parser = argparse.ArgumentParser(prog="python3 -m tests.generators.reference", description=__doc__)
    parser.add_argument("program", nargs="?", type=Path, help="default: $FOLKLORE_PROGRAM, or the debug build")
    path = parser.parse_args().program or default_path()
    with tempfile.TemporaryDirectory() as home:
        (ROOT / PAGE).write_text(commands.render(Program(path, Path(home))), encoding="utf-8", newline="\n")
    print(f"wrote {PAGE}")


if __name__ == "__main__":
    main()
