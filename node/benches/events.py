#!/usr/bin/env python3
"""What the daemon spends on a hook event with 10,000 lessons, for one or more programs. Linux only.

A quarter of the lessons are fixes that the rules learned. Another quarter, or as many as `--facts` says, are facts with
three trigger phrases each. The rest are prose. Fixes and facts belong to the conversations' project. Each program gets
a copy of one home and the same events. Exits with 1 if a lesson was not given, or if two programs replied differently.

One more fact is taught before each conversation. The daemon's memory is reported too.
"""

import argparse
import json
import os
import random
import shutil
import subprocess
import sys
import tempfile
import time
from collections import defaultdict
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from http.client import HTTPConnection
from pathlib import Path
from typing import Any

from busy import BUILD, error, fix, name, sentence
from local_api import await_reranker

PROJECT = "example.com/team/app"
WARM_UP_CONVERSATIONS = 3
# Lets the daemon sync an event and learn from it, which counts towards that event's CPU time.
PAUSE_SECONDS = 0.02
# The daemon would warn about each copy of a home.
QUIET = {"FOLKLORE_LOG": "error", **os.environ}
BASELINE = "baseline: `GET /healthz`"
WRITE = "between conversations: `teach`"

Json = dict[str, Any]


@dataclass(frozen=True)
class Bank:
    """The number of lessons, and of those with trigger phrases."""

    lessons: int
    facts: int

    @property
    def fixes(self) -> int:
        return self.lessons // 4

    @property
    def prose(self) -> int:
        return self.lessons - self.fixes - self.facts


def transcript(number: int) -> Iterator[Json]:
    """A session of Claude Code that overcomes one error."""
    messages: list[tuple[str, Any]] = [("user", "Build it")]
    for call, (command, output) in enumerate([(BUILD, f"Exit code 1\n{error(number)}"), (fix(number), "")]):
        use = {"type": "tool_use", "id": str(call), "name": "Bash", "input": {"command": command}}
        result = {"type": "tool_result", "tool_use_id": str(call), "content": output, "is_error": bool(output)}
        messages += [("assistant", [use]), ("user", [result])]
    for at, (role, content) in enumerate(messages):
        place = {"uuid": f"{number}-{at}", "parentUuid": f"{number}-{at - 1}" if at else None, "sessionId": str(number)}
        yield place | {"type": role, "message": {"role": role, "content": content}}


def phrase(number: int, which: int = 0) -> str:
    return f"cannot load {name(number)}_{name(which)}"


def fact(number: int) -> Json:
    rng = random.Random(number)
    return {
        "kind": "strategy",
        "title": f"Generate {name(number)}",
        "applies_when": "\n".join(f'"{phrase(number, which)}"' for which in range(3)),
        "content": f"Run `make {name(number)}` first, because {sentence(rng)}.",
        "tags": [f"project:{PROJECT}", "project-fact", "triggers"],
    }


def prose(number: int) -> Json:
    task, title, *content = map(sentence, [random.Random(number)] * 6)
    return {"kind": "strategy", "title": title, "task": task, "content": ". ".join(content)}


@contextmanager
def daemon(program: Path, home: Path, listens: bool = False) -> Iterator[int]:
    """Runs a daemon, and gives its process id."""
    command = [str(program), "--data", str(home), "up", "--json", *([] if listens else ["--no-listen"])]
    with subprocess.Popen(command, stdout=subprocess.PIPE, env=QUIET) as process:
        try:
            if not (process.stdout and process.stdout.readline()):
                raise SystemExit("the daemon did not start")
            yield process.pid
        finally:
            process.terminate()


def import_lines(program: Path, home: Path, lines: Iterable[Json]) -> None:
    path = home.with_suffix(".jsonl")
    path.write_text("".join(json.dumps(line) + "\n" for line in lines))
    subprocess.run([program, "--data", home, "import", path], check=True, stdout=subprocess.DEVNULL)


