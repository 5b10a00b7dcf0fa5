"""Gives runs to a real model through a temporary daemon, and prints the lessons for a reader to assess."""

import argparse
import json
import os
import subprocess
import tempfile
import time
from pathlib import Path
from typing import Any

PARTS = ["lessons", "judge", "contrast", "procedures", "long"]
RUNS = json.loads(Path(__file__).with_name("runs.json").read_text())


class Daemon:
    def __init__(self, home: str) -> None:
        self.home = home
        self.printed: set[str] = set()

    def call(self, *arguments: str, stdin: str = "") -> Any:
        command = [os.environ.get("FOLKLORE_PROGRAM", "folklore"), "--data", self.home, "--json", *arguments]
        return json.loads(subprocess.check_output(command, input=stdin, text=True))

    def record(self, task: str, outcome: str, steps: list[list[str]]) -> str:
        """Store a run and return its id."""
        lease = self.call("begin", task, "--task-key", task)["run"]
        for number, (action, observation) in enumerate(steps, 1):
            self.call("step", lease, stdin=json.dumps({"n": number, "action": action, "observation": observation}))
        self.call("end", lease, "--outcome", outcome)
        return str(next(run["run"] for run in self.attempts(task) if run["outcome"] == outcome))

    def attempts(self, task: str) -> Any:
        return self.call("attempts", task)["tasks"][0]["runs"]

    def ask(self, ask: str, *runs: str) -> None:
        """Run one job and print the model's lessons, or why it failed."""
        self.call("induce", *runs, "--ask", ask)
        while (queue := self.call("jobs"))["waiting"]:
            if queue.get("error"):
                raise SystemExit(queue["error"])
            time.sleep(2)
        for job in queue["jobs"]:
            print("  failed:", job["reason"])
            self.call("jobs", "drop", job["id"])
        for lesson in {listed["id"] for listed in self.call("list", "--limit", "1000")["lessons"]} - self.printed:
            self.printed.add(lesson)
            shown = self.call("show", lesson)
            if shown["claims"][0]["evidence"]["induced_by"].startswith("openai:"):
                print(" ", json.dumps({key: shown["lesson"][key] for key in ("title", "applies_when", "content")}))


def measure(daemon: Daemon, part: str) -> None:
    print(f"== {part}")
    failed = [["deployctl ship api", "Error: migrations are pending"]]
    fixed = [["deployctl migrate api", "3 migrations applied"], ["deployctl ship api", "api is live"]]
    match part:
        case "lessons":
            for run in RUNS:
                print(run["task"])
                daemon.ask(part, daemon.record(**run))
        case "judge":
            for task, steps in [("Ship the api today", failed), ("Ship the api tonight", fixed)]:
                daemon.ask(part, daemon.record(task, "unknown", steps))
                print(" ", steps[-1][1], "->", [(run["outcome"], run.get("reason")) for run in daemon.attempts(task)])
        case "contrast":
            task = "Deploy the api"
            daemon.ask(part, daemon.record(task, "success", fixed), daemon.record(task, "failure", failed))
        case "procedures":
            daemon.ask(part, daemon.record("Release the api", "success", fixed))
        case "long":
            noise = [[f"deployctl log --page {page}", f"worker {page} is healthy\n" * 40] for page in range(40)]
            daemon.ask("lessons", daemon.record("Roll out the api", "success", failed + noise + fixed))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("url", help="an OpenAI-compatible server")
    parser.add_argument("model")
    parser.add_argument("--parts", nargs="+", choices=PARTS, default=PARTS)
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as home:
        daemon = Daemon(home)
        daemon.call("init")
        settings = {"provider": "openai", "url": options.url, "model": options.model, "ended": False}
        Path(home, "induction.json").write_text(json.dumps(settings))
        daemon.call("up", "--detach", "--no-listen", "--verbose")
        try:
            for part in options.parts:
                measure(daemon, part)
        finally:
            daemon.call("down")
            log = Path(home, "daemon.log").read_text().splitlines()
            print("\n".join(line for line in log if "context window" in line or "no lesson" in line))


if __name__ == "__main__":
    main()
