"""Random turns, interrupts, forks and deletions at three daemons. `THREAD_SEEDS=50` tries more seeds."""

import copy
import functools
import os
import random
from collections.abc import Callable, Iterator
from contextlib import suppress
from dataclasses import dataclass, field, replace
from typing import Any, TypedDict

import pytest
from langgraph.checkpoint.sqlite import SqliteSaver
from langgraph.graph import START, StateGraph
from langgraph.types import Command, interrupt

from daemons import TIMEOUT, Daemon
from folklore_memory import Memory, TakenOverError, UnavailableError
from folklore_memory.langgraph import FolkloreSaver
from folklore_memory.langgraph._entries import Address
from graphs import State
from threads import config, team, wait_for_copies

SEEDS = range(1, int(os.environ.get("THREAD_SEEDS", "1")) + 1)
THREADS = ["a", "b", "c"]
ROUNDS = 4
ACTIONS_PER_ROUND = 14

# A checkpoint's thread, namespace and id.
Name = tuple[str, str, str]


class Review(TypedDict, total=False):
    goal: int
    payload: Any


def build(saver: Any, on_step: Callable[[], object] = int) -> Any:
    """Runs `note` beside a subgraph, which interrupts if the goal is odd."""

    def note(_: State) -> State:
        on_step()
        return {"done": ["noted"]}

    def ask(state: Review) -> Review:
        return {"payload": interrupt("Sure?")} if state["goal"] % 2 else {}

    review = StateGraph(Review).add_sequence([("check", lambda _: {}), ask]).add_edge(START, "check").compile()
    builder = StateGraph(State).add_node(note).add_node("review", review)
    builder.add_node("reply", lambda state: {"done": [f"reply to {state.get('payload')}"]})
    # Not one joining edge, whose set LangGraph changes while it is being saved in the background.
    for branch in ("note", "review"):
        builder.add_edge(START, branch).add_edge(branch, "reply")
    return builder.compile(checkpointer=saver)


@dataclass(frozen=True)
class Action:
    kind: str
    thread: str
    number: int
    text: str
    durability: str
    # Where in the history a fork or replay starts, from 0 to 1.
    position: float

    @classmethod
    def draw(cls, rng: random.Random) -> "Action":
        [kind] = rng.choices(["turn", "update", "replay", "delete"], weights=[14, 2, 2, 1])
        # The longer text is stored in chunks.
        text = rng.randbytes(rng.choice([4, 3000])).hex()
        durability = rng.choice(["sync", "async", "exit"])
        return cls(kind, rng.choice(THREADS), rng.randrange(1000), text, durability, rng.random())

    def run(self, graph: Any) -> object:
        thread = config(self.thread)
        if self.kind == "delete":
            return graph.checkpointer.delete_thread(self.thread)
        points = [state.config for state in graph.get_state_history(thread) if "goal" in state.values]
        point = points[int(self.position * len(points))] if points else None
        if self.kind == "update" and point:
            return graph.get_state(graph.update_state(point, {"done": [self.text]}, as_node="reply")).values
        if self.kind == "replay" and point:
            result = graph.invoke(None, point, durability=self.durability)
        elif graph.get_state(thread).interrupts:
            result = graph.invoke(Command(resume=self.number), thread, durability=self.durability)
        else:
            result = graph.invoke({"done": [self.text], "goal": self.number}, thread, durability=self.durability)
        return result | {"__interrupt__": [question.value for question in result.get("__interrupt__", [])]}


def name_of(config: Any) -> Name:
    return tuple(config["configurable"][key] for key in ("thread_id", "checkpoint_ns", "checkpoint_id"))


def outline(graph: Any, thread: str) -> list[object]:
    """The thread's history without its ids and times, which differ from run to run."""
    history = list(graph.get_state_history(config(thread)))
    places = {name_of(state.config): place for place, state in enumerate(history)}
    return [
        (
            state.values,
            state.next,
            state.metadata["source"],
            state.metadata["step"],
            [question.value for question in state.interrupts],
            [(task.name, task.result) for task in state.tasks],
            state.parent_config and places.get(name_of(state.parent_config)),
        )
        for state in history
    ]


