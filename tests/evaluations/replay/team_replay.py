#!/usr/bin/env python3
"""Replays one team's Claude Code or Codex sessions through `folklore hook` and reports what the team would have gained.

Recorded commands are never run. Failures are found and classified here, without Folklore's own rules.

A recording cannot answer a hook's request for a lesson, so a stand-in does: given `episode=ID`, it teaches a marked
placeholder if the failure is a pitfall or a lint rule, and declines otherwise. This measures when Folklore asks and
whether a lesson comes back in time. It does not show what a model would write, or whether an agent would follow it.
"""

import argparse
import json
import re
import subprocess
import tempfile
import time
import zlib
from collections import Counter, defaultdict
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from statistics import median
from typing import Any

Json = dict[str, Any]
RECOVERY_WINDOW = 40  # tool calls
EPISODE = re.compile(r"episode=([\w-]+)")
INVITATION = re.compile(r"^Folklore invites.*", re.M)
LAUNCHERS = {"cd", "git", "gh", "go", "run", "uv", "python", "python3", "bun", "bunx", "npx", "pnpm", "mise", "rtk"}
FILE_TOOLS = {"Read", "Edit", "Write", "Glob", "Grep"}
CODEX_ID = re.compile(rb'\A.{0,99}"session_meta".*?"id":\s*"([^"]+)"')
REFUSED = re.compile(r"doesn't want to|interrupted by user|tool use was denied|^<tool_use_error>(Sibling|Cancelled)")
ONLY_SHOWS = re.compile(r"(cd \S+ && )?(rtk )?(cat|sed|nl|grep|rg|head|tail|(git|gh) .{0,80}\b(diff|show|log|view))\b")
SHELL_ERROR = re.compile(r"^\S+ .{0,30}(command not found|no matches found|(illegal|invalid) option)|^error: unexp")
LINT_RULE = re.compile(r"\.go:\d+:\d+: .*\((?!typecheck)([a-z]+)\)$| lint/\w+/(\w+)| error (MD\d+)|\S (format) ━")
TEST_RUN = re.compile(r"--- FAIL|^(ok|FAIL)\s|^bun test v|\(fail\)|^ *\d+ pass$", re.M)
ERROR = re.compile(
    r"^\W{0,3}(\w*(Error|Exception)( \[\w+\])?: |error(\[\w+\])?: |fatal: |panic: |FAILED |ERR_|GraphQL: |gh: |CONFLICT"
    r"|unknown (flag|command))|error TS\d|^\S+\.go:\d+:\d+: |[Nn]o such file or dir|Permission denied"
    r"|hook error|denied this tool"
)
OWN_BUG = re.compile(
    r"(?m)--- FAIL|^FAIL|\(fail\)|expect\(\w|\b[1-9]\d* fail\b|RUN_FIRST_FAIL|pathspec|Assertion|error TS\d|\.go:\d"
    r"|CONFLICT|^(ls|cat|grep|rg|sed|find|head|wc|rm): .*No such file"
)
GENERIC = re.compile(r"^(# |package |Traceback)|(status|with) code|script failed|ound \d+ error|^\W*(\w+\W*){0,2}$")


@dataclass
class Event:
    time: str
    client: str
    hook: Json  # the hook's input, without session and folder
    session: str = ""
    action: str = ""  # empty unless this is a tool call
    output: str = ""
    failed: bool = False  # as the client reported it
    kind: str = ""  # the class of a failure
    error: str = ""  # its normalised error line
    recovery: "Event | None" = None
    steps: int = 0  # tool calls up to and including the recovery
    earlier: "Event | None" = None  # the same failure in another session, which had got past it by then
    injected: str = ""  # all text for the model

    @property
    def uninvited(self) -> str:
        """The injected text without the invitation, which is about no error."""
        return INVITATION.sub("", self.injected)


def transcripts(source: Path, ref: str | None) -> Iterator[bytes]:
    if ref is None:
        yield from (path.read_bytes() for path in sorted(source.rglob("*.jsonl")))
        return
    tree = subprocess.check_output(["git", "-C", source, "ls-tree", "-r", ref], text=True).splitlines()
    for blob in sorted({line.split()[2] for line in tree if line.endswith("full.jsonl")}):
        yield subprocess.run(["git", "-C", source, "cat-file", "blob", blob], capture_output=True).stdout


def records(transcript: bytes) -> Iterator[Json]:
    for line in transcript.splitlines():
        with suppress(ValueError, TypeError):
            yield dict(json.loads(line))


def text_of(content: Any) -> str:
    return content if isinstance(content, str) else "\n".join(part.get("text", "") for part in content or [])


