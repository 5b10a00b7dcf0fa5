"""What a scripted writer is sent over the first thousands of runs of one agent."""

import json
import logging
import re
from collections.abc import Callable
from dataclasses import asdict
from pathlib import Path

from ..common.chat import Chat, Json
from ..common.jobs import write_whole
from .cost import cost_of
from .learning import PLAYBOOK, new_round
from .playbook import whole_playbook
from .runs import Run, open_player

logger = logging.getLogger(__package__)

EARLY_RUNS = 24
# A number of four or more digits, unless it is a date's year or part of an escape such as \u2014.
IDENTIFIER = re.compile(r"(?<![\w\\])[1-9]\d{3,}\b(?!-\d\d-)")


def in_rotation(runs: list[Run]) -> Callable[[int], Run]:
    """Repeats recorded runs, with other identifiers in each round."""

    def numbered_run(number: int) -> Run:
        shift, index = divmod(number, len(runs))
        text = IDENTIFIER.sub(lambda match: str(int(match[0]) + shift), json.dumps(runs[index].messages))
        messages = json.loads(text.replace('"call_', f'"call_{shift}_'))
        return Run(**{**vars(runs[index]), "messages": messages})

    return numbered_run


def constant_writer(answer: str) -> Chat:
    return lambda _: {"role": "assistant", "content": answer}


def long_run(program: str, folder: Path, runs: Callable[[int], Run], count: int, writer: Chat, graded: bool) -> str:
    """The writer finishes its jobs between two runs, as it would between real ones. No held run is released."""
    ends = sorted({min(EARLY_RUNS, count), count // 2, count} - {0})
    calls_after = [0]
    with new_round(program, folder, writer, "a") as (sites, model):
        sites.create()
        with sites.running(linked=False), open_player(sites.nodes[0]) as player:
            for number in range(1, count + 1):
                player.play(f"run-{number}", runs(number - 1), graded=graded)
                sites.await_jobs()
                if number in ends:
                    sites.await_quiet()
                    logger.info("%d runs, %d calls", number, len(model.calls))
                calls_after.append(len(model.calls))
            write_whole(folder / PLAYBOOK, whole_playbook(sites.nodes[0], player, runs(0)))
            failed_jobs = sites.nodes[0].memory.request("jobs")["failed"]

    costs = {
        f"runs {start + 1:,} to {end:,}": cost_of(model.calls[calls_after[start] : calls_after[end]])
        for start, end in zip([0, *ends], ends, strict=False)
    }
    called_at = [number for number in range(1, count + 1) if calls_after[number] > calls_after[number - 1]]
    summary: Json = {span: asdict(cost) for span, cost in costs.items()}
    write_whole(folder / "costs.json", json.dumps({**summary, "called_at": called_at}, indent=1))
    lines = [f"{span}: {cost}" for span, cost in costs.items()]
    return "\n".join([*lines, f"Calls followed the runs {called_at}.", f"Failed jobs: {failed_jobs}."])
