"""What the writer's calls cost."""

from collections.abc import Sequence
from dataclasses import dataclass

from ..common.chat import Json, text_of
from ..common.report import CHARS_PER_TOKEN
from ..common.writer import is_screening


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