def tool_event(when: str, client: str, call: Json, output: str, failed: bool, response: Any) -> Event:
    hook = {"tool_name": call["name"], "tool_input": call["input"], "tool_use_id": call["id"]}
    if failed and client == "claude-code":
        hook |= {"hook_event_name": "PostToolUseFailure", "error": output, "is_interrupt": bool(REFUSED.search(output))}
    else:
        hook |= {"hook_event_name": "PostToolUse", "tool_response": response}
    action = call["input"].get("command", "") if call["name"] == "Bash" else ""
    action = action or f"{call['name']} {json.dumps(call['input'])}"
    return Event(when, client, hook, action=action, output=output, failed=failed)


def codex_events(transcript: bytes) -> Iterator[Event]:
    calls: dict[str, Json] = {}
    for record in records(transcript):
        when, item = record.get("timestamp", ""), record.get("payload", {})
        if item.get("type") == "user_message":
            yield Event(when, "codex", {"hook_event_name": "UserPromptSubmit", "prompt": item["message"]})
        elif item.get("type") in ("function_call", "custom_tool_call"):
            text = item.get("input") or item.get("arguments", "")
            shell = re.search(r'"cmd":\s*("(?:[^"\\]|\\.)*")', text)
            name, command = ("Bash", json.loads(shell[1])) if shell else (item["name"], text)
            calls[item["call_id"]] = {"id": item["call_id"], "name": name, "input": {"command": command}}
        elif item.get("call_id") in calls and (output := text_of(item.get("output"))):
            failed = bool(re.search(r"^(Process exited with code|Exit code:) [1-9]", output[:200], re.M))
            yield tool_event(when, "codex", calls[item["call_id"]], output, failed, output)


def claude_events(transcript: bytes) -> Iterator[Event]:
    """Includes the calls of subagents, because hooks see them too."""
    calls: dict[str, Json] = {}
    for record in records(transcript):
        when, is_subagent = record.get("timestamp", ""), record.get("data", {}).get("type") == "agent_progress"
        entry = record["data"]["message"] if is_subagent else record
        content = entry.get("message", {}).get("content") if entry.get("type") in ("user", "assistant") else None
        parts = content if isinstance(content, list) else []
        calls |= {part["id"]: part for part in parts if part.get("type") == "tool_use"}
        for part in (part for part in parts if part.get("tool_use_id") in calls):
            call, output, failed = calls[part["tool_use_id"]], text_of(part.get("content")), bool(part.get("is_error"))
            yield tool_event(when, "claude-code", call, output, failed, entry.get("toolUseResult", output))
        is_typed = entry.get("type") == "user" and not (is_subagent or entry.get("isMeta"))
        if is_typed and (prompt := text_of(content)).strip():
            yield Event(when, "claude-code", {"hook_event_name": "UserPromptSubmit", "prompt": prompt})


def load(source: Path, ref: str | None) -> dict[str, list[Event]]:
    """The longest copy of each session. What a resumed session repeats stays with the session that had it first."""
    longest: dict[str, bytes] = {}
    for text in transcripts(source, ref):
        ids = CODEX_ID.findall(text) or re.findall(rb'"sessionId":\s*"([^"]+)"', text)
        for session in map(bytes.decode, ids[-1:]):
            longest[session] = max(longest.get(session, b""), text, key=len)
    parsed = {name: [*(codex_events if CODEX_ID.match(t) else claude_events)(t)] for name, t in longest.items()}
    first: dict[str, Event] = {}
    for session in sorted((name for name in parsed if parsed[name]), key=lambda name: parsed[name][-1].time):
        for event in parsed[session]:
            first.setdefault(event.hook.get("tool_use_id") or event.time + event.hook["prompt"], event)
            event.session = session
    sessions: dict[str, list[Event]] = defaultdict(list)
    for event in sorted(first.values(), key=lambda event: event.time):
        sessions[event.session].append(event)
    return {session: events for session, events in sessions.items() if any(event.action for event in events)}


