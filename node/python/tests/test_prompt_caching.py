"""At a new site, all runs of an agent begin with the same playbook and rules, so that a provider can cache them."""

import json
import re
import uuid
from collections.abc import Callable, Iterator
from itertools import takewhile
from pathlib import Path

import pytest

import gateways
from boatyard import CLERK, SUBJECTS, TABLES, Yard, lesson, writes, yard_at
from claims import Fleet, Site, rule
from daemons import RELEASED_PROGRAM, Daemon
from gateways import LESSON, Json, Upstream, gateway
from test_gateway_replicas import explicit_model, thinking_model

VARNISH = "Quote varnish by the litre."
MOORING = "Bill a mooring by the night."
ABOUT_VARNISH = "What does the varnish cost?"
ABOUT_MOORING = "How much is a mooring?"
MARK = {"type": "ephemeral"}
FUNCTIONS = [tool["function"] for tool in CLERK.tools]


def chat(content: object) -> Json:
    messages = [{"role": "system", "content": CLERK.system}, {"role": "user", "content": content}]
    return {"tools": CLERK.tools, "messages": messages}


def messages(content: object) -> Json:
    return {"tools": FUNCTIONS, "system": CLERK.system, "messages": [{"role": "user", "content": content}]}


def responses(content: object) -> Json:
    return {"tools": [{"type": "function", **it} for it in FUNCTIONS], "instructions": CLERK.system, "input": content}


def interactions(content: object) -> Json:
    tools = [{"type": "function", **it} for it in FUNCTIONS]
    return {"tools": tools, "system_instruction": CLERK.system, "input": content}


def gemini(parts: list[Json]) -> Json:
    return {
        "tools": [{"functionDeclarations": FUNCTIONS}],
        "systemInstruction": {"parts": [{"text": CLERK.system}]},
        "contents": [{"role": "user", "parts": parts}],
    }


def converse(blocks: list[Json]) -> Json:
    return {
        "toolConfig": {"tools": [{"toolSpec": it} for it in FUNCTIONS]},
        "system": [{"text": CLERK.system}],
        "messages": [{"role": "user", "content": blocks}],
    }


def text(task: str, kind: str = "text", **fields: Json) -> Json:
    return {"type": kind, "text": task, **fields}


CHAT = "v1/chat/completions"
REQUESTS: list[tuple[str, Callable[[str], Json]]] = [
    (CHAT, chat),
    (CHAT, lambda task: chat([{"type": "image_url", "image_url": {"url": f"data:,{len(task)}"}}, text(task)])),
    ("api/chat", chat),
    ("v1/messages", messages),
    ("v1/messages", lambda task: messages([text(task)])),
    ("v1/responses", responses),
    ("v1/responses", lambda task: responses([{"role": "user", "content": [text(task, "input_text")]}])),
    ("v1beta/models/m:generateContent", lambda task: gemini([{"text": task}])),
    ("v1beta/interactions", interactions),
    ("v1beta/interactions", lambda task: interactions([text(task)])),
    ("model/m/converse", lambda task: converse([{"text": task}])),
]


@pytest.fixture
def fleet(new_daemon: Callable[[], Daemon], upstream: Upstream) -> Fleet:
    return Fleet(new_daemon, upstream)


@pytest.fixture
def yard(fleet: Fleet) -> Iterator[Yard]:
    """Its clerk has a playbook and two rules, and no trial withholds them."""
    site = fleet.add_site(speedup=1)
    site.daemon.cli("bank", "policy", "fleet", "--trials", "off")
    with yard_at(site) as yard:
        fleet.write = writes(lesson(TABLES))
        yard.count()
        site.read_held_runs()
        learn(fleet, yard, ABOUT_VARNISH, VARNISH, "varnish")
        learn(fleet, yard, ABOUT_MOORING, MOORING, "mooring")
        yield yard


def learn(fleet: Fleet, yard: Yard, task: str, advice: str, subject: str) -> None:
    fleet.write = lambda _: [rule(advice, advice, title=subject, when=[subject])]
    # With a right answer the run is a decision, and teaches a rule beside the playbook.
    yard.work(task, outcome="failure", correction=advice, expected="Ask the office.")
    yard.site.read_held_runs()
    fleet.write = lambda _: []


