"""Sites join the rules that they have learned apart."""

import json
import os
import random
from collections.abc import Callable

import pytest

from claims import HEADING, Fleet, Site, answers_in, failures_in, lessons_in, one_rule, rule
from daemons import Daemon, wait_for
from gateways import Json, Upstream

PARTS = [
    "kettle",
    "toaster",
    "mixer",
    "oven",
    "grill",
    "juicer",
    "blender",
    "heater",
    "lamp",
    "fan",
    "iron",
    "scale",
    "clock",
    "radio",
    "freezer",
]
SEEDS = [int(seed) for seed in os.environ.get("RULE_SEEDS", "1").split()]


@pytest.fixture
def fleet(new_daemon: Callable[[], Daemon], upstream: Upstream) -> Fleet:
    return Fleet(new_daemon, upstream)


def learn_apart(fleet: Fleet) -> tuple[Site, Site]:
    a, b = fleet.add_site(), fleet.add_site()
    fleet.split([a], [b])
    a.learn("kettle", "repair", note="Seen only northwards.")
    b.learn("toaster", "refund", note="Seen only southwards.")
    return a, b


def test_one_site_merges_after_a_heal_and_no_run_travels_or_counts_twice(fleet: Fleet) -> None:
    a, b = learn_apart(fleet)
    fleet.heal()
    fleet.agree_on({"kettle": "repair", "toaster": "refund"})
    wait_for(lambda: fleet.calls() == 4, "the other site's verification")
    assert sorted("(to verify)" in site.prompts[-1] for site in (a, b)) == [False, True]
    assert "(From 2 runs.)" in a.advice()
    assert not a.daemon.has_on_disk(b"southwards")
    assert not b.daemon.has_on_disk(b"northwards")
    assert a.daemon.cli("review")["total"] == 0


def test_a_site_puts_back_a_part_that_the_merge_has_lost(fleet: Fleet) -> None:
    learn_apart(fleet)

    def write(prompt: str) -> list[Json]:
        if "(to merge)" not in prompt:
            return one_rule(prompt)
        [(part, answer)] = failures_in(prompt).items()
        return [one_rule(prompt)[0] | {"text": f"{HEADING}\n- {part}: {answer}"}]

    fleet.write = write
    fleet.heal()
    fleet.agree_on({"kettle": "repair", "toaster": "refund"})
    assert fleet.calls() == 4


def test_a_site_steps_in_for_one_that_is_away_and_two_merges_at_once_settle(fleet: Fleet) -> None:
    a, b = learn_apart(fleet)
    titles = iter(["Warranty decisions", "Deciding claims", "Claims by part"])
    fleet.write = lambda prompt: [operation | {"title": next(titles)} for operation in one_rule(prompt)]
    fleet.may_answer.clear()
    fleet.heal()
    wait_for(lambda: len(a.ids()) == len(b.ids()) == 2, "both rules")
    fleet.split([a], [b])
    wait_for(lambda: len(a.prompts) == len(b.prompts) == 2, "both merges")
    fleet.may_answer.set()
    wait_for(lambda: len(a.ids()) == len(b.ids()) == 1, "both merged rules")
    assert a.ids() != b.ids()
    fleet.heal()
    fleet.agree_on({"kettle": "repair", "toaster": "refund"})
    assert fleet.calls() == 5
    assert "(From 2 runs.)" in a.advice()


def test_rules_that_a_writer_keeps_apart_are_no_longer_called_a_conflict(fleet: Fleet) -> None:
    texts = {
        "kettle": "Always repair the part of a warranty claim.",
        "toaster": "Never repair the part of a warranty claim.",
    }
    fleet.write = lambda prompt: [
        rule(text) for part, text in texts.items() if part in prompt and "(to merge)" not in prompt
    ]
    a, b = learn_apart(fleet)
    fleet.may_answer.clear()
    fleet.heal()
    wait_for(lambda: all("May conflict" in site.advice() for site in (a, b)), "the note")
    fleet.may_answer.set()
    wait_for(lambda: not any("May conflict" in site.advice() for site in (a, b)), "the writer's verdict")
    assert all(text in b.advice() for text in texts.values())
    assert a.daemon.cli("review")["total"] == 0
    assert fleet.calls() == 3


def take_turns(fleet: Fleet, turns: int) -> tuple[Site, Site]:
    """Two sites overwrite each other's answer for a kettle. The first one wants a repair, and the second a refund."""
    a, b = fleet.add_site(), fleet.add_site()
    for turn in range(turns):
        site, answer = (b, "refund") if turn % 2 else (a, "repair")
        site.learn("kettle", answer, name=f"turn{turn}", note=f"Age: {turn}")
        fleet.agree_on({"kettle": answer})
    return a, b


