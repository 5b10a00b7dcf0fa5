"""Sends real source files to hooks as written code, in a project that has every package of the example bank.

Each file has a conversation of its own. Whether it uses a package is judged by Python's parser, TypeScript's import
scanner, or the manifest of its crate. Several programs get each file in turn.
"""

import argparse
import ast
import json
import random
import re
import statistics
import subprocess
import tempfile
import time
from contextlib import ExitStack
from dataclasses import dataclass, field
from pathlib import Path

import tomllib

from ..library_bank.lessons import BANK, Lesson, lesson_files, read_lesson, read_reproduction
from .machine import Conversation, Machine

ECOSYSTEMS = {".py": "pypi", ".ts": "npm", ".tsx": "npm", ".rs": "cargo"}
MAX_FILE_BYTES = 200_000
TYPESCRIPT = BANK.parents[2] / "node/typescript/node_modules/typescript"
LIST_IMPORTS = """
const found = require(process.argv[1]).preProcessFile(fs.readFileSync(0, "utf8"), true, true);
found.importedFiles.map((file) => file.fileName.split("/")[0]).join(" ")
"""


@dataclass
class Results:
    user: Machine
    right: int = 0
    wrong: int = 0
    milliseconds: dict[bool, list[float]] = field(default_factory=lambda: {False: [], True: []})


def uses(path: Path, code: str, lesson: Lesson) -> bool:
    if ECOSYSTEMS[path.suffix] != lesson.ecosystem:
        return False
    if lesson.ecosystem == "pypi":
        nodes = list(ast.walk(ast.parse(code)))
        modules = [alias.name for node in nodes if isinstance(node, ast.Import) for alias in node.names]
        modules += [node.module or "" for node in nodes if isinstance(node, ast.ImportFrom) and not node.level]
        return any(module.split(".")[0] == lesson.package for module in modules)
    if lesson.ecosystem == "npm":
        imported = subprocess.check_output(["node", "-p", LIST_IMPORTS, str(TYPESCRIPT)], input=code, text=True)
        return lesson.package in imported.split()
    crate = next(folder for folder in path.parents if (folder / "Cargo.toml").exists())
    manifest = tomllib.loads((crate / "Cargo.toml").read_text())
    names = {manifest["package"]["name"]}
    for table in [manifest, *manifest.get("target", {}).values()]:
        names.update(name for kind in table if kind.endswith("dependencies") for name in table[kind])
    return lesson.package in names and lesson.package in re.findall(r"\w+", re.sub("//.*", "", code))


def set_up(user: Machine) -> None:
    user.environment["FOLKLORE_CURATOR_KEY"] = "5a" * 32
    url = str(user.home / "bank.git")
    user.git("init", "--bare", url)
    user.folklore("bank", "publish", "--from", str(BANK), "--to", url, "--no-page")
    user.folklore("bank", "join", url)
    user.folklore("install", "claude-code")
    user.git("init", "project")
    user.folder = user.home / "project"
    pins: dict[str, dict[str, str]] = {"pypi": {}, "npm": {}, "cargo": {}}
    for path in lesson_files():
        lesson = read_lesson(path)
        pins[lesson.ecosystem][lesson.package] = read_reproduction(lesson.ecosystem, path.stem).version
    (user.folder / "requirements.txt").write_text("".join(f"{name}=={pin}\n" for name, pin in pins["pypi"].items()))
    (user.folder / "package.json").write_text(json.dumps({"dependencies": pins["npm"]}))
    crates = "".join(f'{name} = "={pin}"\n' for name, pin in pins["cargo"].items())
    (user.folder / "Cargo.toml").write_text(f"[dependencies]\n{crates}")


def send(user: Machine, suffix: str, code: str) -> str:
    file = user.folder / f"written{suffix}"
    file.write_text(code)
    call = {"tool_name": "Write", "tool_input": {"file_path": str(file), "content": code}, "tool_response": {}}
    return Conversation(user).send("PostToolUse", tool_use_id="write", **call)


def lessons_by_label(user: Machine) -> dict[str, Lesson]:
    """A reply names each lesson by the start of its id."""
    by_title = {path.read_text().split("\n# ")[1].splitlines()[0]: read_lesson(path) for path in lesson_files()}
    return {f"[{it['id'][:16]}": by_title[it["title"]] for it in user.json("list", "--limit", "100")["lessons"]}


def sample(folders: list[Path], others: int) -> dict[Path, bool]:
    """All distinct files with a lesson's phrase (True), and some `others` of each language (False)."""
    phrases = "\n".join(phrase for path in lesson_files() for phrase in read_lesson(path).phrases)
    patterns = phrases + "\n" + phrases.replace('"', "'")
    search = ["grep", "-rliF", *(f"--include=*{suffix}" for suffix in ECOSYSTEMS), "-e", patterns, *map(str, folders)]
    matching = set(subprocess.check_output(search, text=True, env={"LC_ALL": "C"}).splitlines())
    paths = sorted(path for folder in folders for path in folder.rglob("*") if path.suffix in ECOSYSTEMS)
    random.Random(0).shuffle(paths)
    room = dict.fromkeys(ECOSYSTEMS.values(), others)
    chosen = {}
    for path in paths:
        has_phrase = str(path) in matching
        if (has_phrase or room[ECOSYSTEMS[path.suffix]]) and path.is_file() and path.stat().st_size <= MAX_FILE_BYTES:
            content = path.read_bytes()
            if not has_phrase and content not in chosen:
                room[ECOSYSTEMS[path.suffix]] -= 1
            chosen[content] = (path, has_phrase)
    return dict(chosen.values())


def measure(programs: list[Results], files: dict[Path, bool]) -> None:
    lessons = {results.user: lessons_by_label(results.user) for results in programs}
    order = random.Random(0)
    for path, has_phrase in files.items():
        code = path.read_text(errors="replace")
        for results in order.sample(programs, len(programs)):
            began = time.perf_counter()
            reply = send(results.user, path.suffix, code)
            results.milliseconds[has_phrase].append(1000 * (time.perf_counter() - began))
            for lesson in (lesson for label, lesson in lessons[results.user].items() if label in reply):
                is_right = uses(path, code, lesson)
                results.right += is_right
                results.wrong += not is_right
                print(results.user.program, "right" if is_right else "wrong", lesson.package, path, flush=True)
    print(f"{len(files)} files, {sum(files.values())} with a phrase")
    print("| program | right | wrong | median ms without a phrase | with one |\n| --- | --- | --- | --- | --- |")
    for results in programs:
        medians = " | ".join(f"{statistics.median(times):.1f}" for times in results.milliseconds.values())
        print(f"| {results.user.program} | {results.right} | {results.wrong} | {medians} |")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("programs", type=Path, nargs="+")
    parser.add_argument("--sources", type=Path, nargs="+", required=True, help="folders of installed packages")
    parser.add_argument("--others", type=int, default=1000, help="files without a phrase, for each language")
    arguments = parser.parse_args()
    with ExitStack() as cleanup:
        root = Path(cleanup.enter_context(tempfile.TemporaryDirectory()))
        users = [Machine(path.resolve(), root / f"user{number}") for number, path in enumerate(arguments.programs)]
        for user in users:
            cleanup.callback(user.stop)
            set_up(user)
        measure([Results(user) for user in users], sample(arguments.sources, arguments.others))


if __name__ == "__main__":
    main()
