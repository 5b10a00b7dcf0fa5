"""Converts the values that graders return to the outcomes and texts of the API."""

import json
import math
from enum import Enum
from typing import SupportsFloat, cast

from ._text import describe
from ._types import Outcome


def outcome_name(outcome: object, pass_mark: float | None = None) -> Outcome:
    """Convert a Boolean, `None`, an enum or a score to an outcome's name. A name is not validated."""
    if pass_mark is not None and isinstance(outcome, SupportsFloat) and not isinstance(outcome, bool):
        return _of_score(float(outcome), pass_mark)
    if isinstance(outcome, Enum) and isinstance(outcome.value, str | bool):
        outcome = outcome.value
    if outcome is None:
        return "unknown"
    # Equality also covers 0, 1 and NumPy's Booleans.
    if outcome in (True, False):
        return "success" if outcome else "failure"
    if isinstance(outcome, int | float):
        raise ValueError(f"the outcome {outcome} is a score: pass the lowest one that is a success as pass_mark=")
    return cast(Outcome, str(outcome).lower())


def score_field(outcome: object, pass_mark: float | None) -> dict[str, float]:
    """Return the request's field for an outcome that is a score. JSON has only finite numbers."""
    if pass_mark is None or math.isnan(pass_mark) or isinstance(outcome, bool):
        return {}
    return {"score": float(outcome)} if isinstance(outcome, SupportsFloat) and math.isfinite(outcome) else {}


def _of_score(score: float, pass_mark: float) -> Outcome:
    if math.isnan(score) or math.isnan(pass_mark):
        return "unknown"
    return "success" if score >= pass_mark else "failure"


def grader_text(value: object) -> str:
    """Convert a correction or a reason to text, which is empty if the value stands for none."""
    # `failed and "…"` gives False, and an empty cell of a data frame is NaN.
    if value is None or value is False or (isinstance(value, float) and math.isnan(value)):
        return ""
    if isinstance(value, str):
        return value.strip()
    if isinstance(value, bytes):
        return value.decode(errors="replace").strip()
    if isinstance(value, BaseException):
        return describe(value)
    if isinstance(value, dict | list | tuple):
        return _as_json(value) if value else ""
    return str(value).strip()


def expected_text(value: object) -> str:
    """Convert a right answer to text. Unlike a correction, it may be `False` or an empty list."""
    if isinstance(value, Enum):
        value = value.value
    return _as_json(value) if isinstance(value, bool | dict | list | tuple) else grader_text(value)


def _as_json(value: object) -> str:
    try:
        return json.dumps(value, ensure_ascii=False, default=str)
    except (TypeError, ValueError):
        # JSON has no cycles, and few types of keys.
        return str(value)
