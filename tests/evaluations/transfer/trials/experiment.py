"""Runs the stages of each setting. Results stay in a folder, so that a repeated command resumes."""

import logging
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path
from typing import NamedTuple

from ...agent_benchmark.sites import BANK, Node
from ..benchmark import ARMS, TEST, TRAINING, Arm, Attempt
from ..chat import Chat, ask_together, text_of
from ..driver import NOTES, current_lessons, save_attempt, save_lessons, side_by_side, unfinished
from ..formula import INSTRUCTIONS, PROJECT, Question
from ..locks import lock_any
from ..models import Models
from ..questions import connect, opening
from ..writer import lesson_writer
from .plan import CHANGE, CORRECTIONS, Grader, evaluation_batches, grader_of, training_batches
from .sites import copy_homes, create_sites, learning_sites, lone_site, settle

logger = logging.getLogger(__package__)

TRIALS_OFF = "trials-off"
ALL_ARMS = {**ARMS, TRIALS_OFF: "Folklore, with trials off after training"}


class Stage(NamedTuple):
    """What the agents of a training stage or of a test arm have in common."""

    label: str
    results: Path
    grader: Grader
    sends_corrections: bool = False


def results_of(folder: Path, setting: str, arm: str) -> Path:
    """All settings share the arm without memory."""
    return folder / "none" if arm == "none" else folder / setting / TEST / arm


@dataclass(frozen=True)
class Experiment:
    """Training and each batch hold a lock, so a command waits for work that another command is doing."""

    questions: Mapping[str, Question]
    models: Models
    program: str
    folder: Path
    waves: Sequence[int]
    """The number of agents in each wave of training."""
    waves_after_change: Sequence[int]
    together: int
    """The most questions that an agent gets in one turn."""

    def train(self, setting: str) -> None:
        if setting == CHANGE:
            self.train(CORRECTIONS)
        folder = self.folder / setting
        with lock_any([folder / "training.lock"]):
            if (folder / NOTES).exists():
                return
            self._prepare_sites(setting)
            with (
                lesson_writer(self.models, folder / "writer", f"{setting} writer", sites=2) as writer,
                learning_sites(self.program, folder, writer) as (a, b),
            ):
                self._train_in_waves(setting, a, b)
                lessons = current_lessons(b)
            save_lessons(folder, lessons)

    def evaluate(self, setting: str, arms: Sequence[str]) -> None:
        """Run these arms side by side. Except for the arm without memory, the setting must have been trained."""
        batches = evaluation_batches(self.questions)
        agents: list[Callable[[], None]] = []
        # The daemon belongs to this thread, which stops it after Ctrl-C.
        with ExitStack() as stack:
            for name in arms:
                results = results_of(self.folder, setting, name)
                stage = Stage(f"{setting} test {name}", results, grader_of(self.questions, setting))
                arm = Arm()
                if name == "file":
                    arm = Arm(notes=(self.folder / setting / NOTES).read_text())
                elif name == "folklore":
                    arm = Arm(node=stack.enter_context(self._trained_site(setting, "b")))
                elif name == TRIALS_OFF:
                    # Site A has the same records as site B, and owns the bank.
                    owner = stack.enter_context(self._trained_site(setting, "a"))
                    owner.cli("bank", "policy", BANK, "--trials", "off")
                    arm = Arm(node=owner)
                agents += [
                    partial(self._do_batch, stage, number, batch, arm) for number, batch in enumerate(batches, 1)
                ]
            side_by_side(agents)

    @contextmanager
    def _trained_site(self, setting: str, name: str) -> Iterator[Node]:
        """A copy of a site as training left it. The original stays as it is, for the change to start from."""
        home = self.folder / setting / f"{name}-test"
        with lock_any([home.with_suffix(".lock")]):
            if not home.exists():
                copy_homes(self.folder / setting / "sites" / name, home)
            with lone_site(self.program, home) as node:
                yield node

    def _prepare_sites(self, setting: str) -> None:
        sites = self.folder / setting / "sites"
        if sites.exists():
            return
        if setting == CHANGE:
            copy_homes(self.folder / CORRECTIONS / "sites", sites)
        else:
            create_sites(self.program, sites)

    def _train_in_waves(self, setting: str, a: Node, b: Node) -> None:
        grader = grader_of(self.questions, setting)
        stage = Stage(f"{setting} training", self.folder / setting / TRAINING, grader, setting == CORRECTIONS)
        agents: list[Callable[[], None]] = [
            partial(self._do_batch, stage, number, batch, Arm(node=a if number % 2 else b))
            for number, batch in enumerate(training_batches(self.questions, setting), 1)
        ]
        for wave, size in enumerate(self.waves_after_change if setting == CHANGE else self.waves, 1):
            side_by_side(agents[:size])
            agents = agents[size:]
            settle(a, b)
            logger.info("%s: wave %d is over, and the bank has %d lessons", setting, wave, b.bank()["lessons"])

    def _do_batch(self, stage: Stage, number: int, batch: list[str], arm: Arm) -> None:
        with lock_any([stage.results / f"agent-{number}.lock"]):
            tasks = unfinished(stage.results, batch)
            if not tasks:
                return
            with self.models(f"{stage.label} agent {number}") as agent:
                for first in range(0, len(tasks), self.together):
                    self._do_group(stage, agent, tasks[first : first + self.together], arm)

    def _do_group(self, stage: Stage, agent: Chat, tasks: list[str], arm: Arm) -> None:
        if arm.node:
            self._answer_in_runs(stage, agent, tasks, arm.node)
            return
        for task, attempt in self._answer(stage, agent, dict.fromkeys(tasks, ""), arm).items():
            save_attempt(stage.results, task, attempt)

    def _answer_in_runs(self, stage: Stage, agent: Chat, tasks: list[str], node: Node) -> None:
        with connect(node, PROJECT) as memory:
            # A `with` block would end the runs as failures after an error of the harness, and blame their lessons.
            runs = {task: memory.run(self.questions[task].text, resume=False) for task in tasks}
            attempts = self._answer(stage, agent, {task: run.context.text for task, run in runs.items()}, Arm())
            for task, attempt in attempts.items():
                run = runs[task]
                run.step(f"respond: {text_of(attempt.messages[-1])}", recall=False)
                run.end("success" if attempt.solved else "failure", correction=attempt.correction)
                save_attempt(stage.results, task, replace(attempt, lessons=run.context.lessons))

    def _answer(self, stage: Stage, agent: Chat, blocks: Mapping[str, str], arm: Arm) -> dict[str, Attempt]:
        """Ask the questions in one turn, each with its block of lessons, and grade the replies."""
        openings = {
            task: opening(INSTRUCTIONS, self.questions[task].text, arm, block) for task, block in blocks.items()
        }
        replies = ask_together(agent, [{"messages": messages} for messages in openings.values()])
        attempts = {}
        for task, reply in zip(openings, replies, strict=True):
            question = self.questions[task]
            solved = stage.grader.passes(question, text_of(reply))
            correction = question.correction if stage.sends_corrections and not solved else ""
            attempts[task] = Attempt(solved, [*openings[task], reply], blocks[task], correction)
        return attempts
