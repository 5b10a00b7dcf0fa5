"""Runs a guide's `shellsession` blocks, by the rules that tests/system/documents.rs has for `console` blocks.

They have a name of their own because they need the Python and npm packages, which the Rust tests do without.
"""

import os
import re
import subprocess
from dataclasses import dataclass, field
from pathlib import Path

from daemons import TIMEOUT

MARK = "--- next command ---"
# Stops the background jobs of a failed session, and the daemons in its temporary homes.
STOP_PROCESSES = """
trap 'kill $(jobs -p) 2> /dev/null && wait
for home in "$TMPDIR"/*; do folklore --data "$home" down > /dev/null 2>&1 || true; done' EXIT
"""


@dataclass
class Step:
    command: str
    shown: list[str] = field(default_factory=list)


def steps_of(page: str) -> list[Step]:
    steps: list[Step] = []
    for block in re.findall(r"^```shellsession\n(.*?)^```", page, re.DOTALL | re.MULTILINE):
        for line in block.splitlines():
            if line.startswith("$ "):
                steps.append(Step(line.removeprefix("$ ")))
            elif steps[-1].command.endswith("\\"):
                steps[-1].command += f"\n{line}"
            else:
                steps[-1].shown.append(line)
    return steps


def fits(shown: list[str], printed: str) -> bool:
    """`…` matches any text within a line, or any number of lines when it stands alone."""
    patterns = [
        r"(?:.*\n)*" if line.strip() == "…" else ".*".join(map(re.escape, line.split("…"))) + r" *\n" for line in shown
    ]
    return re.fullmatch("".join(patterns), printed) is not None


def run_session(steps: list[Step], folder: Path, env: dict[str, str]) -> None:
    """Each command must succeed, and print what the page shows below it, if anything."""
    script = STOP_PROCESSES + "".join(f"echo '{MARK}'\n{step.command}\n" for step in steps) + f"echo '{MARK}'\n"
    for name in ("HOME", "TMPDIR"):
        env = env | {name: str(folder / name)}
        os.mkdir(env[name])
    with subprocess.Popen(
        ["bash", "-euc", script],
        cwd=folder,
        env=env,
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        encoding="utf-8",
    ) as bash:
        try:
            stdout, stderr = bash.communicate(timeout=5 * TIMEOUT)
        finally:
            # Unlike a kill, this lets the trap run.
            bash.terminate()
    _, *outputs = stdout.split(f"{MARK}\n")
    for step, printed in zip(steps, outputs, strict=False):
        assert not step.shown or fits(step.shown, printed), f"`{step.command}` prints\n{printed}\nstderr:\n{stderr}"
    assert len(outputs) > len(steps), f"`{steps[len(outputs) - 1].command}` failed:\n{stderr}"
