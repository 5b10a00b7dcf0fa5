"""Runs rustdoc with warnings as errors, and rewrites the listings in docs/rust-api from its output."""

import argparse
import difflib
import json
import os
import subprocess
import sys
from pathlib import Path

from .listing import JSON_FLAGS, list_crates

COMMAND = "python3 -m tests.generators.rust_api"
ROOT = Path(__file__).resolve().parents[3]
LISTINGS = ROOT / "docs/rust-api"
# Links to private items are for readers of the source, who can follow them.
LINT_FLAGS = ["-D", "warnings", "-A", "rustdoc::private_intra_doc_links"]


def document() -> list[Path]:
    """Documents the workspace, and returns the JSON files of its published libraries."""
    env = os.environ | {
        "RUSTDOC": str(Path(__file__).resolve().with_name("rustdoc")),
        "RUSTDOCFLAGS": " ".join(LINT_FLAGS + JSON_FLAGS),
    }
    command = ["cargo", "doc", "--workspace", "--no-deps", "--all-features", "--locked"]
    if subprocess.run(command, cwd=ROOT, env=env).returncode != 0:
        sys.exit("cargo doc failed")
    metadata = json.loads(subprocess.check_output(["cargo", "metadata", "--no-deps", "--format-version=1"], cwd=ROOT))
    return [
        Path(metadata["target_directory"], "doc", f"{target['name']}.json")
        for package in metadata["packages"]
        if package["publish"] != []
        for target in package["targets"]
        if "lib" in target["kind"]
    ]


def differences(directory: Path, listings: dict[str, list[str]]) -> list[str]:
    """A diff from the files in a directory to the listings. It is empty if they are up to date."""
    committed = {path.stem: path.read_text(encoding="utf-8").splitlines() for path in directory.glob("*.txt")}
    diff: list[str] = []
    for crate in sorted(committed.keys() | listings.keys()):
        old = committed.get(crate, [])
        new = listings.get(crate, [])
        diff += difflib.unified_diff(old, new, f"{crate}.txt", crate, n=0, lineterm="")
    return diff


def write(directory: Path, listings: dict[str, list[str]]) -> None:
    for path in directory.glob("*.txt"):
        path.unlink()
    for crate, lines in listings.items():
        (directory / f"{crate}.txt").write_text("\n".join(lines) + "\n", encoding="utf-8", newline="\n")


def main() -> None:
    parser = argparse.ArgumentParser(prog=COMMAND, description=__doc__)
    parser.add_argument("--check", action="store_true", help="write nothing, and fail if a listing is out of date")
    arguments = parser.parse_args()
    listings = list_crates(document())
    if not arguments.check:
        write(LISTINGS, listings)
    elif diff := differences(LISTINGS, listings):
        print("\n".join(diff), flush=True)
        sys.exit(f"docs/rust-api is out of date: if the API is meant to change, run '{COMMAND}' and commit the result")


if __name__ == "__main__":
    main()
