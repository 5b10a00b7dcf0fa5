"""What the writer of rules is shown of an agent's grades, rules, system prompt and long runs."""

from collections.abc import Callable

import pytest

from claims import SYSTEM, Fleet, rule
from daemons import Daemon, wait_for
from gateways import Upstream


@pytest.fixture
def fleet(new_daemon: Callable[[], Daemon], upstream: Upstream) -> Fleet:
    fleet = Fleet(new_daemon, upstream)
    fleet.write = lambda _: []
    return fleet


def test_the_writer_gets_the_totals_of_runs_that_its_window_leaves_out(fleet: Fleet) -> None:
    site = fleet.add_site(window=4)
    for number in range(24):
        site.decide("kettle", "repair" if number < 2 else None, name=f"job{number}")
    site.settle()
    site.learn("toaster", "refund")
    assert "latest 25 graded runs, 22 passed and 3 failed" in site.prompts[-1]
    assert "latest 20 graded runs, 19 passed and 1 failed" in site.prompts[-1]
    assert "favours failures" in site.prompts[-1]


def test_a_shared_call_has_the_rule_of_each_of_its_runs(fleet: Fleet) -> None:
    site = fleet.add_site()
    goods = ["kettle", "toaster", "blender", "heater", "mixer", "camera"]
    faults = ["lid", "cable", "switch", "handle", "motor", "hinge", "dial", "filter", "seal", "spring"]
    for good in goods:
        rules = [
            rule(
                f"Send a {good} {fault} to the {good} {fault} desk.", title=f"{good} {fault}", when=[f"{good} {fault}"]
            )
            for fault in faults
        ]
        fleet.write = lambda _, rules=rules: rules
        site.learn(good, "repair", note=", ".join(f"{good} {fault}" for fault in faults))
    fleet.write = lambda _: []
    fleet.may_answer.clear()
    site.prompts.clear()
    site.decide("sofa", "refund")
    site.post("jobs/retry", id="attempts")
    wait_for(lambda: site.prompts, "the call that the others wait for")
    subjects = [f"{good} {fault}" for good in goods for fault in faults[:6]]
    for number, subject in enumerate(subjects):
        site.decide(subject, "refund", name=f"job{number}")
    site.post("jobs/retry", id="attempts")
    fleet.may_answer.set()
    site.settle()
    for subject in subjects:
        prompt = next(it for it in site.prompts if f"Part: {subject}." in it.split("\nCONVERSATION\n")[1])
        assert f"{subject} desk" in prompt


@pytest.mark.parametrize(("prompt_bytes", "is_whole"), [(49_152, True), (16_384, False)])
def test_a_long_system_prompt_is_whole_where_it_fits(fleet: Fleet, prompt_bytes: int, is_whole: bool) -> None:
    site = fleet.add_site(prompt_bytes=prompt_bytes)
    lines = [f"Goods of class {number} are replaced within a month, and repaired after that." for number in range(400)]
    for part in ["kettle", "toaster", "mixer"]:
        site.learn(part, "repair", system="\n".join([SYSTEM, *lines]))
    prompt = site.prompts[-1]
    assert all(line in prompt for line in lines) == is_whole
    assert lines[100] in prompt
    assert prompt.count("Part: ") == 3
    assert len(prompt.encode()) < prompt_bytes + 100, "only the correction comes on top"


def test_long_runs_lose_their_prose_before_their_tools_results(fleet: Fleet) -> None:
    site = fleet.add_site(prompt_bytes=24_576)
    prose, fields = "Thank you for waiting so kindly. " * 20, "shelf: upper, " * 20
    parts = ["kettle", "toaster", "mixer", "grill", "oven", "lamp"]
    for part in parts:
        run = site.begin(part, part)
        for n in range(1, 6):
            site.post("step", run=run, n=n, action=f"respond: {prose} {part} {n} {prose}", observation="Go on.")
        site.post("step", run=run, n=6, action="get_order()", observation=f"{fields}{fields}sold: {part}, {fields}")
        site.post("step", run=run, n=7, action="respond: replace", observation="")
        site.post("end", run=run, outcome="failure", expected="repair")
        site.post("jobs/retry", id="attempts")
        site.settle()
    prompt = site.prompts[-1]
    assert sum(f"sold: {part}" in prompt for part in parts) == prompt.count("Part: ") >= 4
    assert [part for part in parts if f"{part} 3" in prompt] == ["lamp"], "only the new run has its prose"


def test_the_writer_is_told_of_precedents_only_where_agents_get_them(fleet: Fleet) -> None:
    site = fleet.add_site()
    site.learn("kettle", "repair")
    assert "single suppliers" in site.prompts[-1]
    site.daemon.restart_with_edit("[precedents]\nenabled = true", "[precedents]\nenabled = false")
    site.learn("toaster", "refund")
    assert "Part: toaster" in site.prompts[-1]
    assert "single suppliers" not in site.prompts[-1]
