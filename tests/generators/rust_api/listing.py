"""Turns rustdoc's JSON into sorted lines, each with a public path and what it declares.

cargo-public-api does a similar job, but reads one crate at a time, so it names the items of sibling crates by their
private modules. It would also have to be compiled in CI.
"""

import json
from collections import defaultdict
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Any

from .paths import Item, PublicPaths
from .syntax import Json, Syntax, variant_of

JSON_FLAGS = ["-Zunstable-options", "--output-format=json", "--document-hidden-items"]
# Unstable traits that derives implement, which differ between compilers.
COMPILER_TRAITS = ("StructuralPartialEq", "TrivialClone")


def list_crates(files: Iterable[Path]) -> dict[str, list[str]]:
    """The listing of each crate, given the JSON files of a workspace."""
    paths = PublicPaths({file.stem: json.loads(file.read_bytes()) for file in files})
    return {crate: sorted(set(Listing(paths, crate).lines())) for crate in paths.crates}


def mentioned_ids(value: Any) -> Iterator[int]:
    """The items that a type or a path names, outermost first."""
    if isinstance(value, dict):
        if "id" in value:
            yield value["id"]
        value = list(value.values())
    if isinstance(value, list):
        for part in value:
            yield from mentioned_ids(part)


def has_only_lifetimes(path: Json) -> bool:
    """Whether a path has no type or constant among its arguments."""
    arguments = (path["args"] or {}).get("angle_bracketed", {}).get("args", [])
    return all("lifetime" in argument for argument in arguments)


class Listing:
    """The lines of one crate."""

    def __init__(self, paths: PublicPaths, crate: str) -> None:
        self._paths = paths
        self._crate = crate
        self._syntax = Syntax(self._name)

    def lines(self) -> Iterator[str]:
        for item, path in self._paths.main.items():
            if item.crate == self._crate and path:
                yield from self._item(path, self._paths.json(item))
        for path, item in self._paths.aliases[self._crate]:
            yield f"{path} = {self._paths.name(item, self._crate)}"
        yield from self._impls()

    def _name(self, item_id: int) -> str:
        return self._paths.name(Item(self._crate, item_id), self._crate)

    def _json(self, item_id: int) -> Json:
        return self._paths.json(Item(self._crate, item_id))

    def _item(self, path: str, item: Json, suffix: str = "") -> Iterator[str]:
        """An item's line, and those of its fields, variants or trait items."""
        declaration, members = self._declaration(item)
        attributes = ""
        if "non_exhaustive" in item["attrs"]:
            attributes += " #[non_exhaustive]"
        if item["deprecation"]:
            attributes += " #[deprecated]"
        yield f"{path} {declaration}{suffix}{attributes}"
        for member in map(self._json, members):
            is_provided = member["inner"].get("function", {}).get("has_body")
            yield from self._item(f"{path}::{member['name']}", member, " { .. }" if is_provided else "")

    def _declaration(self, item: Json) -> tuple[str, list[int]]:
        """What follows an item's path, and its members."""
        syntax = self._syntax
        kind, it = variant_of(item["inner"])
        match kind:
            case "module":
                return "mod", []
            case "macro":
                return "macro", []
            case "function":
                return syntax.function(it), []
            case "constant" | "assoc_const":
                return f"const {syntax.type(it['type'])}", []
            case "static":
                return f"static {syntax.type(it['type'])}", []
            case "struct_field":
                return f"field {syntax.type(it)}", []
            case "type_alias":
                return f"type{syntax.parameters(it)} = {syntax.type(it['type'])}", []
            case "assoc_type":
                return syntax.bounded(f"type{syntax.parameters(it)}", it["bounds"]), []
            case "trait":
                return syntax.bounded(f"trait{syntax.parameters(it)}", it["bounds"]) + syntax.where(it), it["items"]
            case "enum":
                return f"enum{syntax.parameters(it)}{syntax.where(it)}", it["variants"]
            case "variant":
                shape, fields = self._fields(it["kind"])
                return f"variant{shape}", fields
            case "struct":
                shape, fields = self._fields(it["kind"])
                return f"struct{syntax.parameters(it)}{shape}{syntax.where(it)}", fields
        raise ValueError(f"unknown kind of item in rustdoc's JSON: {kind}")

    def _fields(self, shape: str | Json) -> tuple[str, list[int]]:
        """The shape of a struct or variant, and its named fields. `_` and `..` stand for private fields."""
        kind, it = variant_of(shape)
        if it is None:
            return "", []
        if kind == "tuple":
            types = ("_" if id_ is None else self._syntax.type(self._json(id_)["inner"]["struct_field"]) for id_ in it)
            return f"({', '.join(types)})", []
        return " { .. }" if it["has_stripped_fields"] else " {}", it["fields"]

    def _impls(self) -> Iterator[str]:
        """Methods and trait impls. A type's traits share one line if they need no further detail."""
        plain_traits: dict[str, list[str]] = defaultdict(list)
        for path, impl in self._written_impls():
            if impl["trait"] is None:
                suffix = "" if self._is_plain(path, impl) else f" in {self._header(impl)}"
                for member in map(self._json, impl["items"]):
                    yield from self._item(f"{path}::{member['name']}", member, suffix)
                continue
            types = self._associated_types(impl)
            if self._is_plain(path, impl) and has_only_lifetimes(impl["trait"]) and not types:
                plain_traits[path].append(self._name(impl["trait"]["id"]))
            else:
                yield f"{path} {self._header(impl)}{types}"
        for path, traits in plain_traits.items():
            yield f"{path} impl {', '.join(sorted(traits))}"

    def _written_impls(self) -> Iterator[tuple[str, Json]]:
        """The impls in the source or from derives, each with the path of the first public item that it names."""
        for item in self._paths.crates[self._crate]["index"].values():
            impl = item["inner"].get("impl")
            if not impl or item["crate_id"] != 0 or impl["is_synthetic"] or impl["blanket_impl"]:
                continue
            if impl["trait"] and self._name(impl["trait"]["id"]) in COMPILER_TRAITS:
                continue
            for item_id in mentioned_ids([impl["for"], impl["trait"]]):
                if path := self._paths.main.get(Item(self._crate, item_id)):
                    yield path, impl
                    break

    def _is_plain(self, path: str, impl: Json) -> bool:
        """Whether an impl is for the type at `path`, and that has no type parameters."""
        target = impl["for"].get("resolved_path")
        return target is not None and self._name(target["id"]) == path and has_only_lifetimes(target)

    def _header(self, impl: Json) -> str:
        syntax = self._syntax
        trait = f"{syntax.path(impl['trait'])} for " if impl["trait"] else ""
        return f"impl{syntax.parameters(impl)} {trait}{syntax.type(impl['for'])}{syntax.where(impl)}"

    def _associated_types(self, impl: Json) -> str:
        types = [
            f"type {member['name']} = {self._syntax.type(member['inner']['assoc_type']['type'])};"
            for member in map(self._json, impl["items"])
            if "assoc_type" in member["inner"]
        ]
        return f" {{ {' '.join(sorted(types))} }}" if types else ""
