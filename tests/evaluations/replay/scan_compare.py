"""Checks `folklore scan` against the ten errors that `team_replay.py` counts most often, and times it.

An error is found if scan lists, for its largest project, an error whose example has most of the same words.
Each listed error counts once.
"""

import argparse
import json
import os
import re
import subprocess
import tempfile
import time
from collections import Counter
from pathlib import Path

from .team_replay import Json, load, mark_failures, normalise, transcripts

TOP = 10


def words(line: str) -> set[str]:
    return set(re.findall(r"[a-z][\w-]+", re.sub(r"</?tool_use_error>|PATH", " ", line).lower()))


def is_same(counted: str, listed: Json) -> bool:
    if counted.startswith("lint rule") or listed["kind"] == "lint-rule":
        return bool(counted == listed["error"])
    expected = words(counted)
    return bool(expected) and 5 * len(expected & words(normalise(listed["example"]))) >= 4 * len(expected)


def scan(binary: Path, folder: Path) -> Json:
    began = time.monotonic()
    with tempfile.TemporaryDirectory() as empty:
        command = [str(binary), "--data", f"{empty}/home", "scan", "--json", str(folder)]
        with subprocess.Popen(command, stdout=subprocess.PIPE) as process:
            assert process.stdout
            report: Json = json.load(process.stdout)
            usage = os.wait4(process.pid, 0)[2]
    seconds, cpu = time.monotonic() - began, usage.ru_utime + usage.ru_stime
    size, memory = report["bytes"] / 1e6, usage.ru_maxrss / 1e3
    print(f"{size:.0f} MB in {seconds:.1f} s ({cpu:.1f} s of CPU), {memory:.0f} MB of memory")
    return report


def compare(folder: Path, project: Json) -> None:
    failures = mark_failures(load(folder, None))
    for kinds, listed in [
        (("pitfall", "lint"), project["errors"]),
        (("pitfall", "lint", "misuse"), project["errors"] + project["mistakes"]),
    ]:
        top = Counter(failure.error for failure in failures if failure.kind in kinds).most_common(TOP)
        matches: list[Json | None] = []
        for error, _ in top:
            matches.append(next((it for it in listed if it not in matches and is_same(error, it)), None))
        print(f"{', '.join(kinds)}: found {sum(map(bool, matches))} of {len(top)}")
        for (error, count), match in zip(top, matches, strict=True):
            print(f"  replay {count:3}  scan {match['count'] if match else '-':>3}  {error}")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary", type=Path)
    parser.add_argument("source", type=Path, help="a folder of *.jsonl transcripts, or a git repository with --ref")
    parser.add_argument("--ref", help="read the full.jsonl files of this ref, such as entire/checkpoints/v1")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as copies:
        folder = Path(copies) if options.ref else options.source
        for number, transcript in enumerate(transcripts(options.source, options.ref) if options.ref else []):
            (folder / f"{number}.jsonl").write_bytes(transcript)
        projects = scan(options.binary, folder)["projects"]
        print("conversations by project:", *(project["conversations"] for project in projects))
        compare(folder, projects[0])


if __name__ == "__main__":
    main()
