import re
import subprocess
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from pathlib import Path

import pytest

from .desk import Call, Desk, Worker
from .desk_client import AGENT, FINISHED, PAGE_CHARS, SCREENER, WRITER, Client, open_desk, status
from .writer import desk_writers

Post = Callable[[Call], Future[str | None]]


@pytest.fixture
def desk(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Desk:
    monkeypatch.setattr(f"{__package__}.desk.POLL_S", 0.01)
    monkeypatch.setattr(f"{__package__}.desk_client.IDLE_S", 0)
    monkeypatch.setattr(f"{__package__}.desk_client.IDLE_WITH_BACKLOG_S", 0)
    return open_desk(tmp_path)


@pytest.fixture
def post(desk: Desk) -> Iterator[Post]:
    cancelled = threading.Event()

    def post_call(call: Call) -> Future[str | None]:
        earlier = len(desk.waiting())
        reply = pool.submit(desk.ask, call, cancelled)
        await_calls(desk, earlier + 1)
        return reply

    with ThreadPoolExecutor() as pool:
        yield post_call
        cancelled.set()


def await_calls(desk: Desk, count: int) -> None:
    deadline = time.monotonic() + 60
    while len(desk.waiting()) < count:
        assert time.monotonic() < deadline
        time.sleep(0.01)


def topics_of_a_fresh_model(desk: Desk, role: str) -> list[str]:
    client = Client(desk, Worker(role))
    shown = client.start()
    while FINISHED not in shown:
        shown += client.reply("{}")
    return sorted(re.findall(r"topic (\w+)", shown))


def test_a_writer_gets_one_call_about_a_project_even_from_several_commands(desk: Desk) -> None:
    with (
        ThreadPoolExecutor(4) as pool,
        desk_writers(desk.folder)("pots") as pots,
        desk_writers(desk.folder)("pots") as pots_in_another_arm,
        desk_writers(desk.folder)("cups") as cups,
    ):
        first = [{"role": "user", "content": "topic pots"}]
        objection = [*first, {"role": "assistant", "content": "{}"}, {"role": "user", "content": "Try again."}]
        replies = [
            pool.submit(pots, {"messages": first}),
            pool.submit(pots_in_another_arm, {"messages": objection}),
            pool.submit(pots, {"messages": [{"role": "system", "content": 'Give "verdicts" on topic danger'}]}),
            pool.submit(cups, {"messages": [{"role": "user", "content": "topic cups"}]}),
        ]
        await_calls(desk, len(replies))

        assert re.search("writer: 3 calls about 2 projects .* 2 needed", status(desk))
        assert topics_of_a_fresh_model(desk, WRITER) == ["cups", "pots"]
        assert topics_of_a_fresh_model(desk, WRITER) == ["pots"]
        assert topics_of_a_fresh_model(desk, SCREENER) == ["danger"]
        assert [reply.result()["content"] for reply in replies] == ["{}"] * 4


def test_the_call_of_a_silent_model_goes_to_another(desk: Desk, post: Post, monkeypatch: pytest.MonkeyPatch) -> None:
    post(Call(WRITER, "pots", "topic pots"))
    Client(desk, Worker(WRITER)).start()
    assert topics_of_a_fresh_model(desk, WRITER) == []
    monkeypatch.setattr(f"{__package__}.desk.LEASE_S", 0)
    assert topics_of_a_fresh_model(desk, WRITER) == ["pots"]


def test_the_script_takes_only_a_complete_reply_after_the_last_page(desk: Desk, post: Post) -> None:
    def run(*arguments: str, stdin: str = "") -> str:
        return subprocess.check_output([desk.folder / AGENT, *arguments], input=stdin, text=True)

    reply = post(Call(AGENT, "pots", "x" * PAGE_CHARS + "last page", keys=["1"]))
    assert "last page" not in run("start")
    post(Call(AGENT, "pots", "another arm"))
    post(Call(AGENT, "cups", "another project"))
    (worker,) = desk.workers()
    assert run(worker.id, "reply", stdin='{"1": "early"}').startswith("Not sent")
    assert "last page" in run(worker.id, "more")
    assert run(worker.id, "reply", stdin='{"2": "keep"}').startswith("Not sent")
    assert "another project" in run(worker.id, "reply", stdin='{"1": "keep"}')
    assert reply.result() == '{"1": "keep"}'
