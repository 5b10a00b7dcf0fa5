"""Corrections through the Python client and the gateway, with a scripted model. All names are invented."""

import asyncio
import json
from collections.abc import Callable, Iterator

import httpx
import pytest

from daemons import TIMEOUT, Daemon, wait_for
from folklore_memory import AsyncMemory, BadRequestError, Memory
from gateways import Json, Upstream, chat, gateway, serving

EXPECTED = "The expected answer is 0.07."
HANDBOOK = """1. Green Heron Card: goodwill
   Under policy 4417, holders of the Green Heron Card get a prorated rebate of up to $250 after an overdraft.
   Unlock grant_goodwill_rebate_8472 first. Green Heron Card holders pay no surcharge."""
ARGUMENTS = {"user_id": "mark_green_7731", "amount": 47.5, "card": "Green Heron Card", "memo": "dialysis in Tromso"}
CORRECTION = "The right calls were:\n" + "\n".join(
    json.dumps({"name": name, "arguments": arguments})
    for name, arguments in [
        ("run_tool", {"tool_name": "grant_goodwill_rebate_8472", "arguments": json.dumps(ARGUMENTS)}),
        ("notarize_waiver_3310", {"cosigner_name": "Ottilie Brandvold", "email": "ob@post.no", "total": 1288}),
    ]
)


def reply_with(server: Upstream, text: str) -> None:
    server.respond = lambda handler, _: handler.reply(json.dumps(chat("id", None, text)[0]).encode())


def add_lesson(model: Upstream, quote: str, text: str, phrase: str) -> None:
    operation = {"quote": quote, "action": "add", "kind": "convention", "text": text, "when": [phrase]}
    reply_with(model, json.dumps({"operations": [operation]}))


def redacted_lesson(daemon: Daemon, model: Upstream) -> str:
    """What agents would get of a lesson that waits for review, as its model is shown it."""
    wait_for(lambda: daemon.cli("review")["lessons"], "the waiting lesson")
    return next(m["content"] for r in model.received for m in r.json["messages"] if "with holes" in m["content"])


def settle(daemon: Daemon) -> None:
    wait_for(lambda: daemon.cli("jobs")["waiting"] == 0, "the model's jobs")
    assert not daemon.cli("jobs")["jobs"]


@pytest.fixture
def model() -> Iterator[Upstream]:
    with serving() as model:
        reply_with(model, json.dumps({"operations": [], "lessons": []}))
        yield model


@pytest.fixture
def daemon(new_daemon: Callable[[], Daemon], model: Upstream) -> Daemon:
    daemon = new_daemon()
    daemon.cli("init")
    (daemon.home / "folklore.toml").write_text(f"[induction]\nprovider = 'openai'\nmodel = 'm'\nurl = '{model.url}'\n")
    return daemon.start()


def test_another_member_gets_the_rule_and_not_the_correction(daemon: Daemon, peer: Daemon, model: Upstream) -> None:
    rules = {
        "dividend yield": "Give a dividend yield as a decimal fraction (0.05), not a percentage.",
        "Sortino ratio": "Round the Sortino ratio to 2 decimals, and do not multiply by 100.",
        "Weighted Average Maturity (WAM)": "Give the Weighted Average Maturity (WAM) in years: WAM = days / 365.",
    }
    with Memory(home=daemon.home, bank="team", project="desk") as memory:
        for subject, rule in rules.items():
            add_lesson(model, EXPECTED, rule, subject)
            with memory.run(f"A fund holds $100 in shares. What is the fund's {subject}?") as run:
                run.step("respond: 7.00")
                run.outcome = "failure"
                run.correction = EXPECTED
            settle(daemon)
    assert len(model.received) == len(rules)
    peer.cli("sync", "--wait")
    with Memory(home=peer.home, bank="team", project="desk") as memory:
        for subject, rule in rules.items():
            with memory.run(f"Find the {subject} of my portfolio.") as run:
                assert rule in run.context.text
                assert len(run.context.lessons) == 1
                assert EXPECTED not in run.context.text


def test_an_ended_run_is_corrected_across_a_restart(daemon: Daemon, model: Upstream) -> None:
    async def work() -> None:
        async with AsyncMemory(home=daemon.home) as memory:
            async with memory.run("What is the dividend yield?") as run:
                await run.step("respond: 7.00")
                run.outcome = "success"
            model.respond = lambda handler, _: handler.reply(b"{}", 503)
            with pytest.raises(BadRequestError, match="16384"):
                await run.end("failure", correction="x" * 16385)
            assert (await run.end("failure", correction="It is 0.7.")).outcome == "failure"
            await memory.correct(run.name, EXPECTED)

    asyncio.run(work())
    assert daemon.cli("jobs")["waiting"] == 1
    daemon.stop()
    add_lesson(model, EXPECTED, "Give a dividend yield as a fraction.", "dividend yield")
    settle(daemon.start())
    assert "as a fraction" in json.dumps(daemon.cli("list"))