def steps_of_all_threads(saver: Any) -> list[tuple[str, int]]:
    """Without those of subgraphs, whose order among the others depends on timing."""
    named = ((name_of(saved.config), saved.metadata["step"]) for saved in saver.list(None))
    return [(thread, step) for (thread, namespace, _), step in named if not namespace]


@dataclass
class Ledger:
    """What the daemons have acknowledged, and what deletions have made of it."""

    values: dict[Name, object] = field(default_factory=dict)
    # The ids of the tasks whose writes were acknowledged.
    tasks: dict[Name, set[str]] = field(default_factory=dict)
    # The sites at which these checkpoints were written since the last heal.
    recent: dict[Name, Daemon] = field(default_factory=dict)
    # The threads that were deleted since the last heal, each with its site.
    deletions: list[tuple[str, Daemon]] = field(default_factory=list)
    deleted: set[Name] = field(default_factory=set)
    # A deletion at another site may or may not have reached their site first.
    maybe_deleted: set[Name] = field(default_factory=set)

    def note_checkpoint(self, site: Daemon, name: Name, parent: Name | None, values: object) -> None:
        self.values[name] = values
        self.recent[name] = site
        if parent in self.deleted:
            self.deleted.add(name)
        elif any(thread == name[0] and other is not site for thread, other in self.deletions):
            self.maybe_deleted.add(name)

    def note_deletion(self, site: Daemon, thread: str) -> None:
        self.deletions.append((thread, site))
        for name in self.values:
            if name[0] == thread:
                # Another site may have begun the thread anew after a deletion of its own, unknown to this one.
                writer = self.recent.get(name, site)
                is_anew = writer is not site and any(it == thread for it, _ in self.deletions[:-1])
                (self.maybe_deleted if is_anew else self.deleted).add(name)

    def note_heal(self) -> None:
        self.recent.clear()
        self.deletions.clear()

    def check(self, saver: FolkloreSaver) -> None:
        stored = {name_of(saved.config): saved for saved in saver.list(None)}
        assert not self.deleted & stored.keys(), "deleted checkpoints are back"
        for name in self.values.keys() - self.deleted - self.maybe_deleted:
            assert name in stored, "an acknowledged checkpoint is lost"
            assert stored[name].checkpoint["channel_values"] == self.values[name], "a checkpoint has changed"
            tasks = {task for task, _, _ in stored[name].pending_writes}
            assert tasks >= self.tasks.get(name, set()), "acknowledged writes are lost"


class RecordingSaver(FolkloreSaver):
    def __init__(self, site: Daemon, ledger: Ledger) -> None:
        # Without retries, so that a turn ends as soon as its daemon is killed.
        super().__init__(Memory(home=site.home, bank="team", autostart=False, timeout=TIMEOUT, retries=0))
        self.site = site
        self.ledger = ledger

    def put(self, config: Any, checkpoint: Any, *others: Any) -> Any:
        saved = super().put(config, checkpoint, *others)
        parent = name_of(config) if config["configurable"].get("checkpoint_id") else None
        self.ledger.note_checkpoint(self.site, name_of(saved), parent, copy.deepcopy(checkpoint["channel_values"]))
        return saved

    def put_writes(self, config: Any, writes: Any, task_id: str, task_path: str = "") -> None:
        super().put_writes(config, writes, task_id, task_path)
        if writes:
            self.ledger.tasks.setdefault(name_of(config), set()).add(task_id)

    def delete_thread(self, thread_id: str) -> None:
        super().delete_thread(thread_id)
        self.ledger.note_deletion(self.site, thread_id)


class WinnerTakesAll(RecordingSaver):
    """An injected bug: of rival branches, only the latest is kept."""

    def forks(self, config: Any) -> Any:
        forks = super().forks(config)
        with self._threads.using(config["configurable"]["thread_id"]) as thread:
            thread.drop([Address(*name_of(fork)[1:]) for fork in forks], generation=None)
        return forks


