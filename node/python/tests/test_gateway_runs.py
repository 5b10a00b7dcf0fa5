"""Behind the gateway, a run is one task, its steps, its answer and its grade, whatever form its requests have."""

import json
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import AbstractContextManager, closing
from dataclasses import dataclass

import openai
import pytest

from daemons import Daemon
from fleet import BANK, CORRECTION, MAX_RUNS, PROJECT, Fleet
from gateway_agents import CHAT, HTTP
from gateways import Json, Upstream, chat, gateway, link_error, responses, serving

SUBJECT = "pallet rate"
PALLETS = "Round the pallet rate up."
TASK = "Quote the pallet rate."


def message(role: str, text: str) -> Json:
    return {"role": role, "content": text}


@dataclass
class Shop:
    """A site that has the lesson `PALLETS`, and its agents' model."""

    fleet: Fleet
    upstream: Upstream

    def gateway(self) -> AbstractContextManager[str]:
        return gateway(self.fleet.owner.daemon, self.upstream.url, "--bank", BANK, "--project", PROJECT)

    def reply(self, response: Json, status: int = 200) -> None:
        self.upstream.respond = lambda handler, _: handler.reply(json.dumps(response).encode(), status)

    def say(self, text: str) -> None:
        self.reply(chat("id", None, text)[0])

    def ask(self, url: str, run: str, *messages: Json, **fields: object) -> bool:
        """Make one model call, and return whether it had the lesson."""
        body = {"model": "m", "messages": messages or [message("user", TASK)], **fields}
        HTTP.post(url + CHAT, json=body, headers={"Folklore-Run": run})
        return PALLETS in self.upstream.received[-1].body.decode()

    def end(self, url: str, run: str, outcome: str = "", **body: str) -> None:
        headers = {"Folklore-Run": run, "Folklore-Outcome": outcome}
        HTTP.post(f"{url}/folklore/end", json=body, headers=headers).raise_for_status()

    def correct(self, url: str, run: str) -> str:
        """Correct a run, and return the one prompt that the writer gets for it."""
        self.fleet.model.received.clear()
        self.end(url, run, "failure", correction=CORRECTION)
        self.fleet.settle()
        [prompt] = self.fleet.prompts(CORRECTION)
        return str(prompt)

    def record(self) -> str:
        self.fleet.sync()
        return str(self.fleet.owner.record(SUBJECT))


@pytest.fixture
def shop(new_daemon: Callable[[], Daemon], upstream: Upstream) -> Iterator[Shop]:
    with serving() as model, closing(Fleet(new_daemon, model)) as fleet:
        fleet.learn(SUBJECT, PALLETS)
        shop = Shop(fleet, upstream)
        shop.say("It is two.")
        yield shop


def test_the_prompts_of_a_named_run_are_one_run_across_replicas_and_restarts(shop: Shop) -> None:
    with shop.gateway() as one, shop.gateway() as other:
        for url, role in [(one, "Plan"), (other, "Draft")]:
            shop.say(f"{role} done.")
            assert shop.ask(url, "job", message("user", f"{role}: {TASK}"))
    with shop.gateway() as one, shop.gateway() as other:
        shop.say("Check done.")
        assert shop.ask(one, "job", message("user", f"Check: {TASK}"))
        shop.end(other, "job", "success")
        assert shop.record().startswith("1 of 1 ")
        prompt = shop.correct(one, "job")
        places = [prompt.index(role + rest) for role in ["Plan", "Draft", "Check"] for rest in [": Quote", " done."]]
        assert places == sorted(places)
        assert shop.record().startswith("0 of 1 ")

        # The name is used again, by prompts that are equal and come at once.
        with ThreadPoolExecutor(4) as pool:
            list(pool.map(lambda url: shop.ask(url, "job"), [one, other] * 2))
        assert all(PALLETS in request.body.decode() for request in shop.upstream.received)
        shop.end(one, "job", "success")
    assert shop.record().startswith("1 of 2 ")


def test_sampled_runs_enter_trials_with_all_their_prompts_in_one_group(shop: Shop) -> None:
    shop.fleet.owner.daemon.cli("bank", "policy", BANK, "--trials", "on")
    with shop.gateway() as url:
        shop.ask(url, "graded")
        shop.end(url, "graded", "success")
        denied: list[str] = []
        for run in map(str, range(MAX_RUNS)):
            [had_lesson] = {shop.ask(url, run) for _ in range(3)}
            shop.end(url, run)
            if not had_lesson:
                denied.append(run)
            if len(denied) == 2:
                break
        shop.end(url, denied[1], "failure")
    assert shop.record() == "1 of 1 graded run passed with this lesson; 0 of 1 without it."


