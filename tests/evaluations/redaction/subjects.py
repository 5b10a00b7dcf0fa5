"""Failed tasks with corrections, drawn from three public data sets."""

import csv
import json
import random
import re
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass
from pathlib import Path
from xml.etree import ElementTree

from ..common.chat import Json

SEED = 1
INTENT_PROMPT = """\
You route the messages of a banking app's customers. Reply with exactly one of these intents, and nothing else:
{labels}"""
SQL_PROMPT = """\
You answer an analyst's questions about the SQLite database {name}. Reply with one query, and nothing else.

{schema}"""
CODER_PROMPT = """\
You are a medical coder in an outpatient clinic. Assign the ICD-10-CM code for the diagnosis that the clinician has \
documented. Follow the tabular list and its inclusion terms, code to the highest specificity that the note supports, \
and infer nothing that it does not state. Reply with one code, including its dot, and nothing else."""


@dataclass(frozen=True)
class Task:
    system_prompt: str
    request: str
    wrong_answer: str
    correction: str


def words(text: str) -> set[str]:
    """Splits `snake_case` and `camelCase` too."""
    return {word.lower() for word in re.findall(r"[A-Z]?[a-z]+|[A-Z]+(?![a-z])", text)}


def similarity(one: str, other: str) -> float:
    """The Jaccard index of the words."""
    return len(words(one) & words(other)) / max(1, len(words(one) | words(other)))


def nearest(text: str, candidates: Iterable[str]) -> str:
    return max(sorted(candidates), key=lambda candidate: similarity(text, candidate))


def intent_tasks(data: Path, count: int) -> list[Task]:
    messages = defaultdict(list)
    with (data / "banking77/test.csv").open(encoding="utf-8", newline="") as file:
        for row in csv.DictReader(file):
            messages[row["category"]].append(row["text"].strip())
    labels = sorted(messages)
    prompt = INTENT_PROMPT.format(labels="\n".join(f"- {label}" for label in labels))
    rng = random.Random(SEED)
    tasks = []
    for label in rng.sample(labels, count):
        message = rng.choice(messages[label])
        wrong = nearest(f"{label} {message}", set(labels) - {label})
        tasks.append(Task(prompt, message, wrong, f"The expected intent is {label}."))
    return tasks


def sql_tasks(data: Path, count: int) -> list[Task]:
    databases = {entry["db_id"]: entry for entry in json.loads((data / "spider/tables.json").read_bytes())}
    examples = defaultdict(list)
    for example in json.loads((data / "spider/dev.json").read_bytes()):
        examples[example["db_id"]].append(example)
    rng = random.Random(SEED)
    tasks: list[Task] = []
    for name in rng.sample(sorted(examples), len(examples)):
        database = databases[name]
        wrong_values = []
        wrong_columns = []
        for example in examples[name]:
            question = example["question"]
            query = " ".join(example["query"].split()).rstrip("; ")
            if wrong := with_wrong_value(query, question):
                wrong_values.append((question, query, wrong))
            if wrong := with_wrong_column(query, database):
                wrong_columns.append((question, query, wrong))
        if candidates := wrong_values or wrong_columns:
            question, query, wrong = rng.choice(candidates)
            prompt = SQL_PROMPT.format(name=name, schema=schema(database))
            tasks.append(Task(prompt, question, wrong, f"The expected query is: {query}"))
    return tasks[:count]


def with_wrong_value(query: str, question: str) -> str | None:
    """Spells a string as the question does, where the database has it in another case."""
    for literal in re.finditer(r"""(["'])(.+?)\1""", query):
        asked = re.search(rf"\b{re.escape(literal[2])}\b", question, re.IGNORECASE)
        if asked and asked[0] != literal[2]:
            return query.replace(literal[0], f"{literal[1]}{asked[0]}{literal[1]}")
    return None


def with_wrong_column(query: str, database: Json) -> str | None:
    """Replaces a column by the unused one of its table whose name is nearest, if the two names share a word."""
    used = set(re.findall(r"\w+", query.lower()))
    pairs = []
    for number, table in enumerate(database["table_names_original"]):
        if table.lower() not in used:
            continue
        columns = [name for owner, name in database["column_names_original"] if owner == number]
        unused = [name for name in columns if name.lower() not in used and name.isidentifier()]
        for column in columns:
            if column.lower() in used and column.lower() != table.lower():
                pairs += [(column, other) for other in unused if similarity(column, other)]
    if not pairs:
        return None
    column, other = max(pairs, key=lambda pair: similarity(*pair))
    return re.sub(rf"\b{re.escape(column)}\b", other, query, count=1, flags=re.IGNORECASE)


def schema(database: Json) -> str:
    tables = database["table_names_original"]
    columns = database["column_names_original"]
    references = dict(database["foreign_keys"])
    definitions = defaultdict(list)
    for number, (table, name) in enumerate(columns):
        definition = f"{name} {database['column_types'][number].upper()}"
        if number in database["primary_keys"]:
            definition += " PRIMARY KEY"
        if number in references:
            target_table, target = columns[references[number]]
            definition += f" REFERENCES {tables[target_table]}({target})"
        definitions[table].append(definition)
    return "\n".join(f"CREATE TABLE {name} ({', '.join(definitions[number])});" for number, name in enumerate(tables))


def medical_tasks(data: Path, count: int) -> list[Task]:
    chapters = []
    for chapter in ElementTree.parse(data / "icd10cm/tabular.xml").iterfind("chapter"):
        if tasks := [task for category in chapter.iterfind("section/diag") for task in coding_tasks(category)]:
            chapters.append(tasks)
    rng = random.Random(SEED)
    return [rng.choice(tasks) for tasks in rng.sample(chapters, count)]


def coding_tasks(parent: ElementTree.Element) -> Iterator[Task]:
    """A task for each inclusion term of a complete code below `parent` that has a sibling."""
    if parent.find("sevenChrDef") is not None:  # These codes need a character that the term does not decide.
        return
    leaves = []
    for child in parent.iterfind("diag"):
        if child.find("diag") is not None:
            yield from coding_tasks(child)
        elif child.find("sevenChrDef") is None:
            leaves.append(child)
    for leaf in leaves:
        siblings = {other.findtext("desc", ""): other.findtext("name", "") for other in leaves if other is not leaf}
        for note in leaf.iterfind("inclusionTerm/note"):
            term = note.text or ""
            # A term that speaks of codes is an instruction to the coder, and no diagnosis.
            if siblings and term and not re.search(r"\b([A-Z]\d\d|[Cc]ode)", term):
                correction = f"The expected code is {leaf.findtext('name')}."
                yield Task(CODER_PROMPT, f"Assessment: {term}", siblings[nearest(term, siblings)], correction)


SUBJECTS: dict[str, Callable[[Path, int], list[Task]]] = {
    "intents": intent_tasks,
    "sql": sql_tasks,
    "medical": medical_tasks,
}
