#!/usr/bin/env python3
"""Replays mini-swe-agent runs in name order: does Folklore know an error that an earlier run already hit?

usage: replay.py BINARY RUNS_FOLDER [IMPORT_OPTION...]

Before a run is imported, the raw output of each of its failed commands is sent to `recall` with default settings.
  repeated   an earlier run in the same repository had the same error line
  covered    a repeated error whose top lesson contains that line (digits and paths aside)
  unrelated  any error whose top lesson does not contain it
This checks that the right lesson comes back. Whether its fix is right has to be judged by reading it.
"""

import json
import re
import subprocess
import sys
import tempfile
import time
import urllib.request
from pathlib import Path
from typing import Any

ERROR = re.compile(
    r"^(?:[\w.]*(?:Error|Exception|Configured|NotReady): .{8,}"
    r"|.*(?:command not found|No module named|Permission denied).*)$",
    re.M,
)
ONE_OFF = re.compile("AssertionError|SyntaxError|IndentationError")


def words(text: str) -> str:
    """Without paths and numbers. A byte or code point such as `0xc3` is a number, which no lesson quotes."""
    noise = r"\S*/\S*|bash: line \d+:|\b(?:[a-z_]+\.)+(?=[A-Z])|(?:\b0x|\\[xuU])[0-9a-f]+"
    return " ".join(re.findall("[a-z_]+", re.sub(noise, " ", text).lower()))


def error_of(message: dict[str, Any]) -> tuple[str, str] | None:
    """The first eight words of a failed command's last error line, and the output around it."""
    text = message["content"]
    if message["role"] != "user" or not isinstance(text, str) or not re.match(r"<returncode>[1-9]", text):
        return None
    lines = ERROR.findall(text)
    if not lines or ONE_OFF.search(lines[-1]):
        return None
    output = re.sub(r"<returncode>\d+</returncode>|</?output\w*>", "", text)
    end = output.rfind(lines[-1]) + len(lines[-1]) + 300
    line = re.sub(r"(no such table|no such column|Model class)\b.*", r"\1", lines[-1])  # one cause, many names
    return " ".join(words(line).split()[:8]), output[max(0, end - 1800) : end].strip()


def errors(run: dict[str, Any]) -> dict[str, str]:
    """Maps each distinct error line to the output it first appeared in."""
    found: dict[str, str] = {}
    for line, output in filter(None, map(error_of, run["messages"][2:])):
        found.setdefault(line, output)
    return found


def main(binary: str, folder: str, *options: str, limit: int | None = None) -> int:
    seen, total, repeated, covered, unrelated = set(), 0, 0, 0, 0
    kinds: dict[tuple[str, str], bool] = {}
    with tempfile.TemporaryDirectory() as home:
        command = [binary, "--data", home]
        subprocess.run([*command, "init"], check=True, capture_output=True)
        daemon = subprocess.Popen([*command, "up", "--no-listen"], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        try:
            for _ in range(200):
                if subprocess.run([*command, "status"], capture_output=True).returncode == 0:
                    break
                time.sleep(0.1)
            api = json.loads(Path(home, "daemon.json").read_text())
            client = urllib.request.build_opener(urllib.request.ProxyHandler({}))
            for path in sorted(Path(folder).glob("*.traj.json"))[:limit]:
                for line, output in errors(json.loads(path.read_text())).items():
                    request = urllib.request.Request(
                        f"http://{api['http']}/v1/recall",
                        json.dumps({"task": output}).encode(),
                        {"Authorization": f"Bearer {api['token']}"},
                    )
                    hits = json.load(client.open(request))["hits"]
                    matches = bool(hits) and any(line in words(str(field)) for field in hits[0]["lesson"].values())
                    key = path.name.split("__")[0], line
                    total += 1
                    repeated += key in seen
                    covered += key in seen and matches
                    unrelated += bool(hits) and not matches
                    if key in seen:
                        kinds[key] = kinds.get(key, False) or matches
                    seen.add(key)
                subprocess.run([*command, "import", path, *options], check=True, capture_output=True)
        finally:
            daemon.terminate()
            daemon.wait()
    print(
        f"{total} errors, {repeated} repeated, {covered} covered "
        f"({sum(kinds.values())} of {len(kinds)} distinct), {unrelated} unrelated answers"
    )
    return int(
        repeated == 0 or covered < 0.6 * repeated or 2 * sum(kinds.values()) < len(kinds) or unrelated > 0.2 * total
    )


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]) if len(sys.argv) > 2 else __doc__)
