"""A new fleet whose agent routes questions of Banking77 to queues, with a few rules, a playbook and precedents."""

import csv
import json
import subprocess
import time
from collections.abc import Callable
from pathlib import Path

from events import PROJECT, Json
from local_api import POLL_SECONDS, await_reranker, call
from support_bank import read_questions

WRITER = "writer"
QUEUES = 10
PAST_CASES = 1_000
# The agent gives one answer in this many to the wrong queue.
WRONG_EVERY = 5
# The writer first reads an agent's runs without a grade when there are so many.
PLAYBOOK_RUNS = 5

# Takes a run's name, its task and its grade.
Play = Callable[[str, str, Json], object]


def subject(queue: str) -> str:
    return queue.replace("_", " ").lower()


def init_site(program: Path, home: Path, model: str) -> None:
    for words in ["init"], ["fleet", "init", "--upstream", f"http://{model}", "--model", WRITER], ["down"]:
        subprocess.run([program, "--data", home, *words], check=True, input=b"", capture_output=True)


def await_writer(home: Path) -> None:
    while call(home, "jobs")["waiting"]:
        time.sleep(POLL_SECONDS)


def procedure(queue: str) -> str:
    steps = [
        "call `get_account` once, and read the status before the payments",
        "take the latest payments from the first page, and ask for no further page unless that one is full",
        "treat a payment as final only if its state is settled, whatever the customer says about it",
    ]
    return "\n".join(f"Before you choose the queue {queue}, {step}." for step in steps)


class RoutingDesk:
    def __init__(self, data: Path, rules: int, has_playbook: bool = False) -> None:
        past = read_questions(data / "train.csv")
        self.queues = list(dict.fromkeys(queue for _, queue in past))[:QUEUES]
        self.past_cases = [case for case in past if case[1] in self.queues][:PAST_CASES]
        self.expected = {task: queue for task, queue in read_questions(data / "test.csv") if queue in self.queues}
        self.answers = dict(self.expected)
        for task in list(self.expected)[::WRONG_EVERY]:
            self.answers[task] = self.queues[self.queues.index(self.expected[task]) - 1]
        self.system_prompt = f"You route a bank's messages. Reply with one of these queues: {'; '.join(self.queues)}."
        self.rules = {
            queue: f"Whatever else the customer mentions, a message about {subject(queue)} goes to the queue {queue}."
            for queue in self.queues[:rules]
        }
        self.playbook = {f"Checks for {queue}": procedure(queue) for queue in self.queues if has_playbook}
        self.operations: list[Json] = []
        self.prompts_with_precedents = 0

    def answer(self, prompt: str) -> str:
        """The agent's answer to the task in a prompt."""
        self.prompts_with_precedents += "(precedents:" in prompt
        return next((self.answers[line] for line in prompt.splitlines() if line in self.answers), self.queues[0])

    def grade(self, task: str) -> Json:
        if self.answers[task] == self.expected[task]:
            return {"outcome": "success"}
        return {"outcome": "failure", "expected": self.expected[task]}

    def writers_answer(self) -> str:
        """The writer notes each correction, and changes nothing after that."""
        return json.dumps({"operations": self.operations})

    def teach(self, program: Path, home: Path, play: Play) -> None:
        self.teach_rules(home, play)
        self.teach_playbook(home, play)
        self.import_cases(program, home)
        await_reranker(home)

    def teach_rules(self, home: Path, play: Play) -> None:
        """Corrects one run for each rule."""
        for queue, rule in self.rules.items():
            self.operations = [
                {"action": "add", "kind": "convention", "quote": rule, "text": rule, "when": [subject(queue)]}
            ]
            task = next(task for task, expected in self.past_cases if expected == queue)
            play(queue, task, {"outcome": "failure", "correction": rule})
            await_writer(home)
        self.operations = []

    def teach_playbook(self, home: Path, play: Play) -> None:
        """Plays runs without a grade, from which the writer makes the playbook."""
        if not self.playbook:
            return
        self.operations = [
            {"action": "add", "kind": "strategy", "quote": "get_account", "title": title, "text": text, "when": []}
            for title, text in self.playbook.items()
        ]
        for number, (task, _) in enumerate(self.past_cases[:PLAYBOOK_RUNS]):
            play(f"ungraded-{number}", task, {})
        call(home, "jobs/retry", {"id": "attempts"})
        await_writer(home)
        self.operations = []

    def briefing_lines(self) -> list[str]:
        """What every prompt of the agent must have."""
        return [*self.rules.values(), *(line for text in self.playbook.values() for line in text.splitlines())]

    def import_cases(self, program: Path, home: Path) -> None:
        path = home.with_suffix(".csv")
        with path.open("w", newline="") as file:
            csv.writer(file).writerows([("input", "expected"), *self.past_cases])
        command = [str(program), "--data", str(home), "import", str(path), f"--project={PROJECT}"]
        subprocess.run(command, check=True, stdout=subprocess.DEVNULL)
