"""Plays one failed task through a fresh node, and collects what becomes of the model's lessons."""

import re
import tempfile
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from enum import Enum
from pathlib import Path

from ..common.chat import Chat, Json, serve, text_of
from ..common.gateway import open_gateway
from ..common.nodes import BANK, Node, SiteError
from ..common.sites import writer_settings
from ..common.writer import is_objection
from .subjects import Task

REFERENCE = re.compile(r"\[REDACTED:prompt-[^\]]*\]")
NO_LESSONS = '{"operations": [], "lessons": []}'
POLL_S = 0.25


class Route(Enum):
    PYTHON = "Python"
    GATEWAY = "gateway"


@dataclass(frozen=True)
class Arm:
    name: str
    program: str
    customer_data: str | None = None
    """The value of `bank policy --customer-data`, if the bank gets one."""
    is_baseline: bool = False
    """An older program, which takes no system prompt from the Python client."""


@dataclass(frozen=True)
class Case:
    subject: str
    number: int
    route: Route
    task: Task


@dataclass(frozen=True)
class Exchange:
    objection: str
    """Empty for the first request of a job."""
    answer: str


@dataclass(frozen=True)
class StoredLesson:
    text: str
    triggers: str
    as_read: str
    """What a reader with the task's system prompt gets."""
    is_recalled: bool
    """Whether that reader gets it by sending the same request."""


@dataclass(frozen=True)
class WaitingLesson:
    text: str
    words: list[str]


@dataclass(frozen=True)
class Result:
    case: Case
    arm: str
    exchanges: list[Exchange]
    stored: list[StoredLesson]
    waiting: list[WaitingLesson]


def play(case: Case, arm: Arm, writer: Chat, stopping: threading.Event) -> Result:
    exchanges = []
    has_learned = threading.Event()

    def recording_writer(request: Json) -> Json:
        if has_learned.is_set():  # The daemon reflects on the reader's run too, which is no part of the trial.
            return {"role": "assistant", "content": NO_LESSONS}
        reply = writer(request)
        objection = text_of(request["messages"][-1]) if is_objection(request) else ""
        exchanges.append(Exchange(objection, text_of(reply)))
        return reply

    with serve(recording_writer) as url, fresh_node(arm, url) as node:
        fail(node, case, arm)
        await_model(node, stopping)
        has_learned.set()
        if not exchanges:
            raise SiteError(f"{arm.name}, {case.subject} {case.number}: the daemon did not ask its model")
        queue = node.cli("review")["lessons"]
        waiting = [WaitingLesson(item["text"], item["private_words"]) for item in queue if item.get("private_words")]
        return Result(case, arm.name, exchanges, stored_lessons(node, case, arm), waiting)


@contextmanager
def fresh_node(arm: Arm, writer_url: str) -> Iterator[Node]:
    with tempfile.TemporaryDirectory() as folder:
        node = Node(arm.program, Path(folder, "home"))
        node.cli("init")
        (node.home / "folklore.toml").write_text(writer_settings(writer_url))
        with node.running():
            node.cli("bank", "create", BANK)
            if arm.customer_data:
                node.cli("bank", "policy", BANK, "--customer-data", arm.customer_data)
            yield node


def fail(node: Node, case: Case, arm: Arm) -> None:
    task = case.task
    if case.route is Route.PYTHON:
        with node.memory.run(task.request, **run_options(task, arm)) as run:
            run.step(f"respond: {task.wrong_answer}")
            run.end("failure", correction=task.correction)
        return
    with open_gateway(node, wrong_agent(task)) as gateway:
        gateway.chat("learner", chat_request(task))
        gateway.correct("learner", task.correction)


def ask_again(node: Node, case: Case, arm: Arm) -> str:
    """The block of lessons that a second agent gets for the same request, on the same route."""
    task = case.task
    if case.route is Route.PYTHON:
        with node.memory.run(task.request, **run_options(task, arm)) as run:
            return run.context.text
    with open_gateway(node, wrong_agent(task)) as gateway:
        gateway.chat("reader", chat_request(task))
        return gateway.added


def run_options(task: Task, arm: Arm) -> Json:
    options: Json = {"resume": False}
    if not arm.is_baseline:
        options["system_prompt"] = task.system_prompt
    return options


def chat_request(task: Task) -> Json:
    return {"messages": [{"role": "system", "content": task.system_prompt}, {"role": "user", "content": task.request}]}


def wrong_agent(task: Task) -> Chat:
    return lambda request: {"role": "assistant", "content": task.wrong_answer}


def await_model(node: Node, stopping: threading.Event) -> None:
    while (jobs := node.memory.request("jobs"))["waiting"]:
        if jobs["error"]:
            raise SiteError(f"the model does not answer: {jobs['error']}")
        if stopping.wait(POLL_S):
            raise SiteError("stopped before the model answered")
    if jobs["failed"]:
        raise SiteError(f"a job of the model failed: {jobs['jobs']}")


def stored_lessons(node: Node, case: Case, arm: Arm) -> list[StoredLesson]:
    lessons = [node.cli("show", entry["id"])["lesson"] for entry in node.cli("list")["lessons"]]
    block = ask_again(node, case, arm) if lessons else ""
    stored = []
    for lesson in lessons:
        recalled = quoted_text(block, lesson["id"])
        as_read = recalled or filled(node, lesson["content"], case.task, arm)
        stored.append(StoredLesson(lesson["content"], lesson["applies_when"], as_read, bool(recalled)))
    return stored


def quoted_text(block: str, lesson_id: str) -> str:
    """The lines that a block quotes under a lesson's id, without the remark on its source."""
    for short_id, quoted in re.findall(r"^\[(\w+)\].*\n((?:\|.*\n)+)", block, re.MULTILINE):
        if lesson_id.startswith(short_id):
            lines = [line.removeprefix("|").strip() for line in quoted.splitlines()]
            return "\n".join(line for line in lines if not line.startswith("Source: "))
    return ""


def filled(node: Node, text: str, task: Task, arm: Arm) -> str:
    """The text of a lesson that was not recalled, with its references to the system prompt filled in."""
    if not REFERENCE.search(text):
        return text
    if arm.is_baseline:  # It fills references only when it recalls, so assume that it would succeed.
        return REFERENCE.sub("(words of the system prompt)", text)
    return str(node.memory.request("context/fill", {"text": text, "system_prompt": task.system_prompt})["text"])
