"""A daemon with an empty home, and a checkout in which its agents work."""

import json
import os
import re
import subprocess
import tempfile
import time
import uuid
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from ..replay.team_replay import Json
from .labels import Team, git

LESSON_ID = re.compile(r"bafkr4i[a-z0-9]{9}")
INJECTED = re.compile(rf"(?ms)^\[({LESSON_ID.pattern})(.*?)(?=^\[bafkr4i|^END FOLKLORE)")
# Only a debug build reads these. It would otherwise miss the hooks' deadlines.
PATIENCE = {"FOLKLORE_TEST_WAIT_FACTOR": "25", "FOLKLORE_TEST_LIMIT_FACTOR": "25"}
ATTEMPTS = 4


class Node:
    def __init__(self, program: Path, folder: Path) -> None:
        self.command = [str(program.resolve()), "--data", str(folder / "data")]
        self.work = folder / "work"
        self.env = {"HOME": str(folder / "user"), "PATH": os.defpath, **PATIENCE}
        self.late_hooks = 0

    def run(self, *args: str, stdin: str = "") -> subprocess.CompletedProcess[str]:
        command = [*self.command, *args]
        return subprocess.run(command, input=stdin, capture_output=True, text=True, cwd=self.work, env=self.env)

    def teach(self, text: str, phrases: list[str], *options: str) -> tuple[str, str]:
        """The lesson's short id, which is empty if it was refused, and the reply."""
        done = self.run("teach", *(f"--when={phrase}" for phrase in phrases), *options, "--", text)
        found = LESSON_ID.search(done.stdout)
        return found[0] if found else "", done.stdout + done.stderr

    def hook(self, session: str, event: Json) -> dict[str, str]:
        """The text of each injected lesson, by its short id."""
        done = self.run("hook", "claude-code", stdin=json.dumps(event | {"session_id": session, "cwd": str(self.work)}))
        self.late_hooks += bool(done.stderr)
        text = json.loads(done.stdout or "{}").get("hookSpecificOutput", {}).get("additionalContext", "")
        return dict(INJECTED.findall(text))

    def meet(self, output: str, command: str = "make check", *, failed: bool = False) -> dict[str, str]:
        """What a new conversation gets for an output."""
        event: Json = {"tool_name": "Bash", "tool_input": {"command": command}}
        if failed:
            event |= {"hook_event_name": "PostToolUseFailure", "error": f"Exit code 1\n{output}"}
        else:
            event |= {"hook_event_name": "PostToolUse", "tool_response": {"stdout": output}}
        for _ in range(ATTEMPTS):
            late_before = self.late_hooks
            session = str(uuid.uuid4())
            given = self.hook(session, event | {"tool_use_id": session})
            if self.late_hooks == late_before:
                return given
        raise SystemExit("hooks keep missing their deadline")

    def check_out(self, commit: str) -> None:
        """Unlike `git checkout`, this accepts a mirror that lacks large files."""
        git(self.work, "read-tree", commit)
        git(self.work, "clean", "-fdxq")
        git(self.work, "checkout-index", "-afu")
        git(self.work, "update-ref", "HEAD", commit)


def create(node: Node, team: Team | None) -> None:
    node.work.mkdir(parents=True)
    Path(node.env["HOME"]).mkdir()
    git(node.work, "init", "-qb", "main")
    # The remote only names the project, and is never contacted.
    git(node.work, "remote", "add", "origin", "git@example.com:acme/app.git")
    if team:
        objects = git(team.repository, "rev-parse", "--absolute-git-dir").strip() + "/objects\n"
        (node.work / ".git/objects/info/alternates").write_text(objects)
        node.check_out(team.commit)
    node.run("init").check_returncode()


@contextmanager
def running(node: Node) -> Iterator[Node]:
    command = [*node.command, "up", "--no-listen"]
    daemon = subprocess.Popen(command, env=node.env, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    try:
        while node.run("status").returncode:
            if daemon.poll() is not None:
                raise SystemExit("the daemon did not start")
            time.sleep(0.2)
        yield node
    finally:
        daemon.terminate()
        daemon.wait()


@contextmanager
def started(program: Path, team: Team | None = None) -> Iterator[Node]:
    with tempfile.TemporaryDirectory() as folder:
        node = Node(program, Path(folder))
        create(node, team)
        with running(node):
            yield node
