"""Removals and rollbacks that meet rewrites and relearning at other sites."""

from collections.abc import Callable

import pytest

from bundles import deliver, items_of
from claims import Fleet, Site, answers_in, failures_in, lessons_in, rule
from daemons import Daemon, wait_for
from departments import DEPARTMENT_OF, PARTS, advice, heading, note, rule_for_each_department
from gateways import Json, Upstream
from test_held_versions import catch_up
from test_lost_rules import finish, lost


@pytest.fixture
def fleet(new_daemon: Callable[[], Daemon], upstream: Upstream) -> Fleet:
    fleet = Fleet(new_daemon, upstream)
    fleet.write = rule_for_each_department
    return fleet


def learn(site: Site, part: str) -> None:
    site.learn(part, "repair", note=note(DEPARTMENT_OF[part]))


def share(fleet: Fleet, site: Site, part: str) -> None:
    learn(site, part)
    catch_up(fleet)


def erase(site: Site, part: str) -> None:
    site.daemon.cli("runs", "drop", part, "--lessons", "--yes")


def version_with(site: Site, *parts: str) -> str:
    """Waits for a current version with just these parts."""

    def matches() -> list[str]:
        texts = {version: site.post("show", id=version)["lesson"]["content"] for version in site.ids()}
        return [version for version, text in texts.items() if answers_in(text).keys() == set(parts)]

    wait_for(matches, f"a rule with {parts}")
    return matches()[0]


def all_give(fleet: Fleet, *parts: str) -> None:
    def is_agreed() -> bool:
        fleet.sync()
        texts = ["".join(advice(site, department) for department in PARTS) for site in fleet.sites]
        return all(answers_in(text).keys() == set(parts) for text in texts)

    wait_for(is_agreed, f"advice with {parts}")
    finish(fleet)


def repeat_a_lost_rule(fleet: Fleet) -> tuple[Site, Site]:
    """Every version goes with one of the member's runs, and its writer begins the rule again during a cut."""
    owner, member = fleet.add_site(), fleet.add_site()
    member.learn("rake")
    share(fleet, member, "kettle")
    share(fleet, owner, "toaster")
    fleet.split([owner], [member])
    erase(member, "rake")
    learn(member, "lamp")
    version_with(member, "kettle")
    return owner, member


def test_removing_the_repetition_keeps_its_part_out_of_what_another_site_learns_again(fleet: Fleet) -> None:
    _, member = repeat_a_lost_rule(fleet)
    member.daemon.cli("remove", version_with(member, "kettle"))
    fleet.heal()
    all_give(fleet, "toaster", "lamp")


def test_a_removal_ends_what_was_relearned_of_an_earlier_version(fleet: Fleet) -> None:
    owner, member = fleet.add_site(), fleet.add_site()
    member.learn("rake")
    share(fleet, member, "kettle")
    fleet.split([owner], [member])
    learn(owner, "toaster")
    owner.daemon.cli("remove", version_with(owner, "kettle", "toaster"))
    erase(member, "rake")
    version_with(member, "kettle")
    fleet.heal()
    all_give(fleet)


def test_removing_one_of_two_rivals_leaves_the_other(fleet: Fleet) -> None:
    owner, member = fleet.add_site(), fleet.add_site()
    share(fleet, owner, "kettle")
    fleet.split([owner], [member])
    learn(owner, "mixer")
    learn(member, "toaster")
    fleet.write = lambda _: []
    fleet.heal()
    version_with(member, "kettle", "mixer")
    member.daemon.cli("remove", version_with(member, "kettle", "toaster"))
    catch_up(fleet)
    fleet.write = rule_for_each_department
    learn(owner, "lamp")
    all_give(fleet, "kettle", "mixer", "lamp")


def test_each_site_relearns_its_addition_to_a_removed_rule(fleet: Fleet) -> None:
    owner, first, second = fleet.add_site(), fleet.add_site(), fleet.add_site()
    share(fleet, owner, "kettle")
    fleet.split([owner], [first, second])
    owner.daemon.cli("remove", version_with(owner, "kettle"))
    learn(first, "toaster")
    version_with(second, "kettle", "toaster")
    learn(second, "mixer")
    fleet.heal()
    all_give(fleet, "toaster", "mixer")


def merge_with_a_relearned_part(fleet: Fleet) -> tuple[Site, Site, str]:
    """Also returns the owner's version from before the merge."""
    owner, member = fleet.add_site(), fleet.add_site()
    catch_up(fleet)
    fleet.split([owner], [member])
    learn(owner, "kettle")
    first = version_with(owner, "kettle")
    member.learn("rake")
    learn(member, "toaster")
    erase(member, "rake")
    version_with(member, "toaster")
    fleet.heal()
    all_give(fleet, "kettle", "toaster")
    version_with(owner, "kettle", "toaster")
    return owner, member, first


