"""A model's lesson arrives whole or waits for a person. The model is scripted, and all names are invented."""

import json
from typing import Literal

import httpx
import pytest
from langchain.agents import create_agent
from langchain_core.messages import AIMessage

from daemons import TIMEOUT, Daemon, wait_for
from folklore_memory import Memory, RefusedError
from folklore_memory.langchain import FolkloreMiddleware
from gateway_agents import end_with_retries
from gateways import chat, gateway, serving
from langchain_models import Scripted

NOTE = "Mrs Brandvold has had neuropathy since her fall. Which group does she go to?"
NEEDS_WORD = "Send a patient with neuropathy to the second group."
WITHOUT_WORD = "Send a patient with damaged nerves to the second group."
SECOND = "The expected answer is the second group."


class Author:
    """A model that answers with the given lessons in turn, and then repeats the last."""

    def __init__(self, server):
        self.server = server

    def writes(self, quote, *texts, when=(), personal=False):
        texts = list(texts)

        def respond(handler, _):
            text = texts.pop(0) if len(texts) > 1 else texts[0]
            operation = {"quote": quote, "action": "add", "kind": "convention", "text": text, "when": list(when)}
            operation["personal"] = personal
            answer = json.dumps({"operations": [operation], "lessons": []})
            handler.reply(json.dumps(chat("id", None, answer)[0]).encode())

        self.server.respond = respond
        self.server.received.clear()

    @property
    def calls(self):
        return [request.body.decode() for request in self.server.received]


@pytest.fixture
def author():
    with serving() as server:
        yield Author(server)


@pytest.fixture
def daemon(new_daemon, author):
    daemon = new_daemon()
    daemon.cli("init")
    settings = f"[induction]\nprovider = 'openai'\nmodel = 'm'\nurl = '{author.server.url}'\nscreen = false\n"
    (daemon.home / "folklore.toml").write_text(settings)
    return daemon.start()


def settle(daemon):
    wait_for(lambda: daemon.cli("jobs")["waiting"] == 0, "the model's jobs")
    assert not daemon.cli("jobs")["jobs"]


def through_python(daemon, system, task, answer, correction, *, reply="", bank=None):
    with Memory(home=daemon.home, bank=bank) as memory, memory.run(task, system_prompt=system) as run:
        run.step(f"respond: {answer}", reply)
        ended = run.end("failure", correction=correction)
    settle(daemon)
    return ended


def through_gateway(daemon, system, task, answer, correction):
    with serving() as upstream, gateway(daemon, upstream.url) as url:
        upstream.respond = lambda handler, _: handler.reply(json.dumps(chat("id", None, answer)[0]).encode())
        messages = [{"role": "system", "content": system}, {"role": "user", "content": task}]
        headers = {"Folklore-Run": "one"}
        body = {"model": "m", "messages": messages}
        httpx.post(f"{url}/v1/chat/completions", json=body, headers=headers, timeout=TIMEOUT).raise_for_status()
        headers["Folklore-Outcome"] = "failure"
        body = {"correction": correction}
        httpx.post(f"{url}/folklore/end", json=body, headers=headers, timeout=TIMEOUT).raise_for_status()
    settle(daemon)


def customer_case(daemon, **options):
    return through_python(daemon, "", NOTE, "The first group.", SECOND, reply="Are you sure?", **options)


def stored(daemon):
    return [daemon.cli("show", lesson["id"])["lesson"]["content"] for lesson in daemon.cli("list")["lessons"]]


def waiting(daemon):
    return [item for item in daemon.cli("review")["lessons"] if item.get("private_words")]


def redaction_checks(daemon):
    with Memory(home=daemon.home) as memory:
        return [check for check in memory.request("doctor", {})["checks"] if check["name"] == "redaction"]


