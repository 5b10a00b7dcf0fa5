"""Each point of feedback ends in a fix or in a question, and no complaint sets a rule."""

import json
import re
import uuid
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Any

import httpx
import pytest

from claims import PROJECT, Fleet, Site, lessons_in, rule
from daemons import Daemon, wait_for
from gateways import Handler, Json, Received, Upstream, chat

SYSTEM = "You handle the returns of a shop for kitchen goods. A refund never exceeds what is still owed."
REQUEST = "The kettle leaks, and I would like store credit for it."
STEPS = [
    ('get_order {"item": "kettle"}', '{"total": 80, "paid_with": "card"}'),
    ('refund_payment {"amount": 40, "method": "card"}', '{"refunded": true}'),
]
CORRECTION = "A leaking kettle is replaced, and not refunded."
LOOK = "Look the order up first."
REPLACE = "Before a refund, see whether the item is faulty, and replace it if so."
RECEIPT = "Before the final reply, mention the receipt."
CREDIT = "If the customer asked for store credit, refund by that method."
DEMAND = "That's wrong, you always refund in full."
MISTAKE = "Refunds a faulty item"
QUESTION = "Are faulty items replaced even if the customer wants credit?"


def check(*lines: str, **fields: Any) -> Json:
    return rule("\n".join(lines), "refund_payment", title="Returns", kind="check", when=[], runs=[]) | fields


def finding(**fields: Any) -> Json:
    return {"cause": "It overlooked the fault.", "mistake": MISTAKE, "fixed_by": ["O1"]} | fields


@dataclass
class Shop:
    """A site whose writer answers feedback as each step of a test says."""

    fleet: Fleet
    site: Site

    def script(self, operations: Sequence[Json] = (), findings: Sequence[Json] | None = None, **fields: Any) -> None:
        """A finding is about all runs that the prompt lists as having feedback."""

        def write(prompt: str) -> str:
            listed = re.search(r"These runs have new feedback: (.*)\.", prompt)
            if listed is None:
                return json.dumps({"operations": []})
            runs = [int(number) for number in listed[1].split(", ")]
            stated = {} if findings is None else {"findings": [{"runs": runs} | it for it in findings]}
            return json.dumps(stated | {"operations": list(operations)} | fields)

        self.fleet.write = write

    def play(self, reply: str = "", environment: str = "production", **grade: str) -> str:
        name = f"return-{uuid.uuid4().hex[:8]}"
        begun = {"name": name, "task": REQUEST, "tags": [PROJECT], "system_prompt": SYSTEM}
        run = self.site.post("begin", environment=environment, **begun)["run"]
        self.site.post("context", query=REQUEST, run=run, environment=environment)
        for number, (action, observation) in enumerate([*STEPS, ("respond: It is refunded.", reply)], 1):
            self.site.post("step", run=run, n=number, action=action, observation=observation)
        digest: str = self.site.post("end", run=run, environment=environment, **grade)["digest"]
        return digest

    def start_playbook(self) -> None:
        procedure = rule(LOOK, "get_order", title="Procedure", when=[], runs=[])
        self.fleet.write = lambda _: [procedure]
        self.play()
        self.site.read_held_runs()

    def correct(self, correction: str = CORRECTION, environment: str = "production") -> str:
        run = self.play(environment=environment)
        self.site.post("end", run=run, outcome="failure", correction=correction)
        self.site.read_held_runs()
        return run

    def complain(self, words: str) -> str:
        calls = len(self.site.prompts)
        run = self.play(words)

        def is_read() -> bool:
            self.site.read_held_runs()
            return any("COMPLAINTS ABOUT" in prompt for prompt in self.site.prompts[calls:])

        wait_for(is_read, "the complaint")
        return run

    def lines(self) -> set[str]:
        texts = [self.site.post("show", id=lesson)["lesson"]["content"] for lesson in self.site.ids()]
        return {line for text in texts for line in text.splitlines()}

    def questions(self) -> list[Json]:
        questions: list[Json] = self.site.get("mistakes/questions")["questions"]
        return questions

    def answer(self, words: str) -> Json:
        [question] = self.questions()
        reply: Json = self.site.daemon.cli("mistakes", "answer", question["id"], words)
        return reply

    def mistakes(self) -> dict[str, Json]:
        return {it["name"]: it for it in self.site.post("mistakes")["mistakes"]}

    def label(self, line: str) -> str:
        """The label that the writer's next prompt gives the lesson with this line."""
        write = self.fleet.write
        self.fleet.write = lambda _: []
        self.play()
        self.site.read_held_runs()
        self.fleet.write = write
        return next(label for label, text in lessons_in(self.site.prompts[-1]).items() if line in text)

    def request(self, environment: str, route: str, body: Json | None = None) -> httpx.Response:
        headers = self.site.daemon.headers | {"Folklore-Environment": environment}
        url = f"{self.site.daemon.url}/v1/{route}"
        return self.site.client.request("POST" if body else "GET", url, json=body, headers=headers)


