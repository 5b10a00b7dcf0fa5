"""Asks the daemon for the lessons to put into a prompt."""

import functools
import logging

from ._text import clip, reports_failure
from ._transport import Transport
from ._types import Context, Json, decode

logger = logging.getLogger("folklore_memory")


@functools.lru_cache(maxsize=64)
def warn_of_gap(note: str | None) -> None:
    """Log what an answer lacks, once for each wording. Adapters give their callers no other sign of it."""
    if note:
        logger.warning("Folklore got %s", note)


def step_query(action: str, observation: str) -> Json:
    """The request for the lessons of a step."""
    has_failed = reports_failure(observation) and not action.startswith("respond:")
    return {"action": clip(action), "query": clip(observation), "error": has_failed}


def select(transport: Transport, request: Json, *, with_followed: bool) -> Context:
    """With `with_followed`, the backed lessons of followed public banks are eligible too."""
    if with_followed:
        request = request | {"other_banks": "followed"}
    context = decode(Context, transport.call("context", request))
    warn_of_gap(context.note)
    return context
