"""A caller's sentences are not kept as the fixed text of a system prompt. All names are invented."""

import json
from collections.abc import Callable

import pytest

from claims import SYSTEM, Fleet, Site
from daemons import Daemon
from gateways import Upstream

POLICY = "A kettle with limescale is never replaced."
PRIVATE = ["Brandvold", "Harbour", "sarcoidosis"]
CALLERS = {
    "prose": "You talk to Ilse Brandvold. She lives at 14 Harbour Street, Leeds. The diagnosis is sarcoidosis.",
    "lines": "The caller is Mrs. Brandvold.\nHome is 14 Harbour Street.\n\nThe patient has sarcoidosis.",
    "fields": "## Caller\n- Diagnosis: sarcoidosis\n- Name: Ilse Brandvold\n- Address: Harbour House, Leeds",
    "list": "Patient: Ilse Brandvold, Harbour House\nConditions:\n- asthma\n- sarcoidosis",
    "json": json.dumps({"name": "Ilse Brandvold", "address": "Harbour House", "diagnosis": "sarcoidosis"}, indent=1),
    "markup": "<name>Ilse Brandvold</name>\n<address>Harbour House</address>\n<diagnosis>sarcoidosis</diagnosis>",
    "german": "Sie sprechen mit Frau Brandvold. Wohnort ist das Harbour Haus in Kiel. Der Befund lautet sarcoidosis.",
}


@pytest.fixture
def site(new_daemon: Callable[[], Daemon], upstream: Upstream) -> Site:
    fleet = Fleet(new_daemon, upstream)
    fleet.write = lambda _: []
    return fleet.add_site()


def learn_twice(site: Site, system: str) -> None:
    for part in ["kettle", "toaster"]:
        site.learn(part, "repair", system=system)


def leaked(site: Site) -> list[str]:
    return [word for word in PRIVATE if word in "".join(site.prompts) or site.daemon.has_on_disk(word.encode())]


@pytest.mark.parametrize("caller", CALLERS.values(), ids=CALLERS.keys())
def test_one_callers_details_reach_neither_the_disk_nor_the_writer(site: Site, caller: str) -> None:
    learn_twice(site, f"{SYSTEM}\n{caller}\n{POLICY}")
    assert SYSTEM in site.prompts[-1]
    assert POLICY in site.prompts[-1]
    assert not leaked(site)

    site.restart()
    site.learn("mixer", "refund", system=f"{SYSTEM}\nYou talk to Tobias Renneke.\n{POLICY}")
    assert POLICY in site.prompts[-1]
    assert not leaked(site)


def test_a_time_in_the_callers_sentence_does_not_pass_for_another_caller(site: Site) -> None:
    for minute, part in enumerate(["kettle", "toaster", "mixer"], 10):
        caller = f"At 9:{minute} you talk to Ilse Brandvold.\nDiagnosis: sarcoidosis"
        site.learn(part, "repair", system=f"{SYSTEM}\n{caller}")
    assert SYSTEM in site.prompts[-1]
    assert not leaked(site)


@pytest.mark.parametrize("restarts", [False, True])
def test_another_caller_takes_back_what_the_wording_did_not_reveal(site: Site, restarts: bool) -> None:
    learn_twice(site, f"{SYSTEM}\nToday's file mentions sarcoidosis.")
    assert leaked(site) == ["sarcoidosis"], "the documented limit"
    site.prompts.clear()
    if restarts:
        site.restart()
    site.learn("mixer", "refund", system=f"{SYSTEM}\nToday's file mentions asthma.")
    assert SYSTEM in site.prompts[-1]
    assert not leaked(site)


def test_a_prompt_that_never_varies_is_whole_from_the_second_run(site: Site) -> None:
    lines = [
        "You are Anna Berg, the assistant of Kitchen World.",
        SYSTEM,
        "The customer has 30 days to complain, and he or she needs no receipt.",
        "Labels:\n- repair: the part can be mended\n- refund: it is out of stock",
        "User: Good morning\nAssistant: repair",
    ]
    learn_twice(site, "\n".join(lines))
    assert all(line in site.prompts[-1] for text in lines for line in text.splitlines())


def test_a_person_whom_the_operator_names_is_fixed_once_callers_differ(site: Site) -> None:
    escalation = "Send every dispute to Ms. Alvarez."
    for part, caller in [("kettle", "Ilse Brandvold"), ("toaster", "Tobias Renneke")]:
        site.learn(part, "repair", system=f"{SYSTEM}\n{escalation}\n\nYou talk to {caller}.")
    assert escalation in site.prompts[-1]
    assert not leaked(site)
