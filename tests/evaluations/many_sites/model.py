"""The scripted model as the sites see it, with a record of their calls."""

import json
import threading
import time
from dataclasses import asdict, dataclass
from enum import Enum
from pathlib import Path

from ..common.chat import Json, text_of
from ..common.report import CHARS_PER_TOKEN
from ..common.writer import is_model_check, is_screening
from .writer import ScriptedWriter, is_merge


class Purpose(str, Enum):
    MERGE = "merge"
    SAFETY_CHECK = "safety check"
    OTHER = "other"


LATENCY_S = {Purpose.MERGE: 2.0, Purpose.SAFETY_CHECK: 0.0, Purpose.OTHER: 0.3}


@dataclass(frozen=True)
class Call:
    site: str
    purpose: Purpose
    tokens: int
    """An estimate from the size of the request."""


class RecordingModel:
    """Answers all sites. `log` gets each call with its prompt and reply."""

    def __init__(self, writer: ScriptedWriter, log: Path) -> None:
        self._writer = writer
        self._log = log
        self._lock = threading.Lock()
        self.calls: list[Call] = []
        self.busy_until = time.monotonic()
        """When the last call so far ends."""

    def answer(self, site: str, request: Json) -> Json:
        if is_model_check(request):
            return {"role": "assistant", "content": "OK"}
        prompt = "\n".join(map(text_of, request["messages"]))
        if is_screening(request):
            purpose = Purpose.SAFETY_CHECK
            reply = self._writer.verdicts(prompt)
        else:
            purpose = Purpose.MERGE if is_merge(prompt) else Purpose.OTHER
            reply = self._writer.operations(prompt)
        self._record(Call(site, purpose, len(json.dumps(request)) // CHARS_PER_TOKEN), prompt, reply)
        time.sleep(LATENCY_S[purpose])
        return {"role": "assistant", "content": json.dumps(reply)}

    def _record(self, call: Call, prompt: str, reply: Json) -> None:
        with self._lock, self._log.open("a") as log:
            self.calls.append(call)
            self.busy_until = max(self.busy_until, time.monotonic() + LATENCY_S[call.purpose])
            print(json.dumps({"at": time.time(), **asdict(call), "prompt": prompt, "reply": reply}), file=log)
