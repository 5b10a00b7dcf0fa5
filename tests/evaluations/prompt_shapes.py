"""What a template and a long page cost behind the gateway. Run it from the root of a checkout:

python -m tests.evaluations.prompt_shapes BANKING PROGRAM...
"""

import sys
import tempfile
import uuid
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from .banking77.cpu import cpu_seconds
from .banking77.data import Task, load
from .common.chat import Json
from .common.gateway import Gateway, open_gateway
from .common.nodes import BANK, Node

ROWS = 1_000
TASKS = 100
PAGE_RUNS = 40
STEPS = 5
LESSON_FLAGS = ("--bank", BANK, "--decision", "--all-projects")
TEMPLATES = {
    "bare": "{}",
    "short": "Say which queue takes this message about a card or a payment: {}",
    "long": "[[ message ]]\n{}\n\nWrite the fields in the order of the schema. Begin with the field [[ reasoning ]], "
    "go on with the field [[ queue ]], and close with the marker [[ done ]]. Transfer no text from the message, and "
    "add nothing outside the fields.",
}


def click(request: Json) -> Json:
    return {"role": "assistant", "content": "<action>click('1')</action>"}


def ask(gateway: Gateway, run: str, system: str, prompt: str) -> str:
    gateway.chat(run, {"messages": [{"role": "system", "content": system}, {"role": "user", "content": prompt}]})
    return gateway.added


@contextmanager
def site(program: str, training: list[Task], *flags: str) -> Iterator[tuple[Node, Gateway]]:
    """A fleet with one lesson for each label."""
    with tempfile.TemporaryDirectory() as home, Node(program, Path(home)).running() as node:
        node.cli("fleet", "init", "--name", BANK, *flags)
        for label, text in {task.label: task.text for task in training}.items():
            node.cli("teach", f'A message such as "{text}" goes to the queue {label}.', *LESSON_FLAGS)
        with open_gateway(node, click) as gateway:
            yield node, gateway


def measure_templates(program: str, tasks: list[Task]) -> None:
    with site(program, tasks[:ROWS], "--customer-data", "no", "--examples", "on") as (node, gateway):
        table = node.home / "table.tsv"
        rows = "".join(f"{task.text.replace(chr(34), '')}\t{task.label}\n" for task in tasks[:ROWS])
        table.write_text(f"input\tanswer\n{rows}", encoding="utf-8")
        node.cli("import", str(table), "--bank", BANK, "--yes")
        for name, template in TEMPLATES.items():
            lessons = examples = 0
            for task in tasks[ROWS : ROWS + TASKS]:
                added = ask(gateway, uuid.uuid4().hex, f"You route {name} messages.", template.format(task.text))
                lessons += f"queue {task.label}." in added
                examples += f"Answer: {task.label}\n" in added
            print(f"  {name}: of {TASKS} tasks, {lessons} get their lesson and {examples} a right example")


def page_prompt(goal: str, step: int, links: int) -> str:
    """A fifth of the page's lines are new at each step."""
    menu = [f"\t[{n}] link 'Section {n}', clickable, visible, url='http://shop.example/{n}'" for n in range(links)]
    rows = [f"\t[{links + n}] row ''\n\t\tcell 'Order {step}-{n}', visible" for n in range(links // 8)]
    history = ["click('1')"] * step
    return "\n".join(["# Goal", goal, "# Page", *menu, *rows, f"\tStaticText 'Page {step}'", "# History", *history])


def measure_pages(program: str, tasks: list[Task]) -> None:
    with site(program, tasks[:ROWS]) as (node, gateway):
        for links in (3, 380):
            before = sum(cpu_seconds(node).values())
            for task in tasks[ROWS : ROWS + PAGE_RUNS]:
                run = uuid.uuid4().hex
                for step in range(STEPS):
                    ask(gateway, run, "You browse.", page_prompt(task.text, step, links))
                gateway.grade(run, {})
            each = (sum(cpu_seconds(node).values()) - before) / (PAGE_RUNS * STEPS)
            print(f"  a prompt of {len(page_prompt('', 0, links)):,} bytes: {1000 * each:.1f} ms of CPU")


def main() -> None:
    folder, *programs = sys.argv[1:]
    tasks = load(Path(folder)).training
    for program in programs:
        print(program)
        measure_templates(program, tasks)
        measure_pages(program, tasks)


if __name__ == "__main__":
    main()
