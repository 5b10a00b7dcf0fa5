"""A model call's usage, as the daemon's `step` takes it."""

import time
import uuid
from collections.abc import Mapping
from datetime import datetime, timezone

from ._types import Json

# A response, its usage, an iteration in that, and its details.
MAX_DEPTH = 4
# The only lists and texts that are sent. The texts say whose the counts are, of which kind, and in which tier.
LISTS = ("iterations", "cacheDetails")
TIER_LABELS = ("speed", "service_tier", "serviceTier", "traffic_type", "trafficType")
LABELS = ("model", "model_name", "modelVersion", "model_version", "type", "ttl", *TIER_LABELS)


def usage_fields(
    usage: object, model: str | None, seconds: float | None, began: float | None, tier: str | None = None
) -> Json:
    call: Json = {"id": uuid.uuid4().hex}
    if seconds is not None:
        call["duration_ms"] = max(round(seconds * 1000), 0)
        began = time.time() - seconds if began is None else began
    if began is not None:
        moment = datetime.fromtimestamp(began, timezone.utc)
        call["began"] = moment.isoformat(timespec="milliseconds").replace("+00:00", "Z")
    named = {label: text for label, text in [("model", model), ("service_tier", tier)] if text}
    return {"usage": named | _counts(usage, MAX_DEPTH), "call": call}


def _counts(value: object, depth: int) -> Json:
    """The whole numbers in a mapping, a Pydantic model or any other object, with their labels."""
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
        elif depth > 1 and name in LISTS and isinstance(field, list):
            counts[name] = [_counts(item, depth - 1) for item in field]
        elif depth > 1 and (inner := _counts(field, depth - 1)):
            counts[name] = inner
    labels = {name: fields[name] for name in LABELS if isinstance(fields.get(name), str)}
    return counts | labels if counts else {}
