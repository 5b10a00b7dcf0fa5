"""A throwaway user: a home, a git project and one real client that talks to the scripted model."""

import json
import shutil
import subprocess
from abc import ABC, abstractmethod
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import ClassVar

from .model import Call, Crowded, Json, Model, Turn

REPOSITORY = Path(__file__).resolve().parents[3]
TIMEOUT_SECONDS = 300


@dataclass
class Conversation:
    output: str
    requests: list[str]


class User(ABC):
    name: ClassVar[str]
    package: ClassVar[str]
    program: ClassVar[str]
    program_glob: ClassVar[str]
    hooks_file: ClassVar[str] = ""
    """The JSON file in the home that holds hooks, if the client has one."""
    resume_flags: ClassVar[Sequence[str]] = ("--continue",)
    stop_event: ClassVar[str] = "Stop"
    full_window_tokens: ClassVar[int] = 990_000

    def __init__(self, clients: Path, root: Path, binary: Path) -> None:
        self.root, self.binary = root, binary
        self.home, self.project, self.bin = root / "home", root / "app", root / "bin"
        for folder in (self.home, self.bin, root / "tmp"):
            folder.mkdir(parents=True)
        (program,) = (clients / self.name / "node_modules").glob(self.program_glob)
        (self.bin / self.program).symlink_to(program)
        (self.bin / "folklore").symlink_to(binary)
        for tool in ("node", "git"):
            (self.bin / tool).symlink_to(shutil.which(tool) or tool)
        self.model = Model(root / "requests.jsonl")
        self.env = {"HOME": str(self.home), "PATH": f"{self.bin}:/usr/bin:/bin", "TMPDIR": str(root / "tmp")}
        self.env["HF_HUB_OFFLINE"] = "1"
        self.env |= {"SHELL": "/bin/bash", "LANG": "C.UTF-8", "TERM": "xterm-256color"}
        self.is_plugin = False
        self.write(self.home / ".gitconfig", "[user]\nname = Test\nemail = test@example.com\n")
        # Codex runs hooks in a login shell.
        self.write(self.home / ".profile", f"PATH={self.env['PATH']}\n")
        self.make_project("app")
        self.configure()

    @property
    def client(self) -> str:
        """The client's name in Folklore's commands."""
        return self.name

    def make_project(self, name: str) -> Path:
        """The remote makes it the same project for every user, and is never contacted."""
        folder = self.root / name
        self.write(folder / "area.c", "#include <math.h>\nint main(int n, char **v) { return sqrt(n) < 1; }\n")
        self.write(folder / "assets/logo.txt", "logo\n")
        self.write(folder / "report.sh", '[ "$2" = nord ] || { echo "ledger 7 is sealed" >&2; exit 3; }\necho 42\n')
        script = (
            f"git init -q && git add . && git commit -qm start && git remote add origin git@example.com:acme/{name}"
        )
        self.run("sh", "-c", script, cwd=folder).check_returncode()
        return folder

    def write(self, path: Path, content: str | Json) -> None:
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(content if isinstance(content, str) else json.dumps(content, indent=2) + "\n")

    def run(self, *words: str, cwd: Path | None = None) -> subprocess.CompletedProcess[str]:
        result = subprocess.run(
            words,
            cwd=cwd or self.project,
            env=self.env,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            timeout=TIMEOUT_SECONDS,
        )
        with (self.root / "commands.log").open("a") as log:
            print(f"$ {words} -> {result.returncode}\n{result.stdout}{result.stderr}", file=log)
        return result

    def folklore(self, *words: str) -> str:
        result = self.run("folklore", *words)
        if result.returncode != 0:
            raise RuntimeError(f"folklore {' '.join(words)}: {result.stdout}{result.stderr}")
        return result.stdout

    def converse(self, prompt: str, *turns: Turn, cwd: Path | None = None, resume: bool = False) -> Conversation:
        """Runs one headless conversation, in which every permission prompt counts as a refusal."""
        requests = self.model.script(prompt, *turns)
        result = self.run(self.program, *self.headless(prompt, self.resume_flags if resume else ()), cwd=cwd)
        self.model.scripts[prompt].clear()
        return Conversation(result.stdout.strip(), requests)

    def install(self, *flags: str) -> str:
        report = self.folklore("install", self.client, "--no-import", *flags)
        self.trust_hooks()
        return report

    def trust_hooks(self) -> None:  # noqa: B027
        """Does what the client asks of a user before it runs new hooks."""

    def add_stop_hook(self, command: str) -> None:
        path = self.home / self.hooks_file
        settings = json.loads(path.read_text())
        settings["hooks"][self.stop_event].append(self.hook_entry(command))
        self.write(path, settings)
        self.trust_hooks()

    def hook_entry(self, command: str) -> Json:
        return {"hooks": [{"type": "command", "command": command}]}

    def headless(self, prompt: str, flags: Sequence[str]) -> Sequence[str]:
        return ["-p", prompt, *flags]

    def shell(self, command: str) -> Call:
        return "bash", {"command": command, "description": "Run"}

    def background(self, command: str) -> list[Turn]:
        """Turns that start a command in the background and outlast it; none if the client cannot report its end."""
        return []

    def subagent_end(self) -> Turn:
        return "Finished."

    def compact(self) -> list[Turn]:
        """Turns that make the client compact, up to the first request that can hold a new briefing."""
        return [Crowded(self.shell("true"), self.full_window_tokens)]

    def plugin_commands(self) -> list[list[str]]:
        return [["plugin", "marketplace", "add", str(self.marketplace())], ["plugin", "install", "folklore@folklore"]]

    def marketplace(self) -> Path:
        """A copy of the repository's plugin files, because clients may copy the whole folder."""
        for folder in (".claude-plugin", "deploy/plugins"):
            shutil.copytree(REPOSITORY / folder, self.root / "folklore" / folder, dirs_exist_ok=True)
        return self.root / "folklore"

    @abstractmethod
    def configure(self) -> None:
        """Points the client at the model, and allows its shell tool."""

    @abstractmethod
    def mcp(self, tool: str, arguments: Json) -> Call: ...

    @abstractmethod
    def delegate(self, task: str) -> list[Turn]:
        """Turns that start a subagent and wait for it."""


