"""The tasks, graders and skill files in a checkout of Prism-Shadow/GDPevo."""

import json
import math
import os
import subprocess
import sys
import tempfile
from dataclasses import dataclass
from pathlib import Path
from typing import Literal

HALVES = {"tuning": (1, 2, 4, 8, 9, 12), "held-out": (3, 5, 6, 7, 10, 11)}
# The best-scoring combination of model and method whose skill files are published.
SKILLS = "experiments/claude_code_opus_4_8_xhigh/reports/skills"
SKILL_ATTEMPT = "demonstration_skill/demonstration_skill_attempt_01"
GRADER_TIMEOUT_S = 300

Split = Literal["train", "test"]


class DatasetError(OSError):
    """The checkout is incomplete, or one of its programs does not work."""


@dataclass(frozen=True)
class Company:
    checkout: Path
    group: int

    @property
    def name(self) -> str:
        return f"task_group_{self.group:03}"

    @property
    def folder(self) -> Path:
        return self.checkout / "data" / "task_groups" / self.name

    def tasks(self, split: Split) -> list["Task"]:
        return [Task(self, split, folder) for folder in sorted((self.folder / f"{split}_tasks").iterdir())]

    def endpoints(self) -> str:
        """The list that the authors give their agents, without the grader's endpoint."""
        lines = (self.folder / "env" / "endpoints.txt").read_text().splitlines()
        return "\n".join(line for line in lines if "/api/judge" not in line)

    def skill(self, whole: bool) -> str:
        """`SKILL.md`, and with `whole` also the references and scripts beside it."""
        main = self.checkout / SKILLS / self.name / SKILL_ATTEMPT / "SKILL.md"
        return _with_other_files(main, main.parent) if whole else main.read_text()


@dataclass(frozen=True)
class Task:
    company: Company
    split: Split
    folder: Path

    @property
    def name(self) -> str:
        return f"{self.company.group:02}-{self.split}-{self.folder.name}"

    def prompt(self) -> str:
        return _with_other_files(self.folder / "input" / "prompt.txt", self.folder)

    def right_answer(self) -> str:
        return json.dumps(json.loads((self.folder / "output" / "answer.json").read_text()), ensure_ascii=False)

    def grade(self, answer: str) -> float | None:
        """The score from 0 to 1, or None if the grader gives none, as it may for an answer of the wrong shape."""
        with tempfile.TemporaryDirectory() as directory:
            # Without a file, most graders would grade the right answer.
            file = Path(directory, "answer.json")
            file.write_text(answer)
            done = subprocess.run(
                ["bash", self.folder / "eval" / "eval.sh", file],
                cwd=self.folder,
                env=child_environment(),
                capture_output=True,
                timeout=GRADER_TIMEOUT_S,
                check=False,
            )
        return read_score(done.stdout)

    def check_grader(self) -> None:
        score = self.grade(self.right_answer())
        if score is None or not math.isclose(score, 1):
            raise DatasetError(f"the grader of {self.folder} gives the right answer {score}; check out commit 57d3c04")


def read_score(output: bytes) -> float | None:
    """Graders differ in the name and the scale of their score."""
    try:
        verdict = json.loads(output)
    except ValueError:
        return None
    match verdict:
        case {"total_score": score}:
            return float(score)
        case {"score": points, "max_score": maximum} if maximum:
            return float(points / maximum)
        case {"score": score}:
            return float(score)
    return None


def child_environment() -> dict[str, str]:
    """For servers, graders and the agent's code: `python3` is this interpreter, and no key or proxy is inherited."""
    path = os.pathsep.join([str(Path(sys.executable).parent), os.defpath])
    return {"PATH": path, "PYTHONUTF8": "1", "PYTHONDONTWRITEBYTECODE": "1"}


def _with_other_files(main: Path, root: Path) -> str:
    parts = [main.read_text().strip()]
    for path in sorted(main.parent.rglob("*")):
        if path.is_file() and path != main:
            parts.append(f"--- {path.relative_to(root)} ---\n{path.read_text().strip()}")
    return "\n\n".join(parts)
