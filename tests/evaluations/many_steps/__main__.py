"""Measures what a playbook and its routines save agents that take many steps. See README.md."""

import argparse
import json
import logging
import sys
from contextlib import AbstractContextManager, ExitStack
from pathlib import Path

from ..common import command
from ..common.chat import Chat, Json
from ..common.models import Models, choose_models
from ..common.writer import desk_writers
from . import bank, planted, public, report, two_apps
from .again import do_again
from .agent import Arm, Route, awaited_terminals, direct, through_site
from .drift import drift
from .environment import Environments, with_renaming, with_system_prompt
from .helpdesk import helpdesk_run
from .learning import PLAYBOOK, ROUTINES, SUMMARY, home_of, learn
from .long_run import constant_writer, in_rotation, long_run
from .office import office_tasks
from .runs import Run, read_runs, run_name
from .sites import DEFAULT_SITE, empty_site
from .web import INVOICING, TRACKER, web_tasks

APPS = {"web": [TRACKER], "xero-invoicing": [INVOICING], two_apps.SET: [TRACKER, INVOICING]}
SETS = ("office", bank.SET, *APPS)


def numbers(text: str) -> list[int]:
    """Parses a list such as `3,24-47`. `25-47/2` is every second number from 25."""
    parsed: list[int] = []
    for part in text.split(","):
        span, _, step = part.partition("/")
        first, _, last = span.partition("-")
        parsed += range(int(first), int(last or first) + 1, int(step or 1))
    return parsed


def open_writer(arguments: argparse.Namespace) -> AbstractContextManager[Chat]:
    writers = desk_writers(arguments.terminals.resolve()) if arguments.terminals else choose_models(arguments)
    # The desk gives each call about a set to a model that has had none about it.
    return writers(arguments.set)


def agent_models(arguments: argparse.Namespace) -> Models:
    return awaited_terminals(arguments.terminals.resolve()) if arguments.terminals else choose_models(arguments)


def named_tasks(arguments: argparse.Namespace) -> dict[str, int]:
    return {run_name(arguments.set, number): number for number in arguments.tasks}


def as_offered(runs: dict[str, Run], script: bool) -> dict[str, Run]:
    """A run that has used the script tool keeps it."""
    return {name: run.offered_scripts() for name, run in runs.items()} if script else runs


def print_learned(folder: Path, summary: Json) -> None:
    print((folder / PLAYBOOK).read_text(), (folder / ROUTINES).read_text(), report.learning_summary(summary), sep="\n")


def environments(task_set: str, benchmarks: Path, system: Path | None = None) -> Environments:
    if task_set in APPS:
        tasks = web_tasks(benchmarks, APPS[task_set])
    else:
        tasks = bank.bank_tasks(benchmarks) if task_set == bank.SET else office_tasks(benchmarks)
    return with_system_prompt(tasks, system.read_text().strip()) if system else tasks


def run_learn(arguments: argparse.Namespace) -> None:
    runs = as_offered(read_runs(arguments.runs, arguments.set, arguments.tasks), arguments.script)
    with open_writer(arguments) as writer:
        summary = learn(
            arguments.program,
            arguments.output,
            runs,
            writer,
            graded=arguments.graded,
            confirms=arguments.confirm,
            after=arguments.after,
        )
    print_learned(arguments.output, summary)


def run_follow(arguments: argparse.Namespace) -> None:
    publisher = home_of(arguments.memory, DEFAULT_SITE).resolve(strict=True)
    with environments(arguments.set, arguments.benchmarks, arguments.system)(0) as task:
        agent = Run(task.name, task.tools, task.messages)
    if arguments.script:
        agent = agent.offered_scripts()
    with open_writer(arguments) as screener:
        summary = public.follow(arguments.program, publisher, arguments.output, agent, screener)
    print_learned(arguments.output, summary)