class ClaudeCode(User):
    name, package = "claude-code", "@anthropic-ai/claude-code@2.1.358"
    program, program_glob = "claude", "@anthropic-ai/claude-code-linux-*[0-9]/claude"
    hooks_file = ".claude/settings.json"

    def configure(self) -> None:
        self.env |= {"ANTHROPIC_BASE_URL": self.model.url, "ANTHROPIC_API_KEY": "dummy"}
        self.env |= {"CLAUDE_CODE_DISABLE_NONESSENTIAL_TRAFFIC": "1", "CLAUDE_CODE_TMPDIR": self.env["TMPDIR"]}
        self.write(self.home / self.hooks_file, {"permissions": {"allow": ["Bash"], "defaultMode": "default"}})

    def shell(self, command: str) -> Call:
        return "Bash", {"command": command}

    def background(self, command: str) -> list[Turn]:
        return [("Bash", {"command": command, "description": "Run", "run_in_background": True}), self.shell("sleep 4")]

    def mcp(self, tool: str, arguments: Json) -> Call:
        return f"mcp__{'plugin_folklore_' if self.is_plugin else ''}folklore__{tool}", arguments

    def delegate(self, task: str) -> list[Turn]:
        return [("Agent", {"description": "Help", "prompt": task, "subagent_type": "general-purpose"})]