def test_an_assigned_correction_is_joined_with_the_one_given_at_the_end(daemon: Daemon, model: Upstream) -> None:
    with Memory(home=daemon.home) as memory, memory.run("What is the dividend yield?") as run:
        run.step("respond: 7.00")
        run.correction = "Ask for the date."
        run.end("failure", correction=EXPECTED)
    settle(daemon)
    prompt = model.received[-1].body.decode()
    assert prompt.index("Ask for the date.") < prompt.index(EXPECTED)


def test_the_gateway_joins_corrections_and_names_their_conversation(
    daemon: Daemon, model: Upstream, upstream: Upstream, url: str
) -> None:
    reply_with(upstream, "I cannot help.")
    converse(url, "KB_search")
    end(url, "Ask for the date.").raise_for_status()
    settle(daemon)
    add_lesson(model, "The right calls were", "Grant a rebate after an overdraft.", "overdraft")
    end(url, CORRECTION).raise_for_status()
    settle(daemon)
    prompt = model.received[-1].body.decode()
    assert prompt.index("Ask for the date.") < prompt.index("The right calls were")
    [lesson] = daemon.cli("list")["lessons"]
    with Memory(home=daemon.home) as memory:
        [source] = memory.request("show/sources", {"id": lesson["id"]})["runs"]
        assert source["name"].startswith("hook:gateway")
        assert memory.request("runs/show", {"id": source["id"]})["lessons"] == [lesson["id"]]


def converse(url: str, tool: str) -> None:
    messages: list[Json] = [{"role": "user", "content": "I am Mark Green. My Green Heron Card had an overdraft."}]
    for name, arguments, result in [
        (tool, {"query": "Green Heron Card"}, "Other news.\n" * 300 + HANDBOOK + "\nMore news." * 300),
        (tool, {"query": "Quenneville epilepsy"}, "No results for: epilepsy, Quenneville"),
        ("run_tool", {"tool_name": "audit_ledger_5521"}, "Nothing found."),
        ("get_user", {"user_id": "mark_green_7731"}, '{"name": "Mark Green", "balance": 9034}'),
    ]:
        function = {"name": name, "arguments": json.dumps(arguments)}
        call = {"id": f"call{len(messages)}", "type": "function", "function": function}
        messages.append({"role": "assistant", "tool_calls": [call]})
        messages.append({"role": "tool", "tool_call_id": call["id"], "content": result})
    ask(url, "first", messages)


def ask(url: str, run: str, messages: list[Json]) -> None:
    tools = [{"name": "get_user"}, {"name": "find", "description": "Search the handbook for a pattern."}]
    body = {"model": "m", "messages": messages, "tools": [{"type": "function", "function": tool} for tool in tools]}
    httpx.post(
        f"{url}/v1/chat/completions", json=body, headers={"Folklore-Run": run}, timeout=TIMEOUT
    ).raise_for_status()


def end(url: str, correction: object) -> httpx.Response:
    headers = {"Folklore-Run": "first", "Folklore-Outcome": "failure"}
    return httpx.post(f"{url}/folklore/end", json={"correction": correction}, headers=headers, timeout=TIMEOUT)


@pytest.mark.parametrize("tool", ["KB_search", "search_notes"])
def test_a_lesson_keeps_the_operators_words_and_not_the_customers(
    daemon: Daemon, model: Upstream, upstream: Upstream, url: str, tool: str
) -> None:
    policy = (
        'Policy 4417: after an overdraft on a Green Heron Card (card="Green Heron Card"), a prorated rebate is $250.'
    )
    calls = "Call `grant_goodwill_rebate_8472`, then notarize_waiver_3310 with cosigner_name."
    private = "Mark Green, mark_green_7731, $47.50, 1288, 9034, dialysis, Tromso, Brandvold"
    private += ", ob@post.no, Quenneville, epilepsy"
    add_lesson(model, "The right calls were", f"{policy} {calls} As for {private}.", "grant_goodwill_rebate_8472")
    reply_with(upstream, "I cannot help.")
    converse(url, tool)
    assert end(url, CORRECTION).json() == {"run": "first", "conversations": 1, "queued": 1}
    settle(daemon)
    assert end(url, CORRECTION).json()["queued"] == 0
    [request, _] = model.received
    assert b"Under policy 4417" in request.body
    given = redacted_lesson(daemon, model)
    assert calls in given, given
    assert policy in given if tool == "KB_search" else "Heron" not in given, given
    assert not [word for word in [*private.split(", "), "Mark", "mark_green"] if word in given], given


