"""sde-bench: bug fixes whose hidden test checks a decision from an earlier chat. The agent uses hooks and MCP."""

import json
import os
import random
import re
import shlex
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

from folklore_memory import Memory

from ..agent_benchmark.sites import BANK, Node
from .benchmark import TEST, Arm, Attempt, deal
from .chat import Chat, Json
from .coding import Agent, Session, sandboxed

PROJECT = "example.com/acme/boltons"
BATCHES = 4
CHANGELOG_NOTES = 300


@dataclass(frozen=True)
class RecordedChat:
    """`task` names the checkout in which it took place."""

    name: str
    task: str
    turns: list[Json]


class SdeBench:
    other_roles: tuple[str, ...] = ()
    has_second_round: bool = False

    def __init__(self, sources: Path) -> None:
        self._source = sources / "sde-bench"
        self._boltons = sources / "boltons"
        self._decoys = json.loads((self._source / "gen/decoy_conversations.json").read_text())
        tasks = [json.loads(path.read_text()) for path in self._source.glob("*/tasks/main/task.json")]
        self._tasks = {task["codebase"]: task for task in tasks if task["source"].startswith("conversation")}

    def batches(self, split: str) -> list[list[str]]:
        """An amended task follows its plain twin by name, so the two are in different batches."""
        return deal(sorted(self._tasks), BATCHES) if split == TEST else []

    def attempt(self, task: str, models: Mapping[str, Chat], arm: Arm) -> Attempt:
        with self._checkout(task) as checkout:
            self._add_test(task, "regression", checkout)
            tests = shutil.copytree(checkout / "tests", checkout.parent / "tests")
            agent = Agent(checkout, arm)
            agent.work(models["agent"], self._tasks[task]["bug_report"])

            # The agent's changes to the tests do not count.
            shutil.rmtree(checkout / "tests", ignore_errors=True)
            tests.rename(checkout / "tests")
            self._add_test(task, "hidden", checkout)
            spec = self._tasks[task]
            files = [*spec["pass_to_pass"], *spec["fail_to_pass"], *spec["hidden_to_pass"]]
            status, output = sandboxed(checkout, shlex.join(["python", "-m", "pytest", "-q", *files]))
        return Attempt(status == 0, agent.messages, agent.memory, output)

    def record(self, node: Node, attempts: Mapping[str, Attempt]) -> Iterator[str]:
        with Memory(home=node.home, bank=BANK, project=PROJECT, autostart=False) as memory:
            for note in self._changelog()[:CHANGELOG_NOTES]:
                memory.note(note)
        for chat in self._chats():
            with self._checkout(chat.task) as checkout:
                Session(node, checkout).replay(chat.turns)
                yield chat.name

    def _changelog(self) -> list[str]:
        """Real notes on the same code, which no task needs."""
        text = (self._boltons / "CHANGELOG.md").read_text()
        text = re.sub(r"\[([^\]]+)\](\[[^\]]*\]|\([^)]*\))", r"\1", text)
        items = re.findall(r"^ *[*-] (.+(?:\n +[^\s*-].*)*)", text, re.MULTILINE)
        return [" ".join(item.split()) for item in items if len(item.split()) >= 5]

    def _chats(self) -> list[RecordedChat]:
        """A fixed shuffle, in which a twin's chat comes first, then the rule that is amended, then the amendment."""
        rounds: list[list[RecordedChat]] = [[], [], []]
        for name, task in sorted(self._tasks.items()):
            if task["source"] == "conversation":
                rounds[0].append(RecordedChat(name, name, task["conversations"]))
            else:
                for number, turns in enumerate(task["conversations"], 1):
                    rounds[number].append(RecordedChat(f"{name}-{number}", name, turns))
        for number, decoy in enumerate(self._decoys):
            rounds[number % len(rounds)].append(RecordedChat(f"decoy-{number}", min(self._tasks), decoy["turns"]))
        generator = random.Random(0)
        return [chat for chats in rounds for chat in generator.sample(chats, len(chats))]

    @contextmanager
    def _checkout(self, task: str) -> Iterator[Path]:
        with tempfile.TemporaryDirectory() as folder:
            checkout = Path(folder, "boltons")
            environment = {**os.environ, "SDEBENCH_BOLTONS_HOST": str(self._boltons)}
            build = [sys.executable, str(self._source / task / "build.py"), str(checkout)]
            subprocess.run(build, env=environment, stdout=subprocess.DEVNULL, check=True)
            subprocess.run(["git", "remote", "set-url", "origin", f"https://{PROJECT}"], cwd=checkout, check=True)
            yield checkout

    def _add_test(self, task: str, kind: str, checkout: Path) -> None:
        shutil.copy(self._source / task / f"tasks/main/{kind}_test.py", checkout / f"tests/test_{kind}.py")
