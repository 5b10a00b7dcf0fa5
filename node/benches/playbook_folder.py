#!/usr/bin/env python3
"""The CPU time of importing a playbook's folder, by its number of files. Linux only.

Each size gets a new site of a fleet, and a folder with three parts for each of many hosts. That is imported when all
its files are new, and again without a change. Exits with 1 if an import made another number of changes.
"""

import argparse
import json
import os
import subprocess
import tempfile
from pathlib import Path

from back_office import prose
from events import Json, cpu_seconds, daemon

PROJECT = "yard"
TITLES = "berths", "survey", "report"
TEXT_BYTES = 200
PAGE = "orders.html"


def run(program: Path, home: Path, *words: str | Path, stdin: str = "") -> Json:
    command = [program, "--data", home, "--json", *words]
    answer: Json = json.loads(
        subprocess.run(command, input=stdin, text=True, check=True, stdout=subprocess.PIPE).stdout
    )
    return answer


def export_folder(program: Path, home: Path, folder: Path) -> None:
    rule = {"kind": "strategy", "title": "Refunds", "content": "Refund up to 30 days.", "tags": [f"project:{PROJECT}"]}
    run(program, home, "teach", stdin=json.dumps(rule))
    run(program, home, "export", "--format", "playbook", "--project", PROJECT, "--out", folder)


def part(number: int, has_routines: bool) -> str:
    host = f"chandler{1000 + number // len(TITLES)}.example"
    title = TITLES[number % len(TITLES)]
    if not has_routines or title == TITLES[0]:
        return f"---\nplace: host {host}\n---\n\n# {title}\n\nStart at {host}/{PAGE}.\n{prose(TEXT_BYTES)}\n"
    code = f'function* {title}() {{\n  return (yield [["read_page", {{url: "https://{host}/{PAGE}"}}]])[0];\n}}'
    fields = f"place: host {host}\ndescription: Makes a {title} of {host}."
    return f"---\n{fields}\n---\n\n# {title}\n\n```js\n{code}\n```\n"


def write_parts(folder: Path, files: int, has_routines: bool) -> list[Path]:
    paths = [folder / "agents" / "all" / f"part-{number}.md" for number in range(files)]
    for number, path in enumerate(paths):
        path.write_text(part(number, has_routines))
    return paths


def children_seconds(pid: int) -> float:
    """The time of a process's ended children. The daemon loads each routine in a process of its own."""
    fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    return sum(map(int, fields[13:15])) / os.sysconf("SC_CLK_TCK")


def measure(program: Path, files: int, has_routines: bool, has_edits: bool) -> dict[str, float]:
    """The seconds that the command and the daemon take together for each import."""
    with tempfile.TemporaryDirectory() as scratch:
        home, folder = Path(scratch, "home"), Path(scratch, "playbook")
        run(program, home, "init")
        # The re-ranker would embed the parts in the background, during whichever import comes next.
        with (home / "folklore.toml").open("a") as settings:
            settings.write("\n[recall]\nrerank = false\n")
        for words in ["fleet", "init"], ["down"]:
            run(program, home, *words)
        with daemon(program, home) as pid:

            def used_seconds() -> float:
                times = os.times()
                return cpu_seconds(pid) + children_seconds(pid) + times.children_user + times.children_system

            def timed_import(expected_changes: int) -> float:
                before = used_seconds()
                changes = len(run(program, home, "import", folder, "--yes")["changes"])
                if changes != expected_changes:
                    raise SystemExit(f"an import made {changes} changes, not {expected_changes}")
                return used_seconds() - before

            export_folder(program, home, folder)
            paths = write_parts(folder, files, has_routines)
            seconds = {"all new": timed_import(files), "unchanged": timed_import(0)}
            if has_edits:
                for path in paths:
                    path.write_text(path.read_text().replace(PAGE, "invoices.html"))
                seconds["all edited"] = timed_import(files)
            return seconds


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", type=Path)
    parser.add_argument("--files", type=int, nargs="+", default=[300, 3_000], help="[default: 300 3000]")
    parser.add_argument("--routines", action="store_true", help="make two of each host's parts routines")
    parser.add_argument("--edits", action="store_true", help="also edit every file, and import that")
    options = parser.parse_args()
    for files in options.files:
        times = measure(options.program, files, options.routines, options.edits)
        figures = ", ".join(f"{seconds:.2f} s {label}" for label, seconds in times.items())
        print(f"{files:,} files: {figures}", flush=True)


if __name__ == "__main__":
    main()