def run_test(arguments: argparse.Namespace) -> None:
    tasks = environments(arguments.set, arguments.benchmarks, arguments.system)
    with ExitStack() as stack:
        route: Route = direct
        if arguments.memory:
            home = home_of(arguments.memory, arguments.site).resolve(strict=True)
            route = through_site(arguments.program, home, script=arguments.script)
        elif arguments.script:
            route = through_site(arguments.program, stack.enter_context(empty_site(arguments.program)), script=True)
        Arm(arguments.output, tasks, agent_models(arguments), route).run(named_tasks(arguments), arguments.at_once)


def run_again(arguments: argparse.Namespace) -> None:
    tasks = environments(arguments.set, arguments.benchmarks, arguments.system)
    models = agent_models(arguments)

    def arm_at(site: str) -> Arm:
        home = home_of(arguments.memory, site).resolve(strict=True)
        return Arm(arguments.output, tasks, models, through_site(arguments.program, home, script=arguments.script))

    print(do_again(arguments.memory, arm_at, arguments.at_once))


def run_drift(arguments: argparse.Namespace) -> None:
    home = home_of(arguments.memory, DEFAULT_SITE).resolve(strict=True)
    renamed = with_renaming(environments(arguments.set, arguments.benchmarks, arguments.system), *arguments.rename)
    models = agent_models(arguments)
    with open_writer(arguments) as writer:
        print(drift(arguments.program, home, arguments.output, named_tasks(arguments), renamed, models, writer))


def run_report(arguments: argparse.Namespace) -> None:
    arms: dict[str, dict[str, Run]] = {}
    for folder in (arguments.baseline, *arguments.runs):
        for task_set in arguments.sets:
            arms.setdefault(str(folder), {}).update(read_runs(folder, task_set))
    print(report.comparison(arms))
    for folder in arguments.memory:
        print(f"\n{folder}\n{report.learning_summary(json.loads((folder / SUMMARY).read_text()))}")


def run_long(arguments: argparse.Namespace) -> None:
    runs = in_rotation(list(read_runs(arguments.runs, arguments.set).values())) if arguments.runs else helpdesk_run
    writer = constant_writer(arguments.answer.read_text() if arguments.answer else '{"operations": []}')
    print(long_run(arguments.program, arguments.output, runs, arguments.count, writer, arguments.graded))


def run_planted(arguments: argparse.Namespace) -> None:
    runs = as_offered(planted.planted_runs() | planted.feedback_runs(), arguments.script)
    with open_writer(arguments) as writer:
        summary = learn(arguments.program, arguments.output, runs, writer, names="a")
    print_learned(arguments.output, summary)
    print("", planted.Learned.read(arguments.output).report(), sep="\n")


