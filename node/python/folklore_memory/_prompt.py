"""An agent's system prompt and tools, which tell the daemon the operator's own words."""

import json
from collections.abc import Sequence

from ._text import clip
from ._transport import Transport
from ._types import Json

MAX_PROMPT_BYTES = 256 * 1024
REFERENCE = "[REDACTED:prompt-"


def begin(transport: Transport, request: Json, system_prompt: str, tools: Sequence[Json], key: str | None) -> Json:
    """Begin a run. An empty prompt or list of tools is left out."""
    fields = {name: value for name, value in prompt_fields(system_prompt, tools).items() if value}
    return transport.call("begin", request | fields, key=key)


def prompt_fields(system_prompt: str, tools: Sequence[Json]) -> Json:
    """As much of both as the daemon reads."""
    return {"system_prompt": clip(system_prompt, MAX_PROMPT_BYTES), "tools": _within_limit(tools)}


def fill(transport: Transport, text: str, system_prompt: str) -> str:
    """Put the words of the reader's system prompt where lessons refer to them."""
    if REFERENCE not in text or not system_prompt:
        return text
    request = {"text": text, "system_prompt": clip(system_prompt, MAX_PROMPT_BYTES)}
    return str(transport.call("context/fill", request)["text"])


def _within_limit(tools: Sequence[Json]) -> list[Json]:
    kept = []
    size = 0
    for tool in tools:
        size += len(json.dumps(tool))
        if size > MAX_PROMPT_BYTES:
            break
        kept.append(tool)
    return kept