def disputed(site: Site) -> int:
    return json.dumps(site.daemon.cli("review")).count("graders disagree")


def test_sites_whose_graders_disagree_keep_their_versions_until_a_person_decides(fleet: Fleet) -> None:
    a, b = take_turns(fleet, 4)
    [theirs] = a.ids()
    a.learn("kettle", "repair", name="again", note="Again.")
    wait_for(lambda: len(b.ids()) == 2, "both versions")
    versions = b.ids()
    for site, answer in [(b, "refund"), (a, "repair")]:
        assert disputed(site) == 2
        site.learn("kettle", answer, name="more", note="More.")
        assert site.ids() == versions
    a.daemon.cli("withdraw", theirs)
    fleet.agree_on({"kettle": "repair"})
    assert b.daemon.cli("review")["total"] == 0
    assert fleet.calls() == 7


def test_a_return_to_an_earlier_version_is_no_dispute(fleet: Fleet) -> None:
    a, b = take_turns(fleet, 3)
    assert a.daemon.cli("review")["total"] == b.daemon.cli("review")["total"] == 0
    assert fleet.calls() == 3


def test_a_writers_dispute_shows_at_once_and_ends_only_when_the_versions_agree(fleet: Fleet) -> None:
    a, b = take_turns(fleet, 2)
    fleet.write = lambda prompt: [operation | {"action": "dispute"} for operation in one_rule(prompt)]
    a.learn("kettle", "repair", name="again", note="Again.")
    wait_for(lambda: disputed(b) == 2, "the dispute")

    def write(prompt: str) -> list[Json]:
        lessons = lessons_in(prompt)
        if "(to merge)" in prompt:
            assert prompt.count("It is in dispute.") == 2
            return one_rule(prompt) if len({answers_in(text)["kettle"] for text in lessons.values()}) == 1 else []
        if "(to verify)" in prompt:
            return []
        answer = failures_in(prompt.split("\nCONVERSATION\n")[1])["kettle"]
        [own] = lessons
        return [rule(f"{HEADING}\n- kettle: {answer}\nAnswer in one word.", action="replace", id=own)]

    fleet.write = write
    b.learn("kettle", "refund", name="reworded", note="Reworded.")
    wait_for(lambda: any("(to merge)" in site.prompts[-1] for site in (a, b)), "the comparison")
    for site in (a, b):
        site.settle()
        assert disputed(site) == 2
    b.learn("kettle", "repair", name="agreed", note="Agreed.")
    fleet.agree_on({"kettle": "repair"})
    assert a.daemon.cli("review")["total"] == b.daemon.cli("review")["total"] == 0


def test_erasing_a_run_erases_another_sites_later_version_and_both_learn_again(fleet: Fleet) -> None:
    owner, member = learn_apart(fleet)
    member.learn("samovar", "repair")
    fleet.heal()
    fleet.agree_on({"kettle": "repair", "toaster": "refund", "samovar": "repair"})
    owner.learn("mixer", "refund")
    wait_for(lambda: "mixer" in answers_in(member.advice()), "the owner's version")
    member.daemon.cli("runs", "drop", "samovar", "--lessons")
    fleet.agree_on({"kettle": "repair", "toaster": "refund", "mixer": "refund"})
    wait_for(lambda: not any(site.daemon.has_on_disk(b"samovar: repair") for site in fleet.sites), "the erasure")


@pytest.mark.parametrize("seed", SEEDS)
def test_five_sites_end_with_equal_advice_after_random_cuts_heals_and_crashes(fleet: Fleet, seed: int) -> None:
    rng = random.Random(seed)
    sites = [fleet.add_site() for _ in range(5)]
    answers = {part: rng.choice(["repair", "refund"]) for part in PARTS}
    crashes = 0
    for number, (part, answer) in enumerate(answers.items()):
        if number % 3 == 0:
            groups = [rng.randrange(3) for _ in sites]
            fleet.split(
                *([site for site, its in zip(sites, groups, strict=True) if its == group] for group in range(3))
            )
            fleet.sync()
        sites[number % len(sites)].decide(part, answer)
        event = rng.choice(["crash", "heal", "settle", "settle"])
        if event == "crash":
            rng.choice(sites).restart()
            crashes += 1
        elif event == "heal":
            fleet.heal()
        else:
            for site in sites:
                site.settle()
    fleet.heal()
    fleet.agree_on(answers)
    advice = {site.advice() for site in sites}
    assert len(advice) == 1
    assert advice.pop().count(HEADING) == 1
    assert not any(site.jobs()["jobs"] or site.jobs()["held_tasks"] for site in sites)
    assert fleet.calls() <= 3 * len(PARTS) + crashes
