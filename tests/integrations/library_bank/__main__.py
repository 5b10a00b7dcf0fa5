"""Reproduces each lesson of docs/examples/library-bank on the first version of its range and on a current one."""

import argparse
import subprocess
import sys
from pathlib import Path

from .lessons import CheckError, Version, lesson_files, read_lesson, read_reproduction
from .projects import PROJECTS


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="python3 -m tests.integrations.library_bank", description=__doc__)
    parser.add_argument("workdir", type=Path, help="where the pinned packages are, or will be installed")
    names = [path.stem for path in lesson_files()]
    parser.add_argument("--lesson", action="append", choices=names, metavar="NAME", help="repeatable [default: all]")
    return parser.parse_args()


def check(path: Path, workdir: Path) -> list[Version]:
    """Returns the versions on which the lesson was reproduced."""
    lesson = read_lesson(path)
    reproduction = read_reproduction(lesson.ecosystem, path.stem)
    current = Version.parse(reproduction.version)
    if not lesson.covers(current):
        raise CheckError(f"the pinned version {current} is outside the lesson's range")
    code_phrases = lesson.phrases_in(reproduction.outdated)
    if not code_phrases:
        raise CheckError("the outdated code has none of the lesson's phrases")

    versions = sorted({lesson.first_version, current})
    for version in versions:
        project = PROJECTS[lesson.ecosystem](workdir, lesson, reproduction, version)
        project.install()
        outdated = project.run(reproduction.setup + reproduction.outdated)
        if outdated.returncode == 0:
            raise CheckError(f"the outdated code succeeds on {version}")
        # Tracebacks and compilers quote the source, so a phrase of the code proves nothing about the error.
        if not lesson.phrases_in(outdated.stdout) - code_phrases:
            raise CheckError(f"the error on {version} has none of the lesson's phrases:\n{outdated.stdout}")
        advised = project.run(reproduction.setup + lesson.example)
        if advised.returncode != 0:
            raise CheckError(f"the lesson's example fails on {version}:\n{advised.stdout}")
    return versions


def main() -> int:
    arguments = parse_arguments()
    paths = [path for path in lesson_files() if arguments.lesson is None or path.stem in arguments.lesson]
    passed = 0
    for path in paths:
        try:
            versions = check(path, arguments.workdir.resolve())
        except (CheckError, subprocess.TimeoutExpired) as error:
            print(f"FAIL {path.stem}: {error}", flush=True)
        else:
            passed += 1
            print(f"ok   {path.stem}: {', '.join(map(str, versions))}", flush=True)
    print(f"{passed} of {len(paths)} lessons reproduced")
    return 0 if paths and passed == len(paths) else 1


if __name__ == "__main__":
    sys.exit(main())