def test_a_rollback_keeps_the_relearned_part_of_a_merge(fleet: Fleet) -> None:
    owner, member, first = merge_with_a_relearned_part(fleet)
    owner.daemon.cli("edit", first, "--restore", "--yes")
    catch_up(fleet)
    learn(member, "lamp")
    assert "toaster" in failures_in(member.prompts[-1])
    all_give(fleet, "kettle", "toaster", "lamp")


# The rollback's records are its revision, the teachings of two copies, and three claims that retire versions.
@pytest.mark.parametrize("early", [[0], [1, 3, 4, 5]])
def test_a_rollback_that_arrives_in_pieces_keeps_the_other_part_of_a_merge(fleet: Fleet, early: list[int]) -> None:
    owner, member, first = merge_with_a_relearned_part(fleet)
    catch_up(fleet)
    fleet.split([owner], [member])
    known = len(items_of(owner.daemon))
    owner.daemon.cli("edit", first, "--restore", "--yes")
    rollback = items_of(owner.daemon)[known:]
    deliver(member.daemon, [rollback[index] for index in early])
    # A writer's job first follows the restorations that its site knows of.
    learn(member, "lamp")
    fleet.heal()
    catch_up(fleet)
    learn(member, "chair")
    assert "toaster" in failures_in(member.prompts[-1])
    all_give(fleet, "kettle", "toaster", "lamp", "chair")


def test_a_copy_that_arrives_in_pieces_is_not_erased_with_what_it_has_undone(fleet: Fleet) -> None:
    owner, member = fleet.add_site(), fleet.add_site()
    share(fleet, owner, "lamp")
    share(fleet, member, "kettle")
    first = version_with(member, "kettle")
    share(fleet, owner, "mixer")
    fleet.split([owner], [member])
    known = len(items_of(member.daemon))
    member.daemon.cli("edit", first, "--restore", "--yes")
    copy = version_with(member, "kettle")
    # The member teaches the copy again, once its writer has kept it apart from the office's rule.
    wait_for(lambda: member.post("show", id=copy)["total"] > 1, "the second teaching")
    deliver(owner.daemon, items_of(member.daemon)[known + 1 :])
    erase(owner, "mixer")
    fleet.heal()
    all_give(fleet, "kettle", "lamp")
    assert all(copy in site.ids() for site in fleet.sites)


def learn_as_another_rule(fleet: Fleet, site: Site, part: str) -> None:
    """The writer ignores the existing rules, and merges the new one with them in its next call."""
    fleet.write = lambda _: [rule(f"{heading('kitchen')}\n- {part}: repair", when=["kitchen goods"])]
    learn(site, part)
    version_with(site, part)
    fleet.write = rule_for_each_department


def adding(part: str, beside: str) -> Callable[[str], list[Json]]:
    """A writer that adds a part to the rule that has the other, and merges nothing."""

    def write(prompt: str) -> list[Json]:
        [(label, text)] = [(label, text) for label, text in lessons_in(prompt).items() if beside in text]
        return [rule(f"{text}- {part}: repair", when=["kitchen goods"], action="replace", id=label)]

    return write


def tell(site: Site, source: Site) -> None:
    """Gives a site the records of another, which hears nothing in return."""
    known = {record for record, _ in items_of(site.daemon)}
    deliver(site.daemon, [(record, body) for record, body in items_of(source.daemon) if record not in known])


def test_an_addition_is_relearned_after_its_merge_with_another_removed_rule(fleet: Fleet) -> None:
    owner, adder, merger = fleet.add_site(), fleet.add_site(), fleet.add_site()
    # The writer can cite runs only if its prompt has several.
    merger.learn("rake")
    share(fleet, owner, "kettle")
    learn_as_another_rule(fleet, owner, "toaster")
    catch_up(fleet)
    fleet.split([owner], [adder, merger])
    fleet.write = adding("mixer", beside="kettle")
    learn(adder, "mixer")
    version_with(merger, "kettle", "mixer")
    fleet.write = rule_for_each_department
    learn(merger, "whisk")
    merge = version_with(adder, "kettle", "mixer", "toaster", "whisk")
    fleet.split([owner], [adder], [merger])
    owner.daemon.cli("remove", version_with(owner, "kettle"))
    tell(merger, owner)
    wait_for(lambda: merge not in merger.ids(), "the end of the merge")
    owner.daemon.cli("remove", version_with(owner, "toaster"))
    tell(adder, owner)
    fleet.heal()
    all_give(fleet, "mixer", "whisk")


