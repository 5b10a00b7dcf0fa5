"""A scripted agent that runs the hooks in a settings file, and the disk image that a sandbox starts from."""

import json
import shutil
import uuid
from pathlib import Path
from typing import Any

from .machine import Machine

HOOK_FILES = {
    "claude-code": ".claude/settings.json",
    "copilot": ".github/hooks/folklore.json",
    "cursor": ".cursor/hooks.json",
}


def put_on_path(machine: Machine) -> Machine:
    folder = machine.home / "bin"
    folder.mkdir()
    (folder / "folklore").symlink_to(machine.program)
    machine.environment["PATH"] = f"{folder}:{machine.environment['PATH']}"
    return machine


def commit_all(machine: Machine, branch: str = "main") -> None:
    machine.git("add", "--all")
    machine.git("commit", "--message", "Work")
    machine.git("push", "origin", f"HEAD:refs/heads/{branch}")


class Agent:
    """One conversation. It loads the hooks below `settings`, by default the repository's, and sends each event once."""

    def __init__(self, machine: Machine, client: str = "claude-code", settings: Path | None = None) -> None:
        self.machine = machine
        self.id = uuid.uuid4().hex
        self.hooks = json.loads(((settings or machine.folder) / HOOK_FILES[client]).read_text())["hooks"]
        self.notices = ""

    def send(self, name: str, **fields: Any) -> str:
        """Return the text for the model."""
        entry = self.hooks[name][0]
        command = entry.get("hooks", [entry])[0]["command"]
        event = {"hook_event_name": name, "session_id": self.id, "cwd": str(self.machine.folder), **fields}
        reply = json.loads(self.machine.run("sh", "-c", command, stdin=json.dumps(event)).stdout or "{}")
        self.notices += reply.get("systemMessage", "")
        reply = reply.get("hookSpecificOutput", reply)
        return str(reply.get("additionalContext") or reply.get("additional_context") or "")

    def begin(self, **fields: Any) -> str:
        return self.send("SessionStart") + self.send("UserPromptSubmit", prompt="Add a page", **fields)

    def step(self, name: str = "PostToolUse", **fields: Any) -> str:
        call = {"tool_name": "Bash", "tool_input": {"command": "ls"}, "tool_use_id": uuid.uuid4().hex}
        return self.send(name, **call, **fields)


class Image:
    """Restores a home in place. As after a disk snapshot, the store cannot tell, and reuses its sequence numbers."""

    def __init__(self, machine: Machine) -> None:
        machine.stop()
        self.machine = machine
        self.files = {path: path.read_bytes() for path in machine.data.rglob("*") if path.is_file()}

    def restore(self) -> None:
        self.machine.stop()
        shutil.rmtree(self.machine.folder / ".folklore-lessons", ignore_errors=True)
        for path in list(self.machine.data.rglob("*")):
            if path.is_file() and path not in self.files:
                path.unlink()
        for path, content in self.files.items():
            if not path.exists() or path.read_bytes() != content:
                path.parent.mkdir(parents=True, exist_ok=True)
                path.touch(0o600)
                path.write_bytes(content)
