"""The phases of the evaluation. Each keeps its result in a folder, so that a repeated command resumes."""

import json
import logging
import shutil
from dataclasses import asdict, dataclass
from pathlib import Path

from ..agent_benchmark.sites import BANK, Node
from ..transfer.chat import Json
from ..transfer.driver import NOTES, write_whole
from ..transfer.models import Models
from ..transfer.writer import lesson_writer
from .agents import Agents
from .dialogues import Assistant, DataError, read_dialogues, reply_with
from .replay import await_reranker, open_replay, reranker_counts
from .training import CountedWriter, GradedRun, Progress, train

logger = logging.getLogger(__package__)

WITHOUT_MEMORY = ["none", "none-again"]
ARMS = [*WITHOUT_MEMORY, "file", "lessons", "examples"]
# A writer at a terminal is then replaced. Without repeated system prompts, it has read about 100,000 tokens.
WRITER_CHARS = 550_000


@dataclass(frozen=True)
class Plan:
    """Numbers of conversations. The model answers `attempted` of those for training, and the others pass."""

    tests: int = 300
    training: int = 1000
    attempted: int = 250
    seed: int = 0


class Experiment:
    def __init__(self, clone: Path, plan: Plan, program: str, folder: Path) -> None:
        dialogues = read_dialogues(clone, plan.tests + plan.training, plan.seed)
        saved = folder / "plan.json"
        if saved.exists() and json.loads(saved.read_text()) != asdict(plan):
            raise DataError(f"{folder} was begun with {saved.read_text()}: give the same, or another --output")
        write_whole(saved, json.dumps(asdict(plan)))
        self.folder = folder
        self.tests = dialogues[: plan.tests]
        self._training = dialogues[plan.tests :]
        self._attempted = [self._training[index * plan.training // plan.attempted] for index in range(plan.attempted)]
        self._assistant = Assistant.for_dialogues(dialogues)
        self._program = program

    def learn(self, agents: Agents, writers: Models, max_calls_on_passes: int | None = None) -> bool:
        """Returns False while the attempts at the training conversations are not answered."""
        if (self.folder / NOTES).exists():
            return True
        requests = [self._assistant.request(dialogue.history) for dialogue in self._attempted]
        actions = self._ask(agents, "training", requests, len(requests))
        if actions is None:
            return False
        attempts = {dialogue.name: action for dialogue, action in zip(self._attempted, actions, strict=True)}
        runs = [GradedRun.of(item, attempts.get(item.name, item.right_action)) for item in self._training]
        with lesson_writer(writers, self.folder / "writer", max_chars=WRITER_CHARS) as model:
            writer = CountedWriter(model, Progress.read(self.folder), max_calls_on_passes)
            train(self._program, self.folder, self._assistant, runs, writer)
        return True

    def evaluate(self, agents: Agents, arm: str, batch: int) -> list[str] | None:
        """The action at each test point, or None while some are not answered."""
        return self._ask(agents, arm, self.requests(arm), batch)

    def requests(self, arm: str) -> list[Json]:
        """What the model gets at each test point."""
        if arm in WITHOUT_MEMORY or arm == "file":
            notes = (self.folder / NOTES).read_text() if arm == "file" else ""
            return [self._assistant.request(dialogue.history, notes) for dialogue in self.tests]
        path = self.folder / arm / "requests.json"
        if not path.exists():
            write_whole(path, json.dumps(self._through_gateway(arm)))
        return list(json.loads(path.read_text()))

    def _through_gateway(self, arm: str) -> list[Json]:
        """Each arm has its own copy of site B, which has no model and gets neither a grade nor the right action."""
        node = Node(self._program, self.folder / "sites" / f"b-{arm}")
        if node.home.exists():
            node.cli("down")
            shutil.rmtree(node.home)
        shutil.copytree(self.folder / "sites" / "b", node.home)
        with node.running():
            if arm == "lessons":
                node.cli("bank", "policy", BANK, "--examples", "off")
            await_reranker(node)
            with open_replay(node, self._assistant) as replay:
                seen = [replay.play(f"test-{item.name}", [*item.history, reply_with("pending")]) for item in self.tests]
            logger.info("%s: the re-ranker's counts are %s", arm, reranker_counts(node))
        return seen

    def _ask(self, agents: Agents, name: str, requests: list[Json], batch: int) -> list[str] | None:
        actions: list[str] = []
        for start in range(0, len(requests), batch):
            part = requests[start : start + batch]
            span = f"{start + 1}-{start + len(part)}"
            path = self.folder / name / f"actions-{span}.json"
            if path.exists():
                actions += json.loads(path.read_text())
            elif answers := agents(f"{name} {span}", part):
                write_whole(path, json.dumps(answers))
                actions += answers
        return actions if len(actions) == len(requests) else None