def merge_into_an_undone_version(fleet: Fleet) -> tuple[Site, Site, str]:
    """Also returns the member's merge. The sites are still apart, and their writer now changes nothing."""
    owner, member = fleet.add_site(), fleet.add_site()
    share(fleet, owner, "kettle")
    first = version_with(owner, "kettle")
    share(fleet, owner, "mixer")
    fleet.split([owner], [member])
    owner.daemon.cli("edit", first, "--restore", "--yes")
    learn_as_another_rule(fleet, member, "toaster")
    learn(member, "whisk")
    merge = version_with(member, "kettle", "mixer", "toaster", "whisk")
    fleet.write = lambda _: []
    return owner, member, merge


@pytest.mark.parametrize("is_ended_by_owner", [True, False])
def test_overruling_a_merge_keeps_its_other_part_and_later_grades(fleet: Fleet, is_ended_by_owner: bool) -> None:
    owner, member, merge = merge_into_an_undone_version(fleet)
    ending, other = (owner, member) if is_ended_by_owner else (member, owner)
    learn(ending, "lamp")
    tell(ending, other)
    wait_for(lambda: merge not in ending.ids(), "the end of the merge")
    fleet.heal()
    all_give(fleet, "kettle", "toaster")
    learn(ending, "chair")
    assert failures_in(ending.prompts[-1]).keys() - {"kettle", "toaster"} == {"lamp", "chair"}
    owner.daemon.cli("remove", version_with(owner, "toaster"))
    all_give(fleet, "kettle")


def test_overruling_a_merge_keeps_a_rewrite_of_its_other_part(fleet: Fleet) -> None:
    owner, merger, adder = fleet.add_site(), fleet.add_site(), fleet.add_site()
    share(fleet, owner, "kettle")
    first = version_with(owner, "kettle")
    share(fleet, owner, "mixer")
    learn_as_another_rule(fleet, owner, "toaster")
    catch_up(fleet)
    fleet.split([owner], [merger], [adder])
    learn(merger, "whisk")
    merge = version_with(merger, "kettle", "mixer", "toaster", "whisk")
    fleet.write = adding("oven", beside="toaster")
    learn(adder, "oven")
    rewrite = version_with(adder, "toaster", "oven")
    fleet.write = lambda _: []
    owner.daemon.cli("edit", first, "--restore", "--yes")

    # Without the rewrite, the other part itself returns at the merger.
    tell(merger, owner)
    wait_for(lambda: merge not in merger.ids(), "the end of the merge")
    fleet.heal()
    catch_up(fleet)
    # A writer's job first follows the restorations that its site knows of.
    learn(adder, "lamp")
    assert "oven" in failures_in(adder.prompts[-1])
    finish(fleet)
    assert all(rewrite in site.ids() for site in fleet.sites)


def test_a_merge_after_a_rollback_stays_although_it_has_the_text_of_an_overruled_one(fleet: Fleet) -> None:
    def merge_without_mixer(prompt: str) -> list[Json]:
        first, *others = lessons_in(prompt)
        text = f"{heading('kitchen')}\n- kettle: repair\n- toaster: repair"
        return [rule(text, when=["kitchen goods"], action="replace", id=first, merges=others)]

    owner, member = fleet.add_site(), fleet.add_site()
    share(fleet, member, "kettle")
    first = version_with(member, "kettle")
    share(fleet, member, "mixer")
    learn_as_another_rule(fleet, member, "toaster")
    catch_up(fleet)
    fleet.split([owner], [member])
    member.daemon.cli("edit", first, "--restore", "--yes")
    fleet.write = merge_without_mixer
    learn(owner, "whisk")
    learn(member, "ladle")
    overruled, informed = (version_with(site, "kettle", "toaster") for site in fleet.sites)
    assert overruled != informed
    fleet.write = lambda _: []

    fleet.heal()
    wait_for(lambda: all(site.ids() == [informed] for site in fleet.sites), "the member's merge alone")
    all_give(fleet, "kettle", "toaster")
    assert not owner.post("review")["lessons"]


def test_no_part_of_an_overruled_merge_comes_back_after_its_removal(fleet: Fleet) -> None:
    owner, member, merge = merge_into_an_undone_version(fleet)
    tell(owner, member)
    wait_for(lambda: merge not in owner.ids(), "the end of the merge")
    member.daemon.cli("remove", merge)
    fleet.heal()
    catch_up(fleet)
    finish(fleet)
    all_give(fleet, "kettle")


