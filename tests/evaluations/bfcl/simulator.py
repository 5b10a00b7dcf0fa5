"""BFCL's simulators and checker. They pass calls to `eval`, so they get only known functions and literals."""

import ast
import itertools
import json
import re
from dataclasses import dataclass

from bfcl_eval.eval_checker.multi_turn_eval.multi_turn_checker import multi_turn_checker
from bfcl_eval.eval_checker.multi_turn_eval.multi_turn_utils import execute_multi_turn_func_call

from .tasks import Json, Task

# An exception, or an API's own error as an object or in a list.
ERROR = re.compile(r"""Error during execution: |\[\{?'[Ee]rror|\{(?:"\w+": false, )?"error": """)
# BFCL keeps a simulator's state in a global under the name that it is given.
_names = (f"simulator{number}" for number in itertools.count())


@dataclass(frozen=True)
class Call:
    name: str
    arguments: str
    """JSON text, unless the model erred."""


def is_error(output: str) -> bool:
    return bool(ERROR.match(output))


class Simulator:
    """The APIs of one attempt at a task."""

    def __init__(self, task: Task) -> None:
        self._task = task
        self._name = next(_names)
        self._functions = {tool["function"]["name"] for tool in task.tools}
        self._executed: list[list[list[str]]] = [[] for _ in task.turns]

    def run(self, turn: int, call: Call) -> str:
        if call.name not in self._functions:
            return f"Error during execution: name {call.name!r} is not defined"
        try:
            source = _source(call)
        except (ValueError, SyntaxError, RecursionError):
            return "Error during execution: the arguments are not a JSON object of parameters"
        self._executed[turn].append([source])
        entry = self._task.entry
        (output,), _ = execute_multi_turn_func_call(
            [source], entry["initial_config"], entry["involved_classes"], self._name, entry["id"]
        )
        return str(output)

    def is_solved(self, turns: int | None = None) -> bool:
        """The checker's verdict on the whole task, or on its first turns."""
        reference = self._task.reference[:turns]
        verdict = multi_turn_checker(self._executed, reference, self._task.entry, "multi_turn_base", next(_names))
        return bool(verdict["valid"])


def reference_calls(task: Task) -> list[list[Call]]:
    parameters = {tool["function"]["name"]: tool["function"]["parameters"]["properties"] for tool in task.tools}

    def parse(source: str) -> Call:
        name, positional, named = _literals(source)
        return Call(name, json.dumps(dict(zip(parameters[name], positional, strict=False)) | named))

    return [[parse(source) for source in turn] for turn in task.reference]


def _source(call: Call) -> str:
    arguments = json.loads(call.arguments or "{}")
    if not isinstance(arguments, dict) or not all(key.isidentifier() for key in arguments):
        raise ValueError(call.arguments)
    source = f"{call.name}({', '.join(f'{key}={value!r}' for key, value in arguments.items())})"
    _literals(source)  # The `repr` of an infinite number, for one, is a name.
    return source


def _literals(source: str) -> tuple[str, list[object], Json]:
    """A call's function and its positional and named arguments. Raises unless all of those are literals."""
    match ast.parse(source, mode="eval").body:
        case ast.Call(func=ast.Name(id=name), args=positional, keywords=named):
            values = [ast.literal_eval(node) for node in positional]
            return name, values, {str(keyword.arg): ast.literal_eval(keyword.value) for keyword in named}
    raise ValueError(source)
