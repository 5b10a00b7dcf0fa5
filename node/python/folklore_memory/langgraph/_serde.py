"""Deserializes values that any writer of the bank may have stored."""

from contextvars import ContextVar
from typing import Any

from langgraph.checkpoint.serde.base import SerializerProtocol
from langgraph.checkpoint.serde.event_hooks import SerdeEvent, register_serde_event_listener
from langgraph.checkpoint.serde.jsonplus import JsonPlusSerializer

from .._errors import StateError
from ._entries import Serialized

_blocked_types: ContextVar[list[str]] = ContextVar("blocked_types")


def _note_blocked(event: SerdeEvent) -> None:
    if event["kind"].endswith("_blocked"):
        _blocked_types.get([]).append(f"{event['module']}.{event['name']}")


register_serde_event_listener(_note_blocked)


def deserialize(serde: SerializerProtocol, serialized: Serialized) -> Any:
    """Raises `StateError` where LangGraph would replace an object of a blocked type by its fields."""
    type_tag, _ = serialized
    # It never writes this legacy format, whose reader reports no blocked types.
    if type_tag == "json" and isinstance(serde, JsonPlusSerializer):
        raise StateError("the state has a value from another serializer: pass that one as `serde`")
    blocked: list[str] = []
    token = _blocked_types.set(blocked)
    try:
        value = serde.loads_typed(serialized)
    except (ValueError, NotImplementedError) as error:
        raise StateError(f"the serializer cannot read a value in the format {type_tag!r}") from error
    finally:
        _blocked_types.reset(token)
    if blocked:
        names = ", ".join(map(repr, sorted(set(blocked))))
        raise StateError(f"the state has a type that is not allowed: {names}. List yours in FolkloreSaver(types=[...])")
    return value
