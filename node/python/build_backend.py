"""maturin's build backend, plus `folklore-sim`."""

import shutil
from collections.abc import Mapping
from typing import Any

import maturin
from maturin import build_editable, build_sdist, prepare_metadata_for_build_wheel

from build_simulator import DATA, build_simulator

__all__ = ["build_editable", "build_sdist", "build_wheel", "prepare_metadata_for_build_wheel"]


def build_wheel(
    wheel_directory: str, config_settings: Mapping[str, Any] | None = None, metadata_directory: str | None = None
) -> str:
    build_simulator(maturin.get_maturin_pep517_args(config_settings))
    try:
        return str(maturin.build_wheel(wheel_directory, config_settings, metadata_directory))
    finally:
        shutil.rmtree(DATA)
