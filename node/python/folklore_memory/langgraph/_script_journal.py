"""Remembers what scripts have done, because LangGraph executes a node again after an interrupt, an error or a crash."""

import threading
import uuid
from collections.abc import Sequence
from dataclasses import asdict, dataclass
from typing import Any

from langchain_core.runnables import RunnableConfig
from langgraph._internal._constants import CONFIG_KEY_CHECKPOINTER
from langgraph.checkpoint.base import BaseCheckpointSaver, CheckpointTuple
from langgraph.prebuilt import ToolRuntime

from .._script import Call, Journal
from .._types import Json

# No graph has this channel, so LangGraph keeps these writes and never applies them.
_CHANNEL = "folklore_script_engine"
_MAX_REMEMBERED = 256

# For retries without a checkpointer, and while the step's checkpoint is still being saved.
_remembered: dict[str, list[Json]] = {}
_mutex = threading.Lock()


@dataclass(frozen=True)
class Pause:
    """A call that waits for a person halfway. It goes on from its checkpoint when the node is resumed."""

    call: Call
    earlier_tasks: int
    """How many functions with `@task` the script's earlier calls have started."""


def call_entry(call: Call, state_updates: list[Json]) -> Json:
    """A call that is about to begin, and what its checks have added to the graph's state."""
    return {"is_call": True, "text": str(call), "state_updates": state_updates}


def text_entry(text: str, pause: Pause | None = None) -> Json:
    """The text for the model. With a pause, that call's result is still to be added."""
    return {"is_call": False, "text": text, "pause": asdict(pause) if pause else None}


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
            self._entries = _remembered.setdefault(self._key, [])
            if len(_remembered) > _MAX_REMEMBERED:
                del _remembered[next(iter(_remembered))]

    def load(self) -> None:
        if self._saver:
            self._load(self._saver.get_tuple(self._checkpoint))

    async def aload(self) -> None:
        if self._saver:
            self._load(await self._saver.aget_tuple(self._checkpoint))

    def account(self) -> str | None:
        """See `Journal.account`."""
        journal = Journal()
        for entry in self._entries:
            if entry["is_call"]:
                journal.begun.append(entry["text"])
            else:
                journal.text = entry["text"]
        return journal.account()

    def pause(self) -> Pause | None:
        saved = self._entries[-1].get("pause") if self._entries else None
        return Pause(Call(**saved["call"]), saved["earlier_tasks"]) if saved else None

    def state_updates(self) -> list[Json]:
        return [update for entry in self._entries for update in entry.get("state_updates", [])]

    def add(self, entry: Json) -> None:
        writes, task_id = self._add(entry)
        if self._saver:
            self._saver.put_writes(self._checkpoint, writes, task_id)

    async def aadd(self, entry: Json) -> None:
        writes, task_id = self._add(entry)
        if self._saver:
            await self._saver.aput_writes(self._checkpoint, writes, task_id)

    def _add(self, entry: Json) -> tuple[Sequence[tuple[str, Any]], str]:
        position = len(self._entries)
        value = entry | {"key": self._key, "position": position}
        self._entries.append(value)
        # Checkpointers keep only the first writes of a task, and some need its id to be a UUID.
        return [(_CHANNEL, value)], str(uuid.uuid5(uuid.NAMESPACE_OID, f"{self._key}:{position}"))

    def _load(self, saved: CheckpointTuple | None) -> None:
        writes = (saved.pending_writes if saved else None) or []
        entries = [value for _, channel, value in writes if channel == _CHANNEL and value["key"] == self._key]
        # Another process may have gone on since this one last ran the node.
        if len(entries) > len(self._entries):
            self._entries[:] = sorted(entries, key=lambda entry: entry["position"])
