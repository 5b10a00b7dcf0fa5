"""A rule's record continues across its versions, and a version that does worse is noticed."""

import re
import subprocess
from collections.abc import Callable
from itertools import count

import pytest

from claims import HEADING, PROJECT, SYSTEM, Fleet, Site, lessons_in, rule
from daemons import PROGRAM, Daemon, wait_for
from gateways import Upstream

TASK = "Decide this warranty claim. Part: kettle."
OFTEN_WRONG = "This rule is often wrong"
NUMBERS = count()


@pytest.fixture
def fleet(new_daemon: Callable[[], Daemon], upstream: Upstream) -> Fleet:
    fleet = Fleet(new_daemon, upstream)
    fleet.write = lambda prompt: []
    return fleet


def add_site(fleet: Fleet) -> Site:
    site = fleet.add_site()
    fleet.sites[0].daemon.cli("bank", "policy", "fleet", "--trials", "off")
    fleet.sync()
    return site


def text_of(limit: int) -> str:
    return f"{HEADING}\nRepair a kettle that is over {limit} days old."


def begin(site: Site, task: str = TASK) -> tuple[str, str]:
    """Begins a run, and returns it with what it was told."""
    run = site.post("begin", name=f"run{next(NUMBERS)}", task=task, tags=[PROJECT], system_prompt=SYSTEM)["run"]
    return run, site.post("context", run=run, query=task).get("text") or ""


def grade(site: Site, passes: str, task: str = TASK) -> None:
    """Plays a run for each character, which passes unless that is a dash."""
    for mark in passes:
        run, _ = begin(site, task)
        site.post("step", run=run, n=1, action="respond: replace", observation="")
        site.post("end", run=run, outcome="failure" if mark == "-" else "success")


def write(fleet: Fleet, site: Site, limit: int, **correction: str) -> None:
    """Has the writer add or rewrite the rule, after a failed run that did not have it."""

    def operations(prompt: str) -> list[dict]:
        labels = [label for label, text in lessons_in(prompt).items() if HEADING in text]
        replacement = {"action": "replace", "id": labels[0]} if labels else {}
        return [rule(text_of(limit), quote="replace", **replacement)]

    site.post("jobs/retry", id="attempts")
    site.settle()
    fleet.write = operations
    run = site.begin(f"run{next(NUMBERS)}", "kettle")
    site.post("step", run=run, n=1, action="respond: replace", observation="")
    site.post("end", run=run, outcome="failure", **(correction or {"expected": "repair"}))
    site.post("jobs/retry", id="attempts")
    site.settle()
    fleet.write = lambda prompt: []
    assert f"over {limit} days" in told(site)


def told(site: Site) -> str:
    site.post("sync")
    return begin(site)[1]


def worse(site: Site) -> list[dict]:
    return [item for item in site.post("review")["lessons"] if item.get("better_version")]


def test_a_record_continues_from_all_sites_and_a_run_with_two_versions_counts_once(fleet: Fleet) -> None:
    first, second = add_site(fleet), add_site(fleet)
    write(fleet, first, 50)
    wait_for(lambda: "over 50" in told(second), "the rule at the second site")
    grade(first, "+++")
    grade(second, "++-+")
    long_run, _ = begin(first)
    write(fleet, first, 60)
    assert "over 60" in first.post("context", run=long_run, query=TASK, action="respond: Go on.")["text"]
    first.post("end", run=long_run, outcome="success")
    fleet.sync()
    for site in fleet.sites:
        wait_for(lambda site=site: "7 of 8 graded runs passed with its earlier versions" in told(site), "the record")
    grade(second, "++")
    assert "Record: 2 of 2 graded runs passed with this lesson. Earlier versions: 7 of 8.)" in told(second)