LONG_LABEL = "RefrigeratedStowageSurchargeOnPerishableConsignments1"
TERMS = {
    "labels in camel case": (
        "Classify the booking.",
        "Ripening fruit, one container, booked by Ottilie Brandvold.",
        "GeneralCargo",
        f"The expected class is {LONG_LABEL}.",
        f"File food under {LONG_LABEL}, not under GeneralCargo.",
    ),
    "labels with underscores": (
        "You serve Ottilie Brandvold. Name the intent.",
        "It is still not here.",
        "parcel_whereabouts",
        'The expected answer is {"intent": "courier_overdue"}.',
        "If it is late, answer courier_overdue, not parcel_whereabouts.",
    ),
    "plain words from a list": (
        "You serve Ottilie Brandvold.\nTopics:\n- Astronomy: stars\n- Marine Biology: fish\n- Geology: rocks",
        "Why do whales sing?",
        "Astronomy",
        "The expected topic is Marine Biology.",
        "A question about the sea is Marine Biology, not Astronomy or Geology.",
    ),
    "codes": (
        "Give the tariff line.",
        "One phone for Ottilie Brandvold.",
        "8517.62",
        "The expected line is 8517.13, with the note K204B.",
        "A handset is 8517.13 with K204B, not 8517.62.",
    ),
    "tools of the system prompt": (
        "You serve Ottilie Brandvold. To pay back, call grant_goodwill_rebate.",
        "I want my money back.",
        "I cannot help.",
        "You should have paid her back.",
        "To pay money back, use grant_goodwill_rebate.",
    ),
}


@pytest.mark.parametrize("play", [through_python, through_gateway])
@pytest.mark.parametrize("kind", TERMS)
def test_the_operators_terms_stay_without_a_declaration(daemon, author, play, kind):
    system, task, answer, correction, lesson = TERMS[kind]
    author.writes(correction, lesson)
    play(daemon, system, task, answer, correction)
    assert not [item["private_words"] for item in waiting(daemon)]
    assert stored(daemon) == [lesson]
    assert len(author.calls) == 1


@pytest.mark.parametrize("play", [through_python, through_gateway])
@pytest.mark.parametrize("private", ["ottilie_brandvold", "AC-55812", "McBrandvold", "1987-03-14", "4,817.25"])
def test_a_customers_value_in_the_form_of_a_term_stays_out(daemon, author, play, private):
    task = "I am Ottilie Brandvold, and my account is AC-55812. Which form do I need?"
    correction = "Give ottilie_brandvold (McBrandvold, AC-55812, born 1987-03-14) form_b for the $4,817.25."
    author.writes(correction, f"Give form_b to a customer like {private}.")
    play(daemon, "Help the customer.", task, "form_a", correction)
    assert stored(daemon) == []
    [item] = waiting(daemon)
    assert all(word in private for word in item["private_words"])


PATIENTS_PROMPT = "Choose a group. This patient has neuropathy."
PATIENTS_ANSWER = "With neuropathy, you go to the first group."


@pytest.mark.parametrize("is_down_during_call", [False, True])
def test_a_word_of_a_gateways_lost_system_prompt_stays_out(
    daemon: Daemon, author: Author, is_down_during_call: bool
) -> None:
    author.writes(SECOND, NEEDS_WORD)
    messages = [{"role": "system", "content": PATIENTS_PROMPT}, {"role": "user", "content": "Which group?"}]
    with serving() as upstream, gateway(daemon, upstream.url) as url:
        upstream.respond = lambda handler, _: handler.reply(json.dumps(chat("id", None, PATIENTS_ANSWER)[0]).encode())
        with httpx.Client(base_url=url, headers={"Folklore-Run": "one"}, timeout=TIMEOUT) as client:
            if is_down_during_call:
                daemon.stop()
            client.post("/v1/chat/completions", json={"model": "m", "messages": messages}).raise_for_status()
            # The gateway's queue keeps the system prompt, so only a restart after its delivery loses it.
            wait_for(lambda: Daemon(daemon.home / "hooks/runs").has_on_disk(b"first group"), "the recorded answer")
            daemon.stop()
            # In both cases, the gateway starts the daemon again.
            end_with_retries(url, {"Folklore-Outcome": "failure"}, {"correction": SECOND}, client)
    settle(daemon)
    assert stored(daemon) == []
    assert [item["private_words"] for item in waiting(daemon)] == [["neuropathy"]]


def test_a_word_of_a_runs_lost_system_prompt_stays_out(daemon: Daemon, author: Author) -> None:
    author.writes(SECOND, NEEDS_WORD)
    with Memory(home=daemon.home) as memory, memory.run("Which group?", system_prompt=PATIENTS_PROMPT) as run:
        run.step("respond: The first group.", "Are you sure?", think=PATIENTS_ANSWER)
    daemon.kill()
    daemon.start()
    with Memory(home=daemon.home) as memory:
        memory.correct(run.name, SECOND)
    settle(daemon)
    assert stored(daemon) == []
    assert [item["private_words"] for item in waiting(daemon)] == [["neuropathy"]]


