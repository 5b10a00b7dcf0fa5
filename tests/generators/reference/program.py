"""Asks the program about itself, unaffected by the user's home, variables and terminal."""

import os
import subprocess
from dataclasses import dataclass
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]
TIMEOUT_SECONDS = 60


def default_path() -> Path:
    debug_build = ROOT / os.environ.get("CARGO_TARGET_DIR", "target") / "debug/folklore"
    return Path(os.environ.get("FOLKLORE_PROGRAM") or debug_build).resolve()


@dataclass(frozen=True)
class Program:
    path: Path
    home: Path  # an empty scratch folder

    def run(self, *args: str) -> subprocess.CompletedProcess[str]:
        kept = {name: os.environ[name] for name in ("SYSTEMROOT", "LD_LIBRARY_PATH") if name in os.environ}
        return subprocess.run(
            [self.path, *args],
            env=kept | {"HOME": str(self.home), "USERPROFILE": str(self.home)},
            stdin=subprocess.DEVNULL,
            capture_output=True,
            encoding="utf-8",
            timeout=TIMEOUT_SECONDS,
        )

    def output(self, *args: str) -> str:
        result = self.run(*args)
        if result.returncode != 0:
            raise RuntimeError(f"folklore {' '.join(args)} exited with {result.returncode}: {result.stderr}")
        return result.stdout
