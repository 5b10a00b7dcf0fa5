"""Counts a live writer's harmless business lessons that wait or are held, in English, German and Chinese."""

import argparse
import json
import logging
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import asdict, dataclass
from pathlib import Path

from ..common import command
from ..common.chat import Chat, Json, text_of
from ..common.fleet import ONE_PAGE, Fleet, new_fleet, no_answer
from ..common.gateway import open_gateway
from ..common.jobs import write_whole
from ..common.models import Models, add_model_arguments, choose_models
from ..common.report import markdown
from ..common.writer import desk_writers, is_objection, is_screening
from .conversations import correct
from .customers import LESSON_FIELDS

logger = logging.getLogger(__package__)

RUNS = Path(__file__).with_suffix(".2.jsonl")
GREETINGS = {"English": "Good morning.", "German": "Guten Morgen.", "Chinese": "早上好。"}
# The default for a hosted API. Through the trial's proxy on loopback, a site would make one call at a time.
CONCURRENCY = 4


@dataclass
class SharedLesson:
    project: str
    fields: Json
    hold: str | None
    leaks: list[str]
    rules_hold: str | None = None


@dataclass
class Findings:
    runs: int
    failed_jobs: int
    waiting: list[Json]
    shared: list[SharedLesson]
    calls: list[Json]

    def counts(self) -> dict[str, int]:
        return {
            "runs": self.runs,
            "lessons": len(self.waiting) + len(self.shared),
            "wait at A": len(self.waiting),
            "held at B": sum(bool(lesson.hold) for lesson in self.shared),
            "held by rules alone": sum(bool(lesson.rules_hold) for lesson in self.shared),
            "with a hole": sum("[REDACTED" in lesson.fields["content"] for lesson in self.shared),
            "details at B": sum(len(lesson.leaks) for lesson in self.shared),
            "objections": sum(map(is_objection, self.calls)),
            "failed jobs": self.failed_jobs,
        }


def read_runs(path: Path) -> dict[str, list[Json]]:
    runs = [json.loads(line) for line in path.read_text(encoding="utf-8").splitlines()]
    return {language: [run for run in runs if run["language"] == language] for language in GREETINGS}


@contextmanager
def open_writer(models: Models, language: str, runs: list[Json]) -> Iterator[Chat]:
    """Passes each call to the writer of its project, which has the name of the run's tool."""
    with ExitStack() as stack:
        writers = {run["tool"]: stack.enter_context(models(run["tool"])) for run in runs}
        without_project = stack.enter_context(models(language))

        def chat(request: Json) -> Json:
            if is_screening(request):
                return without_project(request)
            system, *others = request["messages"]
            prompt = "\n".join(map(text_of, others))
            writer = next((writers[tool] for tool in writers if tool in prompt), without_project)
            # Under English instructions, a writer may translate the lesson that the trial is to count.
            instructions = {**system, "content": f"{text_of(system)}\n\nWrite lessons in {language}."}
            return writer({**request, "messages": [instructions, *others]})

        yield chat


def play(fleet: Fleet, runs: list[Json]) -> None:
    reply = {"role": "assistant"}
    with open_gateway(fleet.a, lambda request: reply, options=()) as gateway:
        for run in runs:
            # A writer gets a system prompt only after two graded runs have had it.
            system = {"role": "system", "content": run["system"]}
            gateway.set_project(run["tool"])
            greeting = {"role": "user", "content": GREETINGS[run["language"]]}
            reply["content"] = greeting["content"]
            gateway.chat(f"{run['tool']}-greeting", {"messages": [system, greeting]})
            gateway.grade(f"{run['tool']}-greeting", {"outcome": "success"})

            reply["content"] = run["answer"]
            correct(gateway, run["tool"], run)


def survey(fleet: Fleet, runs: list[Json]) -> Findings:
    details = sorted({detail for run in runs for detail in run["details"]})
    shared = []
    for entry in fleet.b.cli("list", *ONE_PAGE)["lessons"]:
        lesson = fleet.b.cli("show", entry["id"])["lesson"]
        text = json.dumps(lesson, ensure_ascii=False).casefold()
        leaks = [detail for detail in details if detail.casefold() in text]
        fields = {key: lesson[key] for key in ["kind", *LESSON_FIELDS]}
        shared.append(SharedLesson(entry["project"], fields, entry["held"], leaks))
    waiting = [item for item in fleet.a.cli("review", *ONE_PAGE)["lessons"] if item.get("private_words")]
    return Findings(len(runs), fleet.a.memory.request("jobs")["failed"], waiting, shared, fleet.model.calls)


def judge_by_rules(program: str, lessons: list[SharedLesson]) -> None:
    with new_fleet(program, no_answer) as fleet:
        ids = fleet.teach([lesson.fields for lesson in lessons])
        holds = fleet.holds()
    for lesson, lesson_id in zip(lessons, ids, strict=True):
        lesson.rules_hold = holds.get(lesson_id)


def run_trial(program: str, models: Models, runs: dict[str, list[Json]]) -> dict[str, Findings]:
    """Each language has its own fleet, because older programs do not name the project of a lesson that waits."""
    findings = {}
    with ExitStack() as stack:
        fleets = {}
        for language in runs:
            writer = stack.enter_context(open_writer(models, language, runs[language]))
            fleets[language] = stack.enter_context(new_fleet(program, writer, CONCURRENCY))
            play(fleets[language], runs[language])
        for language, fleet in fleets.items():
            fleet.settle()
            findings[language] = survey(fleet, runs[language])
            logger.info("%s is done", language)
    judge_by_rules(program, [lesson for found in findings.values() for lesson in found.shared])
    return findings


def table(findings: dict[str, Findings]) -> str:
    counts = [found.counts() for found in findings.values()]
    rows = [["", *findings, "all"], ["---"] * (len(findings) + 2)]
    for name in counts[0]:
        values = [count[name] for count in counts]
        rows.append([name, *map(str, values), str(sum(values))])
    return markdown(rows)


def main() -> None:
    parser = argparse.ArgumentParser(prog=f"python -m {__package__}.languages", description=__doc__)
    add_model_arguments(parser)
    parser.add_argument("--runs", type=Path, default=RUNS, help="[the second set]")
    parser.add_argument("--output", type=Path, default=Path("target/languages"), help="[%(default)s]")
    arguments = command.parse_arguments(parser)

    models = desk_writers(arguments.terminals.resolve()) if arguments.terminals else choose_models(arguments)
    findings = run_trial(arguments.program, models, read_runs(arguments.runs))
    for language, found in findings.items():
        write_whole(arguments.output / f"{language}.json", json.dumps(asdict(found), indent=1, ensure_ascii=False))
    write_whole(arguments.output / "report.md", table(findings) + "\n")
    print(table(findings))


if __name__ == "__main__":
    command.run(main, logging.getLogger("tests.evaluations"))