def classify(event: Event) -> tuple[str, str]:
    """The class and error line of a failure, or empty strings. A pipe such as `| tail` hides many failures' status."""
    tool, output = event.hook["tool_name"], re.sub(r"\x1b\[[\d;]*m", "", event.output.split("\nOutput:\n", 1)[-1])
    output = output[max(output.find("Unhandled error"), 0) :]  # a test file that does not load
    lines = [line.strip()[:300] for line in output.splitlines() if line.strip() and not line.startswith("Exit code")]
    if event.failed and REFUSED.search(output):
        return "refused", ""
    is_file_error = tool in FILE_TOOLS and not re.search("hook|blocked", output)
    if event.failed and (is_file_error or "<tool_use_error>" in output):
        return "misuse", re.split(r"\. |\n", output.removeprefix("<tool_use_error>"))[0]
    if (event.failed or tool == "Bash") and (line := next(filter(SHELL_ERROR.search, lines), "")):
        is_probe = "no matches" in line and re.search(r"\b(ls|rm|cat|wc) [^|;&]*\*", event.action)
        return ("generic", "") if is_probe else ("pitfall", line)
    if not event.failed and (tool != "Bash" or ONLY_SHOWS.match(event.action) or not re.search("[|;]", event.action)):
        return "", ""
    if rule := next(filter(None, map(LINT_RULE.search, lines)), None):
        return "lint", "lint rule " + next(filter(None, rule.groups()))
    ran_tests = TEST_RUN.search(output) and "Unhandled error" not in output  # tests log errors on purpose
    if ran_tests or (not event.failed and "git commit" in event.action):
        return "own-bug" if event.failed or OWN_BUG.search(output) else "", ""
    line = next(filter(ERROR.search, lines), lines[0] if event.failed and 0 < len(lines) < 5 else "")
    if GENERIC.search(line):
        return "generic" if event.failed else "", ""
    return "own-bug" if OWN_BUG.search(line) else "pitfall", line


def normalise(line: str) -> str:
    line = re.sub(r"(no matches found|posix_spawn|file or directory): .*", r"\1", line)
    return re.sub(r"\b[0-9a-f]{7,}\b|\b\d+", "N", re.sub(r"\S*/\S*/\S*", "PATH", line))[:120]


def same_goal(failure: Event, later: Event) -> bool:
    if not failure.hook["tool_name"] == later.hook["tool_name"] == "Bash":
        return bool(failure.hook["tool_name"] == later.hook["tool_name"])
    commands = (re.sub(r"\S*/|\| *(head|tail).*", "", event.action[:200].lower()) for event in (failure, later))
    first, second = (set(re.findall(r"[a-z]\w+", command)) - LAUNCHERS for command in commands)
    return bool(second) and (2 * len(first & second) >= len(first) or second <= first)


def mark_failures(sessions: dict[str, list[Event]]) -> list[Event]:
    """Returns the failures in time order, each with its recovery and with an earlier session's."""
    for events in sessions.values():
        calls = [event for event in events if event.action]
        for at, call in reversed(list(enumerate(calls))):
            call.kind, line = classify(call)
            call.error = normalise(line)
            window = enumerate(calls[at + 1 : at + 1 + RECOVERY_WINDOW] if call.kind else [], 1)
            recoveries = ((steps, later) for steps, later in window if not later.kind and same_goal(call, later))
            call.steps, call.recovery = next(recoveries, (0, None))
    failures = sorted((event for events in sessions.values() for event in events if event.kind), key=lambda e: e.time)
    known: dict[str, list[Event]] = defaultdict(list)
    for failure in (event for event in failures if event.kind in ("pitfall", "lint", "misuse")):
        others = (other for other in reversed(known[failure.error]) if other.session != failure.session)
        failure.earlier = next((e for e in others if e.recovery and e.recovery.time < failure.time), None)
        known[failure.error].append(failure)
    return failures


def timeline(sessions: dict[str, list[Event]]) -> Iterator[Event]:
    """Every hook event. A call that the client itself rejects is assumed to reach no hook."""
    for session, events in sessions.items():
        for event, following in zip(events, [*events[1:], None], strict=True):
            if event is events[0]:
                yield Event(event.time, event.client, {"hook_event_name": "SessionStart"}, session)
            if not event.output.startswith("<tool_use_error>"):
                yield event
            for name in ["Stop", "SessionEnd"] if following is None else [] if following.action else ["Stop"]:
                yield Event(event.time, event.client, {"hook_event_name": name}, session)


def marker(failure: Event) -> str:
    return "tip" + "".join(chr(97 + int(digit, 16)) for digit in f"{zlib.crc32(failure.error.encode()):08x}")


def stand_in(question: Event, failures: list[Event]) -> str:
    """A lesson of realistic length for the failure that the question quotes, else for the latest. Empty to decline."""
    recent = [failure for failure in reversed(failures[-RECOVERY_WINDOW:]) if failure is not question]
    words = {id(failure): set(re.findall(r"[a-z]{3,}", failure.error.removeprefix("lint rule"))) for failure in recent}
    quoted = (f for f in recent if words[id(f)] and all(word in question.uninvited for word in words[id(f)]))
    failure = next(quoted, recent[0] if recent else None)
    if not failure or failure.kind not in ("pitfall", "lint"):
        return ""
    return (
        f"Follow {marker(failure)} in this project. This sentence stands in for the cause of the error and for the one "
        "remedy that worked, and has the usual length of a lesson."
    )


