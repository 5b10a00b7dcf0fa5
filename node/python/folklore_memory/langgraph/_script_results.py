"""Gives a script JSON where LangChain would give the model Python's own notation, which a script cannot parse."""

import functools
import json
from typing import Any

from langchain_core.messages.tool import ToolOutputMixin
from langchain_core.tools import BaseTool

from .._script_values import readable_text


def with_json_results(tool: BaseTool) -> BaseTool:
    """A stand-in for `tool`. LangChain makes the text before any hook sees the value, so only the tool can."""

    def converted(output: Any) -> Any:
        if tool.response_format != "content_and_artifact":
            return _content_of(output)
        return (_content_of(output[0]), *output[1:]) if isinstance(output, tuple) and output else output

    @functools.wraps(tool._run)
    def run(*args: Any, **kwargs: Any) -> Any:
        return converted(tool._run(*args, **kwargs))

    @functools.wraps(tool._arun)
    async def arun(*args: Any, **kwargs: Any) -> Any:
        return converted(await tool._arun(*args, **kwargs))

    stand_in = tool.model_copy()
    vars(stand_in).update(_run=run, _arun=arun)
    return stand_in


def _content_of(value: Any) -> Any:
    if any(isinstance(item, ToolOutputMixin) for item in (value if isinstance(value, list) else [value])):
        return value
    try:
        json.dumps(value, allow_nan=False, ensure_ascii=False).encode()
    except (TypeError, ValueError):
        return readable_text(value)
    return value
