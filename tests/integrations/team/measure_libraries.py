"""Times hooks in a project with 2,000 dependencies and 50 followed banks, beside one with neither.

Both homes have the same 200 lessons of their own. Each event goes to the two in turn.
"""

import argparse
import json
import statistics
import tempfile
import time
import uuid
from collections import defaultdict
from contextlib import ExitStack
from pathlib import Path
from typing import Any

from .machine import Conversation, Machine

DEPENDENCIES, BANKS, LESSONS_PER_BANK, OWN_LESSONS, ROUNDS = 2_000, 50, 20, 200, 40
DELIVERING = "edit that brings a library's lesson"


def publish(curator: Machine, number: int) -> Path:
    folder, repository = curator.home / f"kit{number}", curator.home / f"kit{number}.git"
    folder.mkdir()
    (folder / "bank.toml").write_text(f'name = "kit{number}"\npackage = "npm:kit{number}"\nversions = ">=2"\n')
    for lesson in range(LESSONS_PER_BANK):
        call = f"load{number}x{lesson}"
        phrases = json.dumps([f"{call}(", f"{call} is not a function"])
        (folder / f"{lesson}.md").write_text(f"---\nwhen: {phrases}\n---\n# {call} is gone\nAwait {call}Async instead.")
    curator.git("init", "--bare", str(repository))
    curator.folklore("bank", "publish", "--from", str(folder), "--to", str(repository), "--no-page")
    return repository


def install_dependencies(project: Path, banks: list[Path]) -> None:
    locked = {}
    for number in range(DEPENDENCIES):
        path = f"node_modules/kit{number}"
        metadata: dict[str, Any] = {"name": f"kit{number}", "version": "2.1.0"}
        locked[path] = metadata | {"integrity": "0" * 200}
        if number < len(banks):
            metadata["folklore"] = {"bank": str(banks[number])}
        (project / path).mkdir(parents=True)
        (project / path / "package.json").write_text(json.dumps(metadata))
    (project / "package-lock.json").write_text(json.dumps({"packages": locked}))


def set_up(user: Machine) -> None:
    user.git("init", "project")
    user.folder = user.home / "project"
    user.folklore("install", "claude-code")
    for number in range(OWN_LESSONS):
        user.folklore("teach", "--when", f"table{number} is missing", f"Create table{number} with make seed{number}.")


def events(number: int) -> dict[str, tuple[str, dict[str, Any]]]:
    def edit(code: str) -> dict[str, Any]:
        return {"tool_name": "Write", "tool_input": {"file_path": "app.js", "content": code}, "tool_response": {}}

    command = {"tool_name": "Bash", "tool_input": {"command": f"node report{number}.js"}}
    error = f"Exit code 1\nTypeError: report{number}.sum is not a function"
    return {
        "first prompt": ("UserPromptSubmit", {"prompt": f"Add the totals to report {number}"}),
        "command": ("PostToolUse", command | {"tool_response": {"stdout": "done", "stderr": ""}}),
        "failed command": ("PostToolUseFailure", command | {"error": error}),
        "edit": ("PostToolUse", edit("console.log(total)")),
        DELIVERING: ("PostToolUse", edit(f"import 'kit{number % BANKS}'; load{number % BANKS}x1()")),
    }


def measure(plain: Machine, follower: Machine) -> None:
    milliseconds = defaultdict(list)
    for number in range(ROUNDS):
        talks = [Conversation(plain), Conversation(follower)]
        for label, (name, fields) in events(number).items():
            for talk in talks:
                # Lets the daemons finish the work that follows a reply.
                time.sleep(0.05)
                began = time.perf_counter()
                reply = talk.send(name, tool_use_id=uuid.uuid4().hex, **fields)
                milliseconds[label, talk.machine].append(1000 * (time.perf_counter() - began))
                assert ("Async instead" in reply) == (label == DELIVERING and talk.machine is follower), reply
    print("| median ms | without | with | ratio |\n| --- | --- | --- | --- |")
    for label in events(0):
        without, with_banks = (statistics.median(milliseconds[label, user]) for user in (plain, follower))
        print(f"| {label} | {without:.1f} | {with_banks:.1f} | {with_banks / without:.2f} |")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", type=Path)
    program = parser.parse_args().program.resolve()
    with ExitStack() as cleanup:
        root = Path(cleanup.enter_context(tempfile.TemporaryDirectory()))
        curator, plain, follower = (Machine(program, root / name) for name in ("curator", "plain", "follower"))
        curator.environment["FOLKLORE_CURATOR_KEY"] = "5a" * 32
        for user in (plain, follower):
            cleanup.callback(user.stop)
            set_up(user)
        install_dependencies(follower.folder, [publish(curator, number) for number in range(BANKS)])
        follower.folklore("bank", "discover", "--all")
        measure(plain, follower)


if __name__ == "__main__":
    main()
