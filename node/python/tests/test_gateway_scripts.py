"""An agent that lists its tools in the input and calls them from scripts, as Codex does."""

import json

from daemons import Daemon, wait_for
from gateway_agents import HTTP, steps_by_run
from gateways import Json, Upstream, link_error

FAILED = json.dumps({"exit_code": 1, "output": link_error("geo")})
PASSED = json.dumps({"exit_code": 0, "output": "fine"})


def shell(command: str) -> str:
    return f"text(await tools.exec_command({{cmd: {json.dumps(command)}}}));"


def send(url: str, upstream: Upstream, *steps: tuple[str, str]) -> str:
    """Sends a conversation with these scripts and outputs. Returns the last item as the model gets it."""
    tools = [{"type": "namespace", "name": "functions", "tools": [{"type": "custom", "name": "exec"}]}]
    items: list[Json] = [
        {"type": "additional_tools", "role": "developer", "tools": tools},
        {"role": "user", "content": "Build geo"},
    ]
    for number, (script, printed) in enumerate(steps):
        output = [{"type": "input_text", "text": text} for text in ("Script completed\nOutput:\n", printed)]
        items.append({"type": "custom_tool_call", "call_id": f"c{number}", "name": "exec", "input": script})
        items.append({"type": "custom_tool_call_output", "call_id": f"c{number}", "output": output})
    upstream.respond = lambda handler, _: handler.reply(b"{}")
    HTTP.post(f"{url}/v1/responses", json={"input": items}).raise_for_status()
    return json.dumps(upstream.received[-1].json["input"][-1])


def test_a_fix_from_scripts_briefs_the_next_first_call(url: str, upstream: Upstream, daemon: Daemon) -> None:
    send(url, upstream, (shell("ls") + shell("cc geo.c"), f"{PASSED}\n{FAILED}"), (shell("cc geo.c -lgeo"), PASSED))
    wait_for(lambda: daemon.cli("list")["total"], "a lesson")
    assert "add `-lgeo`" in send(url, upstream)


def test_commands_that_are_written_out_become_steps(url: str, upstream: Upstream, daemon: Daemon) -> None:
    both = "[tools.exec_command({cmd: 'ls'}), tools.exec_command({cmd: 'pwd'})]"
    settled = json.dumps([{"status": "fulfilled", "value": json.loads(PASSED)}] * 2)
    cases = [
        ("// it's tools.x\nawait tools.exec_command({tty: true, 'cmd': 'make \\'a\\'', p: [1],})", "", ["make 'a'"]),
        ("const cmd = `cat tools.py`; text((await tools.exec_command({cmd})).output)", "", ["cat tools.py"]),
        (shell("echo é 😀"), PASSED, ["echo é 😀"]),
        ('const patch = "a\\nb"; await tools.apply_patch(patch)', "{}", ['apply_patch {"input":"a\\nb"}']),
        (f"text(await Promise.allSettled({both}))", settled, ["ls", "pwd"]),
        (f"text(await Promise.any({both}))", PASSED, ['exec {"commands":["ls","pwd"]}']),
    ]
    send(url, upstream, *[(script, printed) for script, printed, _ in cases])
    assert [step["action"] for step in steps_by_run(daemon)[0]] == [it for *_, actions in cases for it in actions]


def test_any_other_script_is_one_step(url: str, upstream: Upstream, daemon: Daemon) -> None:
    scripts = [
        "await tools.exec_command({cmd: 'make ' + target})",
        "await tools.exec_command({cmd: `make ${target}`})",
        "tools.exec_command({cmd: 'ls'}).then(text); tools.exec_command({cmd: 'pwd'}).then(text)",
        "await tools.exec_command({cmd: 'é",
        "await tools.exec_command(" + "[" * 500,
    ]
    send(url, upstream, *[(script, PASSED * 2) for script in scripts])
    assert [step["action"].split(":")[0] for step in steps_by_run(daemon)[0]] == ['exec {"input"'] * len(scripts)