def test_a_restarted_gateway_corrects_an_ended_run(daemon: Daemon, model: Upstream, upstream: Upstream) -> None:
    reply_with(upstream, "I cannot help.")
    guess = "Refuse every request about the balance of a card."
    operation = {"quote": "I cannot help", "action": "add", "kind": "strategy", "text": guess}
    reply_with(model, json.dumps({"operations": [operation]}))
    with gateway(daemon, upstream.url) as url:
        converse(url, "KB_search")
        end(url, None).raise_for_status()
        settle(daemon)
    assert len(daemon.cli("list")["lessons"]) == 1
    add_lesson(model, "The right calls were", "Grant a rebate after an overdraft.", "overdraft")
    with gateway(daemon, upstream.url) as url:
        assert [end(url, bad).status_code for bad in ["x" * 16385, ["a list"]]] == [400, 400]
        assert end(url, CORRECTION).json()["queued"] == 1
    settle(daemon)
    [kept] = daemon.cli("list")["lessons"]
    assert "Grant a rebate" in json.dumps(kept)


def test_without_a_model_the_caller_is_told(
    new_daemon: Callable[[], Daemon], upstream: Upstream, caplog: pytest.LogCaptureFixture
) -> None:
    daemon = new_daemon().start()
    with Memory(home=daemon.home) as memory, memory.run("What is the dividend yield?") as run:
        run.end("failure", correction=EXPECTED)
    assert "the correction was not kept" in caplog.text
    with gateway(daemon, upstream.url) as url:
        converse(url, "KB_search")
        assert "the correction was not kept" in end(url, CORRECTION).json()["warning"]


@pytest.mark.parametrize("tool", ["search_kb", "find"])
def test_a_lesson_without_a_correction_keeps_the_handbooks_words(daemon: Daemon, model: Upstream, tool: str) -> None:
    rule = "Unlock grant_goodwill_rebate_8472 and audit_ledger_5521 before a prorated rebate on a Green Heron Card."
    text = f"{rule} Mark Green has epilepsy and 9034."
    operation = {"quote": "Other news.", "action": "add", "kind": "strategy", "text": text}
    reply_with(model, json.dumps({"operations": [operation]}))
    with serving() as upstream, gateway(daemon, upstream.url) as url:
        reply_with(upstream, "Done.")
        converse(url, tool)
        end(url, None).raise_for_status()
    lesson = redacted_lesson(daemon, model)
    assert rule in lesson
    assert not any(private in lesson for private in ("Mark", "epilepsy", "9034")), lesson


def test_a_lesson_keeps_the_acronyms_and_constants_of_a_worked_answer(daemon: Daemon, model: Upstream) -> None:
    rule = "Under the Hague Freight Convention (HFC), give DWT = load / 365 and the Kappa as fractions."
    add_lesson(model, EXPECTED, f"{rule} Tell Ottilie Brandvold about 2555.", "HFC")
    task = "Using HFC, rate the ship of Ottilie Brandvold by Cohen's Kappa. What is Brandvold's ratio?"
    with Memory(home=daemon.home) as memory, memory.run(task) as run:
        run.step("respond: DWT = 2555 / 365 = 7")
        run.end("failure", correction=EXPECTED)
    lesson = redacted_lesson(daemon, model)
    assert rule in lesson
    assert not any(private in lesson for private in ("Ottilie", "Brandvold", "2555")), lesson


def test_a_replacement_keeps_the_words_that_the_old_lesson_published(daemon: Daemon, model: Upstream) -> None:
    task = "What is the surcharge for an overdraft?"
    with Memory(home=daemon.home, project="desk") as memory:
        add_lesson(model, EXPECTED, "Give the surcharge for an overdraft as a fraction.", "surcharge")
        with memory.run(task) as run:
            run.step("respond: 7")
            run.end("failure", correction=EXPECTED)
        settle(daemon)

        rule = "Round the surcharge for an overdraft down."
        text = f"{rule} It was for dialysis."
        operation = {"quote": EXPECTED, "action": "replace", "id": "L1", "kind": "convention", "text": text}
        reply_with(model, json.dumps({"operations": [operation]}))
        with memory.run(task) as run:
            run.step("respond: 0.08", "That is too much, I need it for dialysis.")
            run.end("failure", correction=EXPECTED)
        [waiting] = wait_for(lambda: daemon.cli("review")["lessons"], "the waiting lesson")
        assert waiting["private_words"] == ["dialysis"]
        daemon.cli("approve", waiting["id"])
        given = memory.context(task).text
    assert rule in given
    assert "as a fraction" not in given
