"""Refuses import cycles between sibling modules, at every level of every crate.

A module stands for itself and everything below it, so `a::x` importing `b` and `b::y` importing `a` is a cycle between
`a` and `b`. A child may import from its parent. A path through a re-export counts as a path to the item's own module.
Unit tests are left out. The sources are read as text, so nothing has to be built.
"""

import re
import subprocess
import sys
from collections import defaultdict
from collections.abc import Iterator
from graphlib import CycleError, TopologicalSorter
from itertools import pairwise
from pathlib import Path

# A path from the crate's root, such as ("recall", "advice").
ItemPath = tuple[str, ...]

COMMENT_OR_LITERAL = re.compile(
    r"""//[^\n]* | /\*.*?\*/ | \bb?r(\#*)".*?"\1 | "(?:\\.|[^"\\])*" | '(?:\\.|[^'\\])'""", re.DOTALL | re.VERBOSE
)
TEST_MODULE = re.compile(r"^#\[cfg\((?:all\()?test\b.*\n(?:pub\S* )?mod \w+ \{\n(?:.*\n)*?\}", re.MULTILINE)
USE = re.compile(r"\buse ([^;]+);")
INLINE_PATH = re.compile(r"(?<![\w:])\w+(?:::\w+)+")


def expand(tree: str) -> Iterator[tuple[ItemPath, str]]:
    """Each path of a `use` tree, with the name that it binds: `a::{b, c as d}` has a::b as b, and a::c as d."""
    groups: list[ItemPath] = [()]
    for text, separator in re.findall(r"([^{},]*)([{},]|$)", tree):
        path, _, alias = text.strip().partition(" as ")
        names = groups[-1] + tuple(name for name in path.split("::") if name not in ("", "self"))
        if separator == "{":
            groups.append(names)
        elif path:
            yield names, alias or names[-1]
        if separator == "}":
            groups.pop()


class Crate:
    """The modules of one crate, and the paths that each of them names."""

    def __init__(self, sources: dict[ItemPath, str]) -> None:
        self.paths: dict[ItemPath, list[ItemPath]] = {}
        self.imported: dict[ItemPath, dict[str, ItemPath]] = {}
        for module, source in sources.items():
            code = TEST_MODULE.sub("", COMMENT_OR_LITERAL.sub("", source))
            uses = [use for tree in USE.findall(code) for use in expand(tree)]
            inline = [tuple(path.split("::")) for path in INLINE_PATH.findall(USE.sub("", code))]
            self.imported[module] = {name: path for path, name in uses if path != (name,)}
            self.paths[module] = [path for path, _ in uses] + inline

    def resolve(self, module: ItemPath, path: ItemPath) -> ItemPath:
        """The module that defines what a path names. For another crate's item, it is the module that imports it."""
        for at, name in enumerate(path):
            if name == "crate":
                module = ()
            elif name == "super":
                module = module[:-1]
            elif (*module, name) in self.paths:
                module = (*module, name)
            else:
                origin = self.imported.get(module, {}).get(name)
                if origin is None or origin[0] == name:
                    break
                return self.resolve(module, origin + path[at + 1 :])
        return module

    def sibling_imports(self) -> dict[tuple[ItemPath, ItemPath], list[str]]:
        """For each module that imports a sibling, the places where it does."""
        edges: dict[tuple[ItemPath, ItemPath], list[str]] = defaultdict(list)
        for module, paths in self.paths.items():
            for path in paths:
                target = self.resolve(module, path)
                for depth, (ours, theirs) in enumerate(zip(module, target, strict=False), 1):
                    if ours != theirs:
                        edges[module[:depth], target[:depth]].append(f"{'::'.join(module)} uses {'::'.join(path)}")
                        break
        return edges

    def cycles(self) -> Iterator[str]:
        """Describes cycles until none is left. Each is then broken at its weakest link, the one with fewest imports."""
        edges = self.sibling_imports()
        while True:
            sorter: TopologicalSorter[ItemPath] = TopologicalSorter()
            for importer, imported in edges:
                sorter.add(imported, importer)
            try:
                sorter.prepare()
                return
            except CycleError as error:
                cycle = error.args[1]
            weakest = min(pairwise(cycle), key=lambda edge: len(edges[edge]))
            places = "".join(f"\n    {place}" for place in sorted(set(edges.pop(weakest))))
            yield " -> ".join("::".join(module) for module in cycle) + places


def read_sources(directory: Path) -> dict[ItemPath, str]:
    sources = {}
    for file in sorted(directory.rglob("*.rs")):
        module = file.relative_to(directory).with_suffix("").parts
        if module[-1] in ("lib", "mod"):
            module = module[:-1]
        if "tests" not in module:
            sources[module] = file.read_text(encoding="utf-8")
    return sources


def main() -> int:
    planted = {(): "pub use a::A;", ("a",): "use crate::b::{c, B};", ("b",): "", ("b", "c"): "fn f(_: crate::A) {}"}
    if not any(Crate(planted).cycles()):
        sys.exit("the check does not see a planted cycle, so it proves nothing")

    status = 0
    for library in subprocess.check_output(["git", "ls-files", "*/src/lib.rs"], text=True).split():
        directory = Path(library).parent
        cycles = list(Crate(read_sources(directory)).cycles())
        for cycle in cycles:
            print(f"{directory} has an import cycle: {cycle}")
            status = 1
        if not cycles:
            print(f"{directory} has no import cycle")
    return status


if __name__ == "__main__":
    sys.exit(main())
