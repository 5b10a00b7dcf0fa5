"""Rules that go with an erased run are learned again from the remaining runs."""

import json
from collections.abc import Callable

import pytest

from claims import Fleet, Site, answers_in, failures_in, lessons_in, rule
from daemons import Daemon, wait_for
from gateways import Json, Upstream
from test_held_versions import catch_up

PARTS = ["kettle", "toaster", "mixer", "oven", "grill", "juicer", "blender", "heater", "lamp", "fan", "iron", "scale"]
MANY_PARTS = [*PARTS, *(f"spare{part}" for part in PARTS), "clock", "radio"]
CUSTOMERS_RUN = "samovar"


@pytest.fixture
def fleet(new_daemon: Callable[[], Daemon], upstream: Upstream) -> Fleet:
    return Fleet(new_daemon, upstream)


def rule_for_each_part(prompt: str) -> list[Json]:
    """Follows the latest failure of each part, in up to 12 operations, and cites no run."""
    labels = {part: label for label, text in lessons_in(prompt).items() for part in answers_in(text)}
    known = answers_in("".join(lessons_in(prompt).values()))
    operations = []
    for part, answer in failures_in(prompt).items():
        if known.get(part) != answer:
            operation = rule(f"For this warranty claim:\n- {part}: {answer}", title=f"The {part}", when=[part])
            operations.append(operation | ({"action": "replace", "id": labels[part]} if part in labels else {}))
    return operations[:12]


def rules_of(site: Site) -> list[tuple[str, str]]:
    shown = [site.post("show", id=lesson) for lesson in site.ids()]
    texts = [it["lesson"]["content"] for it in shown if it["standing"]["state"] != "quarantined"]
    return sorted(pair for text in texts for pair in answers_in(text).items())


def erase(site: Site) -> Json:
    return site.daemon.cli("runs", "drop", CUSTOMERS_RUN, "--lessons")


def lost(site: Site) -> Json:
    """What `review` says about lost rules: the count of each site, and the number of proposals."""
    report: Json = {}
    for bank in site.post("review").get("lost_rules", []):
        report |= {it["node"]: it["rules"] for it in bank["sites"]}
        report |= {"proposed": len(bank["proposed"])} if bank["proposed"] else {}
    return report


def doctor(site: Site) -> list[bool]:
    checks = json.loads(site.daemon._run("doctor").stdout)["checks"]
    return [check["ok"] for check in checks if check["name"] == "lost rules"]


def finish(fleet: Fleet) -> None:
    def is_done() -> bool:
        fleet.sync()
        return not any(lost(site) or site.jobs()["waiting"] for site in fleet.sites)

    wait_for(is_done, "the end of the relearning")


def learn_parts(fleet: Fleet, site: Site, parts: list[str], note: str = "") -> None:
    """Each rule's writer reads the customer's run."""
    fleet.write = rule_for_each_part
    site.learn(CUSTOMERS_RUN)
    for part in parts:
        site.learn(part, "repair", note=note.replace("PART", part))
    assert rules_of(site) == sorted((part, "repair") for part in parts)


def test_more_rules_return_than_an_answer_holds_despite_a_crash_and_the_operator_is_told(fleet: Fleet) -> None:
    site = fleet.add_site()
    learn_parts(fleet, site, MANY_PARTS)
    assert site.daemon.cli("runs", "drop", CUSTOMERS_RUN, "--lessons", "--dry-run")["rules"] == 26
    calls = fleet.calls()

    def stall_the_next_call(prompt: str) -> list[Json]:
        fleet.may_answer.clear()
        return rule_for_each_part(prompt)

    fleet.write = stall_the_next_call
    assert site.daemon.text("runs", "drop", CUSTOMERS_RUN, "--lessons").startswith("the erasure takes 26 rules")
    assert lost(site) == {site.node: 26}
    wait_for(lambda: fleet.calls() == calls + 2, "the second call")
    site.restart()
    assert "this site has yet to learn 26 rules again" in site.daemon.text("review")
    assert doctor(site) == [False]

    fleet.write = rule_for_each_part
    fleet.may_answer.set()
    finish(fleet)
    assert rules_of(site) == sorted((part, "repair") for part in MANY_PARTS)
    assert doctor(site) == []
    assert CUSTOMERS_RUN not in "".join(site.prompts[calls:])


def test_long_runs_are_read_in_several_calls_and_the_latest_grade_wins(fleet: Fleet) -> None:
    site = fleet.add_site(prompt_bytes=16_384)
    learn_parts(fleet, site, PARTS[:4], note="The lid of the PART is cracked. " * 200)
    site.learn("kettle", "refund", name="later", note="The cord is frayed. " * 300)
    calls = fleet.calls()
    assert erase(site)["rules"] > 1
    finish(fleet)
    assert dict(rules_of(site)) == dict.fromkeys(PARTS[:4], "repair") | {"kettle": "refund"}
    assert fleet.calls() > calls + 1


@pytest.mark.parametrize("operations", [0, 12])
def test_the_calls_end_if_the_writer_declines_or_always_fills_its_answer(fleet: Fleet, operations: int) -> None:
    site = fleet.add_site()
    learn_parts(fleet, site, PARTS[:2])
    calls = fleet.calls()
    fleet.write = lambda _: [rule(f"Check seal {fleet.calls()}x{number} first.") for number in range(operations)]
    erase(site)
    finish(fleet)
    assert fleet.calls() - calls == (3 if operations else 1)


