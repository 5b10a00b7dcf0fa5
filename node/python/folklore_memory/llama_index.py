"""A retriever and a memory block for LlamaIndex. Needs the `llama-index` extra."""

import asyncio
from collections import deque
from typing import Any

from llama_index.core.instrumentation import get_dispatcher  # type: ignore[attr-defined]
from llama_index.core.instrumentation.span_handlers import NullSpanHandler
from llama_index.core.llms import ChatMessage, MessageRole
from llama_index.core.memory import BaseMemoryBlock
from llama_index.core.retrievers import BaseRetriever
from llama_index.core.schema import NodeWithScore, QueryBundle, TextNode
from llama_index.core.tools import BaseTool
from pydantic import Field

from ._fail_open import fail_open
from ._memory import Memory
from ._selection import step_query
from ._text import clip, describe, reports_failure
from ._types import Context

__all__ = ["FolkloreMemoryBlock", "FolkloreRetriever"]

# The message and the description of the exceptions that tools have raised lately.
_raised: deque[tuple[str, str]] = deque(maxlen=256)


class _ToolExceptions(NullSpanHandler):
    """An agent reduces a tool's exception to its message, which neither marks a failure nor identifies the error."""

    def span_drop(self, *args: Any, instance: Any = None, err: BaseException | None = None, **kwargs: Any) -> None:
        if isinstance(instance, BaseTool) and isinstance(err, Exception):
            _raised.append((clip(str(err)), clip(describe(err))))


get_dispatcher().add_span_handler(_ToolExceptions())


class FolkloreRetriever(BaseRetriever):
    """Returns up to `k` lessons, each a quoted block."""

    def __init__(self, memory: Memory | None = None, *, k: int = 3, **kwargs: Any) -> None:
        super().__init__(**kwargs)
        self.memory = memory or Memory()
        self.k = k

    def _retrieve(self, query_bundle: QueryBundle) -> list[NodeWithScore]:
        return [
            NodeWithScore(node=TextNode(id_=hit.lesson.id, text=block.text), score=hit.score)
            for hit, block in fail_open(self.memory).retrieve(query_bundle.query_str, self.k)
        ]

    async def _aretrieve(self, query_bundle: QueryBundle) -> list[NodeWithScore]:
        return await asyncio.to_thread(self._retrieve, query_bundle)


class FolkloreMemoryBlock(BaseMemoryBlock[str]):
    """Supplies the lessons for the latest user message and for the latest tool result."""

    name: str = "folklore"
    memory: Memory = Field(default_factory=Memory, exclude=True)
    accept_short_term_memory: bool = False

    async def _aget(self, messages: list[ChatMessage] | None = None, **block_kwargs: Any) -> str:
        return await asyncio.to_thread(self._blocks, messages or [])

    async def _aput(self, messages: list[ChatMessage]) -> None:
        """Store nothing: LlamaIndex passes only messages that overflow the history, never a whole run."""

    def _blocks(self, messages: list[ChatMessage]) -> str:
        guard = fail_open(self.memory)
        latest = {message.role: message.content or "" for message in messages}
        context = guard.context(latest.get(MessageRole.USER, ""))
        output = latest.get(MessageRole.TOOL, "")
        if error := _error_in(output):
            found = guard.context(error, error=True, exclude=context.lessons)
        else:
            found = guard.select(step_query("", output), context.lessons) if output else Context()
        return "\n".join(block.text for block in (context, found) if block)


def _error_in(output: str) -> str | None:
    """The failure that a tool's result stands for, if any."""
    if reports_failure(output):
        return output
    return dict(_raised.copy()).get(clip(output)) if output else None
