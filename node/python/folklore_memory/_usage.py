"""A model call's usage, as the daemon's `step` takes it."""

import time
import uuid
from collections.abc import Mapping
from datetime import datetime, timezone

from ._types import Json

# A response, its usage, and the details in that.
MAX_DEPTH = 3


def usage_fields(usage: object, seconds: float | None, began: float | None) -> Json:
    call: Json = {"id": uuid.uuid4().hex}
    if seconds is not None:
        call["duration_ms"] = max(round(seconds * 1000), 0)
        began = time.time() - seconds if began is None else began
    if began is not None:
        moment = datetime.fromtimestamp(began, timezone.utc)
        call["began"] = moment.isoformat(timespec="milliseconds").replace("+00:00", "Z")
    return {"usage": _counts(usage, MAX_DEPTH), "call": call}


def _counts(value: object, depth: int) -> Json:
    """The whole numbers in a mapping, a Pydantic model or any other object. No text is sent."""
    fields: Mapping[object, object]
    if isinstance(value, Mapping):
        fields = value
    else:
        # Pydantic keeps the fields that a provider has added apart.
        fields = {**getattr(value, "__dict__", {}), **(getattr(value, "__pydantic_extra__", None) or {})}
    counts: Json = {}
    for name, field in fields.items():
        if not isinstance(name, str) or name.startswith("_"):
            continue
        if isinstance(field, int):
            counts[name] = field
        elif depth > 1 and (inner := _counts(field, depth - 1)):
            counts[name] = inner
    return counts
