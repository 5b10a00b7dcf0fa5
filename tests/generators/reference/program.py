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

    def env(self) -> dict[str, str]:
        kept = {name: os.environ[name] for name in ("SYSTEMROOT", "LD_LIBRARY_PATH") if name in os.environ}
        home = str(self.home)
        return kept | {"HOME": home, "USERPROFILE": home, "LOCALAPPDATA": home, "HF_HUB_OFFLINE": "1"}

    def run(self, *args: str) -> subprocess.CompletedProcess[str]:
        return subprocess.run(
            [self.path, *args],
            env=self.env(),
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
