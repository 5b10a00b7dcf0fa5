"""Operators' decisions about rules and a playbook hold at five sites, whatever the cuts between them.

`RULE_SEEDS="$(seq 50)"` runs more seeds.
"""

import os
import re
from collections.abc import Callable

import pytest

from claims import Fleet, Site, answers_in
from daemons import Daemon, wait_for
from departments import PARTS, advice
from gateways import Upstream
from operators import Operators

SEEDS = [int(seed) for seed in os.environ.get("RULE_SEEDS", "1").split()]


def faults_in_advice(ops: Operators, sites: list[Site]) -> list[str]:
    faults = []
    for department in PARTS:
        texts = {advice(site, department) for site in sites}
        if len(texts) > 1:
            faults.append(f"the advice for {department} differs:\n" + "\n".join(sorted(texts)))
        for text in texts:
            faults += ops.expected.faults_in(department, text)
            unapproved = answers_in(text).keys() - ops.expected.released
            assert not (ops.needs_approval and unapproved), f"{unapproved} is given without approval"
    return faults


def leftovers(ops: Operators) -> list[str]:
    found = []
    for number, site in enumerate(ops.sites):
        found += [f"site {number} lists for review: {item['reason']}" for item in site.post("review")["lessons"]]
        for part in sorted(ops.expected.erased):
            if site.daemon.has_on_disk(f"- {part}: ".encode()):
                found.append(f"site {number} stores the erased {part}")
    return found


def heal_and_check(ops: Operators) -> None:
    """The curators approve whatever is proposed, so a change that has come back reaches the advice."""
    faults: list[str] = []

    def is_right() -> bool:
        ops.catch_up()
        faults[:] = faults_in_advice(ops, ops.sites[-1:])
        while ops.needs_approval and ops.approve():
            ops.catch_up()
            faults.append("a proposal was waiting")
        faults[:] = faults or faults_in_advice(ops, ops.sites) or leftovers(ops)
        return not faults

    ops.heal()
    try:
        wait_for(is_right, "the right advice")
    except AssertionError as error:
        raise AssertionError("\n".join([str(error), *dict.fromkeys(faults)])) from None


def play(ops: Operators) -> None:
    ops.appoint_curators()
    ops.play([ops.learn] * 4 + [ops.extend_playbook] * 3 + [ops.succeed, ops.cut])
    ops.play([ops.learn] * 3 + [ops.erase, ops.erase, ops.remove, ops.roll_back, ops.cut, ops.cut, ops.heal])
    heal_and_check(ops)

    ops.play([ops.require_approval])
    ops.play([ops.learn] * 2 + [ops.cut])
    ops.play([ops.learn] * 2 + [ops.erase, ops.remove, ops.roll_back, ops.approve, ops.reject, ops.cut, ops.heal])
    heal_and_check(ops)

    # Each writer now reads its site's cases again, and could bring back what a person has ended.
    for site in ops.sites:
        site.prompts.clear()
        ops.learn(site)
    heal_and_check(ops)
    words = {word for site in ops.sites for prompt in site.prompts for word in re.findall(r"\w+", prompt)}
    assert not words & ops.expected.erased, "a writer has read erased text"


@pytest.mark.parametrize("seed", SEEDS)
def test_erasures_removals_rollbacks_and_approvals_hold_after_random_cuts(
    new_daemon: Callable[[], Daemon], upstream: Upstream, seed: int
) -> None:
    ops = Operators(Fleet(new_daemon, upstream), seed)
    try:
        play(ops)
    except Exception as error:
        raise AssertionError("\n".join([f"seed {seed}: {error}", "after these actions:", *ops.actions])) from error
