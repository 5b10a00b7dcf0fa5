"""Scores are kept, and even a window of one task has its scored attempts. Names are invented."""

import json
import re
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import httpx
import pytest

from daemons import TIMEOUT, Daemon, wait_for
from folklore_memory import Memory, report_outcome, tool_action
from gateways import Handler, Json, Received, Upstream, chat, gateway
from routes import Call, Job

TASK = "Work out the dairy's quarterly spoilage rate from the records."
RECORDS = '{"spoiled": 12, "delivered": 400, "returned": 40, "note": "the counts of the whole quarter"}'
RULE = "Work out a spoilage rate net of returns."
CUSTOMER = "Oriel Vantongeren"


class Desk:
    """A fleet's site with a scripted writer. Its runs are recorded, unless it has a gateway's `url`."""

    def __init__(self, daemon: Daemon) -> None:
        self.daemon = daemon
        self.url = ""
        self.prompts: list[str] = []
        self.operations: list[Json] = []
        self.may_answer = threading.Event()
        self.may_answer.set()

    def respond(self, handler: Handler, request: Received) -> None:
        if request.method == "GET":
            return handler.reply(b'{"id": "writer", "data": [{"id": "writer"}]}')
        if reply := request.json.get("reply"):
            return handler.reply(json.dumps({"choices": [{"message": reply, "finish_reason": "stop"}]}).encode())
        self.prompts.append(request.json["messages"][-1]["content"])
        self.may_answer.wait(TIMEOUT)
        return handler.reply(json.dumps(chat("id", None, json.dumps({"operations": self.operations}))[0]).encode())

    def will_write(self, text: str, quoted_run: str, **fields: str) -> None:
        self.operations = [{"quote": f"basis_{quoted_run}", "action": "add", "kind": "strategy", "text": text} | fields]

    def work(self, name: str, task: str = TASK, records: str = RECORDS, tool: str = "find", **scope: str) -> None:
        tools = [{"type": "function", "function": {"name": tool}}]
        if self.url and not scope:
            messages = Job(name, task, [Call(tool, {}, records)], f"basis_{name}", "").messages()
            with httpx.Client(headers={"Folklore-Run": name}, timeout=TIMEOUT, trust_env=False) as client:
                for end in (1, 3):
                    body = {"model": "m", "messages": messages[:end], "tools": tools, "reply": messages[end]}
                    client.post(f"{self.url}/v1/chat/completions", json=body).raise_for_status()
            return
        with Memory(home=self.daemon.home, autostart=False, **{"bank": "fleet", **scope}) as memory:
            run = memory.run(task, name=name, tools=tools, resume=False)
            run.step(tool_action(tool, {}), records)
            run.step(f"respond: basis_{name}")

    def grade(self, name: str, score: float) -> None:
        if self.url:
            assert report_outcome(name, score, pass_mark=1, gateway=self.url, timeout=TIMEOUT)
        else:
            with Memory(home=self.daemon.home, autostart=False) as memory:
                memory.grade(name, score, pass_mark=1)

    def attempt(self, name: str, score: float, **work: str) -> None:
        self.work(name, **work)
        self.grade(name, score)
        self.settle()

    def post(self, route: str, **body: Any) -> Any:
        url = f"{self.daemon.url}/v1/{route}"
        response = httpx.post(url, json=body, headers=self.daemon.headers, timeout=TIMEOUT, trust_env=False)
        return response.raise_for_status().json()

    def settle(self) -> None:
        wait_for(lambda: not self.daemon.cli("jobs")["waiting"], "the writer")

    def compared(self) -> list[str]:
        """The runs in the latest prompt, in its order."""
        return re.findall(r"^> basis_(\w+)", self.prompts[-1], re.MULTILINE)

    def lessons(self) -> str:
        return json.dumps(self.daemon.cli("list"))


@pytest.fixture(params=["gateway", "recorded"])
def desk(request: pytest.FixtureRequest, new_daemon: Callable[[], Daemon], upstream: Upstream) -> Iterator[Desk]:
    desk = Desk(new_daemon())
    upstream.respond = desk.respond
    desk.daemon.cli("fleet", "init", "--model", "writer", "--model-url", upstream.url, "--trials", "off")
    desk.daemon.restart_with_edit("window = 100\n")
    desk.prompts.clear()
    if request.param == "gateway":
        with gateway(desk.daemon, upstream.url) as desk.url:
            yield desk
    else:
        yield desk