@pytest.mark.parametrize("eraser", [0, 1])
def test_a_rule_returns_whole_if_another_site_wrote_its_latest_version(fleet: Fleet, eraser: int) -> None:
    """The member arrives at the very words that the owner has erased, and must not be quarantined for that."""
    sites = [fleet.add_site(), fleet.add_site()]
    here, there = sites[eraser], sites[1 - eraser]
    here.learn("kettle", "repair")
    here.learn(CUSTOMERS_RUN)
    here.learn("lamp", "refund")
    fleet.agree_on({"kettle": "repair", "lamp": "refund"})
    there.learn("fan", "credit")
    answers = {"kettle": "repair", "lamp": "refund", "fan": "credit"}
    fleet.agree_on(answers)
    before = here.ids()

    fleet.split([here], [there])
    assert erase(here)["rules"] == 1
    wait_for(lambda: lost(here) == {there.node: 1}, "the absent site alone")
    assert doctor(here) == [True]
    fleet.may_answer.clear()
    calls = len(there.prompts)
    fleet.heal()
    wait_for(lambda: len(there.prompts) > calls, "the other site's call")
    fleet.sync()
    assert lost(here) == {there.node: 1}
    fleet.may_answer.set()
    finish(fleet)
    fleet.agree_on(answers)
    assert here.ids() != before


def test_rules_that_wait_for_approval_again_are_reported_and_a_rejected_change_stays_out(fleet: Fleet) -> None:
    site = fleet.add_site()
    learn_parts(fleet, site, PARTS[:2])
    site.daemon.cli("bank", "policy", "--approval", "on")
    site.learn("kettle", "refund", name="wrong", note="Again.")
    [proposal] = site.daemon.cli("review")["lessons"]
    site.daemon.cli("withdraw", proposal["id"])
    assert erase(site)["rules"] == 2
    wait_for(lambda: lost(site) == {"proposed": 2}, "the proposals")
    assert doctor(site) == [False]
    assert "a moderator has yet to approve 2 rules again" in site.daemon.text("review")
    for proposal in site.daemon.cli("review")["lessons"]:
        site.post("hook/approve", id=proposal["id"])
    assert lost(site) == {}
    assert rules_of(site) == [("kettle", "repair"), ("toaster", "repair")]


def test_a_removed_rule_stays_out_while_the_others_return(fleet: Fleet) -> None:
    site = fleet.add_site()
    learn_parts(fleet, site, PARTS[:1])
    [removed] = site.ids()
    site.learn("toaster", "repair")
    site.daemon.cli("remove", removed)
    assert erase(site)["rules"] == 1
    finish(fleet)
    assert rules_of(site) == [("toaster", "repair")]


def test_a_removal_at_an_absent_site_ends_what_was_learned_again(fleet: Fleet) -> None:
    owner, member = fleet.add_site(), fleet.add_site()
    member.learn("kettle", "repair")
    member.learn(CUSTOMERS_RUN)
    member.learn("lamp", "refund")
    fleet.agree_on({"kettle": "repair", "lamp": "refund"})
    fleet.split([owner], [member])
    erase(member)
    wait_for(lambda: not lost(member), "the relearning")
    assert answers_in(member.advice()) == {"kettle": "repair", "lamp": "refund"}
    owner.daemon.cli("remove", *owner.ids())
    fleet.heal()
    fleet.agree_on({}, lessons=0)
    finish(fleet)
    assert member.ids() == []


@pytest.mark.parametrize("eraser", ["owner", "member"])
def test_a_site_that_missed_a_rollback_does_not_bring_the_undone_change_back(fleet: Fleet, eraser: str) -> None:
    owner, member = fleet.add_site(), fleet.add_site()
    site = owner if eraser == "owner" else member
    site.learn(CUSTOMERS_RUN)
    site.learn("kettle", "repair")
    fleet.agree_on({"kettle": "repair"})
    [good] = owner.ids()
    member.learn("toaster", "reject")
    fleet.agree_on({"kettle": "repair", "toaster": "reject"})
    fleet.split([owner], [member])
    owner.daemon.cli("edit", good, "--restore", "--yes")
    erase(site)
    wait_for(lambda: site.node not in lost(site), "the relearning")
    fleet.heal()
    fleet.agree_on({"kettle": "repair"})
    finish(fleet)
    fleet.agree_on({"kettle": "repair"})


def test_a_rule_that_is_erased_for_its_words_returns_without_them(fleet: Fleet) -> None:
    site = fleet.add_site()
    site.learn("kettle", "repair")
    site.learn(CUSTOMERS_RUN, "refund")
    calls = fleet.calls()
    report = site.daemon.text("runs", "drop", "--words", CUSTOMERS_RUN, "--yes")
    assert report.startswith("the erasure takes 1 rule;")
    fleet.agree_on({"kettle": "repair"})
    assert CUSTOMERS_RUN not in "".join(site.prompts[calls:])


def test_the_return_of_a_restored_version_is_no_further_rollback(fleet: Fleet) -> None:
    site = fleet.add_site()
    site.learn("kettle", "repair")
    [good] = site.ids()
    site.learn("toaster", "reject")
    site.daemon.cli("edit", good, "--restore", "--yes")
    site.learn(CUSTOMERS_RUN, "refund")
    site.learn("lamp", "credit")
    erase(site)
    finish(fleet)
    fleet.agree_on({"kettle": "repair", "lamp": "credit"})


def test_withdrawing_a_replaced_version_does_not_stop_the_rules_return(fleet: Fleet) -> None:
    owner, member = fleet.add_site(), fleet.add_site()
    owner.learn("kettle", "repair")
    fleet.agree_on({"kettle": "repair"})
    [first] = owner.ids()
    owner.learn(CUSTOMERS_RUN, "refund")
    fleet.agree_on({"kettle": "repair", CUSTOMERS_RUN: "refund"})
    member.daemon.cli("withdraw", first)
    catch_up(fleet)
    erase(owner)
    finish(fleet)
    fleet.agree_on({"kettle": "repair"})