class Codex(User):
    name, package = "codex", "@openai/codex@0.177.3"
    program, program_glob = "codex", "@openai/codex/bin/codex.js"
    hooks_file, resume_flags = ".codex/hooks.json", ("resume", "--last")

    def configure(self) -> None:
        self.env["MODEL_KEY"] = "dummy"
        settings = (
            'model_provider = "scripted"\nsandbox_mode = "workspace-write"\ncheck_for_update_on_startup = false\n'
        )
        provider = f'name = "scripted"\nbase_url = "{self.model.url}/v1"\nenv_key = "MODEL_KEY"\n'
        self.write(self.home / ".codex/config.toml", f"{settings}\n[model_providers.scripted]\n{provider}")

    def trust_hooks(self) -> None:
        """Stands in for the user's review in /hooks, with the hashes that Codex itself reports."""
        requests = [
            {"id": 1, "method": "initialize", "params": {"clientInfo": {"name": "test", "version": "1"}}},
            {"method": "initialized"},
            {"id": 2, "method": "hooks/list", "params": {"cwds": [str(self.project)]}},
        ]
        pipe, quiet = subprocess.PIPE, subprocess.DEVNULL
        with subprocess.Popen(["codex", "app-server"], env=self.env, stdin=pipe, stdout=pipe, stderr=quiet) as server:
            assert server.stdin
            assert server.stdout
            server.stdin.write("".join(json.dumps(request) + "\n" for request in requests).encode())
            server.stdin.flush()
            listing = next(reply for reply in map(json.loads, server.stdout) if reply.get("id") == 2)
        with (self.home / ".codex/config.toml").open("a") as config:
            for hook in listing["result"]["data"][0]["hooks"]:
                if hook["trustStatus"] == "untrusted":
                    config.write(f'[hooks.state.{json.dumps(hook["key"])}]\ntrusted_hash = "{hook["currentHash"]}"\n')

    def headless(self, prompt: str, flags: Sequence[str]) -> Sequence[str]:
        # Trust in a plugin's hooks also covers its contents, which `trust_hooks` does not record.
        return ["exec", *(["--dangerously-bypass-hook-trust"] if self.is_plugin else []), *flags, prompt]

    def script(self, tool: str, arguments: Json) -> Call:
        """The default model has no shell or MCP tools, only a tool that runs JavaScript."""
        return "exec", f"text(await tools.{tool}({json.dumps(arguments)}));"

    def shell(self, command: str) -> Call:
        return self.script("exec_command", {"cmd": command})

    def background(self, command: str) -> list[Turn]:
        return [self.script("exec_command", {"cmd": command, "yield_time_ms": 250}), self.shell("sleep 4")]

    def mcp(self, tool: str, arguments: Json) -> Call:
        return self.script(f"mcp__folklore__{tool}", arguments)

    def delegate(self, task: str) -> list[Turn]:
        arguments = {"task_name": "help", "message": task, "fork_turns": "none"}
        return [("collaboration.spawn_agent", arguments), ("collaboration.wait_agent", {})]

    def plugin_commands(self) -> list[list[str]]:
        return [super().plugin_commands()[0], ["plugin", "add", "folklore@folklore"]]


class Gemini(User):
    name, package = "gemini", "@google/gemini-cli@0.72.0"
    program, program_glob = "gemini", "@google/gemini-cli/bundle/gemini.js"
    hooks_file, stop_event = ".gemini/settings.json", "AfterAgent"
    resume_flags = ("--resume", "latest")

    def configure(self) -> None:
        self.env |= {"GOOGLE_GEMINI_BASE_URL": self.model.url, "GEMINI_API_KEY": "dummy", "GEMINI_MODEL": "flash"}
        self.write(self.home / ".gemini/trustedFolders.json", {str(self.root): "TRUST_FOLDER"})
        settings = {
            "security": {"auth": {"selectedType": "gemini-api-key"}},
            "privacy": {"usageStatisticsEnabled": False},
            "general": {"enableAutoUpdate": False},
            "tools": {"allowed": ["run_shell_command"]},
        }
        self.write(self.home / self.hooks_file, settings)

    def shell(self, command: str) -> Call:
        return "run_shell_command", {"command": command}

    def mcp(self, tool: str, arguments: Json) -> Call:
        return f"mcp_folklore_{tool}", arguments

    def delegate(self, task: str) -> list[Turn]:
        return [("invoke_agent", {"agent_name": "generalist", "prompt": task})]

    def subagent_end(self) -> Turn:
        return "complete_task", {"result": {"response": "Finished."}}

    def compact(self) -> list[Turn]:
        """No hook is called between the compaction and the next request."""
        return [*super().compact(), self.shell("true")]

    def plugin_commands(self) -> list[list[str]]:
        return [["extensions", "install", str(self.marketplace() / "deploy/plugins/gemini"), "--consent"]]


