#!/usr/bin/env python3
"""Whether rules come to rest over thousands of grades, of which 15 % are wrong.

A scripted agent decides claims through a new fleet's gateway, and follows the rules that it gets. Each of three goods
has a hidden limit. The scripted writer replaces a limit if another explains two more of the runs in its prompt. The
agent waits for each call, so no call is saved because the writer lags behind. A token is four characters.

To make the grades slow, give a debug build FOLKLORE_TEST_SPEEDUP. That divides the writer's pauses, and the table has
the time between grades multiplied by it.
"""

import argparse
import json
import os
import random
import re
import tempfile
import time
from dataclasses import dataclass, field
from http.server import BaseHTTPRequestHandler
from pathlib import Path
from typing import ClassVar

from attempts import post_once, settle, site
from events import Json

SYSTEM = "You decide warranty claims for an online shop. Read each claim with care, and reply with one word only."
LIMITS = {"kettle": 300, "toaster": 500, "mixer": 700}
MAX_AGE = 1_000
WRONG_GRADES = 0.15
# The further runs that a limit must explain to replace another.
MARGIN = 2
GRADES_OF_ROW = 1_000
CLAIM = re.compile(r"Claim for a (\w+), (\d+) days old\.")
RULE = r"Repair a (\w+) that is over (\d+) days old"


@dataclass
class Tally:
    began: float = field(default_factory=time.monotonic)
    grades: int = 0
    right: int = 0
    calls: int = 0
    tokens: int = 0
    versions: int = 0


def graded_ages(prompt: str) -> dict[str, list[tuple[int, bool]]]:
    """For each good, the age in each run and whether its grader wanted a repair."""
    runs: dict[str, list[tuple[int, bool]]] = {}
    _, *parts = CLAIM.split(prompt)
    for good, age, rest in zip(parts[::3], parts[1::3], parts[2::3], strict=True):
        wanted = re.search(r"expected answer is: (\w+)", rest) or re.search(r"(?m)^> (repair|replace)$", rest)
        if wanted:
            runs.setdefault(good, []).append((int(age), wanted[1] == "repair"))
    return runs


def explained(runs: list[tuple[int, bool]], limit: int) -> int:
    return sum((age > limit) == is_repair for age, is_repair in runs)


def fit(prompt: str, *, rewords: bool) -> list[Json]:
    rules = {good: (label, int(limit)) for label, good, limit in re.findall(rf"(?m)^(L\d+).*:\n> {RULE}", prompt)}
    operations = []
    for good, runs in graded_ages(prompt).items():
        scores = {limit: explained(runs, limit) for limit in range(10, MAX_AGE, 10)}
        most = max(scores.values())
        best = [limit for limit, score in scores.items() if score == most]
        limit = best[len(best) // 2]
        label, current = rules.get(good, ("", limit))
        if label and most < explained(runs, current) + MARGIN:
            if not rewords:
                continue
            limit = current
        otherwise = "If not," if f"{good} that is over {current} days old. Otherwise" in prompt else "Otherwise"
        text = f"Repair a {good} that is over {limit} days old. {otherwise if rewords else 'Otherwise'} replace it."
        operation = {"action": "replace" if label else "add", "id": label, "kind": "strategy", "when": [good]}
        operations.append(operation | {"quote": "The expected answer is", "title": f"Claims: {good}", "text": text})
    return operations


def decide(prompt: str) -> str:
    good, age = CLAIM.findall(prompt)[0]
    limit = dict(re.findall(RULE, prompt)).get(good, MAX_AGE)
    return "repair" if int(age) > int(limit) else "replace"


class Model(BaseHTTPRequestHandler):
    tallies: ClassVar[list[Tally]] = []
    rewords = False

    def do_POST(self) -> None:
        request = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        prompt = "\n".join(message["content"] for message in request["messages"])
        answer = self.write(prompt) if request["model"] == "writer" else decide(prompt)
        self.send_response(200)
        self.end_headers()
        choice = {"finish_reason": "stop", "message": {"role": "assistant", "content": answer}}
        self.wfile.write(json.dumps({"choices": [choice]}).encode())

    def write(self, prompt: str) -> str:
        operations = fit(prompt, rewords=self.rewords) if "The expected answer is" in prompt else []
        answer = json.dumps({"operations": operations, "terms": re.findall(r"\d+", json.dumps(operations))})
        for tally in self.tallies:
            tally.calls += 1
            tally.tokens += (len(prompt) + len(answer)) // 4
            tally.versions += len(operations)
        return answer

    def log_message(self, *_: object, **__: object) -> None:
        """Keeps the output to the table."""


def play(address: str, run: str, rng: random.Random, *, in_words: bool) -> bool:
    """Plays and grades one run. Returns whether its answer was right."""
    good = rng.choice(list(LIMITS))
    age = rng.randint(1, MAX_AGE)
    task = f"Claim for a {good}, {age} days old."
    messages = [{"role": "system", "content": SYSTEM}, {"role": "user", "content": task}]
    headers = {"Folklore-Run": run}
    reply = post_once(address, "/v1/chat/completions", {"model": "agent", "messages": messages}, headers)
    answer = json.loads(reply)["choices"][0]["message"]["content"]
    right, wrong = ("repair", "replace") if age > LIMITS[good] else ("replace", "repair")
    expected = wrong if rng.random() < WRONG_GRADES else right
    grade: Json = {"outcome": "success"}
    if answer != expected:
        grade = {"outcome": "failure", "expected": expected}
        if in_words:
            grade["correction"] = f"We {expected} this one."
    post_once(address, "/folklore/end", grade, headers)
    return bool(answer == right)


def report(label: str, tally: Tally) -> None:
    speedup = int(os.environ.get("FOLKLORE_TEST_SPEEDUP", "1"))
    gap = speedup * (time.monotonic() - tally.began) / tally.grades
    right = 100 * tally.right / tally.grades
    print(f"| {label} | {gap:.1f} s | {right:.1f} % | {tally.calls} | {tally.tokens} | {tally.versions} |", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", type=Path)
    parser.add_argument("--thousands", type=int, default=5, help="of grades [default: 5]")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--reword", action="store_true", help="the writer also rewords each rule at each call")
    parser.add_argument("--words", action="store_true", help="each failure has a correction in words")
    options = parser.parse_args()
    rng = random.Random(options.seed)
    Model.rewords = options.reword
    print("| grades | time between grades | right | calls | tokens | versions |")
    print("| --- | --- | --- | --- | --- | --- |")
    with tempfile.TemporaryDirectory() as scratch, site(options.program, Path(scratch, "home"), Model) as started:
        client, address = started
        total = Tally()
        for first in range(0, options.thousands * GRADES_OF_ROW, GRADES_OF_ROW):
            row = Tally()
            Model.tallies = [total, row]
            for number in range(first, first + GRADES_OF_ROW):
                is_right = play(address, f"claim-{number}", rng, in_words=options.words)
                settle(client, "waiting")
                for tally in Model.tallies:
                    tally.grades += 1
                    tally.right += is_right
            report(f"{first + 1}-{first + GRADES_OF_ROW}", row)
        report("all", total)
        if (jobs := client.request("jobs"))["failed"]:
            raise SystemExit(f"a job failed: {jobs}")


if __name__ == "__main__":
    main()
