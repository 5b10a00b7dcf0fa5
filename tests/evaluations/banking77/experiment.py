"""The arms, and their results at each point."""

import hashlib
import logging
import shutil
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, replace
from enum import Enum
from pathlib import Path

from ..common.completions import Model
from .bm25 import Bm25Index
from .data import DataSet, Task
from .fleet import Setup
from .prompts import baseline_block, is_right, messages, nearest_answer, shown_answers
from .server import PARALLEL_REQUESTS
from .stream import Point, Snapshot, stream

logger = logging.getLogger(__package__)

BASELINE_EXAMPLES = 5
NOISY_SITES = 4


class Arm(Enum):
    FLEET = "connected fleet"
    ALONE = "one site alone"
    BM25 = "five examples by BM25"
    COPY = "copy BM25's nearest answer"
    NONE = "no memory"
    NOISY = "fleet, one site of four grading at random"
    NOISY_BM25 = "BM25 on the same random grades"


SEARCH_ARMS = (Arm.FLEET, Arm.ALONE, Arm.BM25, Arm.NOISY, Arm.NOISY_BM25)


@dataclass(frozen=True)
class Search:
    """For each test task, whether its nearest example had the right label, and whether any had."""

    snapshot: Snapshot
    nearest_right: list[bool]
    any_right: list[bool]


@dataclass(frozen=True)
class Result:
    runs: int
    solved: dict[Arm, list[bool]]
    searches: dict[Arm, Search]


@dataclass(frozen=True)
class Experiment:
    data: DataSet
    points: list[Point]
    setup: Setup
    output: Path

    def run(self, model: Model) -> list[Result]:
        # This arm comes first, so that a model that cannot answer fails before the long streams.
        without_memory = self._solve(model, [""] * self.points[-1].tasks)
        results = []
        for point, result in zip(self.points, self.search(SEARCH_ARMS), strict=True):
            solved = {}
            for arm in (Arm.FLEET, Arm.ALONE, Arm.BM25):
                logger.info("%s, after %d runs: the model answers %d tasks", arm.value, point.runs, point.tasks)
                solved[arm] = self._solve(model, result.searches[arm].snapshot.blocks[: point.tasks])
            solved[Arm.COPY] = result.searches[Arm.BM25].nearest_right[: point.tasks]
            solved[Arm.NONE] = without_memory
            results.append(replace(result, solved=solved))
        return results

    def search(self, arms: Sequence[Arm]) -> list[Result]:
        """The results that need no model. Arms share no files, so other processes may run other arms meanwhile."""
        snapshots = {arm: self._snapshots(arm) for arm in arms}
        results = []
        for index, point in enumerate(self.points):
            searches = {arm: _grade_search(self.data.test, series[index]) for arm, series in snapshots.items()}
            results.append(Result(point.runs, solved={}, searches=searches))
        return results

    def _snapshots(self, arm: Arm) -> list[Snapshot]:
        folder = self._sites_folder() / arm.name.lower()
        noisy = replace(self.data, training=self.data.with_random_grader(NOISY_SITES))
        match arm:
            case Arm.FLEET:
                return stream(self.setup, folder, self.data, self.points)
            case Arm.NOISY:
                return stream(replace(self.setup, sites=NOISY_SITES), folder, noisy, self.points)
            case Arm.ALONE:
                one_sites_share = [replace(point, runs=point.runs // self.setup.sites) for point in self.points]
                return stream(replace(self.setup, sites=1), folder, self.data, one_sites_share)
            case Arm.BM25:
                return [_baseline(self.data, point) for point in self.points]
            case Arm.NOISY_BM25:
                return [_baseline(noisy, point) for point in self.points]
            case _:
                raise ValueError(f"the arm `{arm.value}` has no search")

    def _sites_folder(self) -> Path:
        """Another model reuses the snapshots. Another build, set-up, data set or plan does not."""
        build = Path(shutil.which(self.setup.program) or self.setup.program).stat()
        plan = [(point.runs, point.search_tasks) for point in self.points]
        inputs = repr((build.st_size, build.st_mtime_ns, self.setup, plan, self.data))
        return self.output / f"sites-{hashlib.sha256(inputs.encode()).hexdigest()[:8]}"

    def _solve(self, model: Model, blocks: list[str]) -> list[bool]:
        labels = self.data.labels

        def attempt(task: Task, block: str) -> bool:
            return is_right(task, model.reply(messages(labels, task.text + block)))

        with ThreadPoolExecutor(PARALLEL_REQUESTS) as pool:
            return list(pool.map(attempt, self.data.test, blocks))


def _baseline(data: DataSet, point: Point) -> Snapshot:
    index = Bm25Index(data.training[: point.runs])
    tasks = data.test[: point.search_tasks]
    blocks = [baseline_block(task, index.nearest(task.text, BASELINE_EXAMPLES)) for task in tasks]
    return Snapshot(point.runs, blocks)


def _grade_search(tasks: list[Task], snapshot: Snapshot) -> Search:
    pairs = list(zip(tasks, snapshot.blocks, strict=False))
    nearest_right = [task.label == nearest_answer(block) for task, block in pairs]
    any_right = [task.label in shown_answers(block) for task, block in pairs]
    return Search(snapshot, nearest_right, any_right)
