"""Calls the hooks and the MCP server that `folklore install claude-code` registered, as that client does."""

import json
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Protocol

from .machine import HarnessError


class Execute(Protocol):
    def __call__(self, *command: str, stdin: str = "") -> tuple[int, str, str]:
        """Run the command in the checkout. Return its status, stdout and stderr."""


@dataclass(frozen=True)
class HookReply:
    body: dict[str, Any]
    stderr: str

    @property
    def context(self) -> str:
        return str(self.body.get("hookSpecificOutput", {}).get("additionalContext", ""))


@dataclass(frozen=True)
class Installation:
    home: Path
    checkout: str
    execute: Execute

    def hook(self, session: str, event: str, **fields: Any) -> Iterator[HookReply]:
        settings = json.loads((self.home / ".claude/settings.json").read_text())
        payload = json.dumps({"session_id": session, "cwd": self.checkout, "hook_event_name": event, **fields})
        for group in settings["hooks"].get(event, []):
            for hook in group["hooks"]:
                project = f"CLAUDE_PROJECT_DIR={self.checkout}"
                _, stdout, stderr = self.execute("env", project, "sh", "-c", hook["command"], stdin=payload)
                yield HookReply(json.loads(stdout.strip() or "{}"), stderr)

    def mcp(self, method: str, **params: Any) -> tuple[Any, Any]:
        """Send one request to the registered MCP server. Return the results of the handshake and of the request."""
        server = json.loads((self.home / ".claude.json").read_text())["mcpServers"]["folklore"]
        client = {"name": "claude-code", "version": "2"}
        handshake = {"protocolVersion": "2025-06-18", "capabilities": {}, "clientInfo": client}
        messages: list[dict[str, Any]] = [
            {"id": 1, "method": "initialize", "params": handshake},
            {"method": "notifications/initialized"},
            {"id": 2, "method": method, "params": params},
        ]
        lines = "".join(json.dumps({"jsonrpc": "2.0", **message}) + "\n" for message in messages)
        _, stdout, stderr = self.execute(server["command"], *server["args"], stdin=lines)
        replies = {reply.get("id"): reply for reply in map(json.loads, stdout.splitlines())}
        if 2 not in replies:
            raise HarnessError(f"the MCP server did not answer: {stderr}")
        if "error" in replies[2]:
            raise HarnessError(replies[2]["error"]["message"])
        return replies[1]["result"], replies[2]["result"]
