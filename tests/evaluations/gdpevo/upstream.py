"""The model server of one company in one arm. A request's `model` chooses a recording, the writer or the agent."""

import json
from dataclasses import dataclass
from pathlib import Path

from ..common.chat import Chat, Json
from ..common.jobs import write_whole
from .program import FORWARDED, recording
from .writers import WRITER_CALLS, ask_writer


@dataclass(frozen=True)
class Upstream:
    agent: Chat
    writer: Chat
    folder: Path

    def __call__(self, request: Json) -> Json:
        messages = request["messages"]
        role, _, name = request["model"].partition("/")
        if role == "recorded":
            return recording(self.folder, name).messages[len(messages)]
        if role == "writer":
            return ask_writer(self.writer, request, self.folder / WRITER_CALLS)
        write_whole(self.folder / FORWARDED, json.dumps(messages))
        return self.agent(request)
