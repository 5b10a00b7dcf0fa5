"""An import's rules get their first record from cases that their writer has not read."""

import json
import random
import re
import threading
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from claims import HEADING, SYSTEM, Fleet, Site, answers_in, lessons_in, rule
from daemons import TIMEOUT, Daemon, wait_for
from gateways import Handler, Received, Upstream, chat

POLICY = {"kettle": "repair", "oven": "refund", "grill": "voucher", "mixer": "replace"}
PARTS = list(POLICY)
RULE = "\n".join([HEADING, *(f"- {part}: {answer}" for part, answer in POLICY.items())])


def follow_rule(prompt: str) -> str:
    """Decides each task by the first rule."""
    policy = answers_in(prompt)
    tasks = re.findall(r"TASK (\d+)\n> .*Part: (\w+)", prompt)
    return json.dumps({"answers": [{"task": int(task), "rule": 1, "answer": policy[part]} for task, part in tasks]})


class Desk:
    """A site whose model writes the policy as its rule, whatever the cases say."""

    def __init__(self, new_daemon: Callable[[], Daemon], upstream: Upstream, folder: Path) -> None:
        self.fleet = Fleet(new_daemon, upstream)
        self.fleet.write = lambda prompt: [] if lessons_in(prompt) else [rule(RULE)]
        self.site: Site = self.fleet.add_site()
        self.folder = folder
        self.decide = follow_rule
        self.tests: list[str] = []
        self.writer_calls_before_test = 0
        self.broken_replies = 0
        upstream.respond = self.respond

    def respond(self, handler: Handler, request: Received) -> None:
        prompt = request.json["messages"][1]["content"] if request.method == "POST" else ""
        if "\nTASK 1\n" in prompt:
            self.writer_calls_before_test = len(self.site.prompts)
            self.tests.append(prompt)
            handler.reply(json.dumps(chat("id", None, self.decide(prompt))[0]).encode())
        elif prompt and self.broken_replies:
            self.broken_replies -= 1
            handler.reply(b"<html>Please log in.</html>")
        else:
            self.fleet.respond(handler, request)

    def start_import(self, answers: list[str], *flags: str, is_dated: bool = False) -> Any:
        lines = ["input,expected" + (",date" if is_dated else "")]
        for row, answer in enumerate(answers):
            date = f",{2000 + row // 28}-02-{1 + row % 28:02}" if is_dated else ""
            lines.append(f"Decide warranty claim {row}. Part: {PARTS[row % 4]}.,{answer}{date}")
        (self.folder / "cases.csv").write_text("\n".join(lines) + "\n")
        (self.folder / "prompt.txt").write_text(SYSTEM)
        files = (str(self.folder / "cases.csv"), "--system", str(self.folder / "prompt.txt"))
        return self.site.daemon.cli("import", *files, "--induce", "openai", *flags)

    def load(self, answers: list[str], *flags: str, is_dated: bool = False) -> Any:
        report = self.start_import(answers, *flags, is_dated=is_dated)
        self.site.settle()
        return report

    def score(self) -> Any:
        return self.site.daemon.cli("import", "--list")["imports"][0].get("held_out")

    def record(self, site: Site | None = None) -> tuple[int, int] | None:
        """The passed and the graded runs in the rule's record, from an agent's context."""
        text = (site or self.site).post("context", query="Decide this warranty claim.", project="gateway").get("text")
        found = re.search(r"(\d+) of (\d+) graded runs", text or "")
        return (int(found[1]), int(found[2])) if found else None


@pytest.fixture
def desk(new_daemon: Callable[[], Daemon], upstream: Upstream, tmp_path: Path) -> Desk:
    return Desk(new_daemon, upstream, tmp_path)


def by_policy(rows: int) -> list[str]:
    return [POLICY[PARTS[row % 4]] for row in range(rows)]


def rows_in(prompts: list[str]) -> set[int]:
    return {int(row) for row in re.findall(r"warranty claim (\d+)", "".join(prompts))}


