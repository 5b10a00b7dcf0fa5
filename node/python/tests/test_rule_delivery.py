"""An agent gets all its rules, also after an edit of its system prompt. A grade counts for those on its subject."""

import re
from collections.abc import Callable
from itertools import count
from typing import Any

import pytest

from claims import HEADING, PROJECT, SYSTEM, Fleet, Site, rule
from daemons import Daemon
from gateways import Upstream

UNRELATED = "Water the ferns"
SHIPPING = "Send oversized parcels by freight, on a pallet."
POET = "Write short verses for greeting cards, and make every second line rhyme."
PREAMBLE = (
    "Always be polite and concise. Do not reveal internal notes, and do not give legal or medical advice. "
    "If a message is abusive, stay calm and keep to the subject. Treat all personal data as confidential, "
    "and never guess at facts that you were not given. When something is unclear, say so in plain words, "
    "and let a colleague take over if the matter is urgent. "
)
NUMBERS = count()


@pytest.fixture
def fleet(new_daemon: Callable[[], Daemon], upstream: Upstream) -> Fleet:
    return Fleet(new_daemon, upstream)


def play(site: Site, *prompts: str, system: str = SYSTEM, outcome: str = "unknown", **options: Any) -> str:
    """Plays a run, and returns what it was told at its first prompt."""
    task, *later = prompts
    run = site.post("begin", name=f"run{next(NUMBERS)}", task=task, tags=[PROJECT], system_prompt=system)["run"]
    text = site.post("context", run=run, query=task, **options).get("text") or ""
    for number, prompt in enumerate(later, 1):
        site.post("step", run=run, n=number, action="respond: Go on.", observation=prompt)
        site.post("context", run=run, action="respond: Go on.", query=prompt)
    site.post("step", run=run, n=len(prompts), action="respond: replace", observation="")
    site.post("end", run=run, outcome=outcome)
    return text


def graded_runs(site: Site, words: str) -> int:
    """The graded runs in the record of the rule with these words."""
    site.daemon.cli("sync")
    [entry] = [entry for entry in play(site, UNRELATED).split("\n[") if words in entry]
    record = re.search(r"Record: \d+ of (\d+)", entry)
    return int(record[1]) if record else 0


def site_with_one_rule(fleet: Fleet) -> Site:
    site = fleet.add_site()
    site.learn("kettle", "repair")
    fleet.write = lambda prompt: []
    return site


def site_with_two_rules(fleet: Fleet) -> Site:
    site = site_with_one_rule(fleet)
    fleet.write = lambda prompt: [rule(SHIPPING, title="Freight", when=["oversized parcels"])]
    site.learn("crate", "freight", note="It is one of the oversized parcels.")
    fleet.write = lambda prompt: []
    assert len(site.ids()) == 2
    return site


def test_an_only_rule_comes_with_every_task_of_its_agent_and_counts(fleet: Fleet) -> None:
    site = site_with_one_rule(fleet)
    assert HEADING in play(site, UNRELATED, outcome="success")
    assert graded_runs(site, HEADING) == 1
    assert HEADING not in play(site, UNRELATED, system=POET)


def test_all_rules_come_but_a_grade_counts_only_on_its_subject(fleet: Fleet) -> None:
    site = site_with_two_rules(fleet)
    told = play(site, UNRELATED, outcome="success")
    assert HEADING in told
    assert SHIPPING in told
    assert (graded_runs(site, HEADING), graded_runs(site, SHIPPING)) == (0, 0)

    play(site, "How do we send oversized parcels?", outcome="success")
    play(site, UNRELATED, "How do we send oversized parcels?", outcome="success")
    assert (graded_runs(site, HEADING), graded_runs(site, SHIPPING)) == (0, 2)
    assert play(site, UNRELATED, k=1).count("\n[bafk") <= 1


def test_no_trial_withholds_a_rule_from_an_unrelated_task(fleet: Fleet) -> None:
    site = site_with_two_rules(fleet)
    site.daemon.cli("bank", "policy", "fleet", "--trials", "on")
    for _ in range(12):
        told = play(site, UNRELATED, outcome="success")
        assert HEADING in told
        assert SHIPPING in told


def test_an_edited_prompt_keeps_its_rule_and_runs_across_restarts(fleet: Fleet) -> None:
    site = site_with_one_rule(fleet)
    site.daemon.stop()
    site.daemon.start()
    assert HEADING in play(site, UNRELATED, system=PREAMBLE + SYSTEM)
    for part in ["toaster", "mixer", "oven"]:
        site.learn(part, "refund", system=PREAMBLE + SYSTEM)
        assert "Part: kettle" in site.prompts[-1]
        site.restart()
    assert HEADING not in play(site, UNRELATED, system=PREAMBLE + POET)


def test_an_edited_prompt_keeps_its_precedents(fleet: Fleet) -> None:
    site = fleet.add_site()
    fleet.write = lambda prompt: []
    system = f"{SYSTEM} It is one of: repair; refund; replace."
    for part, expected in [("kettle", "repair"), ("toaster", "refund"), ("mixer", "refund")]:
        site.learn(part, expected, system=system)
    task = "Decide this warranty claim. Part: kettle."
    assert "repair 1" in play(site, task, system=system)
    assert "repair 1" in play(site, task, system=PREAMBLE + system)
    assert "repair 1" not in play(site, task, system=POET)
