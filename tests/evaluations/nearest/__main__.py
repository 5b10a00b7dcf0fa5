"""Replays corrected runs through a fleet's gateway, and counts the new tasks that get the lesson for their answer.

DATA is a JSON object with:

    system   the agent's system prompt
    runs     corrected runs, each with its `task`, and the `lesson` and the phrases (`when`) that were written for it
    tests    pairs of a task and its right answer
    others   optionally, other agents by name, each with its `system` prompt and its `tasks`
"""

import argparse
import json
import re
import subprocess
import tempfile
import time
import uuid
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import httpx

from ..transfer.chat import Json, serve, text_of


class Site:
    """A fleet's only site. Its agent's model echoes the prompt, and its writer answers with `operations`."""

    def __init__(self, program: str, home: str) -> None:
        self.command = [program, "--data", home]
        self.operations: list[Json] = []
        self.client = httpx.Client(timeout=60, trust_env=False)

    def cli(self, *arguments: str) -> Json:
        done = subprocess.run([*self.command, "--json", *arguments], check=True, capture_output=True)
        return dict(json.loads(done.stdout))

    def model(self, request: Json) -> Json:
        if request["model"] == "writer":
            return {"role": "assistant", "content": json.dumps({"operations": self.operations})}
        return {"role": "assistant", "content": "unknown", "echo": text_of(request["messages"][-1])}

    @contextmanager
    def running(self) -> Iterator[None]:
        with serve(self.model) as url, self.client:
            self.cli("fleet", "init", "--upstream", url, "--model", "writer", "--customer-data", "no")
            command = [*self.command, "gateway", "--listen", "127.0.0.1:0", "--wait-ms", "10000"]
            with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True) as gateway:
                try:
                    assert gateway.stdout
                    self.client.base_url = httpx.URL(gateway.stdout.readline().strip())
                    yield
                finally:
                    gateway.kill()
                    self.cli("down")

    def ask(self, system: str, task: str, run: str = "") -> str:
        """Returns the text that the gateway added."""
        body = {
            "model": "agent",
            "messages": [{"role": "system", "content": system}, {"role": "user", "content": task}],
        }
        response = self.client.post(
            "/v1/chat/completions", json=body, headers={"Folklore-Run": run or uuid.uuid4().hex}
        )
        return str(response.raise_for_status().json()["choices"][0]["message"]["echo"]).replace(task, "", 1)

    def correct(self, run: str, lesson: str, phrases: list[str]) -> None:
        self.operations = [
            {"action": "add", "kind": "convention", "quote": lesson[:80], "text": lesson, "when": phrases}
        ]
        headers = {"Folklore-Run": run, "Folklore-Outcome": "failure"}
        self.client.post("/folklore/end", json={"correction": lesson}, headers=headers).raise_for_status()
        while self.cli("jobs")["waiting"]:
            time.sleep(0.05)
        self.operations = []


def recommends(text: str, answer: str) -> bool:
    return any(not found[1] for found in re.finditer(rf"(not `)?\b{re.escape(answer)}(?!\w)", text))


def report(site: Site, data: Json) -> None:
    written = "\n".join(run["lesson"] for run in data["runs"])
    tests = [(task, answer) for task, answer in data["tests"] if recommends(written, answer)]
    blocks = [(site.ask(data["system"], task), answer) for task, answer in tests]
    served = sum(recommends(block, answer) for block, answer in blocks)
    size = sum(len(block) for block, _ in blocks)
    given = [run["lesson"] for block, _ in blocks for run in data["runs"] if run["lesson"] in block]
    print(f"{site.cli('list')['total']} lessons; {served} of {len(tests)} tasks got the right one")
    print(f"a task got {len(given) / len(tests):.1f} lessons in {size // 4 // len(tests)} tokens")
    print(f"advice is {sum(map(len, given)) / max(size, 1):.0%} of the added text")
    for name, agent in data.get("others", {}).items():
        reached = sum(bool(site.ask(agent["system"], task)) for task in agent["tasks"])
        print(f"{name}: {reached} of {len(agent['tasks'])} tasks got a lesson")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("program")
    parser.add_argument("data", type=Path, metavar="DATA")
    options = parser.parse_args()
    data = json.loads(options.data.read_text())
    with tempfile.TemporaryDirectory() as home:
        site = Site(options.program, home)
        with site.running():
            # All runs come first, so that none of them fails with a lesson.
            for number, run in enumerate(data["runs"]):
                site.ask(data["system"], run["task"], f"run-{number}")
            for number, run in enumerate(data["runs"]):
                site.correct(f"run-{number}", run["lesson"], run["when"])
            report(site, data)


if __name__ == "__main__":
    main()
