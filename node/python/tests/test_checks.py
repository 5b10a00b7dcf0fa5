"""The playbook's writer reads all feedback on its agent's runs, and keeps checks against their mistakes."""

import json
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest

from boatyard import CLERK, PROJECT, SUBJECTS, TABLES, Call, Run, Yard, lesson, message_of, new_runs_in, writes, yard_at
from claims import Fleet, Site, is_about_playbook, lessons_in
from daemons import Daemon, wait_for
from gateways import Json, Upstream

CORRECTION = "Cancelled repairs do not count: use `count_open`."
CHECK = "Before you state a count of repairs, you must leave out the cancelled ones with `count_open`."
SECOND_LINE = "Before you state a count, never round it."
INSTRUCTIONS = "\nMISTAKES AND CHECKS\n"
# More than a call reads of runs with feedback.
MANY = 10


@pytest.fixture
def fleet(new_daemon: Callable[[], Daemon], upstream: Upstream) -> Fleet:
    fleet = Fleet(new_daemon, upstream)
    fleet.write = writes(lesson(TABLES), check(CHECK, SECOND_LINE))
    return fleet


@pytest.fixture
def site(fleet: Fleet) -> Site:
    return fleet.add_site(speedup=1)


@pytest.fixture
def yard(site: Site) -> Iterator[Yard]:
    """Its agent has a playbook."""
    with yard_at(site) as yard:
        yard.count()
        site.read_held_runs()
        yield yard


def check(*lines: str, **fields: Any) -> Json:
    return lesson(*lines, title="Counts", quote="Cancelled repairs do not count", kind="check") | fields


def correct(yard: Yard, subject: str = "keels") -> Run:
    """A run without any call, which a reviewer corrects."""
    run = yard.work(f"How many repairs of {subject} are there?", outcome="failure", correction=CORRECTION)
    yard.site.read_held_runs()
    return run


def label_of_check(prompt: str) -> str:
    return next(label for label, text in lessons_in(prompt).items() if CHECK in text)


def test_a_short_corrected_run_gives_every_site_a_check(fleet: Fleet, site: Site, yard: Yard) -> None:
    correct(yard)
    first, prompt = site.prompts
    assert INSTRUCTIONS not in first
    assert INSTRUCTIONS in prompt
    assert "this run was given: L1.\nTHE TEAM'S WORD ON RUN 3\nCORRECTION\n> Cancelled" in prompt
    assert "EARLIER RUNS WITHOUT FEEDBACK" in prompt

    other = fleet.add_site(speedup=1)
    wait_for(lambda: fleet.sync() or other.ids() == site.ids(), "the playbook")
    with yard_at(other) as elsewhere:
        briefing = elsewhere.briefing()
        assert TABLES in briefing
        assert f"{SECOND_LINE}\n| Required: " in briefing
        # This site keeps no run of the agent, and goes by the playbook.
        correct(elsewhere)
    assert is_about_playbook(other.prompts[-1])


def test_a_call_without_feedback_takes_nothing_out_of_a_check(fleet: Fleet, site: Site, yard: Yard) -> None:
    correct(yard)
    for change in ({"action": "retire"}, {"action": "replace"}):
        fleet.write = lambda prompt, change=change: [
            check(CHECK, quote="list_tables", id=label_of_check(prompt)) | change
        ]
        yard.count()
        site.read_held_runs()
        assert SECOND_LINE in yard.briefing()


def test_a_further_correction_amends_a_check_and_a_late_pass_withdraws_one(
    fleet: Fleet, site: Site, yard: Yard
) -> None:
    run = correct(yard)
    site.post("end", run=run.name, outcome="success")
    site.read_held_runs()
    assert CHECK not in yard.briefing()

    fleet.write = writes(check(CHECK))
    run = correct(yard, "jibs")
    assert CHECK in yard.briefing()
    fleet.write = lambda _: []
    site.post("end", run=run.name, outcome="failure", correction="No, they do count after all.")
    site.settle()
    assert "CORRECTION 2 OF 2\n> No, they do count" in site.prompts[-1]
    briefing = yard.briefing()
    assert CHECK not in briefing
    assert TABLES in briefing


def test_feedback_shares_calls_and_none_is_passed_over(fleet: Fleet, site: Site, yard: Yard) -> None:
    fleet.write = lambda _: []
    runs = yard.count(SUBJECTS * 4)
    site.read_held_runs()
    site.prompts.clear()
    fleet.may_answer.clear()
    for number, run in enumerate(runs[-MANY:]):
        grade = {"correction": f"Mistake {number}."} if number % 2 else {"reason": f"Mistake {number}."}
        site.post("end", run=run.name, outcome="failure", **grade)
    fleet.may_answer.set()
    site.read_held_runs()
    assert all(map(is_about_playbook, site.prompts))
    assert ["".join(site.prompts).count(f"> Mistake {number}.") for number in range(MANY)] == [1] * MANY
    # A slow machine may let the first pause end early.
    assert len(site.prompts) <= 3


def test_an_import_reads_all_its_failures_with_the_documents_behind_them(site: Site, tmp_path: Path) -> None:
    policy = "".join(f"The fee for a boat of {length} metres is {length * 3} EUR.\n" for length in range(10, 200))
    lines = []
    for number in range(40):
        turns = [message_of([Call("run_query", {"page": page}, policy if page else "[]")]) for page in range(5)]
        messages = [{"role": "system", "content": CLERK.system}, {"role": "user", "content": f"Bill boat {number}."}]
        messages += [message for reply, results in turns for message in (reply, *results)]
        grade = {"outcome": "failure", "correction": f"Mistake {number}."} if number < MANY else {"outcome": "success"}
        lines.append(json.dumps({"messages": [*messages, {"role": "assistant", "content": "Done."}], **grade}))
    (file := tmp_path / "bills.jsonl").write_text("\n".join(lines))
    site.daemon.cli("import", str(file), "--project", PROJECT, "--induce", "openai")
    site.settle()
    assert len(site.prompts) == 2
    for prompt in site.prompts:
        assert prompt.count("a boat of 77 metres is 231 EUR") == 1
        assert sum("WORD ON RUN" in run for run in new_runs_in(prompt)) == MANY // 2
