"""Finds the public paths of a workspace's items. rustdoc's JSON gives only the paths of their definitions."""

from collections import deque
from collections.abc import Iterator
from typing import NamedTuple

from .syntax import Json, variant_of

STANDARD_LIBRARY = ("alloc", "core", "std")


class Item(NamedTuple):
    """An id in one crate's JSON."""

    crate: str
    id: int


class PublicPaths:
    """An item's main path is the shortest one in the crate that defines it. All its other paths are aliases."""

    def __init__(self, crates: dict[str, Json]) -> None:
        self.crates = crates
        self.main: dict[Item, str] = {}
        self.aliases: dict[str, list[tuple[str, Item]]] = {crate: [] for crate in crates}
        self._definitions = {
            (summary["kind"], *summary["path"]): Item(name, int(item_id))
            for name, crate in crates.items()
            for item_id, summary in crate["paths"].items()
            if summary["crate_id"] == 0
        }
        for crate in crates:
            self._walk(crate)

    def json(self, item: Item) -> Json:
        found: Json = self.crates[item.crate]["index"][str(item.id)]
        return found

    def name(self, item: Item, seen_from: str) -> str:
        """What the listing of the crate `seen_from` calls an item."""
        item = self._definition(item)
        if item in self.main:
            return self.main[item] if item.crate == seen_from else f"{item.crate}::{self.main[item]}".rstrip(":")
        crate, *modules = self.crates[item.crate]["paths"][str(item.id)]["path"]
        if not modules:
            return str(crate)
        name = str(modules.pop())
        if crate in self.crates:
            # The item is declared `pub`, but no public path leads to it.
            return f"{crate}::_::{name}"
        # The private modules of dependencies and of the standard library change with their versions.
        if crate not in STANDARD_LIBRARY:
            return f"{crate}::{name}"
        is_ambiguous = name in ("Error", "Result") and modules != ["result"]
        return f"{modules[0]}::{name}" if is_ambiguous else name

    def _definition(self, item: Item) -> Item:
        """The same item in the JSON of the crate that defines it, if that is one of the workspace."""
        summary = self.crates[item.crate]["paths"].get(str(item.id))
        if summary is None or summary["crate_id"] == 0:
            return item
        return self._definitions.get((summary["kind"], *summary["path"]), item)

    def _walk(self, crate: str) -> None:
        """Visits a crate's modules breadth first, so that the first path to an item is its shortest."""
        root = Item(crate, self.crates[crate]["root"])
        self.main[root] = ""
        modules = deque([root])
        while modules:
            module = modules.popleft()
            for name, item in sorted(set(self._exports(module))):
                path = f"{self.main[module]}::{name}".lstrip(":")
                definition = self.crates[crate]["index"].get(str(item.id)) if item.crate == crate else None
                if item in self.main or not definition or definition["crate_id"] != 0:
                    self.aliases[crate].append((path, item))
                    continue
                self.main[item] = path
                if "module" in definition["inner"]:
                    modules.append(item)

    def _exports(self, module: Item) -> Iterator[tuple[str, Item]]:
        """The names in a module, with re-exports resolved."""
        for item_id in self.json(module)["inner"]["module"]["items"]:
            item = Item(module.crate, item_id)
            kind, it = variant_of(self.json(item)["inner"])
            if kind != "use":
                yield self.json(item)["name"], item
                continue
            target = self._definition(Item(module.crate, it["id"]))
            if it["is_glob"]:
                yield from self._exports(target)
            else:
                yield it["name"], target
