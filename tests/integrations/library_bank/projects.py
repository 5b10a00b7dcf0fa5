"""Scratch projects that install pinned packages and run snippets, one kind for each ecosystem."""

import json
import shutil
import subprocess
import sys
import textwrap
from abc import ABC, abstractmethod
from pathlib import Path

from .lessons import HERE, CheckError, Lesson, Reproduction, Version

TIMEOUT_SECONDS = 300
Outcome = subprocess.CompletedProcess[str]


class Project(ABC):
    def __init__(self, workdir: Path, lesson: Lesson, reproduction: Reproduction, version: Version) -> None:
        self.lesson = lesson
        self.features = reproduction.features
        self.pins = {lesson.package: str(version), **reproduction.companions}
        self.folder = workdir / lesson.ecosystem / f"{lesson.package}-{version}"
        self.folder.mkdir(parents=True, exist_ok=True)

    @abstractmethod
    def install(self) -> None: ...

    @abstractmethod
    def run(self, code: str) -> Outcome: ...

    def execute(self, *command: str | Path) -> Outcome:
        return subprocess.run(
            command,
            cwd=self.folder,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            timeout=TIMEOUT_SECONDS,
        )

    def run_installer(self, *command: str | Path) -> None:
        outcome = self.execute(*command)
        if outcome.returncode != 0:
            raise CheckError(f"cannot install {self.folder.name}:\n{outcome.stdout}")


class PythonProject(Project):
    def install(self) -> None:
        uv = shutil.which("uv") or shutil.which(HERE.parents[2] / "target/uv/bin/uv")
        if uv is None:
            raise CheckError("uv is missing: run `tests/run --setup`")
        self.run_installer(uv, "venv", "--allow-existing", "--python", sys.executable, "venv")
        requirements = [f"{name}=={version}" for name, version in self.pins.items()]
        self.run_installer(uv, "pip", "install", "--python", "venv/bin/python", *requirements)

    def run(self, code: str) -> Outcome:
        body = textwrap.indent(code, "    ")
        (self.folder / "snippet.py").write_text(f"import asyncio\n\nasync def main():\n{body}\nasyncio.run(main())\n")
        return self.execute("venv/bin/python", "-I", "snippet.py")


class NodeProject(Project):
    def install(self) -> None:
        (self.folder / "package.json").write_text(json.dumps({"type": "module", "dependencies": self.pins}))
        self.run_installer("npm", "install", "--ignore-scripts", "--no-audit", "--no-fund")

    def run(self, code: str) -> Outcome:
        """TypeScript is only type-checked, since its lessons are about types."""
        name = f"snippet.{self.lesson.language}"
        (self.folder / name).write_text(code)
        if self.lesson.language == "ts":
            return self.execute(
                "node_modules/.bin/tsc", "--noEmit", "--strict", "--skipLibCheck", "--module", "nodenext", name
            )
        return self.execute("node", name)


class CargoProject(Project):
    def install(self) -> None:
        features = [name if "/" in name else f"{self.lesson.package}/{name}" for name in self.features]
        manifest = [
            'package = { name = "snippet", edition = "2024" }',
            'bin = [{ name = "snippet", path = "snippet.rs" }]',
            f"features.default = {json.dumps(features)}",
            "[workspace]",
            "[dependencies]",
        ]
        for name, version in self.pins.items():
            manifest.append(f'{name} = {{ version = "={version}", default-features = false }}')
        (self.folder / "Cargo.toml").write_text("\n".join(manifest))
        self.run_installer("cargo", "fetch")

    def run(self, code: str) -> Outcome:
        program = f"fn main() -> Result<(), Box<dyn std::error::Error>> {{\n{code}Ok(())\n}}\n"
        (self.folder / "snippet.rs").write_text(program)
        return self.execute("cargo", "run", "--quiet", "--offline", "--target-dir", "../target")


PROJECTS: dict[str, type[Project]] = {"cargo": CargoProject, "npm": NodeProject, "pypi": PythonProject}