def test_the_model_may_do_without_a_word(daemon, author):
    author.writes(SECOND, NEEDS_WORD, WITHOUT_WORD)
    customer_case(daemon)
    assert stored(daemon) == [WITHOUT_WORD]
    assert len(author.calls) == 2
    assert "Send a patient with [REDACTED:value] to the second group." in author.calls[1]
    assert not waiting(daemon)
    assert not redaction_checks(daemon)


def test_a_lesson_with_an_essential_word_waits_on_its_node_until_it_is_approved(daemon, peer, author):
    author.writes(SECOND, NEEDS_WORD, when=["neuropathy", "Mrs Brandvold"])
    customer_case(daemon, bank="team")
    assert len(author.calls) == 2
    daemon.stop()
    daemon.start()
    [item] = waiting(daemon)
    assert item["private_words"] == ["neuropathy"]
    assert item["text"].startswith(NEEDS_WORD)
    assert stored(daemon) == []
    assert not waiting(peer)
    [check] = redaction_checks(daemon)
    assert not check["ok"]
    assert "1 lesson is pending review" in check["detail"]
    assert "folklore bank policy team --customer-data no" in check["detail"]

    token = daemon.cli("token", "create", "agent", "--scope", "write")["token"]
    with Memory(url=daemon.url, token=token) as agent:
        assert agent.request("review", {})["total"] == 0
        for route in ("hook/approve", "review/discard"):
            with pytest.raises(RefusedError):
                agent.request(route, {"id": item["id"]})

    assert daemon.cli("approve", item["id"][:16])["stored_in"]["bank_name"] == "team"
    assert not waiting(daemon)
    with Memory(home=daemon.home, bank="team") as memory:
        assert NEEDS_WORD in memory.context("Which group for neuropathy?").text
    assert "Brandvold" not in json.dumps(daemon.cli("show", daemon.cli("list")["lessons"][0]["id"])["lesson"])


@pytest.mark.parametrize("command", ["forget", "runs drop", "a later correction"])
def test_a_waiting_lesson_can_be_erased(daemon, author, command):
    author.writes(SECOND, NEEDS_WORD)
    ended = customer_case(daemon)
    [item] = waiting(daemon)
    if command == "forget":
        assert daemon.cli("forget", item["id"])["erased"]
    elif command == "runs drop":
        daemon.cli("runs", "drop", ended.digest)
    else:
        author.writes(SECOND, WITHOUT_WORD)
        with Memory(home=daemon.home) as memory:
            memory.correct(ended.digest, "It holds for all such cases.")
        settle(daemon)
    assert not waiting(daemon)
    assert not list((daemon.home / "episodes/waiting").iterdir())


def test_a_declaration_releases_what_waits_and_leaves_only_secrets_to_redact(daemon, peer, author):
    author.writes(SECOND, NEEDS_WORD)
    customer_case(daemon, bank="team")
    assert daemon.cli("bank", "policy", "team")["customer_data"]
    daemon.cli("bank", "policy", "team", "--customer-data", "no")
    assert stored(daemon) == [NEEDS_WORD]
    assert not waiting(daemon)

    correction = "The expected concept is 271737000, variant rs1801133.\nThe password is Blue-Heron-42."
    rule = "For Hashimoto thyroiditis, give 271737000 with variant=rs1801133."
    author.writes("The expected concept is 271737000", f"{rule} Log in with Blue-Heron-42.", when=["thyroiditis"])
    through_python(daemon, "", "Code Hashimoto thyroiditis.", "21983002", correction, reply="No.", bank="team")
    assert "Blue-Heron-42" not in author.calls[0]
    peer.cli("sync", "--wait")
    assert not peer.cli("bank", "policy", "team")["customer_data"]
    with Memory(home=peer.home, bank="team") as memory:
        given = memory.context("Code the thyroiditis.").text
    assert rule in given
    assert "Blue-Heron-42" not in given

    daemon.cli("bank", "policy", "team", "--customer-data", "yes")
    author.writes(SECOND, "Ask Mrs Brandvold first.")
    customer_case(daemon, bank="team")
    assert len(waiting(daemon)) == 1


