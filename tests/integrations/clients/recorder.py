"""Records a client's hook calls for `tests/system/hooks/recordings.rs`.

Each line is `{append, input, advised}`: the lines that the client's transcripts had gained, the hook's input, and
whether the reply held the lesson. Transcripts are cut to what a hook reads, and the user's folder becomes `$ROOT`.
"""

import json
import re
import shlex
from collections import Counter
from pathlib import Path

from .model import Json
from .users import User

WRAPPER = """#!/bin/sh
[ "$1" = hook ] || exec {binary} "$@"
call={calls}/$(date +%s%N)
cat > "$call.in"
{binary} "$@" < "$call.in" > "$call.out" 2> "$call.err"
find "$HOME" -name .cache -prune -o -name .local -prune -o -name '*.jsonl' -printf '%s %p\\n' > "$call.sizes"
cat "$call.out"
"""


class Recorder:
    """Puts itself between the client and the program. `install` must have run."""

    def __init__(self, user: User) -> None:
        self.user, self.calls, self.link = user, user.root / "calls", user.bin / "folklore"
        self.calls.mkdir()
        self.link.unlink()
        self.link.write_text(WRAPPER.format(binary=shlex.quote(str(user.binary)), calls=shlex.quote(str(self.calls))))
        self.link.chmod(0o755)

    def finish(self, advice: str) -> str:
        self.link.unlink()
        self.link.symlink_to(self.user.binary)
        lines, read = [], Counter[str]()
        for call in sorted(self.calls.glob("*.sizes")):
            append = {}
            for size, path in (line.split(" ", 1) for line in call.read_text().splitlines()):
                if not Path(path).exists():
                    continue
                gained = Path(path).read_bytes()[read[path] : int(size)].splitlines(keepends=True)
                complete = [line for line in gained if line.endswith(b"\n")]
                read[path] += sum(map(len, complete))
                if kept := [record for line in complete if (record := excerpt(json.loads(line)))]:
                    append[path] = kept
            payload = json.loads(call.with_suffix(".in").read_text())
            advised = advice in call.with_suffix(".out").read_text()
            lines.append(json.dumps({"append": append, "input": payload, "advised": advised}, separators=(",", ":")))
        text = "\n".join(lines).replace(str(self.user.root), "$ROOT") + "\n"
        # Claude Code names a folder after the project's path.
        return text.replace(re.sub(r"\W|_", "-", str(self.user.root)), "-root")


def excerpt(record: Json) -> Json | None:
    """The part of a transcript line that a hook reads. The rest has the client's own prompts."""
    kind = record.get("type")
    if kind == "event_msg" and record["payload"].get("item", {}).get("type") == "CommandExecution":
        return record
    if kind == "hook.end" and record["data"]["hookType"] == "agentStop":
        return record
    if kind == "session.compaction_complete":
        return {"type": kind, "data": {"success": record["data"]["success"]}}
    if "toolCalls" in record:
        calls = [{key: call[key] for key in ("name", "args", "status")} for call in record["toolCalls"]]
        return {"type": kind, "toolCalls": calls}
    if kind == "user" and "content" in record and "text" in record["content"][0]:
        text = record["content"][0]["text"].split("\n\n<hook_context>")[0]
        return None if text.startswith("<") else {"type": kind, "content": [{"text": text}]}
    return record if "removeIds" in record.get("$patch", {}) else None
