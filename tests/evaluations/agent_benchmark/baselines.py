"""The memories that Folklore is compared with."""

import math
import re
from collections import Counter

from .agent import Episode, Recall

BM25_K1 = 1.2
BM25_B = 0.75


def no_memory(query: str, error: bool) -> str:
    return ""


def irrelevant_lesson(trap: str, blocks: dict[str, str]) -> Recall:
    """Gives the first lesson of another trap. `blocks` maps traps to Folklore's prompt blocks."""
    block = next((block for block in blocks.values() if block != blocks.get(trap)), "")
    return lambda query, error: block


def transcript(episode: Episode) -> str:
    return "\n".join([episode.prompt, *(f"$ {step.command}\n{step.output}" for step in episode.steps)])


class TrajectoryIndex:
    """Plain RAG: the best whole trajectory by BM25. Unsolved ones count too, since their errors hint at the fix."""

    def __init__(self, transcripts: list[str]) -> None:
        self._documents = {text: Counter(_words(text)) for text in transcripts}
        self._mean_length = sum(counts.total() for counts in self._documents.values()) / len(transcripts)
        frequencies = Counter(word for counts in self._documents.values() for word in counts)
        self._idf = {word: math.log((len(transcripts) + 1) / (count + 0.5)) for word, count in frequencies.items()}

    def recall(self, query: str, error: bool) -> str:
        # Without a threshold, an error of the agent's own making would bring an unrelated trajectory.
        candidates = [text for text in self._documents if not error or query in text]
        return max(candidates, key=lambda text: self._score(query, self._documents[text]), default="")

    def _score(self, query: str, counts: Counter[str]) -> float:
        saturation = BM25_K1 * (1 - BM25_B + BM25_B * counts.total() / self._mean_length)
        return sum(self._idf.get(word, 0) * counts[word] / (counts[word] + saturation) for word in _words(query))


def _words(text: str) -> list[str]:
    return re.findall(r"\w+", text.lower())