def shared_start(texts: list[str]) -> str:
    return "".join(column[0] for column in takewhile(lambda it: len(set(it)) == 1, zip(*texts, strict=False)))


def forwarded(yard: Yard, route: str, body: Json) -> str:
    """The body that the provider gets for a new run's first request."""
    yard.model.respond = lambda handler, _: handler.reply(b"{}")
    headers = {"Folklore-Run": uuid.uuid4().hex}
    yard.site.client.post(f"{yard.url}/{route}", json=body, headers=headers).raise_for_status()
    return yard.model.received[-1].body.decode()


def test_different_tasks_share_the_playbook_and_the_rules_in_every_api(yard: Yard) -> None:
    for route, request in REQUESTS:
        bodies = [forwarded(yard, route, request(task)) for task in (ABOUT_VARNISH, ABOUT_MOORING, "Hello!")]
        shared = shared_start(bodies)
        assert [shared.count(advice) for advice in (TABLES, VARNISH, MOORING)] == [1, 1, 1], bodies
        assert f'{CLERK.system}"' in shared.partition(LESSON)[0]
        assert "cache" not in bodies[0]
        assert "notes on the lessons above" in bodies[0].partition(ABOUT_VARNISH)[2]
        json.loads(bodies[0])


def test_a_grade_changes_only_what_follows_the_task_and_counts_only_on_its_subject(yard: Yard) -> None:
    def passing(task: str) -> tuple[str, str]:
        before, _, after = yard.work(task, outcome="success").requests[0].partition(task)
        yard.site.daemon.cli("sync")
        return before, after

    before, notes = passing("Hello!")
    assert passing(ABOUT_VARNISH) == (before, notes)
    assert "Record: 1 of" not in notes
    again, notes = passing("Hello!")
    assert again == before
    [label] = re.findall(rf"(\[\w+\])\n\| {VARNISH}", before)
    assert f"{label}\n(Record: 1 of" in notes


def test_a_trial_withholds_a_rule_from_both_parts_and_leaves_the_playbook_shared(yard: Yard) -> None:
    yard.site.daemon.cli("bank", "policy", "fleet", "--trials", "on")
    starts: dict[bool, set[str]] = {True: set(), False: set()}
    for _ in range(200):
        before, _, after = yard.work(ABOUT_VARNISH, outcome="success").requests[0].partition(ABOUT_VARNISH)
        starts[VARNISH in before].add(before)
        assert set(re.findall(r"\[bafk\w+\]", after)) <= set(re.findall(r"\[bafk\w+\]", before))
        if all(starts.values()):
            break
        yard.site.daemon.cli("sync")
    [given], [withheld] = starts[True], starts[False]
    assert MOORING in withheld
    assert given.partition("END FOLKLORE")[0] == withheld.partition("END FOLKLORE")[0]


def test_rules_that_do_not_all_fit_follow_the_task(fleet: Fleet, yard: Yard) -> None:
    for subject in SUBJECTS[:7]:
        cases = (f"When the {who} asks about {subject}," for who in ("owner", "office", "crew", "buyer", "agent"))
        steps = f"name the price of the {subject} first, then the work on the {subject}, and last the tax on both. "
        advice = " ".join(f"{case} {steps}Round each sum for the {subject} up, never down." for case in cases)
        learn(fleet, yard, f"What about the {subject}?", advice, subject)
    first, second = (yard.work(task).requests[0].partition(task) for task in (ABOUT_VARNISH, ABOUT_MOORING))
    assert first[0] == second[0]
    assert (TABLES in first[0], VARNISH in first[2], MOORING in second[2]) == (True, True, True)