def learn_fixes(program: Path, home: Path, count: int) -> list[Json]:
    """The lessons that the rules draw from transcripts in a scratch home. `import` gives them no project."""
    subprocess.run([program, "--data", home, "init"], check=True, capture_output=True)
    with daemon(program, home):
        import_lines(program, home, (line for number in range(count) for line in transcript(number)))
        exported = subprocess.check_output([program, "--data", home, "export"])
    return [
        {key: lesson[key] for key in ("kind", "title", "applies_when", "content", "task", "domain")}
        | {"tags": [*lesson["tags"], f"project:{PROJECT}"]}
        for lesson in map(json.loads, exported.splitlines())
    ]


def fill(program: Path, home: Path, bank: Bank) -> None:
    fixes = learn_fixes(program, home.with_name("transcripts"), bank.fixes)
    subprocess.run([program, "--data", home, "init"], check=True, capture_output=True)
    with daemon(program, home) as pid:
        import_lines(program, home, [*fixes, *map(fact, range(bank.facts)), *map(prose, range(bank.prose))])
        listing = subprocess.check_output([program, "--data", home, "list", "--limit", "1", "--json"])
        stored = json.loads(listing)["total"]
        if stored != bank.lessons:
            raise SystemExit(f"the bank has {stored} lessons instead of {bank.lessons}")
        print(f"\nmemory after the import: {memory(pid)}")
        # Otherwise the embedding of the import would count towards the measured events.
        await_reranker(home)


def conversation(number: int, bank: Bank) -> Iterator[tuple[str, Json, str]]:
    """Each event with its label, and a text that the conversation must have been given by then."""

    def call(action: str, observation: str) -> Json:
        return {"type": "tool", "action": action, "observation": observation}

    rng = random.Random(-number)
    known = number % bank.fixes
    triggered = number % bank.facts
    taught = bank.lessons * 2 + number
    listing = "\n".join(sentence(rng) for _ in range(20))
    yield "first prompt", {"type": "prompt", "text": sentence(rng)}, ""
    yield "successful call", call("cat notes.txt", listing), ""
    yield "successful command", call(f"./{name(number)} --{sentence(rng)[:80]}", listing), ""
    yield "call with a phrase", call("./run", f"{listing}\n{phrase(triggered)}"), f"make {name(triggered)}"
    yield "call with a phrase just taught", call("./run", phrase(taught)), f"make {name(taught)}"
    yield "known error", call(BUILD, f"Exit code 1\n{error(known)}"), f"-l{name(known)}"
    yield "call that rates a lesson", call(fix(known), ""), ""
    yield "new error", call(BUILD, f"Exit code 1\n{error(bank.lessons + number)}"), ""
    yield "later prompt", {"type": "prompt", "text": sentence(rng)}, ""


def cpu_seconds(pid: int) -> float:
    """Reads the clock that `clock_getcpuclockid` names on Linux."""
    return time.clock_gettime(~pid << 3 | 2)


