"""Asks the daemon for the lessons to put into a prompt."""

import functools
import logging

from ._errors import BadRequestError
from ._transport import Transport
from ._types import Context, Json, decode

FOLLOWED = "followed"

logger = logging.getLogger("folklore_memory")


@functools.lru_cache(maxsize=64)
def warn_of_gap(note: str | None) -> None:
    """Log what an answer lacks, once for each wording. Adapters give their callers no other sign of it."""
    if note:
        logger.warning("Folklore got %s", note)


def select(transport: Transport, request: Json, *, with_followed: bool) -> Context:
    """With `with_followed`, the backed lessons of followed public banks are eligible too."""
    context = decode(Context, _ask(transport, request, with_followed=with_followed))
    warn_of_gap(context.note)
    return context


def _ask(transport: Transport, request: Json, *, with_followed: bool) -> Json:
    if with_followed:
        try:
            return transport.call("context", request | {"other_banks": FOLLOWED})
        except BadRequestError as error:
            # An older daemon quotes the value that it does not know.
            if FOLLOWED not in str(error):
                raise
    return transport.call("context", request)
