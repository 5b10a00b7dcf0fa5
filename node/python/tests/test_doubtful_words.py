"""A new site asks its writer about each word before a lesson waits for it. All names are invented."""

import json
from collections.abc import Callable, Iterator

import pytest

from claims import Fleet, rule
from daemons import Daemon
from gateways import Upstream, serving

NOTE = "我是司徒婉晴。水壶漏水。It has the Zenvora coating and a Quillex lid."


@pytest.fixture
def writer() -> Iterator[Upstream]:
    with serving() as server:
        yield server


def questions(writer: Upstream) -> list[list[str]]:
    """The words of each objection."""
    texts = [request.json["messages"][-1]["content"] for request in writer.received if request.method == "POST"]
    lists = [text.partition("parts of words: ")[2] for text in texts]
    return [json.JSONDecoder().raw_decode(words)[0] for words in lists if words]


def answer(text: str, *terms: str) -> str:
    return json.dumps({"operations": [rule(text, "replace")], "terms": terms})


@pytest.mark.parametrize("expected", ["repair", None], ids=["failure", "pass"])
def test_the_writer_is_asked_about_each_doubtful_word(
    new_daemon: Callable[[], Daemon], writer: Upstream, expected: str | None
) -> None:
    fleet = Fleet(new_daemon, writer)
    site = fleet.add_site()
    first = "For a warranty claim about 漏水, check the Zenvora coating."
    second = f"{first} Then check the Quillex lid."
    answers = iter([answer(first, "Zenvora"), answer(second, "漏水"), answer(second, "Quillex")])
    fleet.write = lambda _: next(answers)
    site.learn("kettle", expected, note=NOTE)
    assert fleet.calls() == 3
    assert questions(writer) == [["漏水"], ["Quillex"]]
    assert second in site.advice()


def test_a_lesson_waits_for_a_name_after_one_question(new_daemon: Callable[[], Daemon], writer: Upstream) -> None:
    fleet = Fleet(new_daemon, writer)
    site = fleet.add_site()
    fleet.write = lambda _: answer("先处理司徒婉晴的申请。")
    site.learn("kettle", "repair", note=NOTE)
    assert questions(writer) == [["司徒婉晴"]]
    assert [item["private_words"] for item in site.post("review")["lessons"]] == [["司徒婉晴"]]
    assert not site.ids()