def memory(pid: int) -> str:
    """The process's own memory, and its peak with the mapped files."""
    status = dict(line.split(":", 1) for line in Path(f"/proc/{pid}/status").read_text().splitlines())
    own, peak = (int(status[key].split()[0]) // 1024 for key in ("RssAnon", "VmHWM"))
    return f"{own} MiB anonymous, {peak} MiB resident at the peak"


@dataclass
class Measurement:
    cpu_ms: dict[str, list[float]] = field(default_factory=lambda: defaultdict(list))
    reply_ms: dict[str, list[float]] = field(default_factory=lambda: defaultdict(list))
    replies: list[str] = field(default_factory=list)
    missed: int = 0
    memory: str = ""


def measure(home: Path, pid: int, bank: Bank, conversations: int) -> Measurement:
    notice = json.loads((home / "daemon.json").read_text())
    connection = HTTPConnection(notice["http"])
    headers = {"Authorization": f"Bearer {notice['token']}", "Content-Type": "application/json"}
    measured = Measurement()

    def request(label: str, method: str, path: str, body: bytes | None = None) -> bytes:
        cpu_before = cpu_seconds(pid)
        start = time.perf_counter()
        connection.request(method, path, body, headers)
        response = connection.getresponse()
        reply = response.read()
        measured.reply_ms[label].append(1000 * (time.perf_counter() - start))
        if response.status != 200:
            raise SystemExit(f"{label}: status {response.status}: {reply.decode()}")
        time.sleep(PAUSE_SECONDS)
        measured.cpu_ms[label].append(1000 * (cpu_seconds(pid) - cpu_before))
        return reply

    for number in range(WARM_UP_CONVERSATIONS + conversations):
        if number == WARM_UP_CONVERSATIONS:
            measured.cpu_ms.clear()
            measured.reply_ms.clear()
        origin = {"agent": "claude-code", "session": f"measured-{number}", "project": PROJECT, "bank": None}
        given = ""
        request(WRITE, "POST", "/v1/teach", json.dumps(fact(bank.lessons * 2 + number)).encode())
        for label, kind, expected in conversation(number, bank):
            body = json.dumps({"id": label, "origin": origin, "kind": kind, "urgent": True}).encode()
            context = json.loads(request(label, "POST", "/v1/hook", body))["context"] or ""
            measured.replies.append(context)
            given += context
            measured.missed += expected not in given
        request(BASELINE, "GET", "/healthz")
    measured.memory = memory(pid)
    return measured


def quantile(values: list[float], share: float) -> float:
    return sorted(values)[int(share * len(values))]


def with_total(times: dict[str, list[float]]) -> dict[str, list[float]]:
    return times | {
        "all events": [value for label in times if label not in (BASELINE, WRITE) for value in times[label]]
    }


def report(program: Path, bank: Bank, measured: Measurement) -> None:
    print(f"\n{program} with {bank.lessons} lessons, {bank.facts} of them with trigger phrases\n")
    print("| event | reply p50 | reply p95 | CPU p50 |\n| --- | --- | --- | --- |")
    cpu_ms = with_total(measured.cpu_ms)
    for label, times in with_total(measured.reply_ms).items():
        figures = [quantile(times, 0.5), quantile(times, 0.95), quantile(cpu_ms[label], 0.5)]
        print(f"| {label} | {' | '.join(f'{figure:.1f} ms' for figure in figures)} |")
    print(f"\nmemory after a restart and these events: {measured.memory}")
    print(f"{measured.missed} expected lessons were not given", flush=True)


def compare(programs: list[Path], bank: Bank, conversations: int) -> bool:
    """Measures each program, and returns whether all of them gave the expected lessons and the same replies."""
    results = []
    with tempfile.TemporaryDirectory() as scratch:
        original = Path(scratch) / "home"
        fill(programs[0].resolve(), original, bank)
        for number, program in enumerate(programs):
            home = Path(shutil.copytree(original, f"{original}-{number}"))
            with daemon(program.resolve(), home) as pid:
                results.append(measure(home, pid, bank, conversations))
            report(program, bank, results[-1])
    differing = sum(len(set(replies)) > 1 for replies in zip(*(result.replies for result in results), strict=True))
    if len(programs) > 1:
        print(f"\n{differing} of {len(results[0].replies)} events got different replies")
    return not differing and not any(result.missed for result in results)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("programs", type=Path, nargs="+", help="the oldest first, because it makes the home")
    parser.add_argument("--lessons", type=int, default=10_000, help="[default: 10000]")
    parser.add_argument("--facts", type=int, nargs="+", help="lessons with trigger phrases; one bank for each number")
    parser.add_argument("--conversations", type=int, default=100, help="[default: 100]")
    options = parser.parse_args()
    banks = [Bank(options.lessons, facts) for facts in options.facts or [options.lessons // 4]]
    if any(bank.facts < 1 or bank.fixes < 1 or bank.prose < 0 for bank in banks):
        parser.error("--lessons must be at least 4, and --facts between 1 and three quarters of it")
    passed = [compare(options.programs, bank, options.conversations) for bank in banks]
    return int(not all(passed))


if __name__ == "__main__":
    sys.exit(main())