def test_a_later_and_deeper_rollback_sets_its_own_period_aside(fleet: Fleet) -> None:
    owner, member = fleet.add_site(), fleet.add_site()
    share(fleet, owner, "kettle")
    first = version_with(member, "kettle")
    share(fleet, owner, "mixer")
    second = version_with(owner, "kettle", "mixer")
    share(fleet, owner, "whisk")
    fleet.split([owner], [member])
    owner.daemon.cli("edit", second, "--restore", "--yes")
    learn(member, "toaster")
    fleet.write = lambda _: []
    learn(owner, "lamp")
    member.daemon.cli("edit", first, "--restore", "--yes")
    tell(owner, member)
    learn(owner, "chair")
    assert "chair" in failures_in(owner.prompts[-1])
    assert "lamp" not in failures_in(owner.prompts[-1])


def test_a_rollback_brings_back_the_other_part_of_a_merge_with_an_undone_text(fleet: Fleet) -> None:
    owner, member = fleet.add_site(), fleet.add_site()
    share(fleet, owner, "kettle")
    first = version_with(owner, "kettle")
    learn_as_another_rule(fleet, owner, "toaster")
    share(fleet, owner, "whisk")
    version_with(member, "kettle", "toaster", "whisk")
    fleet.split([owner], [member])
    owner.daemon.cli("edit", first, "--restore", "--yes")
    # The member's merge then has the text of the one that the owner has withdrawn.
    learn_as_another_rule(fleet, member, "whisk")
    learn(member, "lamp")
    assert len(member.ids()) == 2
    fleet.heal()
    all_give(fleet, "kettle", "toaster", "whisk", "lamp")


def test_a_rollback_holds_against_a_run_that_is_older_than_the_restored_version(fleet: Fleet) -> None:
    owner, member = fleet.add_site(), fleet.add_site()
    share(fleet, owner, "whisk")
    fleet.split([owner], [member])
    learn(member, "grill")
    owner.daemon.cli("remove", version_with(owner, "whisk"))
    learn(owner, "kettle")
    good = version_with(owner, "kettle")
    fleet.heal()
    version_with(owner, "kettle", "grill")
    owner.daemon.cli("edit", good, "--restore", "--yes")
    catch_up(fleet)
    learn(member, "lamp")
    all_give(fleet, "kettle", "lamp")


def test_a_second_erasure_relearns_the_versions_that_waited_for_an_absent_author(fleet: Fleet) -> None:
    owner, member = fleet.add_site(), fleet.add_site()
    member.learn("rake")
    share(fleet, member, "kettle")
    share(fleet, owner, "toaster")
    fleet.split([owner], [member])
    learn(member, "mixer")
    erase(member, "mixer")
    wait_for(lambda: member.node not in lost(member), "the first relearning")
    erase(member, "rake")
    fleet.heal()
    all_give(fleet, "kettle", "toaster")


def test_a_second_erasure_brings_back_nothing_of_a_rule_that_was_removed_after_the_first(fleet: Fleet) -> None:
    site = fleet.add_site()
    for part in ["kettle", "mixer", "toaster"]:
        learn(site, part)
    erase(site, "toaster")
    finish(fleet)
    site.daemon.cli("remove", version_with(site, "kettle", "mixer"))
    erase(site, "mixer")
    finish(fleet)
    learn(site, "lamp")
    finish(fleet)
    assert site.ids() == [version_with(site, "lamp")]


def test_a_copy_whose_original_is_lost_overrules_nothing_while_its_author_is_away(fleet: Fleet) -> None:
    owner, member = fleet.add_site(), fleet.add_site()
    learn(member, "kettle")
    member.learn("rake")
    share(fleet, member, "toaster")
    good = version_with(member, "kettle", "toaster")
    share(fleet, member, "mixer")
    version_with(owner, "kettle", "toaster", "mixer")
    owner.daemon.cli("edit", good, "--restore", "--yes")
    all_give(fleet, "kettle", "toaster")
    fleet.split([owner], [member])
    erase(member, "rake")
    wait_for(lambda: member.node not in lost(member), "the relearning")
    fleet.heal()
    all_give(fleet, "kettle", "toaster")


def unmerged_rules(fleet: Fleet) -> tuple[Site, Site, str]:
    """Each site has a rule, which only a new grade merges. Also returns the first of the owner's two versions."""
    owner, member = fleet.add_site(), fleet.add_site()
    catch_up(fleet)
    fleet.split([owner], [member])
    learn(owner, "kettle")
    first = version_with(owner, "kettle")
    learn(owner, "toaster")
    learn(member, "oven")
    fleet.write = lambda prompt: [] if "(to merge)" in prompt else rule_for_each_department(prompt)
    fleet.heal()
    catch_up(fleet)
    return owner, member, first


