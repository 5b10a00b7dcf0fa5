"""A customer's name stays out of a bank in any letter case. The model is scripted, and all names are invented."""

import json
from collections.abc import Callable, Iterator

import pytest

from daemons import Daemon
from folklore_memory import Memory
from gateways import serving
from test_redaction import Author, settle

PROMPT = "You handle refunds."
INTRODUCTION = "Hi, this is Summer Winters, refund my parcel."
TASK = "Please refund my parcel."
RECORD = {"ok": True}
LESSON = "Close the case for {}, and send no message."

# The system prompt, the task, a tool's result, and the name as the correction and the lesson write it.
NAMES = [
    *((PROMPT, INTRODUCTION, RECORD, name) for name in ["summer winters", "SUMMER WINTERS", "summer-winters"]),
    (PROMPT, "hi, this is summer winters, refund my parcel", RECORD, "summer winters"),
    (PROMPT, "hi, this is summer winters, refund my parcel", RECORD, "Summer winters"),
    (PROMPT, "Please refund the parcel of SUMMER WINTERS today.", RECORD, "summer winters"),
    (PROMPT, "Summer Winters here. Refund my parcel.", RECORD, "summer winters"),
    (PROMPT, "Refund my parcel.\nRegards,\nSummer J. Winters\nLeeds", RECORD, "summer winters"),
    (PROMPT, "Please refund the parcel to Mark Price.", RECORD, "mark price"),
    (PROMPT, "My name is Summer Winters. All summer and in cold winters I waited.", RECORD, "summer winters"),
    (PROMPT, TASK, {"name": "Mark Green"}, "mark green"),
    (PROMPT, TASK, {"billed_to": "Summer Winters"}, "summer winters"),
    (f"{PROMPT} You are speaking with Summer Winters.", TASK, RECORD, "summer winters"),
    (PROMPT, "Здравствуйте, это Ольга Зимина, верните деньги.", RECORD, "ольге зиминой"),
    (PROMPT, TASK, {"customer_name": "ΝΙΚΟΣ ΛΕΚΚΑΣ"}, "λέκκας"),
    (PROMPT, TASK, {"customer_name": "İPEK IŞIK"}, "ışık"),  # noqa: RUF001
]
# The task, a tool's result, and a lesson that has no name.
ORDINARY = [
    (INTRODUCTION, RECORD, "In summer, a heater goes back by courier."),
    (INTRODUCTION, RECORD, "Cold winters delay the refund of a parcel."),
    (TASK, {"item": "Garden Hose"}, "Never repair a garden hose."),
    ("I paid with a Gift Card.", {"method": "Gift Card"}, "Send gift card refunds to the second group."),
    (TASK, {"error": "403 Access Denied"}, "On access denied, ask the manager."),
    ("Baggage Allowance\nMy bag was too heavy.", RECORD, "Check baggage allowance before the refund."),
]


@pytest.fixture
def author() -> Iterator[Author]:
    with serving() as server:
        yield Author(server)


def start(new_daemon: Callable[[], Daemon], author: Author, policy: str) -> Daemon:
    daemon = new_daemon()
    daemon.cli("init")
    settings = f"[induction]\nprovider = 'openai'\nmodel = 'm'\nurl = '{author.server.url}'\nscreen = false\n"
    (daemon.home / "folklore.toml").write_text(f"{settings}calls_an_hour = 1000\n")
    daemon.start()
    daemon.cli("bank", "create", "desk")
    daemon.cli("bank", "policy", "desk", "--customer-data", *policy.split())
    return daemon


def copied(daemon: Daemon, author: Author, prompt: str, task: str, record: object, lesson: str) -> list[str]:
    """The bank's new lessons, after a writer that lists no names has copied a correction."""

    def lessons() -> set[str]:
        return {entry["id"] for entry in daemon.cli("list", "--bank", "desk")["lessons"]}

    earlier = lessons()
    author.writes(lesson, lesson)
    with Memory(home=daemon.home, bank="desk") as memory, memory.run(task, system_prompt=prompt) as run:
        run.step("find_order {}", json.dumps(record, ensure_ascii=False))
        run.step("respond: Done.", "Are you sure?")
        run.end("failure", correction=lesson)
    settle(daemon)
    assert author.calls, "the writer was not asked"
    return [daemon.cli("show", lesson_id)["lesson"]["content"] for lesson_id in lessons() - earlier]


@pytest.mark.parametrize("policy", ["identifiers", "yes", "yes --correction-words no"])
def test_a_name_is_one_in_any_case(new_daemon: Callable[[], Daemon], author: Author, policy: str) -> None:
    daemon = start(new_daemon, author, policy)
    harmless = LESSON.format("each customer")
    assert copied(daemon, author, PROMPT, INTRODUCTION, RECORD, harmless) == [harmless]
    leaks = []
    for prompt, task, record, name in NAMES:
        stored = copied(daemon, author, prompt, task, record, LESSON.format(name))
        leaks += [(task, text) for text in stored if name in text]
    assert leaks == []


def test_ordinary_uses_of_such_words_are_shared(new_daemon: Callable[[], Daemon], author: Author) -> None:
    daemon = start(new_daemon, author, "identifiers")
    lost = [text for task, record, text in ORDINARY if copied(daemon, author, PROMPT, task, record, text) != [text]]
    assert lost == []


@pytest.mark.parametrize("policy", ["identifiers", "yes"])
def test_a_kind_of_thing_is_no_name(new_daemon: Callable[[], Daemon], author: Author, policy: str) -> None:
    daemon = start(new_daemon, author, policy)
    lesson = "Never repair a garden table."
    assert copied(daemon, author, PROMPT, "Please refund one Garden Table.", RECORD, lesson) == [lesson]
