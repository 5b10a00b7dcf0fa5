"""Measures how soon a new sandbox is briefed, and whether short jobs lose lessons.

Usage: target/venv/bin/python -m tests.integrations.team.measure_sandboxes WHEEL_OR_PROGRAM
"""

import argparse
import json
import os
import shutil
import signal
import statistics
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path

from .machine import LONG_DEADLINES, Machine
from .measure import REPOSITORY, ROUNDS, text
from .sandbox import Agent, commit_all, put_on_path
from .servers import GitServer


def install(source: Path, folder: Path) -> Path:
    """Install a wheel or copy a program, and return the program."""
    program = folder / "bin/folklore"
    if source.suffix == ".whl":
        pip = ["python3", "-m", "pip", "install", "--quiet", "--no-index", "--no-deps"]
        subprocess.run([*pip, "--target", str(folder), str(source)], check=True, capture_output=True)
    else:
        program.parent.mkdir(parents=True)
        shutil.copy(source, program)
    return program


def destroy(box: Machine) -> None:
    """End a sandbox without giving its daemon time to push."""
    notice = box.data / "daemon.json"
    if notice.exists():
        os.kill(json.loads(notice.read_text())["pid"], signal.SIGKILL)
    shutil.rmtree(box.home, ignore_errors=True)


class Benchmark:
    def __init__(self, source: Path, folder: Path, cleanup: ExitStack) -> None:
        self.source = source
        self.folder = folder
        self.program = install(source, folder / "installed")
        server = GitServer(folder / "server")
        cleanup.callback(server.stop)
        self.url = server.create(REPOSITORY)
        self.owner = self.machine("owner", self.program)
        cleanup.callback(self.owner.stop)
        self.owner.start_team("--no-install")
        self.owner.folklore("install", "claude-code", "--ci")
        commit_all(self.owner)

    def machine(self, name: str, program: Path) -> Machine:
        made = put_on_path(Machine(program, self.folder / name).clone(self.url))
        for variable in LONG_DEADLINES:
            del made.environment[variable]
        return made

    def fill(self, count: int) -> None:
        """Give the team facts about its project, with the tags that `teach` gives one."""
        self.owner.folklore("teach", "--when", "tiles.idx is missing", "Run make tiles first.")
        tags = json.loads(self.owner.run(self.program, "export").stdout)["tags"]
        drafts = ({"kind": "strategy", "title": text(8), "content": text(40), "tags": tags} for _ in range(count - 1))
        path = self.folder / "lessons.jsonl"
        path.write_text("\n".join(map(json.dumps, drafts)))
        self.owner.folklore("import", str(path), "--bank", "shop")
        self.owner.folklore("team", "sync")

    def seconds_to_briefing(self, number: int) -> float:
        name = f"new{number}"
        target = self.folder / name / "installed"
        box = self.machine(name, target / "bin/folklore")
        try:
            began = time.monotonic()
            install(self.source, target)
            box.folklore("team", "join", "--ci")
            assert "BEGIN FOLKLORE" in Agent(box).begin(), "the first prompt got no briefing"
            return time.monotonic() - began
        finally:
            destroy(box)

    def run_job(self, number: int, cached_home: Path) -> str:
        """Return the id of the job's lesson. Every other job starts from the cached home."""
        box = self.machine(f"job{number}", self.program)
        try:
            if number % 2:
                shutil.copytree(cached_home, box.data)
            else:
                box.folklore("team", "join", "--ci")
            agent = Agent(box)
            agent.begin()
            lesson = box.json("teach", "--when", f"part{number}.idx is missing", f"Run make part{number} first.")
            agent.send("Stop")
            agent.send("SessionEnd")
            return str(lesson["id"])
        finally:
            destroy(box)

    def lost_lessons(self, jobs: int, parallel: int) -> int:
        image = self.machine("image", self.program)
        try:
            image.folklore("team", "join", "--ci")
        finally:
            image.stop()
        with ThreadPoolExecutor(parallel) as pool:
            taught = list(pool.map(lambda number: self.run_job(number, image.data), range(jobs)))
        self.owner.folklore("team", "sync")
        exported = self.owner.folklore("export")
        return sum(lesson not in exported for lesson in taught)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("source", type=Path)
    parser.add_argument("--lessons", type=int, default=1000)
    parser.add_argument("--jobs", type=int, default=200)
    parser.add_argument("--parallel", type=int, default=4)
    args = parser.parse_args()
    with tempfile.TemporaryDirectory() as folder, ExitStack() as cleanup:
        benchmark = Benchmark(args.source.resolve(), Path(folder), cleanup)
        benchmark.fill(args.lessons)
        times = [benchmark.seconds_to_briefing(number) for number in range(ROUNDS)]
        held = benchmark.owner.mailbox()["lessons"]
        median = statistics.median(times)
        print(f"installed and briefed from {held} lessons: median {median:.1f} s, {max(times):.1f} s at most")
        lost = benchmark.lost_lessons(args.jobs, args.parallel)
        rows = len(benchmark.owner.mailbox()["members"])
        print(f"{args.jobs} jobs, {args.parallel} at a time: {lost} lessons lost, {rows} rows in team status")
    return 1 if lost else 0


if __name__ == "__main__":
    sys.exit(main())
