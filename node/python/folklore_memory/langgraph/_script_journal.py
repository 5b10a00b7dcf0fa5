"""Remembers what scripts have done, because LangGraph executes a node again after an interrupt, an error or a crash."""

import threading
import uuid
from collections.abc import Sequence
from typing import Any

from langchain_core.runnables import RunnableConfig
from langgraph._internal._constants import CONFIG_KEY_CHECKPOINTER
from langgraph.checkpoint.base import BaseCheckpointSaver, CheckpointTuple
from langgraph.prebuilt import ToolRuntime

from .._script import Call, Journal

# No graph has this channel, so LangGraph keeps these writes and never applies them.
_CHANNEL = "folklore_script"
_MAX_REMEMBERED = 256

# For retries without a checkpointer, and while the step's checkpoint is still being saved.
_remembered: dict[str, Journal] = {}
_mutex = threading.Lock()


class SavedJournal:
    """The journal of one call of `script`. A checkpointer keeps it among the writes of the step's checkpoint."""

    def __init__(self, runtime: ToolRuntime[Any, Any]) -> None:
        info = runtime.execution_info
        self._key = f"{info.task_id if info else uuid.uuid4()}:{runtime.tool_call_id}"
        self._saver: BaseCheckpointSaver[Any] | None = None
        self._checkpoint: RunnableConfig = {}
        if info and info.thread_id is not None:
            self._saver = runtime.config["configurable"].get(CONFIG_KEY_CHECKPOINTER)
            # The last part of the namespace names the task.
            namespace = info.checkpoint_ns.rpartition("|")[0]
            self._checkpoint["configurable"] = runtime.config["configurable"] | {
                "checkpoint_ns": namespace,
                "checkpoint_id": info.checkpoint_id,
            }
        with _mutex:
            self._journal = _remembered.setdefault(self._key, Journal())
            if len(_remembered) > _MAX_REMEMBERED:
                del _remembered[next(iter(_remembered))]

    def account(self) -> str | None:
        """See `Journal.account`."""
        return self._account(self._saver.get_tuple(self._checkpoint) if self._saver else None)

    async def aaccount(self) -> str | None:
        return self._account(await self._saver.aget_tuple(self._checkpoint) if self._saver else None)

    def add(self, entry: Call | str) -> None:
        """Add a call that is about to begin, or the final text."""
        writes, task_id = self._add(entry)
        if self._saver:
            self._saver.put_writes(self._checkpoint, writes, task_id)

    async def aadd(self, entry: Call | str) -> None:
        writes, task_id = self._add(entry)
        if self._saver:
            await self._saver.aput_writes(self._checkpoint, writes, task_id)

    def _add(self, entry: Call | str) -> tuple[Sequence[tuple[str, Any]], str]:
        position = len(self._journal.begun)
        if isinstance(entry, Call):
            self._journal.begun.append(str(entry))
        else:
            self._journal.text = entry
        value = {"key": self._key, "position": position, "is_call": isinstance(entry, Call), "text": str(entry)}
        # Checkpointers keep only the first writes of a task, and some need its id to be a UUID.
        return [(_CHANNEL, value)], str(uuid.uuid5(uuid.NAMESPACE_OID, f"{self._key}:{position}"))

    def _account(self, saved: CheckpointTuple | None) -> str | None:
        writes = (saved.pending_writes if saved else None) or []
        entries = [value for _, channel, value in writes if channel == _CHANNEL and value["key"] == self._key]
        journal = Journal()
        for entry in sorted(entries, key=lambda entry: entry["position"]):
            if entry["is_call"]:
                journal.begun.append(entry["text"])
            else:
                journal.text = entry["text"]
        return self._journal.account() or journal.account()
