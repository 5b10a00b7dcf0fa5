"""Fills limits.template with the values of the Rust constants that it names."""

import ast
import operator
import re
from pathlib import Path

from .markdown import NOTICE
from .program import ROOT

TEMPLATE = Path(__file__).with_name("limits.template")
# `{FILE: EXPRESSION}`. FILE has no suffix. `recall/compact` is node/recall/src/compact.rs, and a path that
# begins with a slash is from the root.
PLACEHOLDER = re.compile(r"\{(?P<file>[\w/-]+): (?P<expression>[^{}]+)\}")
OPERATORS = {
    ast.Add: operator.add,
    ast.Sub: operator.sub,
    ast.Mult: operator.mul,
    ast.Div: operator.floordiv,
    ast.LShift: operator.lshift,
}
MILLISECONDS = {"from_millis": 1, "from_secs": 1000, "from_mins": 60_000, "from_hours": 3_600_000}
TIME_UNITS = {"day": 86_400_000, "hour": 3_600_000, "minute": 60_000}
SIZE_UNITS = {"GiB": 1 << 30, "MiB": 1 << 20, "KiB": 1 << 10}


class Constants:
    """The constants of one Rust file. A duration's value is in milliseconds."""

    def __init__(self, source: str) -> None:
        found = re.findall(r"^(?:pub(?:\(.*?\))? )?const (\w+): (\S+) =\s+([^;]+);", source, re.MULTILINE)
        self.types = {name: rust_type for name, rust_type, _ in found}
        self.definitions = {name: definition for name, _, definition in found}

    def value(self, expression: str) -> float:
        return self._evaluate(ast.parse(expression.replace("Duration::", ""), mode="eval").body)

    def _evaluate(self, node: ast.expr) -> float:
        match node:
            case ast.Constant(value=int(number) | float(number)):
                return number
            case ast.Name(id=name):
                return self.value(self.definitions[name])
            case ast.Attribute(value=ast.Name(id=name), attr=field):
                [definition] = re.findall(rf"\b{field}: ([^,}}]+)", self.definitions[name])
                return self.value(definition)
            case ast.BinOp(left=left, op=op, right=right):
                return float(OPERATORS[type(op)](self._evaluate(left), self._evaluate(right)))
            case ast.Call(func=ast.Name(id=constructor), args=[argument]):
                return MILLISECONDS[constructor] * self._evaluate(argument)
        raise ValueError(f"cannot evaluate {ast.unparse(node)}")

    def text(self, expression: str) -> str:
        """The expression's value, in the unit that the name or type of its first constant implies."""
        name = re.findall(r"[A-Z][A-Z_]+", expression)[0]
        value = self.value(expression)
        if self.types[name] == "Duration" or name.endswith("_MS"):
            return duration(value)
        if name.endswith("_BYTES"):
            return size(value)
        return number(value)


def number(value: float) -> str:
    return f"{value:,.12g}"


def duration(milliseconds: float) -> str:
    for unit, length in TIME_UNITS.items():
        if milliseconds % length == 0:
            count = milliseconds // length
            return f"1 {unit}" if count == 1 else f"{number(count)} {unit}s"
    return f"{number(milliseconds / 1000)} s"


def size(count: float) -> str:
    for unit, length in SIZE_UNITS.items():
        if count % length == 0:
            return f"{number(count // length)} {unit}"
    return f"{number(count)} bytes"


def fill(placeholder: re.Match[str]) -> str:
    file = placeholder["file"]
    path = ROOT / (f"{file[1:]}.rs" if file.startswith("/") else f"node/{file.replace('/', '/src/', 1)}.rs")
    try:
        return Constants(path.read_text(encoding="utf-8")).text(placeholder["expression"])
    except (OSError, KeyError, ValueError, SyntaxError) as error:
        raise LookupError(f"cannot read {placeholder[0]} from the code: correct it in {TEMPLATE}") from error


def render() -> str:
    title, body = TEMPLATE.read_text(encoding="utf-8").split("\n", 1)
    return f"{title}\n\n{NOTICE}\n{PLACEHOLDER.sub(fill, body)}"