class OpenCode(User):
    name, package = "opencode", "opencode-ai@1.19.5"
    program, program_glob = "opencode", "opencode-linux-*[0-9]/bin/opencode"

    def configure(self) -> None:
        self.env |= {"OPENCODE_DISABLE_MODELS_FETCH": "1", "OPENCODE_DISABLE_AUTOUPDATE": "1"}
        self.env |= {"npm_config_offline": "true"}
        provider = {
            "npm": "@ai-sdk/openai-compatible",
            "options": {"baseURL": f"{self.model.url}/v1", "apiKey": "dummy"},
            "models": {"scripted": {"limit": {"context": 200_000, "output": 8000}}},
        }
        settings = {
            "$schema": "https://opencode.ai/config.json",
            "model": "scripted/scripted",
            "provider": {"scripted": provider},
            "permission": {"*": "ask", "bash": "allow", "task": "allow"},
        }
        self.write(self.home / ".config/opencode/opencode.json", settings)

    def headless(self, prompt: str, flags: Sequence[str]) -> Sequence[str]:
        return ["run", *flags, *prompt.split()]

    def mcp(self, tool: str, arguments: Json) -> Call:
        return f"folklore_{tool}", arguments

    def delegate(self, task: str) -> list[Turn]:
        return [("task", {"description": "Help", "prompt": task, "subagent_type": "general"})]

    def plugin_commands(self) -> list[list[str]]:
        return []


class OpenCode2(OpenCode):
    """Its first command starts a server, which runs the plugin and ends with the namespace."""

    name, package = "opencode-2", "@opencode/cli@2.2.5"
    program_glob = "@opencode/cli-linux-*[0-9]/bin/opencode"

    @property
    def client(self) -> str:
        return "opencode"

    def shell(self, command: str) -> Call:
        return "shell", {"command": command}

    def background(self, command: str) -> list[Turn]:
        return [("shell", {"command": command, "background": True}), self.shell("sleep 4")]

    def delegate(self, task: str) -> list[Turn]:
        return [("subagent", {"description": "Help", "prompt": task, "agent": "general"})]


class Copilot(User):
    name, package = "copilot", "@github/copilot@1.0.102"
    program, program_glob = "copilot", "@github/copilot-linux-*[0-9]/copilot"
    hooks_file, full_window_tokens = ".copilot/hooks/folklore.json", 99_000

    def configure(self) -> None:
        self.env |= {"COPILOT_PROVIDER_BASE_URL": f"{self.model.url}/v1", "COPILOT_PROVIDER_API_KEY": "dummy"}
        self.env |= {"COPILOT_MODEL": "scripted", "COPILOT_PROVIDER_MAX_PROMPT_TOKENS": "100000"}
        self.env |= {"COPILOT_OFFLINE": "true", "COPILOT_AUTO_UPDATE": "false"}

    def hook_entry(self, command: str) -> Json:
        return {"type": "command", "command": command}

    def headless(self, prompt: str, flags: Sequence[str]) -> Sequence[str]:
        return ["-p", prompt, "--silent", "--allow-tool=shell", *flags]

    def background(self, command: str) -> list[Turn]:
        start = {"command": command, "description": "Run", "mode": "async", "shellId": "job"}
        return [("bash", start), ("read_bash", {"shellId": "job", "delay": 10})]

    def mcp(self, tool: str, arguments: Json) -> Call:
        return f"folklore-{tool}", arguments

    def delegate(self, task: str) -> list[Turn]:
        return [("task", {"description": "Help", "name": "help", "prompt": task, "agent_type": "general-purpose"})]

    def compact(self) -> list[Turn]:
        """Copilot CLI compacts in the background, and writes its transcript with a delay."""
        return [*super().compact(), self.shell("sleep 2"), self.shell("sleep 3")]


USERS: dict[str, type[User]] = {user.name: user for user in (ClaudeCode, Codex, Gemini, OpenCode, OpenCode2, Copilot)}
