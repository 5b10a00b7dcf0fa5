"""Runs one agent behind gateways with different homes, and checks what its model was told.

It expects a network namespace of its own, because the gateway listens on its default port.
"""

import json
import os
import subprocess
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from .scripts import AUTHOR_WORDS, Author, Solver, Style, Task
from .server import Json, Server

GATEWAY = "http://127.0.0.1:7878"
# How long the daemon may take to learn from a run that has ended.
PATIENCE_SECONDS = 15
BASE_URLS = {"OPENAI_BASE_URL": f"{GATEWAY}/v1", "GOOGLE_GEMINI_BASE_URL": GATEWAY}
KEYS = {"OPENAI_API_KEY": "unused", "GOOGLE_API_KEY": "unused"}
OFFLINE = {
    "DO_NOT_TRACK": "1",
    "HF_HUB_DISABLE_TELEMETRY": "1",
    "HF_HUB_OFFLINE": "1",
    "LANGSMITH_TRACING": "false",
    "LITELLM_LOCAL_MODEL_COST_MAP": "True",
    "MSWEA_COST_TRACKING": "ignore_errors",
    "MSWEA_SILENT_STARTUP": "1",
}

Checks = dict[str, bool]


def eventually(condition: Callable[[], bool]) -> bool:
    deadline = time.monotonic() + PATIENCE_SECONDS
    while not condition():
        if time.monotonic() > deadline:
            return False
        time.sleep(1)
    return True


class Node:
    def __init__(self, program: Path, home: Path) -> None:
        self.command = [str(program), "--data", str(home)]
        self.home = home

    def run(self, *words: str) -> Any:
        return json.loads(subprocess.run([*self.command, *words, "--json"], check=True, stdout=subprocess.PIPE).stdout)

    def has_lesson(self, words: str) -> bool:
        shown = (self.run("show", listed["id"]) for listed in self.run("list")["lessons"])
        return any(words in lesson["lesson"]["content"] for lesson in shown)

    def steps_of_runs(self) -> list[int]:
        return [run["steps"] for run in self.run("runs", "--all")["runs"]]

    @contextmanager
    def running(self, settings: str = "") -> Iterator[None]:
        self.run("init")
        (self.home / "folklore.toml").write_text(settings)
        self.run("up", "--detach", "--no-listen")
        try:
            yield
        finally:
            self.run("down")

    @contextmanager
    def gateway(self, upstream: str) -> Iterator[None]:
        """Stopping it ends its runs, which spares the wait for them to become idle."""
        # A busy machine must not decide the result.
        words = [*self.command, "gateway", "-v", "--upstream", upstream, "--wait-ms", "10000"]
        with (
            self.home.with_suffix(".gateway.log").open("a") as log,
            subprocess.Popen(words, stdout=subprocess.PIPE, stderr=log) as process,
        ):
            try:
                if not process.stdout or not process.stdout.readline():
                    raise RuntimeError(f"the gateway did not start: see {log.name}")
                yield
            finally:
                process.terminate()


class Trial:
    def __init__(self, program: Path, agent_command: list[str], style: Style, work: Path) -> None:
        self.program = program
        self.style = style
        self.pitfall = style.pitfall
        self.work = work
        self.project = work / "project"
        (self.project / "lib").mkdir(parents=True)
        (self.project / "lib/ledger.py").write_text("")
        (self.project / "report.py").write_text("import ledger\n\nopen('done', 'w').close()\nprint('written')\n")
        with (work / "agent.log").open("w") as log:
            self.agent = subprocess.Popen(
                agent_command,
                cwd=self.project,
                env={**os.environ, **BASE_URLS, **KEYS, **OFFLINE},
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                stderr=log,
                text=True,
            )

    def solve(self, node: Node, task: Task, knows_remedy: bool = False) -> tuple[Solver, bool]:
        """Returns the model with its requests, and whether the agent's tools really did the work."""
        done = self.project / "done"
        done.unlink(missing_ok=True)
        solver = Solver(self.style, task, knows_remedy)
        model = Server(solver, node.home.with_suffix(".requests.jsonl"))
        assert self.agent.stdin
        assert self.agent.stdout
        with node.gateway(model.url):
            print(task.prompt, file=self.agent.stdin, flush=True)
            if not self.agent.stdout.readline():
                raise RuntimeError(f"the agent crashed: see {self.work / 'agent.log'}")
        if len(solver.requests) < 2 or self.pitfall.error not in solver.requests[1]:
            raise RuntimeError(f"the agent did not report the error: see {model.log}")
        return solver, done.exists()

    def control(self) -> Checks:
        """The second task against an empty home."""
        node = Node(self.program, self.work / "control")
        with node.running():
            solver, is_done = self.solve(node, self.pitfall.second)
        return {"told-nothing": not any("FOLKLORE" in text for text in solver.requests), "gave-up": not is_done}

    def rules(self) -> Checks:
        node = Node(self.program, self.work / "rules")
        with node.running():
            return self.two_runs(node, self.pitfall.remedy)

    def reflection(self) -> Checks:
        author = Server(Author(self.pitfall.error), self.work / "author.requests.jsonl")
        node = Node(self.program, self.work / "reflection")
        settings: Json = {"provider": "openai", "url": author.url, "model": "author"}
        with node.running("[induction]\n" + "".join(f'{key} = "{value}"\n' for key, value in settings.items())):
            return self.two_runs(node, AUTHOR_WORDS)

    def two_runs(self, node: Node, lesson_words: str) -> Checks:
        """`lesson_words` identify the lesson that the first run should leave and the second should get."""
        _, is_first_done = self.solve(node, self.pitfall.first, knows_remedy=True)
        is_learned = eventually(lambda: node.has_lesson(lesson_words))
        steps = node.steps_of_runs()
        solver, is_second_done = self.solve(node, self.pitfall.second)
        return {
            "first-done": is_first_done,
            "one-run": len(steps) == 1,
            "steps": steps == [len(self.pitfall.actions)],
            "learned": is_learned,
            "told": lesson_words in solver.lessons(1),
            "second-done": is_second_done,
        }
