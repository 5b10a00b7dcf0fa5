"""A fleet's task gets all its agent's rules if they fit, or else the nearest, and none of another agent."""

import json
import secrets
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass

from daemons import TIMEOUT, Daemon, wait_for
from folklore_memory import Memory, report_outcome
from gateway_agents import CHAT, HTTP
from gateways import Handler, Json, Received, Upstream, chat, gateway

ROUTER = "You route the messages of a bank to its queues. Reply with the name of one queue, and no more."
SHOP = "You help the customers of a stationery shop."
LATE = "Send a card that has not arrived to the delivery queue."
LOST = "Send a card that is lost to the blocking queue."
EXPIRED = "Send a card that has expired to the renewal queue."
CORRECTIONS = [
    ("My card has not arrived.", LATE, "has not arrived"),
    ("My card is lost.", LOST, "card is lost"),
    ("My card has expired.", EXPIRED, "has expired"),
]
# It has no lesson's phrase.
TASK = "I am still waiting for my card."
# With a long rule for each of these, the router's rules exceed a task's room.
OTHER_SUBJECTS = ["mortgage", "pension", "overdraft", "cheque", "inheritance", "insurance", "dividend", "vault"]


@dataclass
class Site:
    daemon: Daemon
    models: Upstream
    url: str = ""
    operation: Json | None = None

    def respond(self, handler: Handler, request: Received) -> None:
        if request.method == "GET":
            return handler.reply(json.dumps({"id": "writer", "data": [{"id": "writer"}]}).encode())
        written = json.dumps({"operations": [self.operation] if self.operation else []})
        text = written if request.json["model"] == "writer" else "general"
        return handler.reply(json.dumps(chat(secrets.token_hex(8), None, text)[0]).encode())

    def ask(self, system: str, *prompts: str, run: str = "") -> str:
        """Hold a conversation, and return its last prompt as the model got it."""
        headers = {"Folklore-Run": run or secrets.token_hex(4)}
        messages = [{"role": "system", "content": system}]
        for prompt in prompts:
            messages.append({"role": "user", "content": prompt})
            HTTP.post(self.url + CHAT, json={"model": "m", "messages": messages}, headers=headers).raise_for_status()
            messages.append({"role": "assistant", "content": "general"})
        return self.last_prompts()[-1]

    def last_prompts(self) -> list[str]:
        """The user's messages in the model's latest request."""
        return [it["content"] for it in self.models.received[-1].json["messages"] if it["role"] == "user"]

    def correct(self, system: str, task: str, rule: str, phrase: str, **fields: str) -> None:
        run = secrets.token_hex(4)
        self.ask(system, task, run=run)
        self.operation = {
            "quote": rule,
            "action": "add",
            "kind": "convention",
            "text": rule,
            "when": [phrase],
            **fields,
        }
        assert report_outcome(run, "failure", correction=rule, gateway=self.url, timeout=TIMEOUT)
        wait_for(lambda: self.daemon.cli("jobs")["waiting"] == 0, "the writer's job")


@contextmanager
def fleet(daemon: Daemon, models: Upstream, *options: str) -> Iterator[Site]:
    site = Site(daemon, models)
    models.respond = site.respond
    daemon.cli("fleet", "init", "--upstream", models.url, "--model", "writer", "--trials", "off", *options)
    daemon.stop()
    with gateway(daemon.start(), models.url) as site.url:
        yield site


def test_rules_that_fit_come_with_a_greeting_and_stay(new_daemon: Callable[[], Daemon], upstream: Upstream) -> None:
    with fleet(new_daemon(), upstream) as site:
        for correction in CORRECTIONS:
            site.correct(ROUTER, *correction)
        site.ask(ROUTER, "Hi", TASK)
        greeting, task = site.last_prompts()
        assert [greeting.count(rule) for rule in (LATE, LOST, EXPIRED)] == [1, 1, 1]
        assert task == TASK
        assert site.ask(SHOP, TASK) == TASK


def test_lessons_that_are_all_alike_reach_their_own_agent(new_daemon: Callable[[], Daemon], upstream: Upstream) -> None:
    with fleet(new_daemon(), upstream) as site:
        for correction in CORRECTIONS:
            site.correct(ROUTER, *correction)
        for subject in OTHER_SUBJECTS:
            rule = " ".join(f"Forward {subject} form {number} to {subject} desk {number}." for number in range(18))
            site.correct(ROUTER, f"About the {subject}.", rule, subject)
        block = site.ask(ROUTER, TASK)
        assert LATE in block
        assert LOST in block
        assert block.count("not for similar ones") == block.count("a reviewer corrected") == 1
        assert LATE in site.ask(ROUTER, "Hi", TASK)
        assert LATE in site.ask(f"{ROUTER} Be very brief.", TASK)
        for system, task in [(SHOP, TASK), (ROUTER, "Hi"), (ROUTER, "Translate this poem into French.")]:
            assert site.ask(system, task) == task

        with Memory(home=site.daemon.home, bank="fleet", project="gateway", autostart=False) as memory:
            for system in (ROUTER, SHOP):
                with memory.run(TASK, system_prompt=system, resume=False) as run:
                    assert (LATE in run.context.text) == (system == ROUTER)
            assert len(memory.request("context", {"query": "When will the card arrive?", "k": 1})["lessons"]) == 1


def test_a_lesson_comes_for_the_task_that_taught_it(new_daemon: Callable[[], Daemon], upstream: Upstream) -> None:
    task = "The box came crushed and I want my money back."
    rule = "A damaged parcel is booked to the reserve account."
    with fleet(new_daemon(), upstream, "--customer-data", "no") as site:
        site.correct(SHOP, task, rule, "damaged parcel")
        assert rule in site.ask(SHOP, task)


def test_a_correction_extends_a_lesson_to_another_agent(new_daemon: Callable[[], Daemon], upstream: Upstream) -> None:
    courier = "You track parcels and letters for a courier."
    with fleet(new_daemon(), upstream) as site:
        site.correct(ROUTER, *CORRECTIONS[0])
        for system, fields in [(SHOP, {}), (courier, {"action": "confirm", "id": "L1"})]:
            assert LATE not in site.ask(system, TASK)
            site.correct(system, *CORRECTIONS[0], **fields)
            assert LATE in site.ask(system, TASK)
        assert LATE in site.ask(ROUTER, TASK)
        assert site.daemon.cli("list")["total"] == 1
