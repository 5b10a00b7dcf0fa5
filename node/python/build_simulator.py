"""Builds `folklore-sim` and puts it where maturin adds it to the wheel: maturin packs the binaries of only one crate.

Takes maturin's arguments. Run it from the root of the repository, before maturin.
"""

import argparse
import json
import shutil
import subprocess
import sys
from pathlib import Path

DATA = Path("folklore_memory.data")


def build_simulator(maturin_args: list[str]) -> None:
    parser = argparse.ArgumentParser(allow_abbrev=False)
    parser.add_argument("--profile", default="release")
    parser.add_argument("--features", default="local-embedder")
    for name in ("--target", "--config"):
        parser.add_argument(name)
    options = [f"--{name}={value}" for name, value in vars(parser.parse_known_args(maturin_args)[0]).items() if value]
    # With the node selected too, dependencies get the features of maturin's build, and are compiled only once.
    command = ["cargo", "build", "--locked", "-p", "folklore-node", "-p", "folklore-sim", "--bin", "folklore-sim"]
    output = subprocess.check_output([*command, *options, "--message-format=json-render-diagnostics"])
    (DATA / "scripts").mkdir(parents=True, exist_ok=True)
    shutil.copy(
        next(it for line in output.splitlines() if (it := json.loads(line).get("executable"))), DATA / "scripts"
    )


if __name__ == "__main__":
    build_simulator(sys.argv[1:])