def test_only_an_owner_declares(daemon, peer):
    with pytest.raises(AssertionError, match="owner"):
        peer.cli("bank", "policy", "team", "--customer-data", "no")
    assert daemon.cli("bank", "policy", "team")["customer_data"]


def test_a_word_of_the_system_prompt_reaches_only_the_agents_that_have_it(daemon, author):
    system = "You book ferries. Our best fare is Skerry Flex."
    rule = "A large group needs Skerry Flex."
    author.writes("A large group needs the best one.", rule, when=["large group"])
    through_python(
        daemon,
        system,
        "Book my large group on Skerry Flex.",
        "No.",
        "A large group needs the best one.",
        reply="Thanks.",
    )
    assert not waiting(daemon)
    assert "Skerry" not in stored(daemon)[0]
    with Memory(home=daemon.home) as memory:
        for prompt, is_filled in [(system, True), ("You book trains.", False)]:
            with memory.run("I have a large group.", system_prompt=prompt) as run:
                assert run.context.lessons
                assert (rule in run.context.text) == is_filled


def test_the_langchain_middleware_passes_on_the_system_prompt_and_fills_in_its_words(daemon, author):
    system = "You book ferries. Our best fare is Skerry Flex."
    rule = "A large group needs Skerry Flex, and the option roll_on_berth."

    def book(option: Literal["roll_on_berth", "foot_passenger"]) -> str:
        """Book a crossing."""
        return "Booked."

    def invoke(memory, task):
        call = {"id": "1", "name": "book", "args": {"option": "foot_passenger"}}
        model = Scripted(messages=iter([AIMessage("", tool_calls=[call]), "Done."]))
        agent = create_agent(model, [book], system_prompt=system, middleware=[FolkloreMiddleware(memory)])
        agent.invoke({"messages": [{"role": "user", "content": task}]})
        return model.prompts[0][0].text

    correction = 'A large group needs the best one: book(option="roll_on_berth").'
    author.writes("A large group needs the best one", rule, when=["large group"])
    with Memory(home=daemon.home) as memory:
        invoke(memory, "Book my large group on Skerry Flex.")
        [run] = memory.request("runs", {"all": True})["runs"]
        memory.correct(run["name"], correction)
        settle(daemon)
        assert "Skerry" not in stored(daemon)[0]
        assert rule in invoke(memory, "I have a large group.")


PARCEL = "A damaged parcel is booked to ledger GL-4010."


def test_a_new_bank_keeps_a_corrections_words_until_its_owner_objects(daemon, peer, author):
    def correct(rule):
        author.writes(rule, rule)
        through_python(daemon, "", "Refund the parcel with the kettle.", "Done.", rule, reply="Good.", bank="team")

    assert peer.cli("bank", "policy", "team")["correction_words"]
    correct(PARCEL)
    assert len(author.calls) == 1
    peer.cli("sync", "--wait")
    assert stored(peer) == [PARCEL]

    daemon.cli("bank", "policy", "team", "--correction-words", "no")
    daemon.cli("bank", "create", "team")
    correct("Never repair a kettle.")
    [item] = waiting(daemon)
    assert item["private_words"] == ["kettle"]
    assert "--correction-words yes" in item["remedy"]


def test_a_new_bank_gets_neither_a_name_nor_a_fact_about_one_person(daemon, peer, author):
    for correction, personal in [("Send brandvold to the second group.", False), ("It is neuropathy.", True)]:
        author.writes(correction, correction, personal=personal)
        through_python(daemon, "", NOTE, "The first group.", correction, reply=f"Sure? {personal}", bank="team")
    assert stored(daemon) == []
    needed = {item["private_words"][0]: item["bank_name"] for item in waiting(daemon)}
    assert needed == {"brandvold": "team", "neuropathy": "hooks-local"}


def test_a_label_after_the_word_password_reaches_the_writer_and_other_sites(daemon, peer, author):
    rule = "A lost password is passcode_forgotten."
    lesson = f"{rule} Give the date phrase verbatim."
    author.writes(rule, lesson, when=["lost password"])
    system = "Reply with one of: returns, passcode_forgotten"
    through_python(daemon, system, "I cannot get in.", "returns", rule, bank="team")
    peer.cli("sync", "--wait")
    assert stored(peer) == [lesson]
    with Memory(home=peer.home, bank="team") as memory:
        assert lesson in memory.context("I have a lost password.").text
