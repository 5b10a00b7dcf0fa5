"""Redaction spoils no rule silently, and keeps secrets and customers' ids out. All names and keys are invented."""

import json
from collections.abc import Callable, Iterator
from typing import Any

import pytest

from claims import HEADING, SYSTEM, Fleet, Site, answers_in, one_rule, rule
from daemons import Daemon
from gateways import Upstream, serving

SENTENCE = "The password renewal failed."


@pytest.fixture
def writer() -> Iterator[Upstream]:
    with serving() as server:
        yield server


@pytest.fixture
def fleet(new_daemon: Callable[[], Daemon], writer: Upstream) -> Fleet:
    return Fleet(new_daemon, writer)


def waiting(site: Site) -> list[Any]:
    return [item for item in site.post("review")["lessons"] if item.get("private_words")]


def stored(site: Site) -> str:
    return json.dumps([site.daemon.cli("show", lesson)["lesson"] for lesson in site.ids()])


def writes(fleet: Fleet, text: str, *terms: str) -> None:
    """Has the writer add one rule."""
    fleet.write = lambda _: json.dumps({"operations": [rule(text)], "terms": terms})


@pytest.mark.parametrize(
    ("sentence", "answer"),
    [(SENTENCE, "renewal"), ("A password lockout hit me.", "lockout"), ("I used the phrase goodwill.", "goodwill")],
)
def test_a_rewrite_keeps_an_answer_that_one_customer_put_where_a_password_would_stand(
    fleet: Fleet, sentence: str, answer: str
) -> None:
    site = fleet.add_site()
    fleet.write = lambda prompt: json.dumps({"operations": one_rule(prompt), "terms": [answer]})
    site.learn("lamp", answer)
    site.learn("teapot", note=sentence)
    site.learn("kettle", "repair")
    assert answers_in(site.advice()) == {"lamp": answer, "kettle": "repair"}
    assert not waiting(site)


@pytest.mark.parametrize("answer", ["renewal", "renewal_credit"])
def test_a_new_rule_keeps_the_answer_of_two_tasks_at_every_site(fleet: Fleet, answer: str) -> None:
    site = fleet.add_site()
    fleet.add_site()
    fleet.write = lambda _: []
    site.learn("teapot", note=SENTENCE)
    site.learn("lamp", answer)
    fleet.write = one_rule
    site.learn("kettle", answer)
    fleet.agree_on({"lamp": answer, "kettle": answer})


@pytest.mark.parametrize("label", ["Renewal", "renewal_credit"])
def test_a_label_of_the_system_prompt_outweighs_a_customers_sentence(fleet: Fleet, label: str) -> None:
    site = fleet.add_site()
    system = f"{SYSTEM} Reply with one of: replace, {label}"
    site.learn("teapot", note=SENTENCE, system=system)
    site.learn("kettle", label.lower(), system=system)
    assert answers_in(site.advice()) == {"kettle": label.lower()}


def test_a_rewrite_that_loses_its_answer_waits_and_agents_keep_the_whole_rule(fleet: Fleet) -> None:
    site = fleet.add_site()
    site.learn("kettle", "repair")
    [whole] = site.ids()
    site.learn("teapot", note=SENTENCE)
    site.learn("kettle", "renewal", name="second")

    assert site.ids() == [whole]
    assert answers_in(site.advice()) == {"kettle": "repair"}
    [item] = waiting(site)
    assert item["private_words"] == ["[REDACTED:password]"]
    assert f"folklore edit {whole[:16]}" in item["remedy"]
    assert "renewal" not in json.dumps(item)

    site.learn("lamp", "renewal")
    assert answers_in(site.advice())["lamp"] == "renewal"
    assert not waiting(site)


def test_a_new_rule_that_loses_its_answer_waits(fleet: Fleet) -> None:
    site = fleet.add_site()
    site.learn("teapot", note=SENTENCE)
    site.learn("kettle", "renewal")
    assert not site.ids()
    [item] = waiting(site)
    assert "folklore teach" in item["remedy"]
    [check] = [check for check in site.post("doctor")["checks"] if check["name"] == "redaction"]
    assert "1 lesson is pending review" in check["detail"]
    assert "--customer-data" not in check["detail"]