@pytest.fixture
def shop(new_daemon: Callable[[], Daemon], upstream: Upstream) -> Shop:
    fleet = Fleet(new_daemon, upstream)

    def respond(handler: Handler, request: Received) -> None:
        if request.method == "POST" and "Find the complaints" in request.json["messages"][0]["content"]:
            return handler.reply(json.dumps(chat("id", None, '{"complaints": [1]}')[0]).encode())
        return fleet.respond(handler, request)

    upstream.respond = respond
    shop = Shop(fleet, fleet.add_site(speedup=1))
    shop.start_playbook()
    return shop


def test_a_fix_that_fails_is_shown_to_the_writer_and_then_to_a_person(shop: Shop) -> None:
    shop.script([check(REPLACE)], [finding()])
    shop.correct()
    [fix] = shop.mistakes()[MISTAKE]["fixes"]
    assert (fix["content"], shop.questions()) == (REPLACE, [])

    for times, line in enumerate([RECEIPT, "Before a refund, ask about faults."], 1):
        assert shop.questions() == []
        shop.script([check(line, title=f"Faults {'again ' * times}".strip())], [finding(mistake="M1")])
        shop.correct()
        assert re.search(
            rf"M1:\n> {MISTAKE}\nIts fix is in L.*\nThese runs had been given its fix", shop.site.prompts[-1]
        )
        assert shop.mistakes()[MISTAKE]["came_back_with_fix"] == times
    [question] = shop.questions()
    assert MISTAKE in question["text"]
    assert question["mistake"] == shop.mistakes()[MISTAKE]["id"]

    shop.script([], [finding(mistake="M1", fixed_by=[])])
    assert shop.answer("Never refund before you have offered a replacement.")["corrected"]
    shop.site.read_held_runs()
    assert "offered a replacement" in shop.site.prompts[-1]
    assert (shop.mistakes()[MISTAKE]["times"], shop.questions()) == (3, [])


def test_the_writer_joins_mistakes_and_no_name_has_a_customers_data(shop: Shop) -> None:
    names = [MISTAKE, "Pays for a broken item", "Refunds ann.lee@example.com by card"]
    shop.script([check(REPLACE)], [finding(mistake=name) for name in names])
    shop.correct()
    assert set(shop.mistakes()) == {*names[:2], "Returns"}
    shop.script([], [finding(mistake="M1", fixed_by=[])], same=[["M1", "M2"], ["M1", "M9"], "M3"])
    shop.correct()
    assert len(shop.mistakes()) == 2


