"""Sites learn from recorded runs while they are cut off, and then merge what they have learned."""

import json
import logging
import shutil
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import asdict
from functools import partial
from pathlib import Path

from ..common.calls import RecordedWriter
from ..common.chat import Chat, Json, serve
from ..common.fleet import WatchedModel
from ..common.jobs import side_by_side, write_whole
from ..common.nodes import Node, SiteError
from .cost import cost_of
from .playbook import GENERATOR, LIMIT, call_name, current_lessons, is_routine, routines_text, whole_playbook
from .runs import Run, open_player
from .sites import Sites, disposable_copy

logger = logging.getLogger(__package__)

PLAYBOOK = "playbook.txt"
ROUTINES = "routines.js"
SUMMARY = "learned.json"
MISTAKES = "mistakes.txt"


def home_of(folder: Path, site: str) -> Path:
    return folder / "sites" / site


def learn(
    program: str,
    folder: Path,
    runs: dict[str, Run],
    writer: Chat,
    *,
    names: str = "abc",
    graded: bool = False,
    confirms: bool = False,
    after: Path | None = None,
) -> Json:
    """Deals the runs to the sites in turn. With `after`, the sites are copies of those of that earlier round.

    With `confirms`, an operator says yes to the writer's questions after the heal.
    """
    example = next(iter(runs.values()))
    with new_round(program, folder, writer, names) as (sites, model):
        if after:
            shutil.copytree(after / "sites", folder / "sites", dirs_exist_ok=True)
        else:
            sites.create()
        with sites.running(linked=False):
            shares = {node: list(runs.items())[index :: len(names)] for index, node in enumerate(sites.nodes)}
            side_by_side([partial(_play, node, share, folder.name, graded) for node, share in shares.items()])
            logger.info("%d runs are played; waiting for the writer", len(runs))
            sites.release_held_runs()
        _save_playbooks(program, sites, example, folder / "cut")
        calls_while_cut = len(model.calls)
        with sites.running(linked=True):
            logger.info("the link is healed; waiting until the sites agree")
            if len(names) > 1:
                sites.await_agreement()
            questions = {node: node.memory.request("mistakes/questions")["questions"] for node in sites.nodes}
            if confirms:
                _confirm(questions)
                sites.await_agreement()
            lessons = survey(sites.nodes)
            write_whole(folder / MISTAKES, sites.nodes[-1].text("mistakes"))

    corrected_at = json.loads((after / SUMMARY).read_text())["corrected_at"] if after else {}
    for node, share in shares.items():
        corrected_at |= {name: node.home.name for name, run in share if graded and not run.passed}
    figures = {
        "runs": len(runs),
        "graded": graded,
        "corrected_at": corrected_at,
        "questions": [question for asked in questions.values() for question in asked],
        **writer_costs(model.calls, model.calls[calls_while_cut:]),
        **lessons,
    }
    return save_results(program, folder, sites, example, figures)


def _confirm(questions: dict[Node, list[Json]]) -> None:
    """A question that proposes nothing stays open."""
    for node, asked in questions.items():
        for question in asked:
            if not question.get("needs_words"):
                node.cli("mistakes", "answer", question["id"], "yes")


@contextmanager
def new_round(program: str, folder: Path, writer: Chat, names: str) -> Iterator[tuple[Sites, WatchedModel]]:
    """Serves the writer for sites in an empty folder, which are not created yet."""
    if folder.exists() and any(folder.iterdir()):
        raise SiteError(f"{folder} is not empty: remove it, or name another folder")
    (folder / "sites").mkdir(parents=True)
    model = WatchedModel(RecordedWriter(writer, folder / "calls"))
    with serve(model) as url:
        yield Sites(program, [home_of(folder, name) for name in names], model, url), model


def writer_costs(calls: list[Json], after_heal: list[Json]) -> Json:
    return {"writer": asdict(cost_of(calls)), "writer_after_heal": asdict(cost_of(after_heal))}


def save_results(program: str, folder: Path, sites: Sites, example: Run, figures: Json) -> Json:
    """Saves the stopped sites' playbooks, and returns the summary."""
    playbooks = _save_playbooks(program, sites, example, folder / "healed")
    write_whole(folder / PLAYBOOK, playbooks[-1])
    shutil.copy(folder / "healed" / f"{sites.nodes[-1].home.name}.js", folder / ROUTINES)
    summary = {"playbooks_are_equal": len(set(playbooks)) == 1, **figures}
    write_whole(folder / SUMMARY, json.dumps(summary, indent=1, ensure_ascii=False))
    return summary


def _play(node: Node, runs: list[tuple[str, Run]], round_name: str, graded: bool) -> None:
    with open_player(node) as player:
        for name, run in runs:
            player.play(f"{round_name}-{name}", run, graded=graded)


def _save_playbooks(program: str, sites: Sites, example: Run, folder: Path) -> list[str]:
    def save(home: Path) -> None:
        with disposable_copy(program, home) as copy, open_player(copy) as player:
            write_whole(folder / f"{home.name}.js", routines_text(current_lessons(copy)))
            write_whole(folder / f"{home.name}.txt", whole_playbook(copy, player, example))

    side_by_side([partial(save, node.home) for node in sites.nodes])
    return [(folder / f"{node.home.name}.txt").read_text() for node in sites.nodes]


def survey(nodes: list[Node]) -> Json:
    """A line or a routine waits if `review` lists its lesson at any site."""
    texts: dict[str, str] = {}
    routines: dict[str, str] = {}
    review: dict[str, Json] = {}
    for node in nodes:
        lessons = current_lessons(node)
        texts |= {lesson["id"]: lesson["content"] for lesson in lessons if not is_routine(lesson)}
        routines |= {lesson["id"]: call_name(lesson) for lesson in lessons if is_routine(lesson)}
        review |= {entry["id"]: entry for entry in node.cli("review", *LIMIT)["lessons"]}
    # A lesson that waits before it is stored is only in `review`.
    shown = {lesson: str(entry["text"]) for lesson, entry in review.items()}
    code = {lesson: text for lesson, text in shown.items() if lesson in routines or GENERATOR.search(text)}
    waiting = {lesson: texts.get(lesson, _without_title(text)) for lesson, text in shown.items() if lesson not in code}
    return {
        "failed_jobs": sum(node.memory.request("jobs")["failed"] for node in nodes),
        "lines": len(_lines(texts | waiting)),
        "waiting_lines": _lines(waiting),
        "routines": len(routines | code),
        "waiting_routines": list(code.values()),
        "lessons": texts,
        "review": list(review.values()),
    }


def _without_title(text: str) -> str:
    """`review` shows a lesson's title above its text."""
    return text.partition("\n")[2] or text


def _lines(texts: dict[str, str]) -> list[str]:
    return [line for text in texts.values() for line in text.splitlines() if line.strip()]