def test_a_client_with_a_mark_to_spare_gets_one_after_the_rules(yard: Yard) -> None:
    hour = MARK | {"ttl": "1h"}
    explicit = {"mode": "explicit"}
    marked = text("Hello!", cache_control=MARK)
    openai = [{"role": "user", "content": [text("Hello!", "input_text", prompt_cache_breakpoint=explicit)]}]
    for route, body, expected in [
        ("v1/messages", messages([marked]), {"cache_control": MARK}),
        ("v1/messages", messages("Hello!") | {"cache_control": hour}, {"cache_control": hour}),
        ("v1/messages", messages([marked] * 4), {}),
        (CHAT, chat([marked]), {"cache_control": MARK}),
        ("v1/responses", responses(openai), {"prompt_cache_breakpoint": explicit}),
    ]:
        sent = json.loads(forwarded(yard, route, body))
        first = sent.get("messages", sent.get("input"))[-1]["content"][0]
        assert all(advice in first["text"] for advice in (TABLES, VARNISH, MOORING))
        assert {key: value for key, value in first.items() if key not in ("type", "text")} == expected
    point = {"cachePoint": {"type": "default"}}
    sent = json.loads(forwarded(yard, "model/m/converse", converse([{"text": "Hello!"}, point])))
    rules, own, task, clients = sent["messages"][0]["content"]
    assert (VARNISH in rules["text"], own, task["text"].startswith("Hello!"), clients) == (True, point, True, point)


def test_a_model_that_caches_anyway_gets_a_mark_until_its_server_refuses_one(yard: Yard) -> None:
    def mark_in(body: Json) -> Json:
        sent = json.loads(forwarded(yard, "v1/responses", body))
        content = sent["input"] if isinstance(sent["input"], str) else sent["input"][-1]["content"]
        return None if isinstance(content, str) else content[0].get("prompt_cache_breakpoint")

    explicit = {"mode": "explicit"}
    long = explicit | {"ttl": "12h"}
    task = [{"role": "user", "content": "Hello!"}]
    marked = [{"role": "user", "content": [text("Hello!", "input_text", prompt_cache_breakpoint=long)]}]
    newer = responses(task) | {"model": "gpt-5.6-sol"}
    for body, expected in [
        (newer, explicit),
        (responses("Hello!") | {"model": "gpt-5.6-sol"}, None),
        (newer | {"model": "openai/gpt-6"}, explicit),
        (newer | {"model": "deployment", "prompt_cache_options": {"ttl": "30m"}}, explicit),
        (newer | {"model": "gpt-5.5"}, None),
        (newer | {"model": "gpt-35-turbo"}, None),
        (newer | {"prompt_cache_options": explicit}, None),
        (responses(marked), long),
    ]:
        assert mark_in(body) == expected, body

    def refuse_marks(handler: gateways.Handler, request: gateways.Received) -> None:
        handler.reply(b"{}", 400 if b"prompt_cache_breakpoint" in request.body else 200)

    yard.model.respond = refuse_marks
    yard.model.received.clear()
    for name in ("first", "second"):
        yard.site.client.post(f"{yard.url}/v1/responses", json=newer, headers={"Folklore-Run": name}).raise_for_status()
    assert [b"prompt_cache_breakpoint" in it.body for it in yard.model.received] == [True, False, False]
    assert all(VARNISH.encode() in it.body for it in yard.model.received)


class Thinker:
    """Moves its mark to the latest message, as Anthropic's clients do, and sends the earlier ones as strings."""

    def __init__(self, site: Site) -> None:
        self.site = site
        self.history: list[Json] = []

    def ask(self, url: str, prompt: str, *, is_marked: bool = True) -> None:
        body = messages([text(prompt, cache_control=MARK)] if is_marked else prompt)
        body["messages"] = [*self.history, *body["messages"]]
        reply = self.site.client.post(f"{url}/v1/messages", json=body).raise_for_status().json()
        self.history += [{"role": "user", "content": prompt}, reply]


def ignoring_marks(model: Callable[[gateways.Handler, gateways.Received], None]) -> Callable[..., None]:
    """Like Anthropic, it reads a string as one block, and signs no mark."""

    def respond(handler: gateways.Handler, request: gateways.Received) -> None:
        turns = request.json["messages"]
        for turn in turns:
            blocks = [text(turn["content"])] if isinstance(turn["content"], str) else turn["content"]
            turn["content"] = [{key: it[key] for key in it if key != "cache_control"} for it in blocks]
        body = json.dumps({"messages": turns}).encode()
        model(handler, gateways.Received(request.method, request.path, request.headers, body))

    return respond


