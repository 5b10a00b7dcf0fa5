"""Carries values between a script and Python's tools without changing them."""

import base64
import dataclasses
import datetime
import json
import math
import re
from collections import deque
from collections.abc import Iterator, Mapping, Set, ValuesView
from decimal import Decimal
from enum import Enum
from types import SimpleNamespace
from typing import Any

from ._types import Json

_LONE_SURROGATE = re.compile("[\ud800-\udfff]")


def parse_arguments(text: str) -> Json:
    """Raises `ValueError` for a number that Python would change."""
    arguments: Json = json.loads(text, parse_float=_exact_float)
    return arguments


def _exact_float(digits: str) -> float:
    number = float(digits)
    if not math.isfinite(number) or Decimal(repr(number)) != Decimal(digits):
        raise ValueError(f"the number {digits} would become {number!r}")
    return number


def well_formed(text: str) -> str:
    """Replaces the lone surrogates, which UTF-8 cannot carry."""
    return _LONE_SURROGATE.sub("\ufffd", text)


def json_text(value: object) -> str:
    """The JSON of any value. What JSON lacks becomes a string, as `"12.50"` for a `Decimal` or `"NaN"`."""
    text = json.dumps(_plain(value, ()), ensure_ascii=False)
    return _LONE_SURROGATE.sub(lambda match: f"\\u{ord(match[0]):04x}", text)


def readable_text(value: object) -> str:
    """What a script reads where a framework would give the model `str(value)`."""
    plain = _plain(value, ())
    return plain if isinstance(plain, str) else json_text(plain)


def _plain(value: Any, parents: tuple[int, ...]) -> Any:
    if isinstance(value, Enum):
        return _plain(value.value, parents)
    if isinstance(value, float) and not math.isfinite(value):
        # As `null`, it would be zero in a script's arithmetic.
        return json.dumps(value)
    if value is None or isinstance(value, str | int | float):
        return value
    if id(value) in parents:
        return "[circular]"
    parents = (*parents, id(value))
    if (fields := _fields_of(value)) is not None:
        return {readable_text(name): _plain(field, parents) for name, field in fields.items()}
    if isinstance(value, list | tuple | deque | range | ValuesView | Iterator):
        return [_plain(item, parents) for item in value]
    if isinstance(value, Set):
        return _in_order([_plain(item, parents) for item in value])
    if isinstance(value, datetime.date | datetime.time):
        return value.isoformat()
    if isinstance(value, bytes | bytearray):
        return _text_of_bytes(value)
    if callable(getattr(value, "tolist", None)):  # NumPy's arrays and numbers.
        return _plain(value.tolist(), parents)
    return str(value)


def _fields_of(value: Any) -> Mapping[Any, Any] | None:
    """A record's fields. Those that its class keeps out of its text stay hidden, as they are from the model."""
    if isinstance(value, Mapping):
        return value
    kind: Any = type(value)
    if hasattr(kind, "__pydantic_fields__") and hasattr(value, "__repr_args__"):
        if not kind.__str__.__module__.startswith("pydantic."):
            return None
        excluded = {name for name, field in kind.__pydantic_fields__.items() if field.exclude}
        return {name: field for name, field in value.__repr_args__() if name not in excluded}
    if kind.__str__ is not object.__str__:
        return None
    if dataclasses.is_dataclass(kind):
        return {field.name: getattr(value, field.name) for field in dataclasses.fields(value) if field.repr}
    if hasattr(value, "__dict__") and kind.__repr__ in (object.__repr__, SimpleNamespace.__repr__):
        return {name: field for name, field in vars(value).items() if not name.startswith("_")}
    return None


def _in_order(items: list[Any]) -> list[Any]:
    try:
        return sorted(items)
    except TypeError:
        return sorted(items, key=json.dumps)


def _text_of_bytes(data: bytes | bytearray) -> str:
    try:
        return data.decode()
    except UnicodeDecodeError:
        return base64.b64encode(data).decode()
