"""What an agent's run and the writer's calls cost."""

from collections.abc import Sequence
from dataclasses import dataclass

from ..common.chat import Json, text_of
from ..common.report import CHARS_PER_TOKEN
from ..common.writer import is_screening
from .runs import Run

# The prices of a token, where one of uncached input costs 1.
NEW_INPUT = 1.25
REPEATED_INPUT = 0.1
OUTPUT = 5


def cost_with_caching(run: Run) -> float:
    """In input tokens. Each request repeats the one before it, so only what the last one has was ever new."""
    *repeated, new = run.sizes
    written = sum(_written_chars(message) for message in run.messages if message["role"] == "assistant")
    return NEW_INPUT * new + REPEATED_INPUT * sum(repeated) + OUTPUT * written / CHARS_PER_TOKEN


def _written_chars(reply: Json) -> int:
    functions = [call["function"] for call in reply.get("tool_calls") or []]
    return len(text_of(reply)) + sum(len(function["name"]) + len(function["arguments"]) for function in functions)


@dataclass(frozen=True)
class Cost:
    """Tokens are those of prompts and answers. Screening, the check of other sites' lessons, is counted apart."""

    calls: int
    tokens: int
    screenings: int
    screening_tokens: int

    def __str__(self) -> str:
        screening = f"{self.screenings} screenings with {self.screening_tokens:,} tokens"
        return f"{self.calls} calls with {self.tokens:,} tokens, and {screening}"


def cost_of(calls: Sequence[Json]) -> Cost:
    writing = [call for call in calls if not is_screening(call)]
    screening = [call for call in calls if is_screening(call)]
    return Cost(len(writing), _tokens(writing), len(screening), _tokens(screening))


def _tokens(calls: Sequence[Json]) -> int:
    messages = [message for call in calls for message in (*call["messages"], call["reply"])]
    return sum(len(text_of(message)) for message in messages) // CHARS_PER_TOKEN
