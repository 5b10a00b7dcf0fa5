"""Asks the daemon for the lessons to put into a prompt."""

import functools
import logging

from ._errors import BadRequestError
from ._text import clip, reports_failure
from ._transport import Transport
from ._types import Context, Json, decode

FOLLOWED = "followed"
NEWER_FIELDS = {"other_banks": FOLLOWED, "action": "field `action`", "upcoming_run": "field `upcoming_run`"}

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
    context = decode(Context, _ask(transport, request | {"other_banks": FOLLOWED} if with_followed else request))
    warn_of_gap(context.note)
    return context


def _ask(transport: Transport, request: Json) -> Json:
    try:
        return transport.call("context", request)
    except BadRequestError as error:
        # An older daemon quotes the field or the value that it does not know.
        unknown = next((name for name, quote in NEWER_FIELDS.items() if name in request and quote in str(error)), None)
        if not unknown:
            raise
    if unknown == "action" and not request["error"]:
        return {}
    return _ask(transport, {name: value for name, value in request.items() if name != unknown})
