"""Rewrites the generated pages of the reference: python3 -m tests.generators.reference [PROGRAM]."""

import argparse
import tempfile
from collections.abc import Callable
from pathlib import Path

from . import commands, files, limits, metrics
from .program import ROOT, Program, default_path

PAGE = "docs/reference/commands.md"
PAGES: dict[str, Callable[[Program], str]] = {
    PAGE: commands.render,
    "docs/reference/files.md": files.render,
    "docs/reference/limits.md": lambda _: limits.render(),
    "docs/reference/metrics.md": metrics.render,
}


def main() -> None:
    parser = argparse.ArgumentParser(prog="python3 -m tests.generators.reference", description=__doc__)
    parser.add_argument("program", nargs="?", type=Path, help="default: $FOLKLORE_PROGRAM, or the debug build")
    path = parser.parse_args().program or default_path()
    for page, render in PAGES.items():
        with tempfile.TemporaryDirectory() as home:
            (ROOT / page).write_text(render(Program(path, Path(home))), encoding="utf-8", newline="\n")
        print(f"wrote {page}")


if __name__ == "__main__":
    main()