def test_complaints_are_shown_among_all_runs(shop: Shop) -> None:
    with shop.gateway() as url:
        for run, outcome in [("a", ""), ("b", "failure"), ("c", "")]:
            shop.ask(url, run)
            shop.end(url, run, outcome)
    assert shop.record().startswith("3 runs had this lesson: 1 failed, and the rest have no outcome.")


def test_a_run_counts_only_once_the_model_has_answered(shop: Shop) -> None:
    with shop.gateway() as url:
        for status in [429, 503, 200]:
            shop.reply({"error": {"message": "overloaded"}}, status)
            assert shop.ask(url, str(status))
            shop.end(url, str(status), "failure")
        shop.ask(url, "retried")
        shop.say("It is two.")
        shop.ask(url, "retried")
        shop.end(url, "retried", "success")
    assert shop.record() == "1 of 1 graded run passed with this lesson."


def test_the_writer_sees_an_answer_that_is_a_tool_call(shop: Shop) -> None:
    shop.reply(chat("call_7f3k9q2m5x8w", '{"account": "sundries"}', "")[0])
    tools = [{"type": "function", "function": {"name": "bash"}}]
    with shop.gateway() as one, shop.gateway() as other:
        for choice in ["required", "auto"]:
            shop.ask(one, choice, tools=tools, tool_choice=choice)
            assert shop.correct(other, choice).count("sundries") == 1


def test_the_writer_sees_replies_that_come_back_as_references(shop: Shop) -> None:
    call = {"type": "shell_call", "id": "sh_5f1c07d2a9b84e36", "call_id": "c", "action": {"commands": ["cc geo.c"]}}
    failure = {"stdout": "", "stderr": link_error("geo"), "outcome": {"type": "exit", "exit_code": 1}}
    turns: list[tuple[Json, Json]] = [
        (message("user", TASK), responses("8b20e6c4d7f1493a", None, "It costs ninety euros.")[0]),
        (message("user", "Link it."), {"id": "second", "output": [call]}),
        ({"type": "shell_call_output", "call_id": "c", "output": [failure]}, responses("last", None, "Goodbye.")[0]),
    ]
    with shop.gateway() as one, shop.gateway() as other:
        for run, urls in [("alone", [one] * 3), ("replicas", [one, other, one])]:
            items: list[Json] = []
            for url, (item, response) in zip(urls, turns, strict=True):
                shop.reply(response)
                body = {"model": "m", "input": [*items, item], "tools": [{"type": "shell"}]}
                HTTP.post(f"{url}/v1/responses", json=body, headers={"Folklore-Run": run}).raise_for_status()
                items += [item, {"type": "item_reference", "id": response["output"][0]["id"]}]
            prompt = shop.correct(one, run)
            assert [prompt.count(text) for text in ["ninety euros", "cc geo.c", "Goodbye."]] == [1, 1, 1], prompt


def test_a_task_is_found_in_each_of_its_forms(shop: Shop) -> None:
    example = [message("user", "Quote the weight."), message("assistant", "It is two.")]
    forms = {
        "examples": [*example, message("user", TASK)],
        "system": [message("system", TASK)],
        "cue": [message("system", TASK), message("user", "Please answer.")],
        "escaped": [message("user", r'{"body": "Quote the\npallet r\u0061te."}')],
    }
    with shop.gateway() as url:
        for run, messages in forms.items():
            assert shop.ask(url, run, *messages), run
            assert TASK in shop.correct(url, run)
        tasks = [run["task"] for run in shop.fleet.owner.daemon.cli("runs", "--all")["runs"]]
        assert sum(TASK in task for task in tasks) == len(forms), tasks

        other_task = message("user", "Name the capital of Peru.")
        assert not shop.ask(url, "in an example", message("user", TASK), example[1], other_task)
        assert not shop.ask(url, "in a policy", message("system", TASK), other_task)
        assert shop.ask(url, "dialogue", message("user", TASK), message("assistant", "Where?"), message("user", "Lima"))


def test_a_recorded_run_also_reads_escaped_json_and_takes_no_blame_for_an_outage(shop: Shop) -> None:
    shop.reply({"error": {"message": "overloaded"}}, 503)
    run = shop.fleet.owner.memory.run(r'{"body": "Quote the\npallet r\u0061te."}')
    assert PALLETS in run.context.text
    client = openai.OpenAI(base_url=shop.upstream.url, api_key="key", max_retries=0)
    with pytest.raises(openai.InternalServerError), client, run:
        client.responses.create(model="m", input=TASK)
    assert run.result
    assert not shop.record()


def test_the_sdk_resumes_a_gateways_run_and_its_outcome_counts_once(shop: Shop) -> None:
    with shop.gateway() as url:
        assert shop.ask(url, "job")
        with shop.fleet.owner.memory.run(TASK, name="job") as run:
            assert [step.action for step in run.steps] == ["respond: It is two."]
            run.step("send_quote", "sent")
            run.end("success")
    assert shop.record().startswith("1 of 1 ")
