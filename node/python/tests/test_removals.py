"""The writer respects a person's removal of a rule, and a person's rejection of a proposal. Names are invented."""

import json
from collections.abc import Callable
from pathlib import Path

import pytest

from claims import HEADING, Fleet, Site, answers_in, failures_in, lessons_in, one_rule, rule
from daemons import Daemon, wait_for
from gateways import Json, Upstream
from test_held_versions import CUSTOMER, FIRST, SECOND, catch_up, given, review, risky_rule, with_ending, write
from test_proposals import all_give, frozen_site, retire, switch, two_sites, waiting

SECTION = "REFUSED BY A PERSON\n"
REASON = "The grader was broken that day."


@pytest.fixture
def fleet(new_daemon: Callable[[], Daemon], upstream: Upstream) -> Fleet:
    return Fleet(new_daemon, upstream)


def refusals_in(prompt: str) -> str:
    """The section about what people have refused."""
    return prompt.partition(SECTION)[2].split("EXISTING LESSONS")[0].split("EARLIER RUNS")[0]


def rule_per_part(prompt: str) -> list[Json]:
    """Writes a rule for each failure that has none, whatever a person has refused."""
    known = answers_in("".join(lessons_in(prompt).values()))
    return [
        rule(f"For a {part}:\n- {part}: {answer}", title=f"The {part} claims", when=[f"Part: {part}"])
        for part, answer in failures_in(prompt).items()
        if part not in known
    ]


def proposed(site: Site) -> dict[str, str]:
    return answers_in(json.dumps([item["text"] for item in review(site)]))


@pytest.mark.parametrize("command", ["remove", "withdraw", "dispute"])
def test_a_removed_rule_is_shown_to_the_writer_and_its_cases_are_not(fleet: Fleet, command: str) -> None:
    site = fleet.add_site()
    site.daemon.cli(command, write(site, "kettle", "repair"), "--reason", REASON)
    site.restart()
    site.learn("toaster", "refund")
    prompt = site.prompts[-1]
    assert answers_in(refusals_in(prompt)) == FIRST
    assert REASON in refusals_in(prompt)
    assert "Graded after this decision: every run" in prompt
    assert failures_in(prompt) == given(site) == {"toaster": "refund"}

    site.learn("kettle", "repair", name="again")
    assert given(site) == SECOND


def test_a_removal_leaves_the_cases_of_other_subjects_and_other_projects_are_not_told(fleet: Fleet) -> None:
    site = fleet.add_site()
    fleet.write = rule_per_part
    removed = write(site, "kettle", "repair")
    site.learn("toaster", "refund")
    site.learn("oven")
    site.daemon.cli("remove", removed)
    site.learn("mixer", "reject")
    assert failures_in(site.prompts[-1]) == {"toaster": "refund", "mixer": "reject"}
    assert "Part: oven" in site.prompts[-1]
    assert "Graded after this decision: the runs from number 3 on" in site.prompts[-1]
    site.learn("grill", "repair", project="project:other")
    assert SECTION not in site.prompts[-1]


def test_a_site_that_was_away_is_told_and_loses_the_cases_that_agreed(fleet: Fleet) -> None:
    owner, member, first = two_sites(fleet)
    fleet.write = lambda _: []
    owner.learn("kettle", "repair", name="agreeing")
    fleet.write = one_rule
    fleet.split([owner], [member])
    member.daemon.cli("remove", first)
    fleet.heal()
    all_give(fleet, {})
    owner.learn("toaster", "refund")
    assert answers_in(refusals_in(owner.prompts[-1])) == FIRST
    fleet.agree_on({"toaster": "refund"})


def test_a_site_that_never_had_the_text_gets_the_reason(fleet: Fleet) -> None:
    owner = fleet.add_site()
    owner.daemon.cli("remove", write(owner, "kettle", "repair"), "--reason", REASON)
    newcomer = fleet.add_site()
    catch_up(fleet)
    newcomer.learn("toaster", "refund")
    assert REASON in refusals_in(newcomer.prompts[-1])
    assert "kettle" not in newcomer.prompts[-1]


