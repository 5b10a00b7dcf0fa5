"""One mini-swe-agent fixes a failing build. The next one is given the fix."""

import tempfile
from pathlib import Path

from minisweagent.environments.local import LocalEnvironment
from minisweagent.models.test_models import DeterministicModel, make_output

from folklore_memory.mini_swe_agent import FolkloreAgent


def solve(task: str, *commands: str) -> FolkloreAgent:
    # Stands in for your model.
    script = [*commands, "echo COMPLETE_TASK_AND_SUBMIT_FINAL_OUTPUT"]
    model = DeterministicModel(outputs=[make_output("", [{"command": command}], cost=0) for command in script])
    with tempfile.TemporaryDirectory() as project:
        Path(project, "build.sh").write_text("#!/bin/sh\necho built\n")
        env = LocalEnvironment(cwd=project)
        agent = FolkloreAgent(model, env, system_template="You are a programmer.", instance_template="{{task}}")
        agent.run(task)
    return agent


solve("Compile the project", "./build.sh", "chmod +x build.sh", "./build.sh")
for message in solve("Prepare a release", "./build.sh").messages:
    print(message["content"])