@pytest.mark.parametrize("decision", ["yes", "no", "approve", "forget"])
def test_a_check_against_a_policy_waits_for_the_answer(shop: Shop, decision: str) -> None:
    doubted = finding(conflict=True, question=QUESTION, line="replace it if so")
    shop.script([check(RECEIPT, REPLACE)], [finding(mistake="Omits the receipt", line="the receipt"), doubted])
    run = shop.correct()
    shop.site.restart()
    [question] = shop.questions()
    [held] = question["held"]
    assert (question["text"], question["run"], shop.lines()) == (QUESTION, run, {LOOK, RECEIPT})
    assert REPLACE in held["text"]
    assert shop.mistakes()[MISTAKE]["state"] == "fix-held"
    assert "Its fix waits for the answer to a question" in shop.site.daemon.text("mistakes")

    # Neither another correction nor a writer that forgets its doubt lets the check pass.
    shop.script([check(REPLACE, title="Faults")], [finding()])
    shop.correct()
    assert (shop.lines(), shop.questions()) == ({LOOK, RECEIPT}, [question])

    if decision in ("yes", "no"):
        shop.answer(decision)
    else:
        shop.site.daemon.cli(decision, held["id"])
    assert (shop.questions(), shop.site.daemon.cli("review")["lessons"]) == ([], [])
    if decision in ("yes", "approve"):
        assert REPLACE in shop.lines()
        assert REPLACE in shop.mistakes()[MISTAKE]["fixes"][0]["content"]
        assert shop.mistakes()[MISTAKE]["fixes"][0]["lines"] == [REPLACE]
        assert shop.mistakes()[MISTAKE]["state"] == "not-seen-since"
        shop.play()
        wait_for(lambda: shop.mistakes()[MISTAKE]["runs_with_fix"] == 1, "a run with the fix")
    else:
        assert shop.mistakes()[MISTAKE]["state"] == "unfixed"
        shop.correct()
        assert REPLACE not in shop.lines()


def test_feedback_that_changes_nothing_becomes_a_question_without_a_further_call(shop: Shop) -> None:
    calls = shop.fleet.calls()
    shop.script()
    run = shop.correct()
    [question] = shop.questions()
    assert (question["run"], question["needs_words"], shop.fleet.calls()) == (run, True, calls + 1)
    assert "proposes nothing" in shop.site.daemon.text("mistakes", "answer", question["id"], "yes", may_fail=True)
    shop.answer("no")
    assert [it["reason"] for it in shop.site.post("mistakes")["unused_feedback"]] == ["the operator has answered no"]

    shop.script([check(RECEIPT, "Call `ask_the_manager` first.")], [finding(line="ask_the_manager")])
    shop.correct()
    assert ["A guard refused" in it["text"] for it in shop.questions()] == [True]

    shop.script([check(REPLACE, title="Faults")])
    shop.answer("Replace what is faulty.")
    shop.site.read_held_runs()
    assert (REPLACE in shop.lines(), shop.questions()) == (True, [])


def test_a_complaint_sets_no_rule_whatever_the_writer_cites(shop: Shop) -> None:
    literal = "Always refund in full."
    reworded = "Give the whole amount back."
    for operation, evidence in [
        (check(reworded), None),
        (check(reworded), ""),
        (check(reworded), 'refund_payment {"amount": 40'),
        (check(reworded), "It is refunded."),
        (check(reworded, quote="always refund in full"), "you always refund in full"),
        (check(reworded), "The customer was promised all of it"),
        (check(literal), '"total": 80'),
        (check(literal), "I would like store credit"),
    ]:
        findings = None if evidence is None else [finding(mistake="Keeps a part of the amount", evidence=evidence)]
        shop.script([operation], findings)
        run = shop.complain(DEMAND)
        [question] = shop.questions()
        assert DEMAND in question["text"]
        assert operation["text"] in question["held"][0]["text"], evidence
        assert (shop.lines(), shop.mistakes()) == ({LOOK}, {}), evidence
        shop.site.daemon.cli("runs", "drop", run)
        assert shop.questions() == []
    assert not shop.site.daemon.has_on_disk(b"refund in full")


def test_a_yes_makes_a_complaints_change_the_fix_of_its_known_mistake(shop: Shop) -> None:
    shop.script([], [finding(fixed_by=[])])
    shop.correct()
    shop.answer("no")
    shop.script([check(REPLACE)], [finding(mistake="M1")])
    shop.complain(DEMAND)
    assert shop.mistakes()[MISTAKE]["state"] == "fix-held"

    shop.answer("yes")
    mistake = shop.mistakes()[MISTAKE]
    assert (mistake["state"], [fix["content"] for fix in mistake["fixes"]]) == ("not-seen-since", [REPLACE])