def test_a_true_rule_gets_a_good_record_at_every_site_within_the_estimate(desk: Desk) -> None:
    other = desk.fleet.add_site()
    dry = desk.load(by_policy(200), "--dry-run")
    report = desk.load(by_policy(200))
    assert "40 other cases" in json.dumps(report["notes"])
    assert dry["queued"] == report["queued"] == len(desk.site.prompts) + len(desk.tests) == 2
    assert len("".join(desk.site.prompts + desk.tests)) / 4 < dry["dry_run"]["estimated_tokens"]
    assert desk.score() == {"cases": 40, "counted": 40, "passed": 40}
    assert desk.record() == (40, 40)
    wait_for(lambda: desk.record(other) == (40, 40), "the record at the other site")

    [test] = desk.tests
    assert SYSTEM in test
    assert rows_in([test]) == set(range(200)) - rows_in(desk.site.prompts)
    assert not any(answer in test.split("\nTASK 1\n")[1] for answer in POLICY.values())

    assert desk.load(by_policy(200))["queued"] == 0
    assert desk.record() == (40, 40)


def test_a_rule_that_fits_noise_gets_a_poor_record(desk: Desk) -> None:
    answers = random.Random(1).choices(list(POLICY.values()), k=300)
    desk.load(answers)
    right = sum(answers[row] == by_policy(300)[row] for row in rows_in(desk.tests))
    assert right < 20
    assert desk.score() == {"cases": 50, "counted": 50, "passed": right}
    assert desk.record() == (right, 50)


def test_dated_cases_are_tested_on_late_ones_after_a_call_that_fell_behind(desk: Desk) -> None:
    desk.broken_replies = 1
    report = desk.load(by_policy(700), is_dated=True)
    assert desk.writer_calls_before_test == len(desk.site.prompts) == report["queued"] - 1 > 1
    assert len(desk.tests) == 1
    assert min(rows_in(desk.tests)) > 400
    assert 699 in rows_in(desk.site.prompts)
    assert not rows_in(desk.tests) & rows_in(desk.site.prompts)


def test_small_tables_and_prose_are_read_whole_and_not_tested(desk: Desk) -> None:
    prose = [f"We have looked at it and you will get a {answer}." for answer in by_policy(160)]
    for answers in (by_policy(149), prose):
        desk.site.prompts.clear()
        assert desk.load(answers)["queued"] == len(desk.site.prompts)
        assert rows_in(desk.site.prompts) == set(range(len(answers)))
        assert (desk.tests, desk.score()) == ([], None)


def test_a_cut_off_answer_counts_nothing_and_a_retry_counts_what_a_rule_decides(desk: Desk) -> None:
    desk.decide = lambda prompt: follow_rule(prompt)[:-30]
    desk.load(by_policy(200))
    [job] = desk.site.jobs()["jobs"]
    assert "no record" in job["reason"]
    assert (desk.score(), desk.record()) == ({"cases": 40, "counted": 0, "passed": 0}, None)

    def partly(prompt: str) -> str:
        answers = json.loads(follow_rule(prompt))["answers"][:30]
        answers[0]["rule"] = 0
        answers[1]["answer"] = "scrap"
        answers[2]["answer"] = f"**{answers[2]['answer'].title()}**"
        return json.dumps({"answers": [*answers, answers[3], {"task": 41, "rule": 1, "answer": "repair"}]})

    desk.decide = partly
    desk.site.daemon.cli("jobs", "retry", "all")
    desk.site.settle()
    assert (desk.score(), desk.record()) == ({"cases": 40, "counted": 29, "passed": 28}, (28, 29))
    assert len(desk.site.prompts) == 1


def test_the_budget_holds_the_test_and_an_undo_drops_it(desk: Desk) -> None:
    desk.start_import(by_policy(200), "--max-calls", "1")
    wait_for(lambda: desk.site.ids() and desk.site.jobs()["jobs"][0]["state"] == "held", "the held test")
    undone = desk.site.daemon.cli("import", "--undo")
    assert (undone["jobs"], undone["withdrawn"], desk.tests) == (1, 1, [])

    desk.load(by_policy(200))
    assert desk.record() == (40, 40)
    desk.site.daemon.cli("import", "--undo")
    desk.load(by_policy(200))
    assert desk.record() == (40, 40)


def test_a_crash_during_the_test_repeats_only_that_call(desk: Desk) -> None:
    has_restarted = threading.Event()

    def slowly(prompt: str) -> str:
        has_restarted.wait(TIMEOUT)
        return follow_rule(prompt)

    desk.decide = slowly
    desk.start_import(by_policy(200))
    wait_for(lambda: desk.tests, "the test's call")
    desk.site.restart()
    has_restarted.set()
    desk.site.settle()
    assert (len(desk.site.prompts), len(desk.tests), desk.record()) == (1, 2, (40, 40))
