"""Writes steps in the form that the daemon's extraction rules read."""

import json
import re
from collections.abc import Mapping
from typing import Any

# Three fields fit the daemon's 256 KiB per step, with room for redaction placeholders.
MAX_FIELD_BYTES = 64 * 1024
# A task or reason of this size fits the request limit even if every byte is escaped.
MAX_TASK_BYTES = 32 * 1024

_OMITTED = b"\n[truncated]\n"
_SHELL_TOOL = re.compile(r"bash|shell|terminal|(run|exec|execute)_?command", re.IGNORECASE)
_FAILURE = re.compile(r"\s*(<returncode>(?!0<)|\w*(error|exception):|traceback \(|exit code:? -?[1-9])", re.IGNORECASE)


def clip(text: str, limit: int = MAX_FIELD_BYTES) -> str:
    """Keep the start and the end of a text, in at most `limit` bytes."""
    data = text.encode(errors="replace")
    if len(data) > limit:
        half = (limit - len(_OMITTED)) // 2
        # Cut between words: redaction would not recognise half a secret.
        word = bytes(range(0x21, 0x7F)).translate(None, b'",<>')
        data = data[:half].rstrip(word) + _OMITTED + data[-half:].lstrip(word)
    return data.decode(errors="ignore")


def tool_action(name: str, arguments: Mapping[str, Any]) -> str:
    """The action of a step that calls a tool: the bare command for a shell, otherwise `name {json}`."""
    command = arguments.get("command", arguments.get("cmd"))
    if isinstance(command, str) and _SHELL_TOOL.search(name):
        return command
    return f"{name} {json.dumps(dict(arguments), ensure_ascii=False, separators=(',', ':'), default=str)}"


def with_returncode(output: str, returncode: int) -> str:
    if returncode == 0 or output.startswith("<returncode>"):
        return output
    return f"<returncode>{returncode}</returncode>\n{output}"


def reports_failure(output: str) -> bool:
    """Whether the output starts with an error or a non-zero exit code."""
    return _FAILURE.match(output) is not None


def describe(error: BaseException) -> str:
    return f"{type(error).__name__}: {error}"