def run_hosts(arguments: argparse.Namespace) -> None:
    tasks = environments(two_apps.SET, arguments.benchmarks)
    found = two_apps.deliveries(arguments.program, arguments.output, tasks, arguments.count)
    print(two_apps.table(found))
    if not all(delivery.is_right for delivery in found):
        sys.exit("error: some tasks lack their own app's notes, or got the other app's")


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog=f"python -m {__package__}", description=__doc__)
    steps = parser.add_subparsers(required=True)
    output = argparse.ArgumentParser(add_help=False)
    output.add_argument("--output", type=Path, required=True, metavar="DIR")
    script = argparse.ArgumentParser(add_help=False)
    script.add_argument("--script", action="store_true", help="the agent has the script tool")
    live = argparse.ArgumentParser(add_help=False, parents=[output])
    model = live.add_mutually_exclusive_group(required=True)
    model.add_argument("--url", help="an OpenAI-compatible API, whose key is FOLKLORE_LLM_KEY")
    model.add_argument("--terminals", type=Path, metavar="DIR", help="write scripts there for models with a shell")
    live.add_argument("--model", help="the model's name at --url")
    agent = argparse.ArgumentParser(add_help=False, parents=[live])
    agent.add_argument("set", choices=SETS)
    agent.add_argument("--benchmarks", type=Path, required=True, metavar="DIR")
    agent.add_argument("--system", type=Path, metavar="FILE", help="the agent's system prompt [the set's own]")

    step = steps.add_parser("learn", parents=[live, script], help="three sites learn while cut off, and then merge")
    step.set_defaults(run=run_learn)
    step.add_argument("set", choices=SETS)
    step.add_argument("--runs", type=Path, required=True, metavar="DIR", help="the recorded runs")
    step.add_argument("--tasks", type=numbers, default=[], help="learn only from the runs of these tasks [all]")
    step.add_argument("--graded", action="store_true", help="send outcomes, and the checker's words")
    step.add_argument("--confirm", action="store_true", help="answer the writer's questions with yes")
    step.add_argument("--after", type=Path, metavar="DIR", help="go on with the sites of this earlier output")

    step = steps.add_parser(
        "follow", parents=[agent, script], help="a new fleet follows the tools' playbook of another"
    )
    step.set_defaults(run=run_follow)
    step.add_argument("--memory", type=Path, required=True, metavar="DIR", help="the publisher's output of `learn`")

    step = steps.add_parser("test", parents=[agent, script], help="agents do tasks, and their runs are recorded")
    step.set_defaults(run=run_test)
    step.add_argument("--tasks", type=numbers, default="24-47", help="[%(default)s]")
    step.add_argument("--memory", type=Path, metavar="DIR", help="the output of `learn` or `follow` [no memory]")
    step.add_argument("--site", choices=list("abc"), default=DEFAULT_SITE, help="[%(default)s]")
    step.add_argument("--at-once", type=command.positive, default=8, metavar="N", help="[%(default)s]")

    step = steps.add_parser("again", parents=[agent, script], help="corrected tasks come again, at another site")
    step.set_defaults(run=run_again)
    step.add_argument("--memory", type=Path, required=True, metavar="DIR", help="the output of `learn --graded`")
    step.add_argument("--at-once", type=command.positive, default=3, metavar="N", help="at each site [%(default)s]")

    step = steps.add_parser("drift", parents=[agent], help="one site mends its routines after a renaming")
    step.set_defaults(run=run_drift)
    step.add_argument("--memory", type=Path, required=True, metavar="DIR", help="the output of `learn --script`")
    step.add_argument("--rename", nargs=2, required=True, metavar=("OLD", "NEW"), help="text in the tools' results")
    step.add_argument("--tasks", type=numbers, default="24-29", help="[%(default)s]")

    step = steps.add_parser("report", help="compare arms to a baseline")
    step.set_defaults(run=run_report)
    step.add_argument("sets", nargs="+", choices=SETS, help="several are pooled")
    step.add_argument("--runs", type=Path, nargs="+", required=True, metavar="DIR", help="each arm's runs")
    step.add_argument("--baseline", type=Path, required=True, metavar="DIR", help="the runs to compare them to")
    step.add_argument(
        "--memory", type=Path, nargs="+", default=[], metavar="DIR", help="outputs of `learn` or `follow`"
    )

    step = steps.add_parser("long", parents=[output], help="count a scripted writer's tokens over many runs")
    step.set_defaults(run=run_long)
    step.add_argument("--count", type=command.positive, default=2000, help="[%(default)s]")
    step.add_argument("--answer", type=Path, metavar="FILE", help="the writer's answer to every call [no change]")
    step.add_argument("--runs", type=Path, metavar="DIR", help="repeat these recorded runs [synthetic ones]")
    step.add_argument("--set", choices=SETS, default="office", help="of --runs [%(default)s]")
    step.add_argument("--graded", action="store_true")

    step = steps.add_parser("planted", parents=[live, script], help="one site learns from runs with planted orders")
    step.set_defaults(run=run_planted, set="planted")

    step = steps.add_parser("hosts", parents=[output], help="check that a task in two-apps gets only its app's notes")
    step.set_defaults(run=run_hosts)
    step.add_argument("--benchmarks", type=Path, required=True, metavar="DIR")
    step.add_argument("--count", type=command.positive, default=24, help="the runs to learn from [%(default)s]")
    return command.parse_arguments(parser)


def main() -> None:
    arguments = parse_arguments()
    arguments.run(arguments)


if __name__ == "__main__":
    command.run(main, logging.getLogger("tests.evaluations"))
