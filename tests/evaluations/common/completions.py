"""One call to an OpenAI-compatible chat endpoint."""

from contextlib import suppress
from typing import Any

import httpx


class ModelError(Exception):
    """The endpoint gave no usable reply."""


def post_completion(client: httpx.Client, request: dict[str, Any]) -> Any:
    try:
        response = client.post("chat/completions", json=request)
    except httpx.HTTPError as error:
        raise ModelError(f"no reply from {client.base_url} ({error}); check --url") from error
    with suppress(httpx.HTTPStatusError, ValueError):
        match body := response.raise_for_status().json():
            case {"choices": [{"message": dict()}, *_], "usage": {"prompt_tokens": int(), "completion_tokens": int()}}:
                return body
    raise ModelError(
        f"expected a completion with token counts, got HTTP {response.status_code}: {response.text[:300]}; "
        "check --url, --model, --request and FOLKLORE_LLM_KEY"
    )