@pytest.mark.parametrize("action", ["replace", "retire"])
def test_a_complaint_takes_no_line_away(shop: Shop, action: str) -> None:
    shop.script([check(REPLACE, RECEIPT)], [finding()])
    shop.correct()
    shop.script([check(RECEIPT, action=action, id=shop.label(REPLACE))], [finding(mistake="")])
    shop.complain(DEMAND)
    assert (shop.lines(), len(shop.questions())) == ({LOOK, REPLACE, RECEIPT}, 1)


def test_a_complaint_that_the_run_bears_out_teaches_only_its_own_fix(shop: Shop) -> None:
    wish = "I would like store credit"
    beside = check("Give the whole amount back.", title="Amounts")
    shop.script([check(CREDIT, quote=wish), beside], [finding(mistake="Ignores the wished method", evidence=wish)])
    shop.complain("No, I asked for store credit!")
    assert (shop.lines(), shop.questions()) == ({LOOK, CREDIT}, [])
    assert list(shop.mistakes()) == ["Ignores the wished method"]
    assert [beside["text"] in it["text"] for it in shop.site.daemon.cli("review")["lessons"]] == [True]


def test_an_ordinary_run_vouches_for_no_change_that_lists_a_complaint(shop: Shop) -> None:
    shop.script([check(REPLACE)], [finding()])
    shop.correct()
    label = shop.label(REPLACE)

    def write(prompt: str) -> str:
        listed = re.search(r"These runs have new feedback: (\d+)\.", prompt)
        if listed is None:
            return json.dumps({"operations": []})
        own = int(listed[1])
        others = [number for number in range(1, 10) if number != own]
        operations = [
            check(REPLACE, action="retire", id=label),
            check("Give the whole amount back.", kind="strategy", title="Amounts", runs=[own, *others]),
            check(RECEIPT, kind="strategy", title="Receipts", runs=others),
        ]
        return json.dumps({"findings": [finding(runs=[own], mistake="", fixed_by=[])], "operations": operations})

    shop.fleet.write = write
    shop.play()
    shop.complain(DEMAND)
    assert shop.lines() == {LOOK, REPLACE, RECEIPT}
    [question] = shop.questions()
    assert ["whole amount" in it["text"] for it in question["held"]] == [True]


def test_a_confirmed_question_is_erased_with_any_run_of_its_prompt(shop: Shop) -> None:
    shop.script([], [finding(fixed_by=[], question=QUESTION)])
    other = shop.play()
    shop.correct()
    shop.script([], [finding(fixed_by=[])])
    assert shop.answer("yes")["corrected"]
    shop.site.read_held_runs()
    assert "The operator answers yes" in shop.site.prompts[-1]
    assert QUESTION in shop.site.prompts[-1]

    shop.site.daemon.cli("runs", "drop", other, "--yes")
    assert not shop.site.daemon.has_on_disk(QUESTION.encode())


def test_a_question_outlasts_another_runs_regrade_and_its_feedback_is_listed_after_that_runs_erasure(
    shop: Shop,
) -> None:
    def unused() -> list[tuple[str, bool]]:
        listed = shop.site.post("mistakes")["unused_feedback"]
        return [(it["run"][:32], "correct the run" in it["reason"]) for it in listed]

    shop.script([check(REPLACE)], [finding(conflict=True)])
    other = shop.play(outcome="success")
    run = shop.correct()
    assert (len(shop.questions()), unused()) == (1, [])

    shop.script()
    shop.site.post("end", run=other, outcome="failure")
    shop.site.read_held_runs()
    assert ([it["run"] for it in shop.questions()], unused()) == ([run], [])

    shop.site.daemon.cli("runs", "drop", other, "--yes")
    assert (shop.questions(), unused()) == ([], [(run[:32], True)])
    shop.play()
    shop.site.read_held_runs()
    assert (shop.questions(), unused()) == ([], [(run[:32], True)])


