"""Invented procedures, and queries for them. Both depend only on a procedure's number."""

import json
import random
from itertools import accumulate, product
from pathlib import Path

SYLLABLES = [consonant + vowel for consonant, vowel in product("bdfgklmnprstvz", "aeiou")]
VOCABULARY = 50_000
QUESTION_WORDS = 14
STEP_WORDS = 50
DROPPED_WORDS = 4

WORDS = ["".join(parts) for parts in random.Random(0).sample(list(product(SYLLABLES, repeat=3)), VOCABULARY)]
# Zipf's law, without the most frequent words, which a search ignores in real text.
WEIGHTS = list(accumulate(1 / (rank + 100) for rank in range(VOCABULARY)))


def words_of(number: int) -> list[str]:
    return random.Random(number).choices(WORDS, cum_weights=WEIGHTS, k=QUESTION_WORDS + STEP_WORDS)


def write(path: Path, size: int) -> None:
    with path.open("w") as file:
        for number in range(size):
            words = words_of(number)
            question = " ".join(words[:QUESTION_WORDS]) + "?"
            steps = " ".join(words[QUESTION_WORDS:]) + "."
            print(json.dumps({"kind": "procedure", "task": question, "title": question, "content": steps}), file=file)


def query(number: int) -> str:
    """Most words of a procedure's question, in another order."""
    return " ".join(random.Random(-number).sample(words_of(number)[:QUESTION_WORDS], QUESTION_WORDS - DROPPED_WORDS))
