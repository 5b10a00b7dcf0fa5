"""An OpenAI-compatible chat client. Replies are cached on disk, so an interrupted benchmark resumes."""

import hashlib
import json
from contextlib import suppress
from pathlib import Path
from typing import Any

import httpx

Message = dict[str, str]

SAMPLING = {"temperature": 0, "max_tokens": 32, "stop": ["\n"]}


class ModelError(Exception):
    """The endpoint gave no usable reply."""


class Model:
    """`overrides` replaces fields of each request, and removes those that it sets to None."""

    def __init__(self, client: httpx.Client, name: str, cache: Path, overrides: dict[str, Any]) -> None:
        self._client = client
        self._cache = cache
        fields = {"model": name, **SAMPLING, **overrides}
        self._fields = {key: value for key, value in fields.items() if value is not None}
        cache.mkdir(parents=True, exist_ok=True)

    def reply(self, messages: list[Message]) -> str:
        completion = self.complete({"messages": messages})
        return completion["choices"][0]["message"].get("content") or ""

    def complete(self, request: dict[str, Any]) -> Any:
        """The endpoint's whole answer, which has a message and token counts."""
        request = {**request, **self._fields}
        entry = self._cache / f"{hashlib.sha256(json.dumps(request, sort_keys=True).encode()).hexdigest()}.json"
        try:
            return json.loads(entry.read_text())
        except (FileNotFoundError, json.JSONDecodeError):  # An interruption can leave half an entry.
            completion = post_completion(self._client, request)
        entry.write_text(json.dumps(completion))
        return completion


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