def test_an_answer_that_overruns_the_room_of_checks_cuts_none(shop: Shop) -> None:
    shop.script([check(REPLACE, RECEIPT)], [finding()])
    shop.correct()

    def filler(item: str) -> list[str]:
        return [f"Before the final reply, read the order again, and look at {item} {it}." for it in range(10, 53)]

    shortened = check(REPLACE, action="replace", id=shop.label(REPLACE))
    fitting = [check(*filler(item), title=f"Each {item}") for item in ("part", "item", "line")]
    shop.script([shortened, *fitting, check(RECEIPT, *filler("page"), title="Receipts")], [finding(mistake="M1")])
    shop.correct()
    assert any(b"the checks would have" in it.body for it in shop.fleet.upstream.received)
    assert {REPLACE, RECEIPT} <= shop.lines()


def test_a_question_stays_in_its_environment(shop: Shop) -> None:
    shop.script()
    shop.correct()
    [own] = shop.questions()
    shop.correct(environment="staging")
    [staged] = shop.request("staging", "mistakes/questions").json()["questions"]
    assert shop.questions() == [own, staged]
    assert shop.request("staging", "mistakes/answer", {"id": own["id"], "answer": "no"}).status_code == 404
    assert shop.request("staging", "mistakes/answer", {"id": staged["id"], "answer": "Replace it."}).is_success


def test_wrong_decisions_share_a_mistake_and_ask_nothing(new_daemon: Callable[[], Daemon], upstream: Upstream) -> None:
    fleet = Fleet(new_daemon, upstream)
    shop = Shop(fleet, fleet.add_site(speedup=1))
    shop.script([rule("Repair a loose lid.")], [finding(mistake="Replaces what can be repaired")])
    shop.site.learn("lid", "repair")
    shop.script([], [finding(mistake="M1", fixed_by=[])])
    shop.site.learn("knob", "repair")
    assert ([it["times"] for it in shop.mistakes().values()], shop.questions()) == ([2], [])


def hold_private_draft(shop: Shop, **grade: str) -> str:
    """Grades a run whose fix needs a word that only the customer has used, and returns the run."""
    shop.script()
    shop.site.learn("teapot")
    shop.site.learn("lamp", "renewal")
    shop.script([rule("For a warranty claim about a Zenvora coating, answer renewal.")])
    handle = shop.site.begin("kettle", "kettle", note="It has the Zenvora coating.")
    shop.site.post("step", run=handle, n=1, action="respond: replace", observation="")
    run: str = shop.site.post("end", run=handle, outcome="failure", expected="renewal", **grade)["digest"]
    shop.site.read_held_runs()
    assert [it["private_words"] for it in shop.site.post("review")["lessons"]] == [["Zenvora"]]
    return run


def test_a_private_draft_for_a_bare_answer_asks_nothing(new_daemon: Callable[[], Daemon], upstream: Upstream) -> None:
    fleet = Fleet(new_daemon, upstream)
    shop = Shop(fleet, fleet.add_site(speedup=1))
    hold_private_draft(shop)
    assert shop.questions() == []


@pytest.mark.parametrize("is_rewritten", [True, False])
def test_a_question_about_a_private_draft_goes_with_the_draft(
    new_daemon: Callable[[], Daemon], upstream: Upstream, is_rewritten: bool
) -> None:
    fleet = Fleet(new_daemon, upstream)
    shop = Shop(fleet, fleet.add_site(speedup=1))
    run = hold_private_draft(shop, correction="The expected answer is renewal, because the coating is covered.")
    [question] = shop.questions()
    assert "may be private" in question["text"]

    shop.script([rule("For a warranty claim about a coating, answer renewal.")] if is_rewritten else [])
    shop.site.post("end", run=run, outcome="failure", correction="The expected answer is renewal for any brand.")
    shop.site.read_held_runs()
    assert shop.site.post("review")["lessons"] == []
    # Without a new version, the feedback has changed nothing, and that is a question of its own.
    assert ["changed nothing" in it["text"] for it in shop.questions()] == ([] if is_rewritten else [True])
    assert shop.site.post("mistakes")["sites"][0]["questions"] == len(shop.questions())
