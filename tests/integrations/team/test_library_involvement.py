"""A library's lesson needs a sign that its package is involved."""

import json
import uuid

import pytest

from .machine import Conversation
from .test_libraries import context, write

SITE = ".venv/lib/python3.12/site-packages"
MISTAKE = "connect(retry_cap=4)"
ERROR = "TypeError: unexpected keyword argument 'retry_cap'"
ADVICE = {
    "pypi:wren-client": "Pass a Backoff object.",
    "npm:wren": "Wrap the call in withRetries.",
    "cargo:wren-rs": "Build a Policy first.",
}
PROJECT = {
    "requirements.txt": "wren-client",
    f"{SITE}/wren_client-3.0.dist-info/METADATA": "Name: wren-client\nVersion: 3.0\n",
    f"{SITE}/wren_client-3.0.dist-info/RECORD": "birds/song/__init__.py,,\ntests/__init__.py,,\n../../../bin/chirp,,\n",
    "package.json": '{"dependencies": {"wren": "^3", "nest": "npm:wren@^3"}}',
    "Cargo.toml": '[dependencies]\nwren-rs = { version = "3", path = "lib" }',
    "lib/Cargo.toml": '[package]\nname = "wren-rs"\nversion = "3.0.0"\n[lib]\nname = "warble"',
    "uses.py": "from birds.song import connect\n",
    "other.py": "from birds.flight import connect\n",
}


def calls(talk, tool, arguments, output="", error=""):
    call = {"tool_name": tool, "tool_input": arguments, "tool_use_id": uuid.uuid4().hex}
    if error:
        return context(talk.send("PostToolUseFailure", error=f"Exit code 1\n{error}", **call))
    return context(talk.send("PostToolUse", tool_response={"stdout": output, "stderr": ""}, **call))


def runs(talk, command, **result):
    return calls(talk, "Bash", {"command": command}, **result)


def traceback(file):
    return f'Traceback (most recent call last):\n  File "{file}", line 2, in <module>\n{ERROR}'


def advised(reply):
    return [package.split(":")[0] for package, advice in ADVICE.items() if advice in reply]


@pytest.fixture
def user(machine):
    user = machine("user")
    user.folklore("install", "claude-code")
    write(user, PROJECT)
    for package, advice in ADVICE.items():
        user.folklore("teach", "--package", package, "--when", "retry_cap=", "--when", "argument 'retry_cap'", advice)
    return user


def test_written_code_must_import_the_package(user):
    for file, header, expected in [
        ("a.py", "import os, birds.song as song", ["pypi"]),
        ("a.py", "from birds import (\n    flight,\n    song,\n)", ["pypi"]),
        ("a.py", "import birds.flight, tests, wren\n# import birds.song\nfrom . import wren_client", []),
        ("a.ts", "import {\n  connect,\n} from 'wren/client';", ["npm"]),
        ("a.cjs", 'const { connect } = require("nest");', ["npm"]),
        ("a.ts", "import 'wren-forms'; import './wren'; log('wren');\n// import 'wren'", []),
        ("a.rs", "use warble::connect;", ["cargo"]),
        ("a.rs", "use crate::warble::connect;\n/// Like warble::connect.", []),
        ("wren.config.js", "", ["npm"]),
        ("CHANGELOG.md", "import birds.song", []),
    ]:
        reply = calls(Conversation(user), "Write", {"file_path": file, "content": f"{header}\n{MISTAKE}\n"})
        assert advised(reply) == expected, header


def test_searching_describing_or_removing_a_phrase_is_no_use_of_it(user):
    patch = "apply_patch <<'E'\n*** Begin Patch\n*** Update File: uses.py\n@@\n-{}\n+{}\n*** End Patch\nE"
    talk = Conversation(user)
    for command in [
        "grep -n retry_cap= uses.py && python uses.py",
        "git commit uses.py -m \"$(cat <<'E'\nDrop chirp's retry_cap=4\nE\n)\"",
        "curl -s https://example.com/chirp/changes | head",
        "sed -i 's/retry_cap=/backoff=/' uses.py",
        f"cat >> NEWS <<E\nchirp: {MISTAKE}\nE",
        patch.format(MISTAKE, "connect()"),
    ]:
        assert not advised(runs(talk, command, output=f"chirp: {MISTAKE}")), command
    assert not advised(runs(talk, "rg retry_cap= uses.py gone.py", error="rg: gone.py: No such file or directory"))
    assert not advised(calls(talk, "Grep", {"pattern": "retry_cap=", "path": "uses.py"}))
    assert not advised(calls(talk, "WebSearch", {"query": "chirp retry_cap="}, output=f"chirp {MISTAKE}"))
    assert not advised(calls(talk, "Edit", {"file_path": "uses.py", "old_string": MISTAKE, "new_string": "pass"}))
    for command in [
        "chirp --set retry_cap=4 | tail",
        f"python - <<E\nfrom birds.song import connect\n{MISTAKE}\nE",
        "sed -i 's/backoff=/retry_cap=/' uses.py",
        f"cat >> uses.py <<E\n{MISTAKE}\nE",
        patch.format("connect()", MISTAKE),
    ]:
        assert advised(runs(Conversation(user), command)) == ["pypi"], command


def test_a_lesson_comes_once_more_at_its_own_error(user):
    edit = {"file_path": "uses.py", "old_string": "pass", "new_string": MISTAKE}
    for error in [traceback("uses.py"), ERROR]:
        talk = Conversation(user)
        assert not advised(runs(talk, "make", error=ERROR))
        assert advised(calls(talk, "Edit", edit)) == ["pypi"]
        assert not advised(calls(talk, "Edit", edit))
        assert not advised(runs(talk, "make", error=traceback("other.py")))
        assert advised(runs(talk, "make", error=error)) == ["pypi"]
        assert not advised(runs(talk, "make", error=error))
    for file in ["uses.py", f"{SITE}/birds/song/__init__.py"]:
        assert advised(runs(Conversation(user), "make", error=traceback(file))) == ["pypi"]


def test_a_discovered_bank_advises_only_the_users_of_its_packages(machine):
    user = machine("user")
    user.environment["FOLKLORE_CURATOR_KEY"] = "5a" * 32
    url = user.git("remote", "get-url", "origin").strip()
    stray = "---\nwhen: npm install\n---\n# Our package manager\n\nThis repository is installed with Bun.\n"
    write(user, {"lessons/bank.toml": 'name = "birds"', "lessons/tooling.md": stray})
    user.folklore("bank", "publish", "--from", "lessons")
    user.folklore("install", "claude-code")

    def is_advised_with(package):
        user.folder = user.home / package
        metadata = json.dumps({"name": package, "version": "1.0.0", "folklore": {"bank": url}})
        write(user, {"package.json": "{}", f"node_modules/{package}/package.json": metadata})
        return "with Bun" in runs(Conversation(user), "npm install")

    for package in ["wren", "finch"]:
        assert not is_advised_with(package)
        user.folklore("bank", "discover", package)
        assert is_advised_with(package)
    user.stop()
    user.folklore("up", "--detach")
    assert is_advised_with("wren")
    assert not is_advised_with("otter")
    user.folklore("bank", "join", url)
    assert is_advised_with("otter")
