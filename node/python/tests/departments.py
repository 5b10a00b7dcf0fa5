"""Warranty claims of several departments, and a scripted writer that keeps one rule for each.

The workshop's claims take tools and get no grade, so its rule is the agent's playbook.
"""

import json
import re

from claims import PROJECT, Site, answers_in, failures_in, is_about_playbook, lessons_in, rule
from gateways import Json

WORKSHOP = "workshop"
PARTS = {
    "kitchen": ["kettle", "toaster", "mixer", "oven", "grill", "juicer", "blender", "freezer", "whisk", "ladle"],
    "garden": ["mower", "rake", "hose", "shovel", "trimmer", "sprinkler", "barrow", "shears", "trowel", "hammock"],
    "office": ["printer", "stapler", "monitor", "keyboard", "scanner", "shredder", "lamp", "chair", "easel", "clock"],
    WORKSHOP: ["lathe", "drill", "hammer", "chisel", "wrench", "sander", "anvil", "clamp", "pliers", "ladder"],
}
DEPARTMENT_OF = {part: department for department, parts in PARTS.items() for part in parts}
GRADE = "The expected answer is"
FILED = "The form is filed"
REFUSALS = re.compile(r"(?ms)^REFUSED BY A PERSON$.*?(?=^EARLIER RUNS|^EXISTING LESSONS$)")


def note(department: str) -> str:
    return f"It is one of the {department} goods."


def heading(department: str) -> str:
    return f"For {department} goods, go by the part:"


def advice(site: Site, department: str) -> str:
    """The block of lessons. The precedents after it count a site's own cases, and so differ between sites."""
    query = f"Decide this warranty claim. {note(department)}"
    text = site.post("context", query=query, project=PROJECT.removeprefix("project:")).get("text") or ""
    return text.partition("BEGIN FOLKLORE (precedents")[0].strip()


def file_claim(site: Site, part: str, form: str) -> None:
    """Plays an ungraded run with tools, and has the writer read it."""
    handle = site.begin(part, part, note(WORKSHOP))
    steps = [
        ("list_forms {}", '["repair", "refund"]'),
        (f"file_form {json.dumps({'form': form, 'part': part})}", FILED),
        ("respond: done", ""),
    ]
    for number, (action, observation) in enumerate(steps, 1):
        site.post("step", run=handle, n=number, action=action, observation=observation)
    site.post("end", run=handle)
    site.read_held_runs()


def forms_in(prompt: str) -> dict[str, str]:
    return {part: form for form, part in re.findall(r'file_form {"form": ?"(\w+)", ?"part": ?"(\w+)"', prompt)}


def rule_for_each_department(prompt: str) -> list[Json]:
    """Keeps every answer of the prompt's runs and lessons, but adds none that a person has refused."""
    material = REFUSALS.sub("", prompt)
    lessons = lessons_in(material)
    is_playbook = is_about_playbook(prompt)
    shown = failures_in(material) | forms_in(material) | answers_in(material)
    quote = FILED if is_playbook else GRADE
    refused = refused_in(prompt) - answers_in("".join(lessons.values())).keys()
    operations = []
    for department, parts in PARTS.items():
        if (department == WORKSHOP) != is_playbook:
            continue
        answers = {part: shown[part] for part in sorted(parts) if part in shown and part not in refused}
        labels = [label for label, text in lessons.items() if heading(department) in text]
        if len(labels) < 2 and answers == answers_in("".join(lessons[label] for label in labels)):
            continue
        operation = rule(
            "\n".join([heading(department), *(f"- {part}: {answer}" for part, answer in answers.items())]),
            quote if quote in prompt else heading(department),
            title=f"Claims for {department} goods",
            when=[f"{department} goods"],
            runs=[number for number, part in runs_in(prompt).items() if part in answers],
        )
        if labels:
            operation |= {"action": "replace", "id": labels[0], "merges": labels[1:]}
        operations.append(operation)
    return operations


def runs_in(prompt: str) -> dict[int, str]:
    """The part of each numbered run."""
    return {int(number): part for number, part in re.findall(r"(?ms)^RUN (\d+)\b.*?Part: (\w+)", prompt)}


def refused_in(prompt: str) -> set[str]:
    return set(answers_in("".join(REFUSALS.findall(prompt))))
