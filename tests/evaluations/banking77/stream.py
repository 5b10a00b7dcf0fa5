"""Streams training tasks through a fleet, and stops at each point to record what test tasks are given."""

import json
import logging
from dataclasses import asdict, dataclass, field
from pathlib import Path

from ..common.jobs import write_whole
from ..common.nodes import SiteError
from .data import DataSet, Task
from .fleet import Fleet, Setup, open_fleet

logger = logging.getLogger(__package__)

SAVE_EVERY_RUNS = 250


@dataclass(frozen=True)
class Point:
    """After `runs` graded runs, the first `search_tasks` test tasks get examples, and the model answers `tasks`."""

    runs: int
    tasks: int
    search_tasks: int


@dataclass(frozen=True)
class Snapshot:
    """The size of a memory, the text that it added to each test task, and how many of them the re-ranker served."""

    examples: int
    blocks: list[str]
    reranked: int = 0
    cpu_seconds: dict[str, float] = field(default_factory=dict)
    """What each of the tested site's processes used for all test tasks."""


@dataclass
class Progress:
    runs: int = 0
    snapshots: list[Snapshot] = field(default_factory=list)

    @classmethod
    def load(cls, path: Path) -> "Progress":
        if not path.exists():
            return cls()
        saved = json.loads(path.read_bytes())
        return cls(saved["runs"], [Snapshot(**snapshot) for snapshot in saved["snapshots"]])

    def save(self, path: Path) -> None:
        write_whole(path, json.dumps(asdict(self)))


def stream(setup: Setup, folder: Path, data: DataSet, points: list[Point]) -> list[Snapshot]:
    """One snapshot for each point. A resumed stream repeats some runs, which adds no examples."""
    path = folder / "progress.json"
    progress = Progress.load(path)
    remaining = points[len(progress.snapshots) :]
    if not remaining:
        return progress.snapshots
    folder.mkdir(parents=True, exist_ok=True)
    with open_fleet(setup, folder, data.labels) as fleet:
        for point in remaining:
            while progress.runs < point.runs:
                fleet.train(progress.runs, data.training[progress.runs])
                progress.runs += 1
                if progress.runs % SAVE_EVERY_RUNS == 0:
                    logger.info("%s: %d of %d graded runs", folder.name, progress.runs, points[-1].runs)
                    progress.save(path)
            progress.snapshots.append(_take_snapshot(fleet, data.test[: point.search_tasks]))
            progress.save(path)
    return progress.snapshots


def _take_snapshot(fleet: Fleet, tasks: list[Task]) -> Snapshot:
    fleet.settle()
    examples = fleet.examples()
    if not examples:
        raise SiteError("the graded runs made no examples")
    reranked_before = _reranked_queries(fleet)
    cpu_before = fleet.cpu_seconds()
    blocks = [fleet.block_for(task) for task in tasks]
    cpu_used = {process: seconds - cpu_before[process] for process, seconds in fleet.cpu_seconds().items()}
    if fleet.examples() != examples:
        raise SiteError("the bank changed while it served the test tasks")
    return Snapshot(examples, blocks, _reranked_queries(fleet) - reranked_before, cpu_used)


def _reranked_queries(fleet: Fleet) -> int:
    counters = fleet.reranking()
    return int(counters.get("queries", 0) - counters.get("fallbacks", 0))
