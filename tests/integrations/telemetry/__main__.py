"""Checks that the telemetry of real instrumentations teaches lessons, when their real exporters send it to a daemon."""

import argparse
import json
import os
import shutil
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from tests.integrations.frameworks.server import Server
from tests.integrations.frameworks.trial import OFFLINE, Node

from . import script
from .recorder import Recorder

HERE = Path(__file__).resolve().parent
ROWS = [
    "otel-openai",
    "otel-openai-events",
    "otel-openai-no-parent",
    "otel-openai-v2",
    "otel-langchain",
    "pydantic",
    "openinference-openai",
    "openinference-langchain",
    "openinference-agents",
    "openllmetry-openai",
    "openllmetry-langchain",
    "vercel7",
    "vercel7-stream",
]
# The fix that each task must teach. Its quotes tell it from the text of the error.
LESSONS = ["`-lz`", "`print_label`"]
AGENT_TIMEOUT_SECONDS = 300
PATIENCE_SECONDS = 60
# Every span travels alone, as the spans of a slow agent do.
SMALL_BATCHES = {"OTEL_BSP_MAX_EXPORT_BATCH_SIZE": "1", "OTEL_BLRP_MAX_EXPORT_BATCH_SIZE": "1"}
ONE_BATCH = {"OTEL_BSP_SCHEDULE_DELAY": "600000", "OTEL_BLRP_SCHEDULE_DELAY": "600000"}


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="python3 -m tests.integrations.telemetry", description=__doc__)
    parser.add_argument("program", type=Path, help="the folklore program")
    parser.add_argument("folder", type=Path, help="where the pinned packages are, or will be installed")
    parser.add_argument("--row", action="append", choices=ROWS, help="repeatable [default: all]")
    parser.add_argument("--record", type=Path, metavar="FOLDER", help="only save the requests, as test fixtures")
    return parser.parse_args()


def install(folder: Path) -> None:
    """The agents are copied too, so that Node finds their packages and no stack trace names the checkout."""
    folder.mkdir(parents=True, exist_ok=True)
    for name in ("package.json", "package-lock.json", "agents.mjs"):
        shutil.copy(HERE / name, folder)
    # Under its own name, it would hide the OpenAI Agents SDK.
    shutil.copy(HERE / "agents.py", folder / "instrumented.py")
    subprocess.run(["npm", "ci", "--silent", "--ignore-scripts", "--no-audit", "--no-fund"], cwd=folder, check=True)
    python = folder / "venv/bin/python"
    if not python.exists():
        subprocess.run([sys.executable, "-m", "venv", folder / "venv"], check=True)
    uv = shutil.which("uv")
    installer = [uv, "pip", "install", "--python", str(python)] if uv else [str(python), "-m", "pip", "install"]
    subprocess.run([*installer, "--quiet", "-r", HERE / "requirements.txt"], check=True)
    if not (folder / "v2").exists():
        older = ["--no-deps", "--target", str(folder / "v2"), "-r", str(HERE / "requirements-v2.txt")]
        subprocess.run([*installer, "--quiet", *older], check=True)


def run_agent(folder: Path, row: str, work: Path, variables: dict[str, str]) -> None:
    model = Server(script.reply, work / f"{row}.requests.jsonl")
    if row.startswith("vercel7"):
        command = ["node", str(folder / "agents.mjs"), row]
    else:
        command = [str(folder / "venv/bin/python"), str(folder / "instrumented.py"), row]
    environment = {"PATH": os.environ["PATH"], "HOME": str(work), "OTEL_EXPORTER_OTLP_COMPRESSION": "gzip"}
    environment |= {"OPENAI_API_KEY": "unused", "OPENAI_BASE_URL": f"{model.url}/v1"} | OFFLINE | variables
    if row.endswith("-v2"):
        environment["PYTHONPATH"] = str(folder / "v2")
    tasks = "\n".join(script.CALLS)
    subprocess.run(command, input=tasks, text=True, env=environment, timeout=AGENT_TIMEOUT_SECONDS, check=True)
    model.shutdown()


def record(folder: Path, rows: list[str], work: Path, fixtures: Path) -> None:
    fixtures.mkdir(parents=True, exist_ok=True)
    for row in rows:
        recorder = Recorder(fixtures, row)
        run_agent(folder, row, work, {"OTEL_EXPORTER_OTLP_ENDPOINT": recorder.url} | ONE_BATCH)
        recorder.shutdown()


def missing_lessons(node: Node, bank: str) -> list[str]:
    listed = node.run("list", "--bank", bank)["lessons"]
    contents = [node.run("show", lesson["id"])["lesson"]["content"] for lesson in listed]
    return [word for word in LESSONS if not any(word in content for content in contents)]


def check(node: Node, folder: Path, rows: list[str], work: Path) -> int:
    """Gives each row a bank of its own. Returns the number of rows that teach all lessons."""
    address = json.loads((node.home / "daemon.json").read_text())["http"]
    for row in rows:
        node.run("bank", "create", row)
        token = node.run("token", "create", row, "--bank", row)["token"]
        variables = {"OTEL_EXPORTER_OTLP_ENDPOINT": f"http://{address}"}
        variables["OTEL_EXPORTER_OTLP_HEADERS"] = f"Authorization=Bearer%20{token}"
        run_agent(folder, row, work, variables | SMALL_BATCHES)
    deadline = time.monotonic() + PATIENCE_SECONDS
    passed = 0
    for row in rows:
        while (missing := missing_lessons(node, row)) and time.monotonic() < deadline:
            time.sleep(1)
        print(f"{row}: {'FAIL, no lesson with ' + ' or '.join(missing) if missing else 'PASS'}", flush=True)
        passed += not missing
    return passed


def main() -> int:
    args = parse_arguments()
    rows = args.row or ROWS
    os.environ.update(OFFLINE)
    folder = args.folder.resolve()
    install(folder)
    with tempfile.TemporaryDirectory(prefix="folklore-telemetry-") as name:
        work = Path(name)
        if args.record:
            record(folder, rows, work, args.record)
            return 0
        node = Node(args.program.resolve(), work / "home")
        with node.running():
            passed = check(node, folder, rows, work)
    print(f"{passed} of {len(rows)} rows passed")
    return 0 if passed == len(rows) else 1


if __name__ == "__main__":
    sys.exit(main())
