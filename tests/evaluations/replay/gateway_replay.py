"""Plays mini-swe-agent runs through `folklore gateway`, and counts the repeated errors that the model had a lesson for.

Errors are those of `replay.py`. One is covered if a lesson that contains its line is in the request that first reports
it: at the error, or earlier in the run. Other options, such as `--wait-ms 5000`, go to the gateway.
"""

import argparse
import functools
import json
import re
import subprocess
import sys
import tempfile
import threading
import urllib.request
from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from typing import Any

from . import replay

Json = dict[str, Any]

LESSON = re.compile(r"^\[\w{16}\]\n(?:\| .*\n)+", re.M)
CLIENT = urllib.request.build_opener(urllib.request.ProxyHandler({}))


class Model(HTTPServer):
    """Answers with `reply`, and keeps the latest request."""

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.reply = ""
        self.request_body = b""
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def lessons(self) -> list[list[str]]:
        """The lessons in each message of the latest request."""
        return [LESSON.findall(message["content"]) for message in json.loads(self.request_body)["messages"]]


class Handler(BaseHTTPRequestHandler):
    server: Model

    def log_message(self, format: str, *args: Any) -> None:
        pass

    def do_POST(self) -> None:
        self.server.request_body = self.rfile.read(int(self.headers["content-length"]))
        choice = {"index": 0, "message": {"role": "assistant", "content": self.server.reply}, "finish_reason": "stop"}
        body = json.dumps({"object": "chat.completion", "choices": [choice]}).encode()
        self.send_response(200)
        self.send_header("content-type", "application/json")
        self.send_header("content-length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


@dataclass
class Error:
    """An error's first occurrence in a run, and the lessons that the model had by then."""

    line: str
    earlier_lessons: list[str]
    new_lessons: list[str]

    def is_answered_by(self, lessons: list[str]) -> bool:
        return any(self.line in replay.words(lesson) for lesson in lessons)

    def verdict(self) -> str:
        if self.is_answered_by(self.earlier_lessons):
            return "before"
        return "at" if self.is_answered_by(self.new_lessons) else "missed"

    def has_unrelated_answer(self) -> bool:
        return bool(self.new_lessons) and not self.is_answered_by(self.new_lessons)


def post(url: str, body: Json, headers: dict[str, str]) -> None:
    request = urllib.request.Request(url, json.dumps(body).encode(), {"Content-Type": "application/json", **headers})
    with CLIENT.open(request, timeout=600) as response:
        response.read()


@contextmanager
def gateway(binary: str, home: Path, model: Model, options: list[str]) -> Iterator[str]:
    """Yields the gateway's URL. Its warnings, such as a missed deadline, go to stderr."""
    command = [binary, "--data", str(home)]
    subprocess.run([*command, "init"], check=True, capture_output=True)
    subprocess.run([*command, "up", "--detach", "--no-listen"], check=True, capture_output=True)
    addresses = ["--upstream", f"http://127.0.0.1:{model.server_port}", "--listen", "127.0.0.1:0"]
    process = subprocess.Popen([*command, "gateway", *addresses, *options], stdout=subprocess.PIPE, text=True)
    try:
        assert process.stdout
        yield process.stdout.readline().strip() or sys.exit("the gateway did not start")
    finally:
        process.terminate()
        process.wait()
        subprocess.run([*command, "down"], check=True, capture_output=True)


def play(run: Json, url: str, model: Model, headers: dict[str, str]) -> list[Error]:
    """Sends the request that preceded each recorded reply."""
    messages = [{"role": message["role"], "content": message["content"]} for message in run["messages"]]
    errors: dict[str, Error] = {}
    for position, message in enumerate(messages):
        if message["role"] != "assistant":
            continue
        model.reply = message["content"]
        post(f"{url}/v1/chat/completions", {"model": "recorded", "messages": messages[:position]}, headers)
        line, _ = replay.error_of(messages[position - 1]) or (None, None)
        if line is not None and line not in errors:
            *earlier, new = model.lessons()
            errors[line] = Error(line, [lesson for lessons in earlier for lesson in lessons], new)
    return list(errors.values())


def play_all(args: argparse.Namespace, url: str, model: Model) -> Iterator[tuple[str, Error]]:
    """Yields each error with the name of its run."""
    outcomes: dict[str, bool] = json.loads(args.outcomes.read_text()) if args.outcomes else {}
    paths = sorted(args.runs.glob("*.traj.json"))[: args.limit]
    names = {path.name.removesuffix(".traj.json"): path for path in paths}
    if args.outcomes and (unlabelled := names.keys() - outcomes.keys()):
        sys.exit(f"{args.outcomes} has no outcome for {min(unlabelled)}")
    for name, path in names.items():
        headers = {"Folklore-Run": name} if args.end or args.outcomes else {}
        for error in play(json.loads(path.read_text()), url, model, headers):
            yield name, error
        if args.outcomes:
            headers["Folklore-Outcome"] = "success" if outcomes[name] else "failure"
        if headers:
            post(f"{url}/folklore/end", {}, headers)


@functools.cache
def stored_text(binary: str, home: Path, shown: str) -> str:
    """A lesson with all its fields. What the model is shown has placeholders for one task's names."""
    lesson_id = shown[1 : shown.index("]")]
    command = [binary, "--data", str(home), "show", lesson_id, "--json"]
    return shown + subprocess.run(command, check=True, capture_output=True, text=True).stdout.replace("\\n", " ")


def with_stored_text(errors: Iterator[tuple[str, Error]], binary: str, home: Path) -> Iterator[tuple[str, Error]]:
    for name, error in errors:
        earlier = [stored_text(binary, home, lesson) for lesson in error.earlier_lessons]
        new = [stored_text(binary, home, lesson) for lesson in error.new_lessons]
        yield name, Error(error.line, earlier, new)


def summarize(errors: Iterator[tuple[str, Error]], is_verbose: bool) -> str:
    seen: set[tuple[str, str]] = set()
    kinds: dict[tuple[str, str], bool] = {}
    verdicts: Counter[str] = Counter()
    total = 0
    unrelated = 0
    for name, error in errors:
        key = name.split("__")[0], error.line
        total += 1
        unrelated += error.has_unrelated_answer()
        if key in seen:
            verdict = error.verdict()
            verdicts[verdict] += 1
            kinds[key] = kinds.get(key, False) or verdict != "missed"
            if is_verbose:
                print(f"{verdict:6} {name}: {error.line}", flush=True)
        seen.add(key)
    return (
        f"{total} errors, {verdicts.total()} repeated, {verdicts['before'] + verdicts['at']} covered "
        f"({sum(kinds.values())} of {len(kinds)} distinct; {verdicts['before']} before the error), "
        f"{unrelated} unrelated answers"
    )


def main() -> None:
    parser = argparse.ArgumentParser(
        prog="python3 -m tests.evaluations.replay.gateway_replay", description=__doc__, allow_abbrev=False
    )
    parser.add_argument("binary", help="the folklore program")
    parser.add_argument("runs", type=Path, help="a folder of *.traj.json files, which are played in name order")
    parser.add_argument("--limit", type=int, metavar="N", help="play only the first N runs")
    parser.add_argument("--end", action="store_true", help="name each run, and end it without an outcome")
    parser.add_argument("--outcomes", type=Path, metavar="FILE", help='end each run as {"NAME": true, ...} says')
    parser.add_argument("--baseline", action="store_true", help="also import the same runs, as replay.py does")
    parser.add_argument("--home", type=Path, help="use and keep this home [default: a temporary one]")
    parser.add_argument("--list", action="store_true", help="print each repeated error, and when its lesson came")
    args, gateway_options = parser.parse_known_args()
    if not any(args.runs.glob("*.traj.json")):
        parser.error(f"{args.runs} has no *.traj.json files")

    model = Model()
    with (
        tempfile.TemporaryDirectory() as scratch,
        gateway(args.binary, args.home or Path(scratch), model, gateway_options) as url,
    ):
        errors = list(play_all(args, url, model))
        stored = with_stored_text(iter(errors), args.binary, args.home or Path(scratch))
        print("gateway:", summarize(stored, args.list))
        print("by the shown text alone:", summarize(iter(errors), False), flush=True)
    if args.baseline:
        print("import: ", end=" ", flush=True)
        options = ["--outcomes", str(args.outcomes)] if args.outcomes else []
        replay.main(args.binary, str(args.runs), *options, limit=args.limit)


if __name__ == "__main__":
    main()
