"""Site A learns behind a cut link, the link heals, and site B attempts each of its tasks in every arm."""

import logging
from collections.abc import Iterator
from dataclasses import dataclass, field

from ..agent_benchmark.baselines import TrajectoryIndex
from ..agent_benchmark.sites import BANK, partition, two_sites
from .agent import Episode, attempt
from .arms import gateway, with_trajectories
from .author import Author, await_reflections
from .relay import Relay, Send, serve
from .tasks import Task

logger = logging.getLogger(__package__)

MAX_LESSONS = 1000
NO_MEMORY, RAW, FOLKLORE = ARMS = ("no memory", "raw trajectories", "Folklore")


@dataclass(frozen=True)
class Setup:
    model: Send
    program: str
    author: Author | None = None
    """Without one, only the rules write lessons."""
    max_steps: int = 20
    has_trajectories: bool = True


@dataclass
class Results:
    site_a: list[Episode] = field(default_factory=list)
    failed_reflections: int = 0
    lessons: list[str] = field(default_factory=list)
    """What site B had after the link healed."""
    arms: dict[str, list[Episode]] = field(default_factory=dict)
    """Site B's episodes, with the same tasks in each arm."""


def run_experiment(setup: Setup, tasks_a: list[Task], tasks_b: list[Task]) -> Iterator[Results]:
    """Yields the results so far after each task of site B.

    Site A's agent gets no notes, so both memories start from the same runs. At site B both go on learning, Folklore
    by its rules alone.
    """
    relay, results = Relay(setup.model), Results()

    def run(label: str, task: Task, send: Send) -> Episode:
        episode = attempt(task, relay.conversation(send), setup.max_steps)
        logger.info("%s, %s: solved=%s failed_calls=%d", label, task.id, episode.solved, episode.failed_calls)
        return episode

    settings = setup.author.settings() if setup.author else ""
    with two_sites(setup.program, settings) as (a, b), serve(relay.complete) as upstream:
        with partition(a, b), gateway(a, upstream) as proxy:
            for task in tasks_a:
                with proxy.run(task.id) as send:
                    results.site_a.append(run("site A", task, relay.unaided(send)))
                results.failed_reflections = await_reflections(a)
        ids = [lesson["id"] for lesson in b.memory.request("list", {"bank": BANK, "limit": MAX_LESSONS})["lessons"]]
        results.lessons = sorted(b.memory.show(lesson).content for lesson in ids)
        with gateway(b, upstream) as proxy:
            for task in tasks_b:
                episodes = {NO_MEMORY: run(NO_MEMORY, task, relay.complete)}
                if setup.has_trajectories:
                    earlier = results.site_a + results.arms.get(RAW, [])
                    index = TrajectoryIndex([episode.transcript() for episode in earlier])
                    episodes[RAW] = run(RAW, task, with_trajectories(index, relay.complete))
                with proxy.run(task.id) as send:
                    episodes[FOLKLORE] = run(FOLKLORE, task, send)
                for arm, episode in episodes.items():
                    results.arms.setdefault(arm, []).append(episode)
                yield results
