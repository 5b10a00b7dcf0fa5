"""The model that site A's daemon asks to reflect on each run."""

import hashlib
import json
import logging
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

from ..agent_benchmark.model import ModelError
from ..agent_benchmark.sites import Node, SiteError
from .relay import serve
from .tasks import Json

logger = logging.getLogger(__package__)

POLL_S = 0.2


@dataclass(frozen=True)
class Author:
    """An OpenAI-compatible API."""

    url: str
    model: str
    key_file: Path | None = None

    def settings(self) -> str:
        """For `folklore.toml`."""
        values = {"provider": "openai", "url": self.url, "model": self.model}
        if self.key_file:
            values["key_file"] = str(self.key_file.resolve())
        lines = (f"{key} = {json.dumps(value, ensure_ascii=False)}\n" for key, value in values.items())
        # The author only writes lessons. It would otherwise also be asked to judge those that arrive from site B.
        return "[induction]\nscreen = false\n" + "".join(lines)


@contextmanager
def folder_author(folder: Path) -> Iterator[Author]:
    """For a model without an API: writes each prompt to `HASH.prompt.txt`, and waits for JSON in `HASH.answer.json`."""
    folder.mkdir(parents=True, exist_ok=True)
    closed = threading.Event()

    def complete(request: Json) -> Json:
        prompt = "".join(f"## {message['role']}\n\n{message['content']}\n\n" for message in request["messages"])
        name = hashlib.sha256(prompt.encode()).hexdigest()[:12]
        (folder / f"{name}.prompt.txt").write_text(prompt, encoding="utf-8")
        path = folder / f"{name}.answer.json"
        logger.info("reflection: reading %s as soon as it holds JSON", path)
        while (answer := _read_answer(path)) is None:
            if closed.wait(POLL_S):
                raise ModelError(f"the experiment ended without {path}")
        return {"choices": [{"message": {"role": "assistant", "content": answer}, "finish_reason": "stop"}]}

    with serve(complete) as url:
        try:
            yield Author(url, "folder")
        finally:
            closed.set()


def await_reflections(node: Node) -> int:
    """Returns the number of reflections that have failed for good."""
    while (jobs := node.memory.request("jobs"))["waiting"]:
        if jobs["error"]:
            raise SiteError(f"site A's author does not answer: {jobs['error']}")
        time.sleep(POLL_S)
    return int(jobs["failed"])


def _read_answer(path: Path) -> str | None:
    """None while the file is missing or half written."""
    try:
        text = path.read_text(encoding="utf-8")
        json.loads(text)
    except (FileNotFoundError, ValueError):
        return None
    return text
