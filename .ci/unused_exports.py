"""Finds the exports of the crates below node/ that no other crate names.

rustc reports dead code only if it is private. So every name in a crate's list of exports, every public function or
constant, and every public method of a public type must occur outside that crate's `src`. A public type that is not in
the list is exempt, because a public signature may need it. The sources are read as text, so nothing has to be built,
and a name that another crate uses for something else hides a finding.
"""

import re
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

LIBRARY = re.compile(r"node/[^/]+/src/lib\.rs")
COMMENT = re.compile(r"^\s*//.*", re.MULTILINE)
EXPORT_LIST = re.compile(r"^pub use ([^;]+);", re.MULTILINE)
EXPORTED_NAME = re.compile(r"(\w+)\s*(?:[,}]|$)")
PUBLIC_TYPE = re.compile(r"^pub (?:struct|enum) (\w+)", re.MULTILINE)
INHERENT_IMPL = re.compile(r"^impl(?:<.*?>)? (\w+)(?:<.*>)? \{\n((?:.*\n)*?)\}", re.MULTILINE)
PUBLIC_VALUE = r"pub (?:async |const )?(?:fn|const|static) (\w+)"


def exports(library: str, sources: list[str]) -> Iterator[str]:
    """The names that a crate offers to others, given its `lib.rs` and all its files."""
    for tree in EXPORT_LIST.findall(library):
        yield from EXPORTED_NAME.findall(tree)
    public_types = {name for source in sources for name in PUBLIC_TYPE.findall(source)}
    for source in sources:
        yield from re.findall(rf"^{PUBLIC_VALUE}", source, re.MULTILINE)
        for owner, body in INHERENT_IMPL.findall(source):
            if owner in public_types:
                yield from re.findall(rf"^    {PUBLIC_VALUE}", body, re.MULTILINE)


def unused_exports(files: dict[Path, str]) -> Iterator[str]:
    words = {path: set(re.findall(r"\w+", text)) for path, text in files.items()}
    for library in files:
        if LIBRARY.fullmatch(library.as_posix()):
            inside = [path for path in files if path.is_relative_to(library.parent)]
            named_outside = set[str]().union(*(words[path] for path in files.keys() - inside))
            offered = set(exports(files[library], [files[path] for path in inside]))
            for name in sorted(offered - named_outside):
                yield f"{library.parent} exports {name}, which no other crate uses: make it pub(crate), or delete it"


def main() -> int:
    planted = {
        Path("node/a/src/lib.rs"): "pub use self::b::{Used, Unused};\n",
        Path("node/a/src/b.rs"): "pub struct Used;\nimpl Used {\n    pub fn unused() {}\n}\n",
        Path("node/src/lib.rs"): "use folklore_a::Used;\n",
    }
    if len(list(unused_exports(planted))) != 2:
        sys.exit("the check does not see the planted exports, so it proves nothing")

    paths = map(Path, subprocess.check_output(["git", "ls-files", "*.rs"], text=True).splitlines())
    findings = list(unused_exports({path: COMMENT.sub("", path.read_text(encoding="utf-8")) for path in paths}))
    print("\n".join(findings) or "every export of the crates below node/ is used")
    return 1 if findings else 0


if __name__ == "__main__":
    sys.exit(main())
