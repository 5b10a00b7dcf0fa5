"""A developer's machine: a user's home folder with git settings, a clone, and a scripted coding agent."""

import json
import os
import subprocess
import time
import uuid
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any

from .servers import WRITER

TIMEOUT = 120
TEAM_FILE = ".folklore-team.toml"
# A debug build reads these factors in node/pacing/src/timing.rs.
LONG_DEADLINES = {"FOLKLORE_TEST_WAIT_FACTOR": "25", "FOLKLORE_TEST_LIMIT_FACTOR": "25"}
SPEEDUP = 4


def wait_for(condition: Callable[[], object], what: str) -> None:
    deadline = time.monotonic() + TIMEOUT
    pause = 0.1
    while not condition():
        assert time.monotonic() < deadline, f"timed out waiting for {what}"
        time.sleep(pause)
        pause = min(1.5 * pause, 0.5)


def is_gone(pid: int) -> bool:
    try:
        os.kill(pid, 0)
    except ProcessLookupError:
        return True
    return False


class Machine:
    """`enter` is a command that runs the rest of its line on the machine."""

    def __init__(self, program: Path, home: Path, password: str = WRITER, enter: Sequence[str] = ()) -> None:
        self.program, self.home, self.enter = program, home, enter
        self.folder, self.data = home, home / ".local/share/folklore"
        self.environment = {"PATH": os.environ["PATH"], "HOME": str(home), "GIT_CONFIG_NOSYSTEM": "1"}
        self.environment["HF_HUB_OFFLINE"] = "1"
        self.environment |= LONG_DEADLINES
        (home / ".claude").mkdir(parents=True)
        (home / ".gitconfig").write_text(f"[user]\nname = {home.name}\nemail = {home.name}@example.com\n")
        if password:
            self.use_password(password)

    def use_password(self, password: str) -> None:
        self.git("config", "--global", "credential.helper", f"!printf 'username=u\\npassword={password}\\n' #")

    def run(self, *command: str | Path, stdin: str = "") -> subprocess.CompletedProcess[str]:
        return subprocess.run(
            [*self.enter, *command],
            input=stdin,
            cwd=self.folder,
            env=self.environment,
            capture_output=True,
            text=True,
            timeout=TIMEOUT,
        )

    def git(self, *args: str) -> str:
        done = self.run("git", *args)
        assert done.returncode == 0, done.stderr
        return done.stdout

    def clone(self, url: str, *options: str) -> "Machine":
        self.folder = self.home
        self.git("clone", *options, url, "checkout")
        self.folder = self.home / "checkout"
        return self

    def folklore(self, *args: str, stdin: str = "", code: int = 0) -> str:
        """Return what the user sees."""
        done = self.run(self.program, *args, stdin=stdin)
        assert done.returncode == code, done.stdout + done.stderr
        return done.stderr + done.stdout

    def json(self, *args: str, stdin: str = "") -> Any:
        done = self.run(self.program, "--json", *args, stdin=stdin)
        assert done.returncode == 0, done.stdout + done.stderr
        return json.loads(done.stdout)

    def start_team(self, *options: str) -> str:
        said = self.folklore("team", "init", "--yes", *options)
        self.git("add", TEAM_FILE)
        self.git("commit", "-m", "Share lessons")
        self.git("push", "origin", "HEAD:main")
        return said

    def teach(self, title: str, *options: str, content: str = "", tags: Sequence[str] = ()) -> str:
        lesson = {"kind": "strategy", "title": title, "content": content or f"Remember: {title}.", "tags": tags}
        return str(self.json("teach", *options, stdin=json.dumps(lesson))["id"])

    def titles(self) -> set[str]:
        return {lesson["title"] for lesson in self.json("list", "--limit", "1000")["lessons"]}

    def mailbox(self) -> Any:
        return self.json("team", "status")["mailboxes"][0]

    def configure(self, mailbox_settings: str) -> None:
        """The next command starts a daemon with these settings."""
        self.stop()
        self.data.mkdir(parents=True, exist_ok=True)
        (self.data / "folklore.toml").write_text(f"[mailbox]\n{mailbox_settings}\n")

    def speed_up(self) -> None:
        """The next command starts a daemon whose pauses between syncs are divided by SPEEDUP."""
        self.stop()
        self.environment["FOLKLORE_TEST_SPEEDUP"] = str(SPEEDUP)

    def stop(self) -> None:
        self.run(self.program, "down")


class Conversation:
    """Sends Claude Code's events to the hook command in the user's settings, or to `command`."""

    def __init__(self, machine: Machine, command: str = "") -> None:
        self.machine, self.id = machine, uuid.uuid4().hex
        if not command:
            settings = json.loads((machine.home / ".claude/settings.json").read_text())
            command = settings["hooks"]["Stop"][0]["hooks"][0]["command"]
        self.command = command

    def send(self, name: str, **fields: Any) -> str:
        """Repeat the event until the daemon answers. A busy machine can miss the deadline of a release build."""
        event = {"hook_event_name": name, "session_id": self.id, "cwd": str(self.machine.folder), **fields}
        replies = []

        def is_answered() -> bool:
            done = self.machine.run("sh", "-c", self.command, stdin=json.dumps(event))
            replies.append(done.stdout)
            return "folklore:" not in done.stderr

        wait_for(is_answered, "a hook's reply")
        return replies[-1]

    def briefing(self) -> str:
        return self.send("UserPromptSubmit", prompt="Build the project")

    def overcome(self, library: str) -> None:
        """Fail to link, and add the library. The turn does not end."""
        error = f"Exit code 1\nmain.c:(.text+0x1d): undefined reference to `init_{library}'"
        call = {"tool_name": "Bash", "tool_input": {"command": "cc main.c"}, "tool_use_id": uuid.uuid4().hex}
        self.send("PostToolUseFailure", error=error, **call)
        call |= {"tool_input": {"command": f"cc main.c -l{library}"}, "tool_use_id": uuid.uuid4().hex}
        self.send("PostToolUse", tool_response={"stdout": "", "stderr": ""}, **call)

    def learn(self, library: str) -> None:
        self.overcome(library)
        self.send("Stop")
