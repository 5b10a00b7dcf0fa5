"""A coding agent with a shell, which reports to Folklore's hooks as Claude Code does."""

import subprocess
import sys
import uuid
from pathlib import Path
from typing import Any

from ..agent_benchmark.sites import BANK, Node, SiteError
from ..live.installation import Installation
from .benchmark import Arm
from .chat import Chat, Json, arguments_of, text_of, tool_result

INSTRUCTIONS = "You are a coding agent in the user's checkout. The user is away: finish the task, and then reply."
MAX_REPLIES = 60
MAX_OUTPUT = 20_000
MCP_PREFIX = "mcp__folklore__"
SHELL = {
    "name": "Bash",
    "description": "Runs a command in the checkout. The machine is offline.",
    "parameters": {"type": "object", "properties": {"command": {"type": "string"}}, "required": ["command"]},
}


def sandboxed(checkout: Path, command: str) -> tuple[int, str]:
    """The command sees the checkout, the system's programs and this Python: no answers, nodes or network."""
    options = ["--unshare-all", "--die-with-parent", "--proc", "/proc", "--dev", "/dev", "--tmpfs", "/tmp"]
    for path in ("/usr", "/bin", "/lib", "/lib64", "/etc/alternatives", sys.base_prefix, sys.prefix):
        options += ["--ro-bind-try", path, path]
    options += ["--bind", str(checkout), str(checkout), "--chdir", str(checkout)]
    done = subprocess.run(
        ["bwrap", *options, "timeout", "120", "bash", "-c", f"exec 2>&1; {command}"],
        env={"PATH": f"{sys.prefix}/bin:/usr/bin:/bin", "HOME": "/tmp", "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"},
        stdin=subprocess.DEVNULL,
        capture_output=True,
        errors="replace",
    )
    if done.stderr.startswith("bwrap:"):
        raise SiteError(done.stderr)
    return done.returncode, (done.stdout + done.stderr)[:MAX_OUTPUT]


class Session:
    """One conversation's calls of Folklore. `memory` collects the text that the hooks and MCP tools return."""

    def __init__(self, node: Node, checkout: Path) -> None:
        self._checkout = checkout
        self._id = str(uuid.uuid4())
        self._installation = Installation(checkout.parent / "home", str(checkout), self._execute)
        self.memory = ""
        self._installation.home.mkdir(exist_ok=True)
        status, stdout, stderr = self._execute(*node.command, "install", "claude-code", "--bank", BANK, "--no-import")
        if status:
            raise SiteError(f"folklore install failed: {stdout}{stderr}")

    def _execute(self, *command: str, stdin: str = "") -> tuple[int, str, str]:
        environment = {"HOME": str(self._installation.home), "PATH": "/usr/bin:/bin"}
        done = subprocess.run(command, cwd=self._checkout, env=environment, input=stdin, capture_output=True, text=True)
        return done.returncode, done.stdout, done.stderr

    def hook(self, event: str, **fields: Any) -> str:
        replies = self._installation.hook(self._id, event, **fields)
        text = "".join(f"\n\n[{event} hook additional context]\n{reply.context}" for reply in replies if reply.context)
        self.memory += text
        return text

    def server(self) -> tuple[str, list[Json]]:
        """The MCP server's instructions and tools."""
        server, listing = self._installation.mcp("tools/list")
        tools = [
            {"name": MCP_PREFIX + tool["name"], "description": tool["description"], "parameters": tool["inputSchema"]}
            for tool in listing["tools"]
        ]
        return server.get("instructions", ""), tools

    def call(self, name: str, arguments: Json) -> tuple[int, str]:
        _, result = self._installation.mcp("tools/call", name=name.removeprefix(MCP_PREFIX), arguments=arguments)
        text = "\n".join(block.get("text", "") for block in result["content"])
        self.memory += f"\n\n{text}"
        return int(result.get("isError", False)), text

    def replay(self, turns: list[Json]) -> None:
        """Report a recorded chat."""
        self.hook("SessionStart", source="startup")
        for turn in turns:
            if turn["role"] == "user":
                self.hook("UserPromptSubmit", prompt=turn["text"])
            else:
                self.hook("Stop", stop_hook_active=False, last_assistant_message=turn["text"])
        self.hook("SessionEnd", reason="prompt_input_exit")


class Agent:
    def __init__(self, checkout: Path, arm: Arm) -> None:
        self._checkout = checkout
        self._session = Session(arm.node, checkout) if arm.node else None
        self._tools: list[Json] = [SHELL]
        instructions = INSTRUCTIONS
        if self._session:
            text, tools = self._session.server()
            instructions += f"\n\n[MCP server folklore]\n{text}"
            self._tools += tools
        self.messages = [arm.system_message(instructions)]

    @property
    def memory(self) -> str:
        return self._session.memory if self._session else ""

    def work(self, model: Chat, prompt: str) -> None:
        context = self._hook("SessionStart", source="startup") + self._hook("UserPromptSubmit", prompt=prompt)
        self.messages.append({"role": "user", "content": prompt + context})
        tools = [{"type": "function", "function": tool} for tool in self._tools]
        for _ in range(MAX_REPLIES):
            reply = model({"messages": self.messages, "tools": tools})
            self.messages.append(reply)
            if not reply.get("tool_calls"):
                self._hook("Stop", stop_hook_active=False, last_assistant_message=text_of(reply))
                break
            self.messages += [tool_result(call, self._call(call)) for call in reply["tool_calls"]]
        self._hook("SessionEnd", reason="prompt_input_exit")

    def _hook(self, event: str, **fields: Any) -> str:
        return self._session.hook(event, **fields) if self._session else ""

    def _call(self, call: Json) -> str:
        name = call["function"]["name"]
        arguments = arguments_of(call)
        if all(tool["name"] != name for tool in self._tools):
            return f"There is no tool {name}."
        if self._session and name.startswith(MCP_PREFIX):
            status, output = self._session.call(name, arguments)
        elif "command" in arguments:
            status, output = sandboxed(self._checkout, arguments["command"])
        else:
            return "The argument `command` is missing."
        use = {"tool_name": name, "tool_input": arguments, "tool_use_id": call["id"]}
        if status:
            error = f"Exit code {status}\n{output}"
            return error + self._hook("PostToolUseFailure", error=error, is_interrupt=False, **use)
        return output + self._hook("PostToolUse", tool_response={"stdout": output, "stderr": ""}, **use)
