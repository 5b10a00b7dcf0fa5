"""Checks that a lesson from one run reaches the next in real agent frameworks that only change their base URL."""

import argparse
import os
import shutil
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from . import scripts
from .trial import Trial

HERE = Path(__file__).resolve().parent
ROWS = {
    "mini-tools": scripts.BASH_TOOL,
    "mini-fences": scripts.BASH_FENCE,
    "mini-xml": scripts.BASH_XML,
    "smolagents-code": scripts.CODE,
    "smolagents-tools": scripts.TOOLS_WITH_FINAL_CALL,
    "langchain": scripts.TOOLS,
    "pydantic": scripts.TOOLS,
    "pydantic-stream": scripts.TOOLS,
    "vercel": scripts.TOOLS,
    "vercel-stream": scripts.TOOLS,
    "vercel-chat": scripts.TOOLS,
    "vercel-chat-stream": scripts.TOOLS,
}
ROW_TIMEOUT_SECONDS = 600

# Only loopback and an empty environment. Every process ends with the namespace.
NAMESPACES = ["--net", "--pid", "--fork", "--kill-child", "--mount-proc"]
ISOLATE = 'ip link set lo up; exec env -i PATH="$PATH" "$@"'


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="python3 -m tests.integrations.frameworks", description=__doc__)
    parser.add_argument("program", type=Path, help="the folklore program")
    parser.add_argument("folder", type=Path, help="where the pinned frameworks are, or will be installed")
    parser.add_argument("--row", action="append", choices=ROWS, help="repeatable [default: all]")
    parser.add_argument("--jobs", type=int, default=2, help="rows at once [default: 2]")
    parser.add_argument("--keep", action="store_true", help="keep the work folders of rows that pass, too")
    parser.add_argument("--isolated-in", type=Path, help=argparse.SUPPRESS)
    args = parser.parse_args()
    args.program, args.folder = args.program.resolve(), args.folder.resolve()
    if not os.access(args.program, os.X_OK):
        parser.error(f"{args.program} is not a program")
    return args


def is_javascript(row: str) -> bool:
    return row.startswith("vercel")


def install_python(venv: Path, *requirements: str | Path) -> None:
    uv = shutil.which("uv")
    if not venv.exists():
        subprocess.run([sys.executable, "-m", "venv", venv], check=True)
    python = venv / "bin/python"
    installer = [uv, "pip", "install", "--python", str(python)] if uv else [str(python), "-m", "pip", "install"]
    subprocess.run([*installer, "--quiet", *requirements], check=True)


def install_javascript(folder: Path) -> None:
    """The agents are copied too, because Node looks for packages beside the script."""
    folder.mkdir(parents=True, exist_ok=True)
    for name in ("package.json", "package-lock.json", "agents.mjs", "crossing.mjs"):
        shutil.copy(HERE / name, folder)
    subprocess.run(["npm", "ci", "--silent", "--ignore-scripts", "--no-audit", "--no-fund"], cwd=folder, check=True)


def run_isolated(args: argparse.Namespace, row: str) -> bool:
    """Keeps the work folder of a failure: it has the homes, the logs and every request to the models."""
    work = tempfile.mkdtemp(prefix=f"folklore-{row}-")
    unshare = ["unshare", *(["--map-root-user"] if os.getuid() else []), *NAMESPACES, "sh", "-ec", ISOLATE, "sh"]
    words = [f"HOME={work}", sys.executable, "-m", "tests.integrations.frameworks", str(args.program), str(args.folder)]
    words += ["--row", row, "--isolated-in", work]
    try:
        has_passed = (
            subprocess.run([*unshare, *words], cwd=HERE.parents[2], timeout=ROW_TIMEOUT_SECONDS).returncode == 0
        )
    except subprocess.TimeoutExpired:
        print(f"{row}: FAIL, not finished after {ROW_TIMEOUT_SECONDS} s")
        has_passed = False
    if has_passed and not args.keep:
        shutil.rmtree(work)
    else:
        print(f"  see {work}", flush=True)
    return has_passed


def run_row(args: argparse.Namespace, row: str) -> bool:
    if is_javascript(row):
        agent = ["node", str(args.folder / "javascript/agents.mjs"), row]
    else:
        agent = [str(args.folder / "python/bin/python"), str(HERE / "agents.py"), row]
    trial = Trial(args.program, agent, ROWS[row], args.isolated_in)
    has_passed = True
    for arm in (trial.control, trial.rules, trial.reflection):
        failed = [name for name, holds in arm().items() if not holds]
        print(f"{row}, {arm.__name__}: {'FAIL ' + ' '.join(failed) if failed else 'PASS'}", flush=True)
        has_passed = has_passed and not failed
    return has_passed


def main() -> int:
    args = parse_arguments()
    rows = args.row or list(ROWS)
    if args.isolated_in:
        return 0 if run_row(args, rows[0]) else 1
    if not all(map(is_javascript, rows)):
        install_python(args.folder / "python", "-r", HERE / "requirements.txt")
    if any(map(is_javascript, rows)):
        install_javascript(args.folder / "javascript")
    with ThreadPoolExecutor(args.jobs) as pool:
        results = list(pool.map(lambda row: run_isolated(args, row), rows))
    print(f"{sum(results)} of {len(results)} rows passed")
    return 0 if all(results) else 1


if __name__ == "__main__":
    sys.exit(main())
