"""Real mini-swe-agents with scripted models. Run as a script, this file is the agent that a test kills."""

import os
import signal
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest
from minisweagent.agents import get_agent
from minisweagent.environments.local import LocalEnvironment
from minisweagent.models.test_models import DeterministicModel, make_output

from daemons import Daemon, wait_for
from folklore_memory import Memory
from scenarios import BUILD, FIX, TASK, broken_project, needs_unix, runs, warnings

# The agent runs POSIX shell commands.
pytestmark = needs_unix

SUBMIT = "echo COMPLETE_TASK_AND_SUBMIT_FINAL_OUTPUT"
# The third command's parent process is the agent.
PLAN = ["echo one >> log", "echo two >> log", "kill -9 $PPID", "echo three >> log", SUBMIT]


class Planner(DeterministicModel):
    """Runs the first command of PLAN that its conversation does not mention."""

    def query(self, messages: list[dict[str, Any]], **kwargs: Any) -> dict[str, Any]:
        conversation = "\n".join(message["content"] for message in messages)
        command = next(command for command in PLAN if command not in conversation)
        return make_output(command, [{"command": command}])


def script(*commands: str) -> DeterministicModel:
    return DeterministicModel(outputs=[make_output("", [{"command": command}]) for command in [*commands, SUBMIT]])


def solve(memory: Memory, model: DeterministicModel, directory: Path, task: str, **options: Any) -> list[str]:
    """Run an agent to its submission, and return its conversation."""
    config = {"system_template": "Be brief.", "instance_template": "{{task}}", "cost_limit": 0, **options}
    config["agent_class"] = "folklore_memory.mini_swe_agent.FolkloreAgent"
    agent = get_agent(model, LocalEnvironment(cwd=str(directory)), config)
    agent.memory = memory
    assert agent.run(task)["exit_status"] == "Submitted"
    return [message["content"] for message in agent.messages]


def test_each_call_of_the_model_is_counted(daemon: Daemon, memory: Memory, tmp_path: Path) -> None:
    model = script("true")
    for output in model.config.outputs:
        output["extra"]["response"] = {"usage": {"prompt_tokens": 100, "completion_tokens": 9}}
    solve(memory, model, tmp_path, TASK, folklore_run_name="counted")
    cost = daemon.cli("why", "counted")["run"]["cost"]
    assert (cost["turns"], cost["input_tokens"], cost["output_tokens"]) == (2, 200, 18)


def test_a_fix_learned_at_one_node_reaches_another(daemon: Daemon, peer: Daemon, tmp_path: Path) -> None:
    def build(node: Daemon, task: str) -> list[str]:
        memory = Memory(home=node.home, bank="team")
        return solve(memory, script(BUILD, FIX, BUILD), broken_project(tmp_path / task), task)

    assert "FOLKLORE" not in "".join(build(daemon, "Compile the project"))
    peer.cli("sync", "--wait")
    error, block = build(peer, "Prepare a release")[3:5]
    assert "Permission denied" in error
    assert block.startswith("BEGIN FOLKLORE")
    assert FIX in block
    assert [lesson["taught_by"] for lesson in peer.cli("list")["lessons"]] == [1]


def test_a_killed_agent_resumes_at_another_node(daemon: Daemon, peer: Daemon, tmp_path: Path) -> None:
    other_machine = os.environ | {"XDG_STATE_HOME": str(tmp_path / "other")}
    status = subprocess.call([sys.executable, __file__, daemon.home], cwd=tmp_path, env=other_machine, timeout=120)
    assert status == -signal.SIGKILL
    wait_for(lambda: [(run["steps"], run["uncertain"]) for run in peer.cli("runs")["runs"]] == [(2, 1)], "the copy")
    daemon.stop()

    assert subprocess.call([sys.executable, __file__, peer.home], cwd=tmp_path, timeout=120) == 0
    assert (tmp_path / "log").read_text() == "one\ntwo\nthree\n"
    assert runs(Memory(home=peer.home)) == [("unknown", 4)]


def test_a_lesson_is_text_and_never_a_template(memory: Memory, tmp_path: Path) -> None:
    memory.teach("Refunds", "Refund {{ 6 * 7 }} cards {% now.", task=TASK)
    assert "| Refund {{ 6 * 7 }} cards {% now." in solve(memory, script(), tmp_path, TASK, judge=lambda _: "success")[2]
    assert runs(memory) == [("success", 1)]


def test_without_a_daemon_the_agent_goes_on(absent: Memory, tmp_path: Path, caplog: pytest.LogCaptureFixture) -> None:
    solve(absent, script(BUILD), tmp_path, TASK)
    assert len(warnings(caplog)) == 1


def test_the_agent_outlives_its_daemon(
    daemon: Daemon, memory: Memory, tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    solve(memory, script(f'"$FOLKLORE_PROGRAM" --data "{daemon.home}" down', BUILD), tmp_path, TASK)
    assert len(warnings(caplog)) == 1


if __name__ == "__main__":
    solve(Memory(home=sys.argv[1], bank="team"), Planner(outputs=[]), Path.cwd(), TASK, folklore_take_over=True)
