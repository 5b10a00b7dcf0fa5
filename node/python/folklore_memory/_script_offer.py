"""What a model's request lets a script call. Folklore checks each call against it."""

from collections.abc import Collection, Iterable, Iterator, Mapping
from dataclasses import dataclass, replace
from typing import Any

from ._types import Json

NAME = "script"


@dataclass(frozen=True)
class Offer:
    tools: Mapping[str, str | Json]
    """By name: a tool's definition as the request has it, or only its name if no schema binds its calls."""
    tool_choice: Any = None
    """The request's own, in any provider's form, or a list of the allowed names."""

    @classmethod
    def of(cls, tools: Iterable[str | Json], tool_choice: Any = None) -> "Offer":
        """Takes a request's `tools`. Leaves out those that the model cannot call directly."""
        by_name = {name: tool for name, tool in _named(tools) if name != NAME}
        # LangChain's booleans say only whether a call is required, which rules no tool out.
        return cls(by_name, None if isinstance(tool_choice, bool) else tool_choice)

    def only(self, names: Collection[str]) -> "Offer":
        return replace(self, tools={name: tool for name, tool in self.tools.items() if name in names})

    def without(self, names: Collection[str]) -> "Offer":
        return self.only(self.tools.keys() - names)


def enforced(name: str, schema: Json) -> Json:
    """The definition of a tool whose calls must fit its schema."""
    return {"name": name, "parameters": schema, "strict": True}


def choice_in_body(extra_body: object) -> Any:
    """The `tool_choice` that a setting such as `extra_body` puts into the request, past the framework."""
    return extra_body.get("tool_choice") if isinstance(extra_body, Mapping) else None


def names_in(names: Collection[str]) -> frozenset[str]:
    """A single name must not be taken for a list of letters."""
    return frozenset([names] if isinstance(names, str) else names)


def _named(tools: Iterable[str | Json]) -> Iterator[tuple[str, str | Json]]:
    for tool in tools:
        if isinstance(tool, str):
            yield tool, tool
        elif declarations := tool.get("functionDeclarations", tool.get("function_declarations")):
            yield from _named(declarations)
        elif (name := (tool.get("function") or tool.get("toolSpec") or tool).get("name")) and _is_direct(tool):
            yield name, tool


def _is_direct(tool: Json) -> bool:
    return not tool.get("defer_loading") and "direct" in (tool.get("allowed_callers") or ["direct"])
