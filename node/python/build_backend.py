"""maturin's build backend, plus `folklore-sim`: maturin itself packs the binaries of only one crate."""

import argparse
import json
import shutil
import subprocess
from collections.abc import Mapping
from pathlib import Path
from typing import Any

import maturin
from maturin import build_editable, build_sdist, prepare_metadata_for_build_wheel

__all__ = ["build_editable", "build_sdist", "build_wheel", "prepare_metadata_for_build_wheel"]

# maturin adds this directory to the wheel if it exists.
DATA = Path("folklore_memory.data")


def build_wheel(
    wheel_directory: str, config_settings: Mapping[str, Any] | None = None, metadata_directory: str | None = None
) -> str:
    simulator = _build_simulator(maturin.get_maturin_pep517_args(config_settings))
    (DATA / "scripts").mkdir(parents=True, exist_ok=True)
    try:
        shutil.copy(simulator, DATA / "scripts")
        return str(maturin.build_wheel(wheel_directory, config_settings, metadata_directory))
    finally:
        shutil.rmtree(DATA)


def _build_simulator(maturin_args: list[str]) -> str:
    """Build with maturin's profile and target, and return the binary's path."""
    parser = argparse.ArgumentParser(allow_abbrev=False)
    parser.add_argument("--profile", default="release")
    parser.add_argument("--target")
    options = [f"--{name}={value}" for name, value in vars(parser.parse_known_args(maturin_args)[0]).items() if value]
    command = ["cargo", "build", "--locked", "-p", "folklore-sim", "--bin", "folklore-sim"]
    output = subprocess.check_output([*command, *options, "--message-format=json-render-diagnostics"])
    return str(next(path for line in output.splitlines() if (path := json.loads(line).get("executable"))))