@pytest.fixture
def sites(daemon: Daemon, peer: Daemon, new_daemon: Callable[[], Daemon]) -> list[Daemon]:
    third = new_daemon()
    third.cli("init", "--join", daemon.cli("bank", "invite", "team")["ticket"])
    third.start().cli("sync", "--wait")
    return [daemon, peer, third]


@pytest.fixture
def sqlite() -> Iterator[SqliteSaver]:
    with SqliteSaver.from_conn_string(":memory:") as saver:
        yield saver


@pytest.mark.parametrize("seed", SEEDS)
def test_without_faults_three_sites_act_as_one_sqlite_saver(
    sites: list[Daemon], sqlite: SqliteSaver, seed: int
) -> None:
    rng = random.Random(seed)
    expected = build(sqlite)
    graphs = [build(FolkloreSaver(team(site))) for site in sites]
    for _ in range(ROUNDS * ACTIONS_PER_ROUND):
        action = Action.draw(rng)
        assert action.run(rng.choice(graphs)) == action.run(expected), action.kind
        assert outline(rng.choice(graphs), action.thread) == outline(expected, action.thread), action.kind

    wait_for_copies(*sites)
    for graph in graphs:
        assert steps_of_all_threads(graph.checkpointer) == steps_of_all_threads(sqlite)


def run_with_faults(sites: list[Daemon], seed: int, saver_class: type[RecordingSaver]) -> None:
    """Each round cuts off one or two sites, kills a daemon during a turn, heals, and checks every site."""
    rng = random.Random(seed)
    ledger = Ledger()
    savers = {site: saver_class(site, ledger) for site in sites}
    fork_count = 0
    for _ in range(ROUNDS):
        cut_off = rng.sample(sites, rng.choice([1, 2]))
        for site in cut_off:
            site.kill()
            site.start_cut_off()
        fatal_number = rng.randrange(ACTIONS_PER_ROUND)
        for number in range(ACTIONS_PER_ROUND):
            site = rng.choice(sites)
            action = Action.draw(rng)
            if number == fatal_number:
                kill_during(replace(action, kind="turn"), savers[site])
                site.start_cut_off() if site in cut_off else site.start()
            else:
                # A site that has just started may learn of a rival during the turn.
                with suppress(TakenOverError):
                    action.run(build(savers[site]))
        for site in cut_off:
            site.kill()
            site.start()
        wait_for_copies(*sites)
        ledger.note_heal()

        threads = [config(thread) for thread in THREADS]
        forks = [[saver.forks(thread) for thread in threads] for saver in savers.values()]
        latest = [[saver.get_tuple(thread) for thread in threads] for saver in savers.values()]
        for saver in savers.values():
            ledger.check(saver)
        assert latest == [latest[0]] * len(sites), "the sites disagree on the latest checkpoint"
        assert forks == [forks[0]] * len(sites), "the sites disagree on the forks"
        fork_count += sum(map(len, forks[0]))
    assert fork_count
    assert ledger.values.keys() - ledger.deleted - ledger.maybe_deleted


def kill_during(action: Action, saver: RecordingSaver) -> None:
    """Kills the daemon while the graph's other branch is saving, or after the turn if that has no such step."""
    kill = functools.cache(saver.site.kill)
    with suppress(UnavailableError, TakenOverError):
        action.run(build(saver, on_step=kill))
    kill()


@pytest.mark.parametrize("seed", SEEDS)
def test_partitions_and_kills_lose_no_acknowledged_checkpoint(sites: list[Daemon], seed: int) -> None:
    run_with_faults(sites, seed, RecordingSaver)


def test_heal_that_keeps_only_the_winner_is_noticed(sites: list[Daemon]) -> None:
    with pytest.raises(AssertionError, match="an acknowledged checkpoint is lost"):
        run_with_faults(sites, SEEDS[0], WinnerTakesAll)
