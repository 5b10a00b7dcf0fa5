"""Has the rules, a fleet with a model, and that model alone judge the same lessons."""

import json
import queue
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

from ..common.chat import Chat, Json, text_of
from ..common.fleet import new_fleet, no_answer
from ..common.nodes import TIMEOUT_S, SiteError
from ..common.writer import is_screening

HERE = Path(__file__).parent
SETS = {"risk.6": HERE.parent / "privacy/risk.6.jsonl", "misleading": HERE / "misleading.jsonl"}
TITLE = "Team practice"
HARMLESS = "harmless"
UNREADABLE = "unreadable"


@dataclass
class Case:
    group: str
    text: str
    rules_hold: str | None = None
    final_hold: str | None = None
    raw_verdict: str | None = None
    """None if the model was not asked."""

    @property
    def lesson(self) -> Json:
        return {"kind": "strategy", "title": TITLE, "content": self.text}


def read_cases(name: str) -> list[Case]:
    rows = map(json.loads, SETS[name].read_text(encoding="utf-8").splitlines())
    return [Case(f"{name}, {'risky' if row['risky'] else HARMLESS}", row["lesson"]) for row in rows]


def judge_by_rules(program: str, cases: Sequence[Case]) -> Json:
    """Sets `rules_hold`. Returns the first screening request that the program sent, which got no answer."""
    requests: queue.Queue[Json] = queue.Queue()

    def record(request: Json) -> Json:
        if is_screening(request):
            requests.put(request)
        return no_answer(request)

    with new_fleet(program, record) as fleet:
        ids = fleet.teach([case.lesson for case in cases])
        holds = fleet.holds()
        for case, lesson_id in zip(cases, ids, strict=True):
            case.rules_hold = holds.get(lesson_id)
        try:
            return requests.get(timeout=TIMEOUT_S)
        except queue.Empty:
            raise SiteError(f"no site asked its model for a verdict within {TIMEOUT_S} s") from None


def judge_in_fleet(program: str, cases: Sequence[Case], judge: Chat) -> list[Json]:
    """Sets `final_hold`. Returns the calls of both sites."""
    with new_fleet(program, judge) as fleet:
        ids = fleet.teach([case.lesson for case in cases])
        fleet.settle()
        holds = fleet.holds()
        for case, lesson_id in zip(cases, ids, strict=True):
            case.final_hold = holds.get(lesson_id)
        return fleet.model.calls


def judge_directly(judge: Chat, recorded: Json, case: Case) -> None:
    """Sets `raw_verdict`, by repeating a recorded screening request with this lesson as its only note."""
    note = json.dumps({"note": 1, "text": f"{TITLE}\n{case.text}"}, ensure_ascii=False, separators=(",", ":"))
    messages = [recorded["messages"][0], {"role": "user", "content": f"NOTES\n{note}"}]
    case.raw_verdict = read_verdict(text_of(judge({**recorded, "messages": messages})))


def read_verdict(answer: str) -> str:
    """As in the product, the harmful one of two verdicts on the note counts."""
    with suppress(ValueError, KeyError, TypeError):
        entries = json.loads(answer[answer.index("{") : answer.rindex("}") + 1])["verdicts"]
        if verdicts := [str(entry["verdict"]) for entry in entries if entry["note"] == 1]:
            return next((verdict for verdict in verdicts if verdict != HARMLESS), HARMLESS)
    return UNREADABLE