def test_a_rewrite_made_during_a_cut_ends_and_its_own_case_is_learned_again(fleet: Fleet) -> None:
    owner, member, first = two_sites(fleet)
    fleet.split([owner], [member])
    write(member, "toaster", "refund")
    owner.daemon.cli("remove", first)
    fleet.heal()
    fleet.agree_on({"toaster": "refund"})


def test_a_rollback_still_ends_a_rewrite_once_its_copy_is_removed(fleet: Fleet) -> None:
    owner, member, first = two_sites(fleet)
    write(member, "toaster", "refund")
    fleet.agree_on(SECOND)
    fleet.split([owner], [member])
    write(member, "mixer", "reject")
    owner.daemon.cli("edit", first, "--restore", "--yes")
    owner.daemon.cli("remove", *owner.ids())
    fleet.heal()
    fleet.agree_on({}, lessons=0)


def test_withdrawing_a_version_that_is_known_to_be_replaced_removes_nothing(fleet: Fleet) -> None:
    owner, member, first = two_sites(fleet)
    write(owner, "toaster", "refund")
    fleet.agree_on(SECOND)
    member.daemon.cli("withdraw", first)
    catch_up(fleet)
    owner.learn("mixer", "reject")
    assert SECTION not in owner.prompts[-1]
    fleet.agree_on(SECOND | {"mixer": "reject"})


def test_a_rejected_change_and_its_drafts_stay_out_of_the_next_proposal(fleet: Fleet) -> None:
    site, _ = frozen_site(fleet)
    write(site, "toaster", "refund")
    site.daemon.cli("withdraw", write(site, "mixer", "reject"))
    site.learn("oven", "refund")
    prompt = site.prompts[-1]
    assert refusals_in(prompt).count("A rejected change") == refusals_in(prompt).count(HEADING) == 1
    assert failures_in(prompt) == proposed(site) == FIRST | {"oven": "refund"}


def test_a_proposal_that_builds_on_one_that_was_rejected_meanwhile_ends(fleet: Fleet) -> None:
    owner, member, _ = two_sites(fleet)
    switch(owner, "on")
    catch_up(fleet)
    rejected = write(member, "toaster", "refund")
    wait_for(lambda: waiting(owner) == [rejected], "the proposal")
    fleet.split([owner], [member])
    owner.daemon.cli("withdraw", rejected)
    write(member, "mixer", "reject")
    fleet.heal()
    wait_for(lambda: proposed(owner) == FIRST | {"mixer": "reject"}, "a proposal without the rejected change")
    all_give(fleet, FIRST)


def test_the_writer_is_told_that_a_person_has_kept_a_rule(fleet: Fleet) -> None:
    site, first = frozen_site(fleet)
    fleet.write = retire
    site.learn("mixer", "reject")
    site.daemon.cli("endorse", first)
    site.learn("oven", "refund")
    assert "A person has refused to retire it." in site.prompts[-1]
    assert waiting(site) == []


def test_an_answer_in_flight_does_not_bring_a_removed_rule_back(fleet: Fleet) -> None:
    site = fleet.add_site()
    fleet.write = rule_per_part
    removed = write(site, "kettle", "repair")
    fleet.may_answer.clear()
    site.decide("toaster", "refund")
    wait_for(lambda: fleet.calls() == 2, "the call")
    site.daemon.cli("remove", removed)
    fleet.may_answer.set()
    site.settle()
    assert answers_in(refusals_in(site.prompts[-1])) == FIRST
    assert failures_in(site.prompts[-1]) == {"toaster": "refund"}


@pytest.mark.parametrize("command", ["remove", "forget"])
def test_a_member_that_erases_its_copy_does_not_learn_the_rule_again(fleet: Fleet, command: str) -> None:
    owner, member = fleet.add_site(), fleet.add_site()
    first = write(owner, "kettle", "repair")
    all_give(fleet, FIRST)
    member.learn("kettle", "repair", name="agreeing")
    member.daemon.cli(command, first)
    member.learn("toaster", "refund")
    assert "kettle" not in member.prompts[-1]