@pytest.mark.parametrize("begins_with_marks", [True, False])
def test_a_conversation_keeps_its_rules_across_changes_replicas_and_restarts(
    fleet: Fleet, yard: Yard, begins_with_marks: bool
) -> None:
    agent = Thinker(yard.site)
    yard.model.respond = ignoring_marks(thinking_model)
    agent.ask(yard.url, ABOUT_VARNISH, is_marked=begins_with_marks)
    learn(fleet, yard, "Is there any diesel?", "Sell diesel only at the pontoon.", "diesel")
    yard.model.respond = ignoring_marks(thinking_model)
    yard.site.restart()
    with gateway(yard.site.daemon, yard.model.url) as one, gateway(yard.site.daemon, yard.model.url) as other:
        for url, is_marked in [(other, True), (one, False), (other, False), (one, True)]:
            agent.ask(url, "Go on.", is_marked=is_marked)
            body = yard.model.received[-1].body.decode()
            assert VARNISH in body.partition(ABOUT_VARNISH)[0]
            assert "pontoon" not in body
            assert body.count("cache_control") == is_marked + (is_marked and begins_with_marks)


def test_a_released_gateway_continues_a_conversation_with_its_rules(
    yard: Yard, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(gateways, "PROGRAM", RELEASED_PROGRAM)
    daemon = yard.site.daemon
    token = daemon.cli("token", "create", "agents", "--scope=write")["token"]
    elsewhere = Daemon(daemon.home.with_name("elsewhere"))
    yard.model.respond = ignoring_marks(explicit_model)
    with gateway(elsewhere, yard.model.url, f"--url={daemon.url}", "--bank=fleet", FOLKLORE_TOKEN=token) as released:
        for urls in [(yard.url, released, yard.url), (released, yard.url, released)]:
            agent = Thinker(yard.site)
            for url in urls:
                agent.ask(url, f"Hello, {len(agent.history)}!")
                assert yard.model.received[-1].body.decode().count(VARNISH) == 1


def test_a_prompt_that_is_rebuilt_at_each_step_keeps_its_rules_in_front(yard: Yard) -> None:
    prompt = "Count the repairs of the anchors, and say how many of them are still open."
    starts = []
    for step in range(3):
        action = f"Action: run_query\nAction Input: step {step}"
        answer = json.dumps({"choices": [{"index": 0, "message": {"role": "assistant", "content": action}}]}).encode()
        yard.model.respond = lambda handler, _, answer=answer: handler.reply(answer)
        yard.site.client.post(f"{yard.url}/{CHAT}", json=chat(prompt), headers={"Folklore-Run": "rebuilt"})
        sent = yard.model.received[-1].json["messages"][1]["content"]
        assert sent.count(VARNISH) == 1
        starts.append(sent.partition(prompt)[0])
        prompt += f"\n{action}\nObservation: {step} rows"
    assert len(set(starts)) == 1
    assert VARNISH in starts[0]


def test_an_import_of_the_providers_log_has_only_the_task(yard: Yard, tmp_path: Path) -> None:
    sent = json.loads(forwarded(yard, CHAT, chat("Do you sell rope?")))
    # A playbook of this size is longer than the part of a task that a run keeps.
    sent["messages"][1]["content"] = sent["messages"][1]["content"].replace(TABLES, "\n| ".join([TABLES] * 400))
    sent["messages"].append({"role": "assistant", "content": "We do."})
    (log := tmp_path / "log.jsonl").write_text(json.dumps(sent))
    yard.site.daemon.cli("import", str(log))
    listed = json.dumps(yard.site.daemon.cli("runs"))
    assert '"Do you sell rope?"' in listed


def test_the_writers_prompts_begin_with_what_is_the_same_in_each_call(
    fleet: Fleet, upstream: Upstream, yard: Yard
) -> None:
    learn(fleet, yard, "Is there any diesel?", "Sell diesel only at the pontoon.", "diesel")
    yard.count(SUBJECTS[2:4])
    yard.site.read_held_runs()
    calls: dict[str, list[str]] = {}
    for request in upstream.received:
        if b"EXISTING LESSONS" in request.body:
            system, user = (message["content"] for message in request.json["messages"][:2])
            calls.setdefault(system, []).append(user)
    playbook, rules = calls.values()
    # One graded run does not tell which of its system prompt is fixed.
    for prompts, fixed in [(playbook, [it["description"] for it in FUNCTIONS]), (rules[1:], [])]:
        assert len(set(prompts)) > 1
        assert all(it in shared_start(prompts) for it in [CLERK.system, *fixed])