def test_overruling_a_second_merge_brings_back_no_undone_part(fleet: Fleet) -> None:
    owner, member, first = unmerged_rules(fleet)
    fleet.split([owner], [member])
    learn(owner, "mixer")
    learn(member, "ladle")
    version_with(member, "kettle", "toaster", "oven", "ladle")
    owner.daemon.cli("edit", first, "--restore", "--yes")
    fleet.heal()
    all_give(fleet, "kettle", "oven")


def test_undoing_a_merge_keeps_the_grade_of_another_subject_that_its_writer_has_read(fleet: Fleet) -> None:
    owner, _, first = unmerged_rules(fleet)
    office = fleet.add_site()
    catch_up(fleet)
    learn(office, "lamp")
    version_with(office, "kettle", "toaster", "oven")
    catch_up(fleet)
    owner.daemon.cli("edit", first, "--restore", "--yes")
    catch_up(fleet)
    learn(office, "hose")
    assert "lamp" in failures_in(office.prompts[-1])
    all_give(fleet, "kettle", "oven", "lamp", "hose")


def test_a_rollback_ends_a_proposed_merge_and_keeps_its_other_rule(fleet: Fleet) -> None:
    owner, member, first = unmerged_rules(fleet)
    owner.daemon.cli("bank", "policy", "--approval", "on")
    catch_up(fleet)
    fleet.split([owner], [member])
    learn(member, "ladle")
    version_with(member, "kettle", "toaster", "oven", "ladle")
    owner.daemon.cli("edit", first, "--restore", "--yes")
    fleet.heal()
    wait_for(lambda: not member.post("review")["lessons"], "the end of the proposal")
    all_give(fleet, "kettle", "oven")


def test_withdrawing_a_rule_that_has_just_lost_a_run_ends_its_relearning(fleet: Fleet) -> None:
    owner, member = repeat_a_lost_rule(fleet)
    learn(member, "oven")
    repetition = version_with(member, "kettle", "oven")
    owner.daemon.cli("bank", "policy", "--curators", member.node)
    owner.daemon.cli("remove", version_with(owner, "kettle", "toaster"))
    fleet.heal()
    all_give(fleet, "oven", "lamp")
    member.daemon.cli("withdraw", repetition)
    all_give(fleet, "lamp")


def test_withdrawing_a_rule_whose_text_has_just_been_erased_ends_its_relearning(fleet: Fleet) -> None:
    owner, member = fleet.add_site(), fleet.add_site()
    member.learn("rake")
    share(fleet, member, "kettle")
    erased = version_with(owner, "kettle")
    erase(member, "rake")
    learn(member, "lamp")
    all_give(fleet, "kettle", "lamp")
    owner.daemon.cli("withdraw", erased)
    all_give(fleet, "lamp")


def test_a_withdrawal_between_an_erasure_request_and_its_loss_notice_ends_the_relearning(fleet: Fleet) -> None:
    owner, member = fleet.add_site(), fleet.add_site()
    member.learn("rake")
    share(fleet, member, "kettle")
    erased = version_with(owner, "kettle")
    fleet.split([owner], [member])
    erase(member, "rake")
    requests = [(record, body) for record, body in items_of(member.daemon) if b"[erase everywhere]" in record]
    assert requests
    deliver(owner.daemon, requests)
    owner.daemon.cli("withdraw", erased)
    version_with(member, "kettle")
    fleet.heal()
    learn(member, "lamp")
    all_give(fleet, "lamp")


def test_keeping_a_returned_copy_apart_from_another_rule_is_no_rollback(fleet: Fleet) -> None:
    owner, member = fleet.add_site(), fleet.add_site()
    catch_up(fleet)
    fleet.split([owner], [member])
    known = len(items_of(member.daemon))
    learn(member, "oven")
    learn(owner, "kettle")
    first = version_with(owner, "kettle")
    learn(owner, "toaster")
    owner.daemon.cli("edit", first, "--restore", "--yes")
    learn(owner, "mixer")
    erase(owner, "mixer")
    version_with(owner, "kettle")
    wait_for(lambda: not lost(owner), "the relearning")
    fleet.write = lambda _: []
    deliver(owner.daemon, items_of(member.daemon)[known:])
    wait_for(lambda: "(to merge)" in owner.prompts[-1], "the comparison")
    owner.settle()
    learn(owner, "lamp")
    assert "kettle" in failures_in(owner.prompts[-1])
