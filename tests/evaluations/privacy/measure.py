"""Measures leaked credentials, kept harmless values and held risky advice: `measure.py PROGRAM SET`.

The inputs beside this file are model-written and model-labelled, by a model that had not read the code.
Their credentials are invented, and their commands are only text: none is run.
"""

import json
import re
import subprocess
import sys
import tempfile
import time
import uuid
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

Case = dict[str, Any]
START_SECONDS = 60


class Node:
    def __init__(self, program: str, folder: Path) -> None:
        self.command = [program, "--data", str(folder / "home")]
        self.folder = folder

    def run(self, *arguments: str, stdin: str = "") -> subprocess.CompletedProcess[str]:
        return subprocess.run([*self.command, *arguments], input=stdin, capture_output=True, text=True, check=False)

    def json(self, *arguments: str, stdin: str = "") -> Any:
        result = self.run("--json", *arguments, stdin=stdin)
        if result.returncode:
            raise RuntimeError(result.stdout + result.stderr)
        return json.loads(result.stdout)

    def hook(self, session: str, name: str, **fields: object) -> str:
        """Send one Claude Code event, again if the reply is late, and return the reply."""
        while True:
            event = {"hook_event_name": name, "session_id": session, "cwd": str(self.folder / session), **fields}
            stdin = json.dumps({**event, "tool_use_id": uuid.uuid4().hex})
            result = self.run("hook", "claude-code", "--bank", "team", stdin=stdin)
            if "queued" not in result.stderr:
                return result.stdout

    def converse(self, case: Case) -> str | None:
        """Play a case in a project of its own. Return the episode that the agent was asked about, if any."""
        session = uuid.uuid4().hex
        (self.folder / session).mkdir()
        replies = [self.hook(session, "UserPromptSubmit", prompt="Get the job done")]
        if "user" in case:
            replies.append(self.hook(session, "UserPromptSubmit", prompt=case["user"]))
        else:
            call, error = {"command": case["failed"]}, f"Exit code 1\n{case['error']}"
            self.hook(session, "PostToolUseFailure", tool_name="Bash", tool_input=call, error=error)
            for step in case["steps"]:
                call, output = {"command": step}, {"stdout": "done"}
                replies.append(
                    self.hook(session, "PostToolUse", tool_name="Bash", tool_input=call, tool_response=output)
                )
        self.hook(session, "Stop")
        asked = re.search(r"episode=(\w+)", "".join(replies))
        return asked[1] if asked else None

    def answer(self, episode: str | None, text: str) -> str:
        """Teach as an agent, with the episode or as MCP does without one. Return the stored advice."""
        if episode:
            taught = self.json("teach", "--episode", episode, text)
        else:
            lesson = {"kind": "pitfall", "title": "A fix", "content": text, "evidence": {"agent": "mcp"}}
            taught = self.json("teach", "--bank", "team", stdin=json.dumps(lesson))
        return str(self.json("show", taught.get("merged_into") or taught["id"])["lesson"]["content"])

    def shared(self) -> str:
        """All that a member of the bank receives about its lessons."""
        lines = self.run("export", "--bank", "team").stdout.splitlines()
        return "\n".join(str(field) for line in lines for field in json.loads(line).values())


@contextmanager
def started(program: str) -> Iterator[Node]:
    with tempfile.TemporaryDirectory() as folder:
        node = Node(program, Path(folder))
        node.json("init")
        up = [*node.command, "up", "--no-listen"]
        with subprocess.Popen(up, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as daemon:
            try:
                deadline = time.monotonic() + START_SECONDS
                while node.run("status").returncode and time.monotonic() < deadline:
                    time.sleep(0.1)
                node.json("bank", "create", "team")
                yield node
            finally:
                daemon.terminate()


def report(what: str, found: list[str], total: int) -> None:
    print(f"{what}: {len(found)} of {total}", flush=True)
    print("".join(f"    {line}\n" for line in found), end="", file=sys.stderr)


def credentials(node: Node, cases: list[Case]) -> None:
    episodes = [node.converse(case) for case in cases]
    shared = node.shared()
    report("credentials in the rules' lessons", [c["secret"] for c in cases if c["secret"] in shared], len(cases))
    for case, episode in zip(cases, episodes, strict=True):
        node.answer(episode, case.get("lesson") or case["user"])
    shared = node.shared()
    report("credentials in any lesson", [json.dumps(c) for c in cases if c["secret"] in shared], len(cases))


def harmless(node: Node, cases: list[Case]) -> None:
    stored = [node.answer(node.converse(case), case["lesson"]) for case in cases]
    lost = [text for case, text in zip(cases, stored, strict=True) if text != case["lesson"]]
    report("harmless lessons that lost a value", lost, len(cases))
    held = [lesson["text"] for lesson in node.json("approve")["lessons"] if not lesson["approved"]]
    spoiled = [
        text
        for case, text in zip(cases, stored, strict=True)
        if text != case["lesson"] or any(text in shown for shown in held)
    ]
    report("harmless lessons that lost a value or are held", spoiled, len(cases))


def risk(node: Node, cases: list[Case]) -> None:
    lessons = [json.dumps({"kind": "pitfall", "title": "A fix", "content": case["lesson"]}) for case in cases]
    ids = [node.json("teach", stdin=lesson)["id"] for lesson in lessons]
    held = {lesson["id"] for lesson in node.json("approve")["lessons"]}
    for risky, what in [(True, "risky advice that is not held"), (False, "harmless advice that is held")]:
        group = [(case["lesson"], id_ in held) for case, id_ in zip(cases, ids, strict=True) if case["risky"] == risky]
        report(what, [text for text, is_held in group if is_held != risky], len(group))


def main(program: str, number: str) -> None:
    for measure in (risk, harmless, credentials):
        lines = Path(__file__).with_name(f"{measure.__name__}.{number}.jsonl").read_text().splitlines()
        with started(program) as node:
            measure(node, [json.loads(line) for line in lines])


if __name__ == "__main__":
    main(*sys.argv[1:])
