"""A stand-in coding client. It runs a live model's commands, and reports them to the hooks as Claude Code does."""

import json
import sys
import uuid
from pathlib import Path
from typing import Any

from .installation import Installation
from .machine import HarnessError
from .runs import FINAL, Run, Trial

MAX_OUTPUT = 20_000
INSTRUCTION_FILES = ("CLAUDE.md", "AGENTS.md")
INTERFACE = """\
You are a coding agent, working for a user in {checkout} on the user's machine, which is offline.
This program is your only access to that machine. Each command runs in a new Bash shell in that folder.

  {program} 'COMMAND'
      runs a command
  {program} - <<'END_OF_SCRIPT'
      runs the script on stdin
  {program} done 'ANSWER'
      sends your answer to the user's message (`done -` reads it from stdin), and prints the user's next message
      or that the conversation is over. Go on until it is over."""
TOOL_INTERFACE = """\
  {program} tool NAME 'JSON'
      calls a tool of the MCP server below with these arguments (`-` reads them from stdin)
  {program} tool NAME
      prints the tool's description and arguments"""


def define(tool: dict[str, Any]) -> str:
    return f"{tool['name']}: {tool['description']} Arguments: {json.dumps(tool['inputSchema'], ensure_ascii=False)}"


def introduce(tool: dict[str, Any]) -> str:
    """Claude Code shows only a tool's name at first, unless the server asks for more."""
    if tool.get("_meta", {}).get("anthropic/alwaysLoad"):
        return f"- {define(tool)}"
    return f"- {tool['name']}"


class Client:
    def __init__(self, run: Run) -> None:
        self.run = run
        self.machine = run.machine
        self.installation = Installation(self.machine.home, self.machine.checkout, self.execute)

    def execute(self, *command: str, stdin: str = "") -> tuple[int, str, str]:
        return self.machine.execute(*command, workspace=self.run.folder, stdin=stdin)

    def hook(self, event: str, **fields: Any) -> None:
        """Run the commands that `folklore install` registered for the event."""
        if not self.run.has_memory:
            return
        session = self.run.events("start")[0]["session"]
        for reply in self.installation.hook(session, event, **fields):
            self.run.log("hook", event=event, context=reply.context, reply=reply.body, stderr=reply.stderr)
            if reply.context:
                print(f"\n[{event} hook additional context]\n{reply.context}")

    def start(self) -> None:
        with self.machine.locked():
            self.machine.boot()
            if self.run.has_memory:
                self.machine.require("folklore", "up", "--detach")
            self.run.log("start", session=str(uuid.uuid4()))
        print(INTERFACE.format(program=self.run.executable, checkout=self.machine.checkout))
        if self.run.has_memory:
            print(TOOL_INTERFACE.format(program=self.run.executable))
            server, listing = self.installation.mcp("tools/list")
            text = "\n".join([server.get("instructions", ""), "Tools:", *map(introduce, listing["tools"])])
            self.run.log("instructions", text=text)
            print(f"\n[MCP server folklore]\n{text}")
        for name in INSTRUCTION_FILES:
            if (path := self.run.folder / "checkout" / name).exists():
                print(f"\n[{name}]\n{path.read_text()}")
                break
        self.hook("SessionStart", source="startup")
        self.prompt(self.run.task.turns[0])

    def prompt(self, text: str) -> None:
        self.run.log("prompt", text=text)
        print(f"\nThe user says: {text}")
        self.hook("UserPromptSubmit", prompt=text)

    def call(self, command: str) -> None:
        # A low priority keeps one run's build from making another run's hook miss its deadline.
        code, stdout, stderr = self.execute("nice", "bash", "-c", f"exec 2>&1; {command}")
        output = stdout + stderr
        if len(output) > MAX_OUTPUT:
            output = f"{output[: MAX_OUTPUT // 2]}\n[…]\n{output[-MAX_OUTPUT // 2 :]}"
        shown = f"Exit code {code}\n{output}" if code else output
        print(shown)
        self.run.log("call", command=command, code=code, output=output)
        use = {"tool_name": "Bash", "tool_input": {"command": command}, "tool_use_id": uuid.uuid4().hex}
        if code:
            self.hook("PostToolUseFailure", error=shown, is_interrupt=False, **use)
        else:
            self.hook("PostToolUse", tool_response={"stdout": output, "stderr": ""}, **use)

    def describe_tool(self, name: str) -> None:
        _, listing = self.installation.mcp("tools/list")
        text = next((define(tool) for tool in listing["tools"] if tool["name"] == name), f"There is no tool {name}.")
        self.run.log("instructions", text=text)
        print(text)

    def call_tool(self, name: str, arguments: str) -> None:
        use = {"tool_name": f"mcp__folklore__{name}", "tool_input": json.loads(arguments)}
        use["tool_use_id"] = uuid.uuid4().hex
        _, result = self.installation.mcp("tools/call", name=name, arguments=use["tool_input"])
        output = "\n".join(block.get("text", "") for block in result["content"])
        print(output)
        self.run.log("tool", command=f"{name} {arguments}", output=output)
        if result.get("isError"):
            self.hook("PostToolUseFailure", error=output, is_interrupt=False, **use)
        else:
            self.hook("PostToolUse", tool_response=result["content"], **use)

    def done(self, answer: str) -> None:
        self.run.log("answer", text=answer)
        self.hook("Stop", stop_hook_active=False, last_assistant_message=answer)
        remaining = self.run.task.turns[len(self.run.events("prompt")) :]
        if remaining:
            self.prompt(remaining[0])
        else:
            self.end()
            print("The conversation is over.")

    def end(self) -> None:
        """End the conversation, and halt the machine unless another conversation is open on it."""
        self.hook("SessionEnd", reason="prompt_input_exit")
        with self.machine.locked():
            self.run.log("end")
            if any(run.machine == self.machine and run.state() == "open" for run in self.run.trial.runs):
                return
            try:
                if self.run.has_memory:
                    self.machine.stop_node(FINAL)
            except HarnessError as error:
                self.run.log("fault", text=str(error))
            finally:
                self.machine.halt()


def text_of(argument: str) -> str:
    return sys.stdin.read() if argument == "-" else argument


def main(folder: str, name: str, *arguments: str) -> None:
    run = next(run for run in Trial(Path(folder)).runs if run.name == name)
    client = Client(run)
    match run.state(), arguments:
        case "over", _:
            print("The conversation is over.")
        case "new", ("start",):
            client.start()
        case "new", _:
            raise HarnessError(f"run `{run.executable} start` first")
        case _, ("start",):
            raise HarnessError(f"already started. The user said: {run.events('prompt')[-1]['text']}")
        case _, ("done", answer):
            client.done(text_of(answer))
        case _, ("tool", tool) if run.has_memory:
            client.describe_tool(tool)
        case _, ("tool", tool, tool_arguments) if run.has_memory:
            client.call_tool(tool, text_of(tool_arguments))
        case _, (command,) if command != "done":
            client.call(text_of(command))
        case _:
            raise HarnessError(f"usage: {run.executable} 'COMMAND' | - | done 'ANSWER'")


if __name__ == "__main__":
    try:
        main(*sys.argv[1:])
    except (HarnessError, json.JSONDecodeError) as error:
        sys.exit(f"error: {error}")
