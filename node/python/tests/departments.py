"""Warranty claims of several departments, and a scripted writer that keeps one rule for each."""

import re

from claims import PROJECT, Site, answers_in, failures_in, lessons_in, rule
from gateways import Json

PARTS = {
    "kitchen": ["kettle", "toaster", "mixer", "oven", "grill", "juicer", "blender", "freezer", "whisk", "ladle"],
    "garden": ["mower", "rake", "hose", "shovel", "trimmer", "sprinkler", "barrow", "shears", "trowel", "hammock"],
    "office": ["printer", "stapler", "monitor", "keyboard", "scanner", "shredder", "lamp", "chair", "easel", "clock"],
}
DEPARTMENT_OF = {part: department for department, parts in PARTS.items() for part in parts}
GRADE = "The expected answer is"
REFUSALS = re.compile(r"(?ms)^REFUSED BY A PERSON$.*?(?=^EARLIER RUNS$|^EXISTING LESSONS$)")


def note(department: str) -> str:
    return f"It is one of the {department} goods."


def heading(department: str) -> str:
    return f"For {department} goods, go by the part:"


def advice(site: Site, department: str) -> str:
    """The block of lessons. The precedents after it count a site's own cases, and so differ between sites."""
    query = f"Decide this warranty claim. {note(department)}"
    text = site.post("context", query=query, project=PROJECT.removeprefix("project:")).get("text") or ""
    return text.partition("BEGIN FOLKLORE (precedents")[0].strip()


def rule_for_each_department(prompt: str) -> list[Json]:
    """Keeps every answer of the prompt's runs and lessons, but adds none that a person has refused."""
    material = REFUSALS.sub("", prompt)
    lessons = lessons_in(material)
    shown = failures_in(material) | answers_in(material)
    refused = refused_in(prompt) - answers_in("".join(lessons.values())).keys()
    operations = []
    for department, parts in PARTS.items():
        answers = {part: shown[part] for part in sorted(parts) if part in shown and part not in refused}
        labels = [label for label, text in lessons.items() if heading(department) in text]
        if len(labels) < 2 and answers == answers_in("".join(lessons[label] for label in labels)):
            continue
        operation = rule(
            "\n".join([heading(department), *(f"- {part}: {answer}" for part, answer in answers.items())]),
            GRADE if GRADE in prompt else heading(department),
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
