"""The baseline's search: BM25 over the texts of solved tasks."""

import heapq
import math
from collections import Counter, defaultdict
from statistics import fmean

from .data import Task, words

BM25_K1 = 1.2
BM25_B = 0.75


class Bm25Index:
    def __init__(self, tasks: list[Task]) -> None:
        self._tasks = tasks
        self._postings: dict[str, dict[int, float]] = defaultdict(dict)
        documents = [words(task.text) for task in tasks]
        mean_length = fmean(map(len, documents))
        for position, document in enumerate(documents):
            saturation = BM25_K1 * (1 - BM25_B + BM25_B * len(document) / mean_length)
            for word, count in Counter(document).items():
                self._postings[word][position] = count / (count + saturation)

    def nearest(self, text: str, count: int) -> list[Task]:
        """The tasks that best match `text`, the nearest last."""
        scores: dict[int, float] = defaultdict(float)
        for word in dict.fromkeys(words(text)):
            weights = self._postings.get(word, {})
            idf = math.log((len(self._tasks) + 1) / (len(weights) + 0.5))
            for position, weight in weights.items():
                scores[position] += idf * weight
        best = heapq.nlargest(count, scores, key=scores.__getitem__)
        return [self._tasks[position] for position in reversed(best)]
