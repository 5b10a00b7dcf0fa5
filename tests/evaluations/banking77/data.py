"""Banking77 (Casanueva et al., 2020; CC BY 4.0): a bank's support messages, each with one of 77 labels."""

import csv
import random
import re
from dataclasses import dataclass
from pathlib import Path

import httpx

COMMIT = "57ec275d8078af65b7731c2a98be812d844a6d6b"
SOURCE = f"https://raw.githubusercontent.com/PolyAI-LDN/task-specific-datasets/{COMMIT}/banking_data"


class DataError(Exception):
    """The data set is missing or malformed."""


@dataclass(frozen=True)
class Task:
    text: str
    label: str


@dataclass(frozen=True)
class DataSet:
    training: list[Task]
    test: list[Task]

    @property
    def labels(self) -> list[str]:
        return sorted({task.label for task in self.training})

    def skip_tests(self, count: int) -> "DataSet":
        if not 0 <= count < len(self.test):
            raise ValueError(f"--skip-tasks must be at least 0, and below the {len(self.test)} test tasks")
        return DataSet(self.training, self.test[count:])

    def with_random_grader(self, sites: int) -> list[Task]:
        """The training tasks as graded by `sites` in turn, of which the last names a random label as the right one."""
        generator = random.Random(1)
        labels = self.labels
        graded = list(self.training)
        for number in range(sites - 1, len(graded), sites):
            graded[number] = Task(graded[number].text, generator.choice(labels))
        return graded


def words(text: str) -> tuple[str, ...]:
    return tuple(re.findall(r"\w+", text.lower()))


def load(folder: Path, source: str = SOURCE) -> DataSet:
    """Both splits in a fixed random order, without the test tasks that repeat a training task's words."""
    training = _read_split(folder / "train.csv", source)
    known = {words(task.text) for task in training}
    test = [task for task in _read_split(folder / "test.csv", source) if words(task.text) not in known]
    return DataSet(training, test)


def _read_split(path: Path, source: str) -> list[Task]:
    if not path.exists():
        _download(f"{source}/{path.name}", path)
    with path.open(encoding="utf-8", newline="") as file:
        rows = list(csv.DictReader(file))
    if not rows or not all(row.get("text") and row.get("category") for row in rows):
        raise DataError(f"{path} needs the columns `text` and `category`; delete it to download it again")
    tasks = [Task(" ".join(row["text"].split()), row["category"]) for row in rows]
    random.Random(0).shuffle(tasks)
    return tasks


def _download(url: str, path: Path) -> None:
    try:
        content = httpx.get(url, follow_redirects=True, timeout=60).raise_for_status().content
    except httpx.HTTPError as error:
        raise DataError(f"cannot download {url} ({error}); save that file as {path}") from error
    path.parent.mkdir(parents=True, exist_ok=True)
    draft = path.with_suffix(".draft")
    draft.write_bytes(content)
    draft.replace(path)