def replay(binary: Path, events: Iterator[Event], log: Path) -> tuple[int, int]:
    """Logs each reply, then the lessons. Returns the number of lessons, and of calls that reported a problem."""
    with tempfile.TemporaryDirectory() as folder, log.open("w", buffering=1) as out:
        folklore, problems = [str(binary), "--data", f"{folder}/home"], 0
        failures: dict[str, list[Event]] = defaultdict(list)
        subprocess.run([*folklore, "init"], check=True, capture_output=True)
        daemon = subprocess.Popen([*folklore, "up", "--no-listen"], stdout=subprocess.DEVNULL, stderr=subprocess.STDOUT)
        try:
            while daemon.poll() is None and subprocess.run([*folklore, "status"], capture_output=True).returncode:
                time.sleep(0.2)
            for event in sorted(events, key=lambda event: event.time):  # parallel sessions interleave
                hook = json.dumps(event.hook | {"session_id": event.session, "cwd": folder})
                done = subprocess.run([*folklore, "hook", event.client], input=hook, capture_output=True, text=True)
                problems += bool(done.stderr)
                reply = json.loads(done.stdout or "{}")
                event.injected = reply.get("hookSpecificOutput", {}).get("additionalContext", "")
                failures[event.session] += [event] if event.kind else []
                if (asked := EPISODE.search(event.uninvited)) and (lesson := stand_in(event, failures[event.session])):
                    taught = subprocess.run([*folklore, "teach", "--episode", asked[1], lesson], capture_output=True)
                    problems += bool(taught.returncode)
                if reply or done.stderr:
                    step = {"time": event.time, "session": event.session, "call": event.hook.get("tool_use_id")}
                    print(json.dumps(step | {"action": event.action[:300], "reply": reply or done.stderr}), file=out)
            listing = json.loads(subprocess.check_output([*folklore, "list", "--limit", "1000", "--json"]))
            for lesson in listing["lessons"]:
                out.write(subprocess.check_output([*folklore, "show", lesson["id"], "--json"], text=True))
            return listing["total"], problems
        finally:
            daemon.terminate()
            daemon.wait()


def answers(block: str, failure: Event) -> bool:
    """Whether the block has the stand-in's lesson for the failure, or a lesson that quotes its error."""
    quotes = (re.sub(r"…|<\w+>", " ", quote).split() for quote in re.findall(r"fails with `(.+?)`[,: ]", block))
    return marker(failure) in block or any(all(word in failure.output for word in words) for words in quotes)


def report(sessions: dict[str, list[Event]], failures: list[Event], lessons: int) -> Iterator[str]:
    events, count = [event for session in sessions.values() for event in session], len(sessions)
    blocks, classes = [event.injected for event in events if event.injected], Counter(event.kind for event in failures)
    yield f"sessions {count}, tool calls {sum(bool(event.action) for event in events)}"
    yield f"failures {len(failures)}, {sum(not event.failed for event in failures)} with status 0: {dict(classes)}"
    yield f"lessons {lessons}, {100 * lessons / count:.1f} per 100 sessions"
    yield f"a session: {len(blocks) / count:.2f} injections, {sum(map(len, blocks)) / 4 / count:.0f} tokens (chars / 4)"
    requests = sum(bool(EPISODE.search(event.uninvited)) for event in events)
    yield f"a session: {requests / count:.2f} requests for a lesson"
    for kind in ("pitfall", "lint", "misuse"):
        repeated = [event for event in failures if event.earlier and event.kind == kind]
        steps = [event.steps for event in repeated if event.recovery]
        before = [any(answers(e.injected, f) for e in sessions[f.session] if e.time < f.time) for f in repeated]
        at = [answers(failure.injected, failure) and not given for failure, given in zip(repeated, before, strict=True)]
        yield (
            f"repeated {kind}: {len(repeated)} ({len({event.error for event in repeated})} distinct); "
            f"{len(steps)} recovered in {sum(steps)} steps (median {median(steps or [0]):g}); "
            f"lesson given before {sum(before)}, at the failure {sum(at)}"
        )


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary", type=Path)
    parser.add_argument("source", type=Path, help="a folder of *.jsonl transcripts, or a git repository with --ref")
    parser.add_argument("--ref", help="read the full.jsonl files of this ref, such as entire/checkpoints/v1")
    parser.add_argument("--log", type=Path, default=Path("replay.log"), help="injections and lessons, as JSON lines")
    options = parser.parse_args()
    if not (sessions := load(options.source, options.ref)):
        parser.error("found no session with a tool call")
    failures = mark_failures(sessions)
    lessons, problems = replay(options.binary, timeline(sessions), options.log)
    print(*report(sessions, failures, lessons), f"calls that reported a problem: {problems}", sep="\n")


if __name__ == "__main__":
    main()
