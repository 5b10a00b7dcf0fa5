"""Writes the types, bounds and signatures of rustdoc's JSON as Rust."""

from collections.abc import Callable, Iterable
from typing import Any

Json = dict[str, Any]


def variant_of(value: str | Json) -> tuple[str, Any]:
    """The name and the content of a serialised Rust enum."""
    if isinstance(value, str):
        return value, None
    [(name, content)] = value.items()
    return name, content


def angled(parts: Iterable[str]) -> str:
    text = ", ".join(parts)
    return f"<{text}>" if text else ""


class Syntax:
    """Leaves out the names of parameters, which are no part of an API."""

    def __init__(self, name_of: Callable[[int], str]) -> None:
        self._name_of = name_of

    def type(self, value: str | Json) -> str:
        kind, it = variant_of(value)
        match kind:
            case "primitive" | "generic":
                return "!" if it == "never" else str(it)
            case "resolved_path":
                return self.path(it)
            case "tuple":
                return f"({self.types(it)},)" if len(it) == 1 else f"({self.types(it)})"
            case "slice":
                return f"[{self.type(it)}]"
            case "array":
                return f"[{self.type(it['type'])}; {it['len']}]"
            case "borrowed_ref":
                lifetime = f"{it['lifetime']} " if it["lifetime"] else ""
                return f"&{lifetime}{'mut ' if it['is_mutable'] else ''}{self.type(it['type'])}"
            case "raw_pointer":
                return f"*{'mut' if it['is_mutable'] else 'const'} {self.type(it['type'])}"
            case "impl_trait":
                return f"impl {self.bounds(it)}"
            case "dyn_trait":
                bounds = [self._binder(bound) + self.path(bound["trait"]) for bound in it["traits"]]
                if it["lifetime"]:
                    bounds.append(it["lifetime"])
                return "dyn " + " + ".join(bounds)
            case "function_pointer":
                return self._binder(it) + self.function(it)
            case "qualified_path":
                owner = self.type(it["self_type"])
                # The trait has no path where the source says `T::Item`.
                if it["trait"] and it["trait"]["path"]:
                    owner = f"<{owner} as {self.path(it['trait'])}>"
                return f"{owner}::{it['name']}{self._arguments(it['args'])}"
        raise ValueError(f"unknown kind of type in rustdoc's JSON: {kind}")

    def types(self, values: Iterable[Json]) -> str:
        return ", ".join(self.type(value) for value in values)

    def path(self, path: Json) -> str:
        return self._name_of(path["id"]) + self._arguments(path["args"])

    def function(self, function: Json) -> str:
        """The signature of a function or a function pointer."""
        qualifiers = "".join(f"{word} " for word in ("const", "async", "unsafe") if function["header"][f"is_{word}"])
        inputs = ", ".join(self._input(name, value) for name, value in function["sig"]["inputs"])
        call = f"({inputs}){self._output(function['sig']['output'])}"
        if "generics" not in function:
            return f"{qualifiers}fn{call}"
        return f"{qualifiers}fn{self.parameters(function)}{call}{self.where(function)}"

    def parameters(self, item: Json) -> str:
        """An item's generic parameters, without those that stand for `impl Trait`."""
        written = [it for it in item["generics"]["params"] if not it["kind"].get("type", {}).get("is_synthetic")]
        return angled(self._parameter(it) for it in written)

    def where(self, item: Json) -> str:
        predicates = ", ".join(self._predicate(it) for it in item["generics"]["where_predicates"])
        return f" where {predicates}" if predicates else ""

    def bounds(self, bounds: list[Json]) -> str:
        return " + ".join(self._bound(bound) for bound in bounds)

    def bounded(self, name: str, bounds: list[Json]) -> str:
        return f"{name}: {self.bounds(bounds)}" if bounds else name

    def _input(self, name: str, value: Json) -> str:
        text = self.type(value)
        if name != "self":
            return text
        return f"self: {text}" if "<" in text else text.replace("Self", "self")

    def _output(self, value: Json | None) -> str:
        return f" -> {self.type(value)}" if value else ""

    def _arguments(self, arguments: str | Json | None) -> str:
        if arguments is None:
            return ""
        kind, it = variant_of(arguments)
        if kind == "parenthesized":
            return f"({self.types(it['inputs'])}){self._output(it['output'])}"
        return angled([*map(self._term, it["args"]), *map(self._constraint, it["constraints"])])

    def _term(self, term: str | Json) -> str:
        kind, it = variant_of(term)
        if kind == "type":
            return self.type(it)
        return str(it if kind == "lifetime" else it["expr"])

    def _constraint(self, constraint: Json) -> str:
        kind, it = variant_of(constraint["binding"])
        name = constraint["name"] + self._arguments(constraint["args"])
        return f"{name} = {self._term(it)}" if kind == "equality" else self.bounded(name, it)

    def _bound(self, bound: Json) -> str:
        kind, it = variant_of(bound)
        if kind == "outlives":
            return str(it)
        if kind == "use":
            return f"use<{', '.join(variant_of(captured)[1] for captured in it)}>"
        return self._binder(it) + ("?" if it["modifier"] == "maybe" else "") + self.path(it["trait"])

    def _binder(self, item: Json) -> str:
        parameters = angled(self._parameter(it) for it in item["generic_params"])
        return f"for{parameters} " if parameters else ""

    def _parameter(self, parameter: Json) -> str:
        name = parameter["name"]
        kind, it = variant_of(parameter["kind"])
        if kind == "lifetime":
            return self._outlives(name, it["outlives"])
        if kind == "const":
            return f"const {name}: {self.type(it['type'])}" + (f" = {it['default']}" if it["default"] else "")
        return self.bounded(name, it["bounds"]) + (f" = {self.type(it['default'])}" if it["default"] else "")

    def _predicate(self, predicate: Json) -> str:
        kind, it = variant_of(predicate)
        if kind == "lifetime_predicate":
            return self._outlives(it["lifetime"], it["outlives"])
        return self._binder(it) + self.bounded(self.type(it["type"]), it["bounds"])

    def _outlives(self, lifetime: str, others: list[str]) -> str:
        return self.bounded(lifetime, [{"outlives": other} for other in others])
