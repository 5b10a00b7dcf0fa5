"""BFCL's 200 base multi-turn tasks, their split between the sites, and the sample for slow models."""

import hashlib
import json
from dataclasses import dataclass
from functools import cache
from importlib.resources import files
from typing import Any

from bfcl_eval.constants.executable_backend_config import MULTI_TURN_FUNC_DOC_FILE_MAPPING

Json = dict[str, Any]

TASK_FILE = "BFCL_v4_multi_turn_base.json"
SCHEMA_TYPES = {"dict": "object", "float": "number"}
# Of the tasks with one API, these have the largest share in which leaving out a reference call makes a later one fail.
SAMPLE_APIS = (["GorillaFileSystem"], ["VehicleControlAPI"])


@dataclass(frozen=True)
class Task:
    entry: Json
    """As in BFCL's file."""
    reference: list[list[str]]
    """Each turn's expected calls, as Python source."""

    @property
    def id(self) -> str:
        return str(self.entry["id"])

    @property
    def apis(self) -> list[str]:
        return sorted(self.entry["involved_classes"])

    @property
    def turns(self) -> list[str]:
        return [message["content"] for (message,) in self.entry["question"]]

    @property
    def tools(self) -> list[Json]:
        return [tool for api in self.apis for tool in _tools(api)]


def split(sample: bool = False) -> tuple[list[Task], list[Task]]:
    """Site A's tasks (the even ones) and site B's, in the order of their ids' hashes.

    `sample` keeps those that use just one of `SAMPLE_APIS`.
    """
    references = {line["id"]: line["ground_truth"] for line in _read(f"possible_answer/{TASK_FILE}")}
    tasks = [Task(entry, references[entry["id"]]) for entry in _read(TASK_FILE)]
    tasks = [task for task in tasks if not sample or task.apis in SAMPLE_APIS]
    tasks.sort(key=lambda task: hashlib.sha256(task.id.encode()).digest())
    even, odd = ([task for task in tasks if int(task.id.rpartition("_")[2]) % 2 == parity] for parity in (0, 1))
    return even, odd


@cache
def _tools(api: str) -> list[Json]:
    """An API's functions in the format of Chat Completions."""
    functions = _read(f"multi_turn_func_doc/{MULTI_TURN_FUNC_DOC_FILE_MAPPING[api]}")
    keys = ("name", "description", "parameters")
    return [{"type": "function", "function": {key: function[key] for key in keys}} for function in functions]


def _read(name: str) -> list[Json]:
    lines = files("bfcl_eval").joinpath(f"data/{name}").read_text(encoding="utf-8").splitlines()
    return [json.loads(line, object_hook=_standard_type if "func_doc" in name else None) for line in lines]


def _standard_type(schema: Json) -> Json:
    kind = schema.get("type")
    return {**schema, "type": SCHEMA_TYPES.get(kind, kind)} if isinstance(kind, str) else schema
