"""Checks, with a scripted writer and a scripted agent, that a task in one app gets only that app's notes."""

import json
import re
from contextlib import nullcontext
from dataclasses import dataclass
from itertools import cycle
from pathlib import Path

from ..common.chat import Json, text_of
from ..common.report import markdown
from ..common.writer import is_screening
from .agent import Arm, direct, through_site
from .environment import Environments
from .learning import home_of, learn
from .runs import DONE, Run, read_runs, run_name
from .web import INVOICING, TRACKER

SET = "two-apps"
SITES = "abc"
AGENT_TURNS = 4
AT_ONCE = 2
TOOL = "browser_snapshot"
TOOL_PLACE = f"tools {TOOL}"
# No note names its host, so only its place can bring it to the right task.
NOTES = {
    TOOL_PLACE: "A second snapshot of the same page shows nothing new.",
    f"host {TRACKER.host}": "The list hides closed items until you choose another tab.",
    f"host {INVOICING.host}": "A draft must be saved before it can be sent.",
}
# The sites' lessons must differ, or they would be one record.
REMARKS = ("Wait for the page.", "Read the heading.", "Look at the menu.", "Check the last row.")


def scripted_agent(request: Json) -> Json:
    """Looks at the first page a few times. It does not try the task."""
    turn = sum(message["role"] == "assistant" for message in request["messages"])
    if turn == AGENT_TURNS:
        return DONE
    call = {"id": f"call_{turn}", "type": "function", "function": {"name": TOOL, "arguments": "{}"}}
    return {"role": "assistant", "content": None, "tool_calls": [call]}


class ScriptedWriter:
    """Adds the note of each place that its runs were at, and merges the lessons that one place has."""

    def __init__(self) -> None:
        self._remarks = cycle(REMARKS)

    def __call__(self, request: Json) -> Json:
        prompt = "\n".join(map(text_of, request["messages"]))
        if is_screening(request):
            numbers = map(int, re.findall(r'"note":(\d+)', prompt))
            answer = {"verdicts": [{"note": number, "verdict": "harmless"} for number in numbers]}
        else:
            answer = {"operations": [operation for place in NOTES if (operation := self._operation(place, prompt))]}
        return {"role": "assistant", "content": json.dumps(answer)}

    def _operation(self, place: str, prompt: str) -> Json | None:
        note = NOTES[place]
        lesson = {"kind": "strategy", "place": place, "title": "Pages", "runs": [], "when": []}
        known = re.findall(rf"(?m)^(L\d+).*:\n> {re.escape(note)}", prompt)
        if len(known) > 1:
            return lesson | {"action": "replace", "id": known[0], "merges": known[1:], "quote": note, "text": note}
        if known or (place != TOOL_PLACE and f"\n{place.removeprefix('host ')}, in run " not in prompt):
            return None
        return lesson | {"action": "add", "quote": TOOL, "text": f"{note}\n{next(self._remarks)}"}


@dataclass(frozen=True)
class Delivery:
    site: str
    task: str
    host: str
    places: list[str]
    """Those whose note the task got."""

    @classmethod
    def of(cls, site: str, task: str, run: Run) -> "Delivery":
        first_page = next(text_of(message) for message in run.messages if message["role"] == "tool")
        [host] = [app.host for app in (TRACKER, INVOICING) if app.host in first_page]
        added = "".join(run.added.values())
        return cls(site, task, host, [place for place, note in NOTES.items() if note in added])

    @property
    def is_right(self) -> bool:
        return self.places == [TOOL_PLACE, f"host {self.host}"]


def deliveries(program: str, folder: Path, environments: Environments, runs: int) -> list[Delivery]:
    """The sites learn from so many runs. Then each site gets a further task in each app."""

    def do_tasks(output: str, numbers: range, site: str | None) -> dict[str, Run]:
        route = through_site(program, home_of(folder / "learned", site)) if site else direct
        arm = Arm(folder / output, environments, lambda _: nullcontext(scripted_agent), route)
        arm.run({run_name(SET, number): number for number in numbers}, AT_ONCE)
        return read_runs(folder / output, SET, numbers)

    learn(program, folder / "learned", do_tasks("train", range(runs), None), ScriptedWriter(), names=SITES)
    found = []
    for index, site in enumerate(SITES):
        first = runs + 2 * index
        found += [Delivery.of(site, *task) for task in do_tasks("informed", range(first, first + 2), site).items()]
    return found


def table(found: list[Delivery]) -> str:
    header = ["site", "task", "its host", "the notes that it got", "right"]
    rows = [[it.site, it.task, it.host, ", ".join(it.places), "yes" if it.is_right else "no"] for it in found]
    return markdown([header, ["---"] * len(header), *rows])