def test_attempts_are_ranked_across_a_crash_and_late_or_changed_grades(desk: Desk) -> None:
    desk.attempt("net", 0.85)
    assert "score 0.85" in desk.prompts[-1]
    desk.work("late")
    desk.post("end", run="late")
    desk.daemon.kill()
    desk.daemon.start()
    desk.will_write(RULE, "gross")
    desk.attempt("gross", 0)
    assert desk.compared() == ["net", "gross"]
    assert desk.prompts[-1].count("the whole quarter") == 1
    assert RULE in desk.lessons()

    desk.operations = []
    desk.daemon.cli("end", "late", "--score", "1", "--pass-mark", "1")
    desk.settle()
    assert desk.compared() == ["late", "net", "gross"]
    assert "(from some of these attempts" in desk.prompts[-1]

    calls = len(desk.prompts)
    for is_known in (False, True):
        assert desk.post("end", run="gross", score=0.9, pass_mark=1)["known"] == is_known
        desk.settle()
    assert len(desk.prompts) == calls + 1
    assert desk.compared() == ["late", "gross", "net"]
    assert RULE not in desk.lessons()
    scores = desk.post("runs/recent", finished=True)["scores"]
    assert sorted(scores.values()) == [0.85, 0.9, 1]
    assert {run: desk.post("runs/show", id=run)["grade"]["score"] for run in scores} == scores


def test_parallel_attempts_are_all_read_and_a_held_task_survives_a_crash(desk: Desk) -> None:
    scores = {f"try{number}": number / 10 for number in range(10)}
    with ThreadPoolExecutor(4) as pool:
        list(pool.map(desk.work, scores))
        list(pool.map(desk.grade, scores, scores.values()))
    desk.settle()
    assert all(f"basis_{name}" in "".join(desk.prompts) for name in scores)
    best, *others, worst = desk.compared()
    assert (best, len(others), worst) == ("try9", 6, "try0")

    desk.work("crates", task="Count the crates.")
    desk.work("boxes", task="Count the crates.")
    assert desk.post("end", run="crates", score=0.2, pass_mark=1)["queued"] == 0
    desk.post("end", run="boxes", outcome="success")
    desk.daemon.kill()
    desk.daemon.start()
    wait_for(lambda: desk.compared() == ["boxes", "crates"], "the held task")


def test_other_tasks_agents_projects_banks_and_corrected_runs_stay_apart(desk: Desk) -> None:
    desk.attempt("first", 0.1)
    desk.attempt("task", 0.2, task="Count the crates.")
    desk.attempt("agent", 0.3, tool="ask_warehouse")
    if not desk.url:
        desk.daemon.cli("bank", "create", "other")
        desk.attempt("project", 0.4, project="example.com/acme/depot")
        desk.attempt("bank", 0.5, bank="other")
    desk.post("end", run="first", correction=RULE)
    desk.attempt("second", 0.6)
    assert desk.compared() == ["second"]
    assert not any("ATTEMPT" in prompt for prompt in desk.prompts)


def test_under_trials_only_equal_failures_get_a_guess(desk: Desk) -> None:
    desk.daemon.cli("bank", "policy", "fleet", "--trials", "on")
    for name, score in [("first", 0.2), ("same", 0.2), ("better", 0.6)]:
        desk.attempt(name, score)
    assert ["Your guess" in prompt for prompt in desk.prompts] == [True, True, False]
    assert [prompt.count("ATTEMPT") for prompt in desk.prompts] == [0, 2, 3]


def test_redaction_and_erasure_cover_an_attempt_that_is_not_the_best(desk: Desk) -> None:
    desk.attempt("worst", 0.1, records=json.dumps({"customer_name": CUSTOMER}))
    desk.will_write(f"Leave out the returns of {CUSTOMER}.", "best")
    desk.attempt("best", 0.9)
    assert CUSTOMER not in desk.lessons()
    assert CUSTOMER in json.dumps(desk.daemon.cli("review"))

    desk.operations = []
    desk.may_answer.clear()
    desk.work("third")
    desk.grade("third", 0.5)
    wait_for(lambda: desk.compared() == ["best", "third", "worst"], "the comparison")
    desk.daemon.cli("runs", "drop", "worst")
    assert not desk.daemon.has_on_disk(CUSTOMER.encode())
    desk.may_answer.set()
    wait_for(lambda: desk.compared() == ["best", "third"], "the comparison without the erased run")
