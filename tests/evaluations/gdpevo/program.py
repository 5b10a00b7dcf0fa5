"""The program that `folklore-sim` starts for each task. It runs in the arm's folder."""

import json
import os
import sys
from functools import partial
from pathlib import Path

import httpx

from ..common.chat import Json, added_text
from .agent import Attempt, attempt_task, request_for
from .dataset import Company, Task

PASS_MARK = 0.999
FORWARDED = "forwarded.json"
"""The latest messages that reached the agent's model."""


def ask(client: httpx.Client, model: str, run: str, request: Json) -> Json:
    response = client.post("chat/completions", json={"model": model, **request}, headers={"Folklore-Run": run})
    return dict(response.raise_for_status().json()["choices"][0]["message"])


def recording(folder: Path, task: str) -> Attempt:
    return Attempt.read(folder.parent / "training" / "attempts" / f"{task}.json")


def replay_company(client: httpx.Client, company: Company, first_run: str) -> None:
    """Replays all its training attempts, under the names by which the runner will grade this task and the next ones.

    A replay after the first grade would get lessons that its agent never saw, and its outcome would count for them.
    """
    trial, position, _restarts = first_run.rsplit("-", 2)
    for offset, task in enumerate(company.tasks("train")):
        run = f"{trial}-{int(position) + offset}-0" if offset else first_run
        replay(client, task, run)


def replay(client: httpx.Client, task: Task, run: str) -> None:
    messages = recording(Path.cwd(), task.name).messages
    for index, message in enumerate(messages):
        if message["role"] == "assistant":
            ask(client, f"recorded/{task.name}", run, request_for(messages[:index]))


def train(client: httpx.Client, task: Task, run: str) -> Json:
    if task == task.company.tasks("train")[0]:
        replay_company(client, task.company, run)
    elif not run.endswith("-0"):
        # After an interruption, the runner has erased the early replay.
        replay(client, task, run)
    return {"score": recording(Path.cwd(), task.name).score, "expected": task.right_answer()}


def solve(client: httpx.Client, task: Task, run: str, line: Json) -> Json:
    attempt = attempt_task(task, partial(ask, client, "agent", run), line["skill"])
    forwarded = json.loads(Path(FORWARDED).read_text())
    attempt.added += added_text(attempt.messages[: len(forwarded)], forwarded)
    attempt.save(Path("attempts", f"{task.name}.json"))
    return {"score": attempt.score, "grader_failed": attempt.grader_failed, "added_chars": len(attempt.added)}


def main() -> None:
    line = json.load(sys.stdin)
    company = Company(Path(sys.argv[1]), line["group"])
    task = next(task for task in company.tasks(line["split"]) if task.name == line["task"])
    run = os.environ["FOLKLORE_RUN"]
    headers = {"Folklore-Project": line["project"]}
    with httpx.Client(base_url=os.environ["OPENAI_BASE_URL"], headers=headers, timeout=None, trust_env=False) as client:
        grade = train(client, task, run) if line["learn"] else solve(client, task, run, line)
    print(json.dumps({"task": task.name, "pass_mark": PASS_MARK, **grade}))


if __name__ == "__main__":
    main()