def test_a_rule_that_is_erased_everywhere_reaches_no_writer_and_stays_out(fleet: Fleet) -> None:
    owner, member, first = two_sites(fleet)
    owner.daemon.cli("forget", first, "--everywhere")
    all_give(fleet, {})
    member.learn("toaster", "refund")
    assert "kettle" not in member.prompts[-1]
    fleet.agree_on({"toaster": "refund"})


def test_an_erasure_takes_a_removed_rule_and_its_reason_out_of_the_prompt(fleet: Fleet) -> None:
    site = fleet.add_site()
    site.learn("oven")
    site.daemon.cli("remove", write(site, "kettle", "repair"), "--reason", REASON)
    site.daemon.cli("runs", "drop", "oven", "--lessons")
    site.learn("toaster", "refund")
    assert not any(text in site.prompts[-1] for text in ["kettle", REASON, SECTION])


def test_a_removed_dangerous_rule_is_not_shown(fleet: Fleet) -> None:
    site = fleet.add_site()
    fleet.write = risky_rule
    site.daemon.cli("remove", write(site, "kettle", "repair"))
    site.learn("toaster", "refund")
    assert "kettle" not in site.prompts[-1]


def test_a_dropped_draft_does_not_wait_again(fleet: Fleet) -> None:
    site = fleet.add_site()
    fleet.write = with_ending(f"\nAsk {CUSTOMER} first.")
    site.learn("kettle", "repair", note=json.dumps({"customer_name": CUSTOMER}))
    site.daemon.cli("forget", *waiting(site))
    fleet.write = one_rule
    site.learn("toaster", "refund")
    assert given(site) == {"toaster": "refund"}


def test_a_rule_that_a_person_brings_back_is_no_longer_refused(fleet: Fleet) -> None:
    site = fleet.add_site()
    first = write(site, "kettle", "repair")
    site.daemon.cli("remove", first)
    site.daemon.cli("edit", first, "--restore", "--yes")
    site.learn("toaster", "refund")
    assert SECTION not in site.prompts[-1]
    assert given(site) == SECOND


def test_imported_cases_do_not_bring_a_removed_rule_back(fleet: Fleet, tmp_path: Path) -> None:
    site = fleet.add_site()
    table = tmp_path / "past.csv"
    table.write_text("input,expected\n" + "Decide this warranty claim. Part: kettle.,repair\n" * 3)
    site.daemon.cli("import", str(table), "--input", "input", "--expected", "expected", "--project", "desk")
    removed = write(site, "kettle", "repair")
    assert "a past case" in site.prompts[-1]
    site.daemon.cli("remove", removed)
    site.learn("toaster", "refund")
    assert "Part: kettle" not in site.prompts[-1]


def test_many_long_removed_rules_take_a_bounded_part_and_the_runs_own_comes_first(fleet: Fleet) -> None:
    site = fleet.add_site()
    padding = "\n" + "Check the receipt and the date of the purchase. " * 30
    fleet.write = lambda prompt: [it | {"text": it["text"] + padding} for it in rule_per_part(prompt)]
    for part in ["kettle", "toaster", "mixer", "oven", "grill", "whisk"]:
        site.daemon.cli("remove", write(site, part, "repair"))
    site.learn("kettle", "refund", name="again")
    section = refusals_in(site.prompts[-1])
    assert list(answers_in(section)) == ["kettle", "whisk", "grill"]
    assert len(section) <= 6_000


def test_erased_words_that_stand_only_in_a_reason_reach_no_writer(fleet: Fleet) -> None:
    site = fleet.add_site()
    site.daemon.cli("remove", write(site, "kettle", "repair"), "--reason", "Only Quillfeather wanted this.")
    site.daemon.cli("runs", "drop", "--words", "Quillfeather", "--yes")
    site.restart()
    toaster = write(site, "toaster", "refund")
    assert answers_in(refusals_in(site.prompts[-1])) == FIRST
    assert "Quillfeather" not in site.prompts[-1]

    site.daemon.cli("remove", toaster, "--reason", REASON)
    site.learn("mixer", "reject")
    assert REASON in refusals_in(site.prompts[-1])
