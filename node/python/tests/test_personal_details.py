"""What a team's members and an imported log say about a person stays out of the lessons that others get."""

import json
import re
from pathlib import Path

import pytest

from daemons import Daemon

ADVICE = "Test the invoice with Ida, who lives at 14 Alder Road, Leeds and was born on 2 March 1985."
KEPT = "Test the invoice with Ida, who lives at [REDACTED:home-address] and was born on [REDACTED:date-of-birth]."
DETAILS = ("Alder", "Leeds", "March")


def open_episode(daemon: Daemon, folder: Path) -> str:
    def hook(name: str, **fields: object) -> str:
        event = {"hook_event_name": name, "session_id": "one", "cwd": str(folder), "tool_use_id": str(fields), **fields}
        return daemon._run("hook", "claude-code", "--bank", "team", stdin=json.dumps(event), as_json=False).stdout

    def ran(command: str) -> str:
        return hook("PostToolUse", tool_name="Bash", tool_input={"command": command}, tool_response={"stdout": "ok"})

    hook("UserPromptSubmit", prompt="Get the tests to pass.")
    error = "Exit code 1\nValueError: the invoice has no recipient"
    hook("PostToolUseFailure", tool_name="Bash", tool_input={"command": "make test"}, error=error)
    replies = ran("./seed.sh invoices") + ran("./reset.sh cache") + ran("make test") + hook("Stop")
    return str(re.findall(r"episode=(\w+)", replies)[0])


@pytest.mark.parametrize("route", ["a person", "an edit", "an agent", "an episode"])
def test_a_teams_lesson_loses_a_home_address_and_a_date_of_birth(daemon: Daemon, tmp_path: Path, route: str) -> None:
    daemon.cli("bank", "create", "team")
    if route == "a person":
        assert "home-address" in daemon.text("teach", "--bank", "team", ADVICE)
    elif route == "an edit":
        daemon.cli("edit", daemon.cli("teach", "--bank", "team", "Test the invoice.")["id"], ADVICE)
    elif route == "an agent":
        lesson = {"kind": "pitfall", "title": "Invoices", "content": ADVICE, "evidence": {"agent": "mcp"}}
        daemon.cli("teach", "--bank", "team", stdin=json.dumps(lesson))
    else:
        daemon.cli("teach", "--episode", open_episode(daemon, tmp_path), ADVICE)
    shared = daemon.text("export", "--bank", "team")
    assert KEPT in shared
    assert not any(detail in shared for detail in DETAILS)


def test_a_personal_lesson_and_a_bank_without_customers_data_keep_them(daemon: Daemon) -> None:
    daemon.cli("bank", "create", "team")
    daemon.cli("bank", "policy", "team", "--customer-data", "no")
    for flags in (["--personal"], ["--bank", "team"]):
        assert daemon.cli("show", daemon.cli("teach", *flags, ADVICE)["id"])["lesson"]["content"] == ADVICE


@pytest.mark.parametrize("is_declared_free", [False, True])
def test_an_imported_chat_serves_callers_unless_declared_otherwise(
    daemon: Daemon, tmp_path: Path, is_declared_free: bool
) -> None:
    error = "Error: the card of Ingrid Halvorsen is blocked after a dispute: request a review first"
    messages: list[dict[str, object]] = [{"role": "user", "content": "Please refund my last visit."}]
    for number, (tool, result) in enumerate([("refund", error), ("request_review", "passed"), ("refund", "refunded")]):
        call = {"id": f"call-{number}", "type": "function", "function": {"name": tool, "arguments": "{}"}}
        messages += [
            {"role": "assistant", "tool_calls": [call]},
            {"role": "tool", "tool_call_id": call["id"], "content": result},
        ]
    (tmp_path / "log.jsonl").write_text(json.dumps({"messages": messages, "success": True}))
    daemon.cli("bank", "create", "desk")
    if is_declared_free:
        daemon.cli("bank", "policy", "desk", "--customer-data", "no")
    daemon.cli("import", str(tmp_path / "log.jsonl"), "--bank", "desk")
    shared = daemon.text("export", "--bank", "desk")
    assert "request_review" in shared
    assert ("Halvorsen" in shared) == is_declared_free
