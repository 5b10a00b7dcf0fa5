"""Asks the daemon for the lessons to put into a prompt."""

from ._errors import BadRequestError
from ._transport import Transport
from ._types import Context, Json, decode

FOLLOWED = "followed"


def select(transport: Transport, request: Json, *, with_followed: bool) -> Context:
    """With `with_followed`, the backed lessons of followed public banks are eligible too."""
    if with_followed:
        try:
            return decode(Context, transport.call("context", request | {"other_banks": FOLLOWED}))
        except BadRequestError as error:
            # An older daemon quotes the value that it does not know.
            if FOLLOWED not in str(error):
                raise
    return decode(Context, transport.call("context", request))
