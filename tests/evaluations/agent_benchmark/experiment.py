"""Site A learns behind a cut link, the link heals, and site B attempts its own tasks once in each arm."""

import logging
from collections.abc import Callable
from dataclasses import dataclass

from . import prompts
from .agent import Episode, Recall, attempt
from .baselines import TrajectoryIndex, irrelevant_lesson, no_memory, transcript
from .environment import Site, load_tasks
from .model import Message, Model
from .sites import partition, two_sites

logger = logging.getLogger(__name__)

NO_MEMORY, IRRELEVANT, RAG, FOLKLORE = ARMS = ("no memory", "irrelevant lesson", "plain RAG", "Folklore")


@dataclass(frozen=True)
class Results:
    """All lists of episodes have the same order of traps."""

    site_a: list[Episode]
    lessons: dict[str, str]
    """For each trap that taught something, its first lesson as a prompt block at site B."""
    arms: dict[str, list[Episode]]


def run_experiment(model: Model, program: str, split: str, stride: int = 1) -> Results:
    """Site A attempts all traps. Site B, and so the results, have one in every `stride`."""

    def run(label: str, site: Site, preamble: list[Message], memory: Callable[[str], Recall]) -> list[Episode]:
        episodes = []
        for task in load_tasks(split, site)[:: stride if site == "site_b" else 1]:
            episode = attempt(model, preamble, task, memory(task.trap))
            logger.info("%s, %s: solved=%s steps=%d", label, task.trap, episode.solved, len(episode.steps))
            episodes.append(episode)
        return episodes

    with two_sites(program) as (a, b):
        with partition(a, b):
            site_a = run("site A", "site_a", prompts.PLAIN, lambda _: no_memory)
            learned = {episode.trap: a.record(episode) for episode in site_a}
        lessons = {trap: block for trap, ids in learned.items() if ids and (block := b.prompt_block(ids[0]))}
        trajectories = TrajectoryIndex([transcript(episode) for episode in site_a])
        # Site B records nothing, so its episodes cannot affect each other.
        arms = {
            NO_MEMORY: run(NO_MEMORY, "site_b", prompts.PLAIN, lambda _: no_memory),
            RAG: run(RAG, "site_b", prompts.FOR_TRAJECTORIES, lambda _: trajectories.recall),
            FOLKLORE: run(FOLKLORE, "site_b", prompts.FOR_LESSONS, lambda _: b.recall),
            IRRELEVANT: run(IRRELEVANT, "site_b", prompts.FOR_LESSONS, lambda trap: irrelevant_lesson(trap, lessons)),
        }
    return Results(site_a[::stride], lessons, arms)