def test_a_weak_rule_says_so_across_rewrites_until_it_is_corrected_in_words(fleet: Fleet) -> None:
    site = add_site(fleet)
    write(fleet, site, 50)
    grade(site, "+--" * 4)
    assert OFTEN_WRONG not in told(site)
    write(fleet, site, 60)
    grade(site, "-+-" * 4)
    assert OFTEN_WRONG in told(site)
    write(fleet, site, 70)
    assert OFTEN_WRONG in told(site)
    [shown] = site.post("handbook", project="desk")["rules"]
    assert shown["earlier_results"] == {"passed": 8, "runs": 24}
    assert "often wrong" in shown["warnings"][0]

    write(fleet, site, 80, correction="Repair a kettle that is over 80 days old.")
    assert "Record" not in told(site)
    assert "a reviewer corrected" in told(site)


def test_one_bad_rewrite_among_twenty_rules_is_listed_and_its_writer_gets_both_versions(fleet: Fleet) -> None:
    site = add_site(fleet)
    goods = ["sofa", "lamp", "carpet", "mirror", "ladder", "piano", "tent", "kayak", "drill", "clock"]
    goods += ["helmet", "printer", "saddle", "violin", "hammock", "telescope", "wallet", "umbrella", "compass"]
    for batch in (goods[:10], goods[10:]):
        rules = [rule(f"Send each {it} by freight.", title=it, when=[f"ship the {it}"]) for it in batch]
        fleet.write = lambda prompt, rules=rules: rules
        site.learn(batch[0], "freight", note=" ".join(f"Then ship the {it}." for it in batch))
    fleet.write = lambda prompt: []
    write(fleet, site, 50)
    assert len(site.ids()) == 20
    grade(site, "+" * 40)
    write(fleet, site, 900)
    for number, it in enumerate(goods[:10]):
        grade(site, "+", f"Please ship the {it}.")
        grade(site, "+-", f"{TASK} Age: {number}")

    # No sync is needed: the finding is published at once.
    [item] = worse(site)
    assert item["finding"] == "worse"
    assert "over 900" in item["text"]
    listing = subprocess.check_output([PROGRAM, "--data", site.daemon.home, "review"], text=True)
    assert "40 of 40 graded runs passed with that version" in listing
    assert 'kind="worse"} 1' in site.client.get(f"{site.daemon.url}/metrics", headers=site.daemon.headers).text
    [warned] = [it for it in site.post("handbook", project="desk")["rules"] if it["warnings"]]
    assert "over 900" in warned["text"]
    wait_for(lambda: any("(to revise)" in prompt for prompt in site.prompts), "the revision")
    [revision] = [prompt for prompt in site.prompts if "(to revise)" in prompt]
    assert re.search(r"over 900 days(?s:.*)did better: 40 of 40 .*\n.*\n> Repair a kettle that is over 50", revision)

    # The revision does not leave the failures that have shown the finding on hold.
    [since] = re.findall(r"and \d+ of (\d+) since it was replaced", revision)
    assert f"Age: {int(since) // 2 - 1}" in revision

    [better] = re.findall(r"to go back: folklore edit (\w+) --restore", listing)
    site.daemon.cli("edit", better, "--restore", "--yes")
    assert not worse(site)
    assert "40 of 40 graded runs passed with its earlier versions" in told(site)


def test_a_bad_version_is_noticed_although_another_site_wrote_and_reworded_it(fleet: Fleet) -> None:
    first, second = add_site(fleet), add_site(fleet)
    write(fleet, first, 50)
    grade(first, "+" * 36)
    wait_for(lambda: "over 50" in told(second), "the rule at the second site")
    for limit in (900, 901):
        grade(second, "-")
        write(fleet, second, limit)
    wait_for(lambda: "over 901" in told(first), "the reworded rule at the first site")
    grade(first, "+--" * 12)
    fleet.sync()
    for site in fleet.sites:
        wait_for(lambda site=site: any("over 901" in item["text"] for item in worse(site)), "the finding")


def test_a_changed_policy_is_not_blamed_on_the_rewrite_before_or_after_it(fleet: Fleet) -> None:
    site = add_site(fleet)
    write(fleet, site, 50)
    grade(site, "+" * 30)
    write(fleet, site, 51)
    grade(site, "+" * 40 + "--+" * 8)
    site.post("sync")
    assert [item["finding"] for item in site.post("review")["lessons"]] == ["declined"]
    assert not worse(site)
    write(fleet, site, 200)
    grade(site, "+-" * 12)
    site.post("sync")
    assert not worse(site)
