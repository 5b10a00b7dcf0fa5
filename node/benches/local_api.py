"""Calls the daemon that serves a benchmark's home."""

import json
import time
from contextlib import closing
from http.client import HTTPConnection
from pathlib import Path
from typing import Any

POLL_SECONDS = 0.5


def call(home: Path, route: str, body: dict[str, Any] | None = None) -> Any:
    notice = json.loads((home / "daemon.json").read_text())
    headers = {"Authorization": f"Bearer {notice['token']}", "Content-Type": "application/json"}
    with closing(HTTPConnection(notice["http"])) as connection:
        connection.request("POST" if body else "GET", f"/v1/{route}", json.dumps(body) if body else None, headers)
        response = connection.getresponse()
        reply = response.read()
    if response.status >= 300:
        raise SystemExit(f"{route}: status {response.status}: {reply.decode()}")
    return json.loads(reply)


def await_reranker(home: Path) -> None:
    """Waits until the model is loaded and has embedded every lesson, unless the program does not re-rank."""
    while True:
        checks = call(home, "doctor", {"verify": False})["checks"]
        state = next((check["detail"] for check in checks if check["name"] == "re-ranking"), "")
        if state.startswith("cannot") or "_OFFLINE is set" in state:
            raise SystemExit(state)
        if not state.startswith("downloading"):
            break
        time.sleep(POLL_SECONDS)
    while (progress := call(home, "status").get("reranking")) and progress["waiting"]:
        time.sleep(POLL_SECONDS)
