"""Schemathesis hooks. Random names fail at the first lookup, so most requests get ones that exist."""

import gc
import json
import os
import zlib
from typing import Any

import schemathesis

KNOWN: dict[str, object] = json.loads(os.environ["KNOWN_VALUES"])

# Schemathesis keeps its cases, so frequent collections would find little.
gc.set_threshold(100_000)

schemathesis.serializer.alias("application/vnd.folklore.bundle", "application/octet-stream")


@schemathesis.hook
def before_call(_context: schemathesis.HookContext, case: schemathesis.Case, _kwargs: dict[str, Any]) -> None:
    if case.path == "/v1/forget":  # It would erase the known lesson.
        return
    if case.path == "/v1/token/revoke" and isinstance(case.body, dict) and case.body.get("name") == "fuzzer":
        case.body = case.body | {"name": "other"}  # Schemathesis reuses names from responses, its own token's too.
    if isinstance(case.body, dict) and zlib.crc32(ascii(case.body).encode()) % 4:
        case.body = case.body | {name: value for name, value in KNOWN.items() if name in case.body}
    if isinstance(case.body, dict) and case.body.get("wait") is True:
        # If the fuzzer has blocked the only peer, `sync` waits as long as it is told to.
        case.body = case.body | {"timeout_ms": 100}
