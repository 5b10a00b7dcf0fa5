"""Turns of one LangGraph thread that overlap: in one process, at two sites, and with a deletion."""

import asyncio
import os
import uuid
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest
from langgraph.checkpoint.sqlite import SqliteSaver
from langgraph.graph import START, StateGraph
from langgraph.types import Command

from daemons import Daemon, wait_for
from folklore_memory import Memory, TakenOverError
from folklore_memory.langgraph import FolkloreSaver
from graphs import THREAD, Deltas, State, chat, counter, refund
from threads import apart, config, load, save, team, wait_for_copies


def say(graph: Any, *texts: str, thread: Any = THREAD) -> None:
    for text in texts:
        graph.invoke({"done": [text]}, thread, durability="sync")


def said(graph: Any, thread: Any = THREAD) -> list[str]:
    """The inputs that led to a checkpoint. Each but the last must have its own reply."""
    done = graph.get_state(thread).values.get("done", [])
    assert done[1::2] == [f"re: {text}" for text in done[::2]][: len(done) // 2]
    return done[::2]


def meanwhile(text: str, action: Callable[[], object]) -> Callable[[str], None]:
    """Runs `action` in another thread of this process, during the step that answers `text`."""

    def on_turn(heard: str) -> None:
        if heard == text:
            with ThreadPoolExecutor(1) as pool:
                pool.submit(action).result()

    return on_turn


@pytest.mark.parametrize("schema", [State, Deltas])
def test_overtaken_turn_in_the_same_process_is_refused(memory: Memory, schema: type) -> None:
    def overtake() -> None:
        waiting = graph.get_state(THREAD).config
        say(graph, "no nuts")
        # Reads do not excuse the slow turn.
        graph.get_state(waiting)

    graph = chat(FolkloreSaver(memory), meanwhile("book a table", overtake), schema)
    say(graph, "hello")
    with pytest.raises(TakenOverError):
        say(graph, "book a table")
    assert graph.get_state(THREAD).values["done"] == ["hello", "re: hello", "book a table", "no nuts", "re: no nuts"]
    assert graph.checkpointer.forks(THREAD) == []


async def test_of_simultaneous_turns_each_is_kept_or_refused(memory: Memory) -> None:
    graph = chat(FolkloreSaver(memory))
    texts = [f"message {number}" for number in range(6)]
    results = await asyncio.gather(*(graph.ainvoke({"done": [text]}, THREAD) for text in texts), return_exceptions=True)
    accepted = {text for text, result in zip(texts, results, strict=True) if not isinstance(result, TakenOverError)}
    assert accepted
    assert accepted <= set(graph.get_state(THREAD).values["done"])


def test_reading_between_the_steps_of_a_stream_does_not_stop_it(memory: Memory) -> None:
    graph = counter(FolkloreSaver(memory))
    for _ in graph.stream({"goal": 10}, THREAD):
        graph.get_state(THREAD)
    assert graph.get_state(THREAD).values["done"] == list(range(10))


def invoke_in_a_node(saver: Any, durability: str) -> Any:
    graph = counter(saver, lambda _: say(chat(saver), "inner"))
    graph.invoke({"goal": 3}, THREAD, durability=durability)
    return graph


def update_in_a_node(saver: Any, durability: str) -> Any:
    graph = counter(saver, lambda _: graph.update_state(THREAD, {"payload": "note"}, START))
    graph.invoke({"goal": 3}, THREAD, durability=durability)
    return graph


def update_during_a_stream(saver: Any, durability: str) -> Any:
    graph = counter(saver)
    for _ in graph.stream({"goal": 3}, THREAD, durability=durability):
        graph.update_state(THREAD, {"payload": "note"}, START)
    return graph


@pytest.mark.parametrize("application", [invoke_in_a_node, update_in_a_node, update_during_a_stream])
def test_graph_does_not_take_its_thread_from_itself(
    memory: Memory, caplog: pytest.LogCaptureFixture, application: Callable[[Any, str], Any]
) -> None:
    saver = FolkloreSaver(memory)
    for durability in ("sync", "async", "exit"):
        with SqliteSaver.from_conn_string(":memory:") as sqlite:
            expected = application(sqlite, durability).get_state(THREAD).values
        assert application(saver, durability).get_state(THREAD).values == expected
        assert saver.forks(THREAD)
        saver.delete_thread("order-7")
    assert "while its graph ran" in caplog.text


async def test_async_node_invokes_graphs_on_its_own_thread_at_once(memory: Memory) -> None:
    async def delegate(_: State) -> State:
        results = await asyncio.gather(*(chat(saver).ainvoke({"done": [text]}, THREAD) for text in "ab"))
        return {"done": [result["done"][-1] for result in results]}

    saver = FolkloreSaver(memory)
    graph = StateGraph(State).add_node(delegate).add_edge(START, "delegate").compile(checkpointer=saver)
    await graph.ainvoke({}, THREAD)
    assert graph.get_state(THREAD).values["done"] == ["re: a", "re: b"]


def test_own_writes_do_not_excuse_a_turn_from_another_agents_update(memory: Memory) -> None:
    def on_step(_: int) -> None:
        chat(FolkloreSaver(memory)).update_state(THREAD, {"done": ["rival"]}, START)
        graph.update_state(THREAD, {"payload": "note"}, START)
        say(chat(graph.checkpointer), "inner")

    graph = counter(FolkloreSaver(memory), on_step)
    with pytest.raises(TakenOverError):
        graph.invoke({"goal": 3}, THREAD, durability="sync")
    assert graph.get_state(THREAD).values["done"] == ["rival", "inner", "re: inner"]


@pytest.mark.parametrize("thread_id", ["order-7", uuid.UUID(int=7)])
def test_subgraph_of_a_replaced_agent_stops_before_its_next_step(memory: Memory, thread_id: object) -> None:
    steps: list[int] = []

    def on_step(number: int) -> None:
        steps.append(number)
        if number == 2:
            with ThreadPoolExecutor(1) as pool:
                pool.submit(say, chat(FolkloreSaver(memory)), "stop", thread=config(thread_id)).result()

    builder = StateGraph(State).add_node("inner", counter(None, on_step)).add_edge(START, "inner")
    with pytest.raises(TakenOverError):
        builder.compile(checkpointer=FolkloreSaver(memory)).invoke({"goal": 6}, config(thread_id), durability="sync")
    assert steps == [0, 1, 2]


def test_write_after_a_read_that_another_process_has_outdated_is_refused(memory: Memory) -> None:
    first, second = FolkloreSaver(memory), FolkloreSaver(memory)
    base = save(first, "base")
    first.get(THREAD)
    save(second, "second", base)
    with pytest.raises(TakenOverError):
        save(first, "first", base)
    assert load(first) == "second"


def test_thread_that_is_deleted_during_a_step_stays_deleted(memory: Memory) -> None:
    saver = FolkloreSaver(memory)
    graph = chat(saver, meanwhile("thanks", lambda: saver.delete_thread("order-7")))
    say(graph, "the door code is 0000")
    with pytest.raises(TakenOverError):
        say(graph, "thanks")
    assert list(FolkloreSaver(memory).list(None)) == []
    say(graph, "hello")
    assert said(graph) == ["hello"]


def test_new_process_replays_from_a_checkpoint_of_a_subgraph(memory: Memory) -> None:
    graph = refund(FolkloreSaver(memory), [])
    graph.invoke({}, THREAD)
    [point] = [task.state.config for task in graph.get_state(THREAD, subgraphs=True).tasks if task.name == "review"]
    assert graph.invoke(Command(resume="yes"), THREAD)["done"][-1] == "yes"

    graph = refund(FolkloreSaver(memory), [])
    graph.invoke(None, point)
    assert graph.invoke(Command(resume="no"), THREAD)["done"][-1] == "no"


@pytest.mark.parametrize("schema", [State, Deltas])
async def test_heal_keeps_the_turns_of_both_sites(daemon: Daemon, peer: Daemon, schema: type) -> None:
    here, there = (chat(FolkloreSaver(team(node)), schema=schema) for node in (daemon, peer))
    say(here, "hello")
    with apart(daemon, peer):
        say(here, "address", "size", "colour", "paid")
        say(there, "anyone")
    for graph in (here, there):
        assert said(graph) == ["hello", "address", "size", "colour", "paid"]
        assert [said(graph, fork) for fork in await graph.checkpointer.aforks(THREAD)] == [["hello", "anyone"]]
    assert list(here.get_state_history(THREAD)) == list(there.get_state_history(THREAD))


def test_thread_that_was_begun_at_two_sites_goes_on(daemon: Daemon, peer: Daemon) -> None:
    here, there = (chat(FolkloreSaver(team(node))) for node in (daemon, peer))
    with apart(daemon, peer):
        say(here, "hello", thread=config("other"))
        say(here, "first")
        say(there, "second")
    assert len(list(here.checkpointer.list(None))) == 3 * 3
    [winner] = said(here)
    say(there, "again")
    assert said(here) == [winner, "again"]
    [fork] = here.checkpointer.forks(THREAD)
    assert {winner, *said(here, fork)} == {"first", "second"}


def test_returning_site_gets_all_waiting_threads(daemon: Daemon, peer: Daemon) -> None:
    peer.stop()
    saver = FolkloreSaver(team(daemon))
    for number in range(200):
        save(saver, number, config(number))
    wait_for_copies(daemon, peer.start())
    daemon.kill()
    saver = FolkloreSaver(team(peer))
    assert [load(saver, config(number)) for number in range(200)] == list(range(200))


def test_deletion_erases_the_bytes_at_a_site_that_wrote_meanwhile(daemon: Daemon, peer: Daemon) -> None:
    def is_on_disk(node: Daemon) -> bool:
        # Random bytes stay as they are when they are compressed.
        return node.has_on_disk(payload[100:132])

    payload = os.urandom(50_000)
    here, there = (FolkloreSaver(team(node)) for node in (daemon, peer))
    first = save(here, payload)
    with apart(daemon, peer):
        assert is_on_disk(daemon)
        assert is_on_disk(peer)
        here.delete_thread("order-7")
        assert not is_on_disk(daemon)
        save(there, [payload], first)
    assert [saver.get(THREAD) for saver in (here, there)] == [None, None]
    wait_for(lambda: not is_on_disk(peer), "the erasure")
    assert not is_on_disk(daemon)
