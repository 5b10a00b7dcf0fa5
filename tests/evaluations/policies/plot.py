"""Has the runner plot the test cases: first as answered during the partition, and then as answered after it."""

import json
import shutil
import subprocess
import tempfile
from pathlib import Path

from ..common.nodes import SiteError
from ..common.runner import runner_command
from .experiment import result_file
from .scenario import HEALED, ISOLATED, NO_MEMORY

# For each of the runner's arms, the results during the partition and after it.
CURVES = {"none": (NO_MEMORY, NO_MEMORY), "isolated": (ISOLATED, ISOLATED), "folklore": (ISOLATED, HEALED)}
SCENARIO = """\
about = "Recorded answers to the same test cases, before and after three sites reconnect."
run = {{ arms = {arms} }}
agent = {{ command = ["cat"] }}
fleet = {{ upstream = "http://127.0.0.1" }}  # never called
workload = {{ tasks = "tasks.jsonl" }}
site = [{{ name = "a" }}, {{ name = "b" }}, {{ name = "c" }}]
fault = [{{ kind = "drop-partition", at = "0 tasks", for = "{cases} tasks" }}]
"""


def draw(program: str, project_folders: list[Path], picture: Path) -> None:
    """Leaves out the projects that lack a result for three sites."""
    finished = [
        folder for folder in project_folders if all(result_file(folder, arm).exists() for arm in (ISOLATED, HEALED))
    ]
    if not finished:
        return
    curves = {arm: _solved(finished, during) + _solved(finished, after) for arm, (during, after) in CURVES.items()}
    cases = len(curves["none"]) // 2
    with tempfile.TemporaryDirectory() as directory:
        folder = Path(directory)
        tasks = [json.dumps({"outcome": solved, "learn": False}) + "\n" for solved in curves["none"]]
        (folder / "tasks.jsonl").write_text("".join(tasks))
        # The arm without memory needs no daemon. Its journal is the template for the others, which then count as done.
        _run(program, folder, ["none"], cases)
        for arm in ("isolated", "folklore"):
            _copy_journal(folder / "runs/none-1", folder / f"runs/{arm}-1", curves[arm])
        _run(program, folder, list(curves), cases)
        shutil.copy(folder / "pass-rate.svg", picture)


def _solved(folders: list[Path], arm: str) -> list[bool]:
    """The projects take turns, so that each window of the plot has cases of all."""
    results = [json.loads(result_file(folder, arm).read_text()) for folder in folders]
    return [case["solved"] for cases in zip(*results, strict=True) for case in cases]


def _copy_journal(template: Path, target: Path, outcomes: list[bool]) -> None:
    shutil.copytree(template, target, ignore=shutil.ignore_patterns("logs"))
    journal = target / "attempts.jsonl"
    pairs = zip(journal.read_text().splitlines(), outcomes, strict=True)
    journal.write_text("".join(json.dumps(json.loads(line) | {"passed": solved}) + "\n" for line, solved in pairs))


def _run(program: str, folder: Path, arms: list[str], cases: int) -> None:
    scenario = folder / "policies.toml"
    scenario.write_text(SCENARIO.format(arms=json.dumps(arms), cases=cases))
    done = subprocess.run(runner_command(program, scenario), capture_output=True, text=True, check=False)
    if done.returncode:
        raise SiteError(f"folklore-sim drew no plot: {done.stdout}{done.stderr}")
