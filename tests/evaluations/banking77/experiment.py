"""The five arms, and their results at each point."""

import hashlib
import logging
import shutil
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, replace
from enum import Enum
from pathlib import Path

from ..agent_benchmark.model import Model
from .bm25 import Bm25Index
from .data import DataSet, Task
from .fleet import SITES
from .prompts import baseline_block, is_right, messages, nearest_answer, shown_answers
from .server import PARALLEL_REQUESTS
from .stream import Point, Snapshot, stream

logger = logging.getLogger(__package__)

BASELINE_EXAMPLES = 5


class Arm(Enum):
    FLEET = "connected fleet"
    ALONE = "one site alone"
    BM25 = "five examples by BM25"
    COPY = "copy BM25's nearest answer"
    NONE = "no memory"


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
    model: Model
    program: str
    daemons: int
    output: Path

    def run(self) -> list[Result]:
        # This arm comes first, so that a model that cannot answer fails before the long streams.
        without_memory = self._solve([""] * self.points[-1].tasks)
        snapshots = self._snapshots()
        results = []
        for index, point in enumerate(self.points):
            searches = {arm: _grade_search(self.data.test, series[index]) for arm, series in snapshots.items()}
            solved = {}
            for arm, search in searches.items():
                logger.info("%s, after %d runs: the model answers %d tasks", arm.value, point.runs, point.tasks)
                solved[arm] = self._solve(search.snapshot.blocks[: point.tasks])
            solved[Arm.COPY] = searches[Arm.BM25].nearest_right[: point.tasks]
            solved[Arm.NONE] = without_memory
            results.append(Result(point.runs, solved, searches))
        return results

    def _snapshots(self) -> dict[Arm, list[Snapshot]]:
        folder = self._sites_folder()
        one_sites_share = [replace(point, runs=point.runs // SITES) for point in self.points]
        return {
            Arm.FLEET: stream(self.program, folder / "fleet", self.daemons, self.data, self.points),
            Arm.ALONE: stream(self.program, folder / "alone", 1, self.data, one_sites_share),
            Arm.BM25: [self._baseline(point) for point in self.points],
        }

    def _sites_folder(self) -> Path:
        """Another model reuses the snapshots. Another build, data set or plan does not."""
        build = Path(shutil.which(self.program) or self.program).stat()
        plan = [(point.runs, point.search_tasks) for point in self.points]
        inputs = repr((build.st_size, build.st_mtime_ns, self.daemons, plan, self.data))
        return self.output / f"sites-{hashlib.sha256(inputs.encode()).hexdigest()[:8]}"

    def _baseline(self, point: Point) -> Snapshot:
        index = Bm25Index(self.data.training[: point.runs])
        tasks = self.data.test[: point.search_tasks]
        blocks = [baseline_block(task, index.nearest(task.text, BASELINE_EXAMPLES)) for task in tasks]
        return Snapshot(point.runs, blocks)

    def _solve(self, blocks: list[str]) -> list[bool]:
        labels = self.data.labels

        def attempt(task: Task, block: str) -> bool:
            return is_right(task, self.model.reply(messages(labels, task.text + block)).text)

        with ThreadPoolExecutor(PARALLEL_REQUESTS) as pool:
            return list(pool.map(attempt, self.data.test, blocks))


def _grade_search(tasks: list[Task], snapshot: Snapshot) -> Search:
    pairs = list(zip(tasks, snapshot.blocks, strict=False))
    nearest_right = [task.label == nearest_answer(block) for task, block in pairs]
    any_right = [task.label in shown_answers(block) for task, block in pairs]
    return Search(snapshot, nearest_right, any_right)