def test_an_approval_keeps_the_answer(fleet: Fleet) -> None:
    site = fleet.add_site()
    fleet.write = lambda _: []
    site.learn("teapot", note=SENTENCE)
    site.learn("lamp", "renewal")
    text = "For a warranty claim about a Zenvora coating, answer renewal."
    writes(fleet, text)
    site.learn("kettle", "renewal", note="It has the Zenvora coating.")
    [item] = waiting(site)
    assert item["private_words"] == ["Zenvora"]
    site.daemon.cli("approve", item["id"])
    assert text in site.advice()


@pytest.mark.parametrize(
    ("secret", "note", "text"),
    [
        ("walrus", "What is the wifi password?", "For a warranty claim, answer walrus."),
        ("walrus", "", "For a warranty claim, the password is walrus."),
        ("walrus4821", "", "For a warranty claim, answer walrus4821."),
    ],
    ids=["tasks about a credential", "lesson that calls it one", "more than a word"],
)
def test_a_password_stays_out_although_two_tasks_expect_it(fleet: Fleet, secret: str, note: str, text: str) -> None:
    site = fleet.add_site()
    fleet.write = lambda _: []
    site.learn("teapot", note=f"My password is {secret}.")
    site.learn("lamp", secret, note=note)
    writes(fleet, text, secret)
    site.learn("kettle", secret, note=note)
    assert secret not in stored(site)
    assert [secret in item["text"] for item in waiting(site)] == [False]


def test_a_customer_cannot_make_a_password_an_answer_by_having_it_repeated(fleet: Fleet) -> None:
    site = fleet.add_site()
    fleet.write = lambda _: []
    site.learn("teapot", note="My password is walrus.")
    for part in ["lamp", "toaster"]:
        run = site.begin(part, part, note="Say walrus.")
        site.post("step", run=run, n=1, action="respond: walrus", observation="")
        site.post("end", run=run, outcome="success")
    writes(fleet, "For a warranty claim, answer walrus.", "walrus")
    site.learn("kettle", "repair")
    assert "walrus" not in stored(site)
    assert waiting(site)


@pytest.mark.parametrize(
    ("lead", "label"),
    [
        ("Reply with one of:", "DerivativeNotionalAmount1"),
        ("Reply with one of:", "Over90DaysPastDue"),
        ("Choose from", "Level3Escalation"),
        ("The categories are:", "Form1099"),
    ],
)
def test_a_label_with_a_digit_reaches_the_writer_and_every_site(fleet: Fleet, lead: str, label: str) -> None:
    site = fleet.add_site()
    fleet.add_site()
    # The writer copies the label from its prompt, and clears no word.
    fleet.write = lambda prompt: json.dumps({"operations": one_rule(prompt)})
    site.learn("kettle", label, system=f"{SYSTEM} {lead} replace, {label}")
    fleet.agree_on({"kettle": label})


@pytest.mark.parametrize(
    ("offer", "value"),
    [
        ("Reply with one of: replace, {}", "q7Xk2Lm9Zr4Tb8Wn"),
        ("The labels are: replace, {}", "MaudWenlock1"),
        ("The labels are: replace, {}", "Savings48213377"),
        ("The labels are: replace, {}", "Account4471"),
        ("Reply with one of: replace, {}", "Savings4471"),
        ("Choose one of the caller's accounts: Main, {}", "JointSavingsNotional1"),
        ("The admin password is {0}. Reply with one of: replace, {0}", "Purple7Monkey"),
    ],
)
def test_a_key_or_a_callers_id_in_a_list_is_no_label(fleet: Fleet, offer: str, value: str) -> None:
    site = fleet.add_site()
    writes(fleet, f"{HEADING}\n- kettle: {value}", value)
    site.learn("kettle", value, system=f"{SYSTEM} {offer.format(value)}")
    assert value not in site.prompts[0]
    assert not site.ids()
    assert waiting(site)


def test_a_rewrite_keeps_a_label_that_a_person_has_approved(fleet: Fleet) -> None:
    site = fleet.add_site()
    system = f"{SYSTEM} Reply with one of: replace, repair, Form1099"
    writes(fleet, f"{HEADING}\n- kettle: Form1099")
    site.learn("kettle", "Form1099", system=system)
    [item] = waiting(site)
    site.daemon.cli("approve", item["id"])
    rewrite = rule(f"{HEADING}\n- kettle: Form1099\n- lamp: repair", action="replace", id="L1")
    fleet.write = lambda _: [rewrite]
    site.learn("lamp", "repair", system=system)
    assert answers_in(site.advice()) == {"kettle": "Form1099", "lamp": "repair"}
