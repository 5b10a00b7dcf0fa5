"""Compares two directories of rustdoc JSON with cargo-semver-checks: public_api.py RELEASED CURRENT.

That tool sees one crate at a time, so an item that moved to another crate and is re-exported looks removed, and
changes to it go unseen. Each crate is therefore given to it with the items of its sibling crates inlined.
"""

import gc
import json
import os
import subprocess
import sys
import tempfile
from collections.abc import Hashable
from pathlib import Path
from typing import Any

Json = dict[str, Any]
RUSTDOC_FLAGS = ["-Zunstable-options", "--output-format=json", "--document-private-items", "--document-hidden-items"]


class Workspace:
    """The rustdoc JSON of a workspace's crates."""

    def __init__(self, directory: Path) -> None:
        self.crates: dict[str, Json] = {path.stem: json.loads(path.read_bytes()) for path in directory.glob("*.json")}
        self._definitions = {
            (summary["kind"], *summary["path"]): (name, int(item))
            for name, crate in self.crates.items()
            for item, summary in crate["paths"].items()
            if summary["crate_id"] == 0
        }

    def inlined(self, root: str) -> Json:
        """A crate with every item that it refers to, transitively, as its own. All ids are renumbered."""
        merged: Json = self.crates[root] | {"index": {}, "paths": {}, "external_crates": {}}
        ids: dict[Hashable, int] = {}
        crate_ids: dict[str, int] = {}
        pending: list[tuple[str, int, int]] = []

        def renumber(name: str, value: Any) -> Any:
            # Within an item's `inner`, every integer is an id.
            if type(value) is int:
                summary = self.crates[name]["paths"].get(str(value))
                key: Hashable = (name, value)
                if summary and summary["crate_id"] != 0:
                    key = path = (summary["kind"], *summary["path"])
                    if path in self._definitions:
                        key = name, value = self._definitions[path]
                if key not in ids:
                    ids[key] = len(ids)
                    pending.append((name, value, ids[key]))
                return ids[key]
            if isinstance(value, dict):
                return {field: renumber(name, self._trimmed(name, field, it)) for field, it in value.items()}
            return [renumber(name, it) for it in value] if isinstance(value, list) else value

        def owner(crate: Json, entry: Json) -> Json:
            if entry["crate_id"] == 0:
                return {}
            external = crate["external_crates"][str(entry["crate_id"])]
            crate_id = crate_ids.setdefault(external["name"], len(crate_ids) + 1)
            merged["external_crates"][crate_id] = external
            return {"crate_id": crate_id}

        merged["root"] = renumber(root, merged["root"])
        # The tool looks up `Sized` and other built-in traits even if no item names them.
        for item_id, entry in self.crates[root]["paths"].items():
            if entry["kind"] == "trait" and entry["path"][0] == "core":
                renumber(root, int(item_id))
        while pending:
            name, old, new = pending.pop()
            crate = self.crates[name]
            if summary := crate["paths"].get(str(old)):
                merged["paths"][new] = summary | owner(crate, summary)
            if item := crate["index"].get(str(old)):
                inner = renumber(name, item["inner"])
                if "module" in inner:
                    inner["module"]["is_crate"] = new == merged["root"]
                merged["index"][new] = item | owner(crate, item) | {"id": new, "inner": inner, "links": {}}
        return merged

    def _trimmed(self, name: str, field: str, value: Any) -> Any:
        """Drop the copies of blanket impls, which are most of the items and follow from the other impls."""
        index = self.crates[name]["index"]
        return (
            [it for it in value if not index[str(it)]["inner"]["impl"]["blanket_impl"]] if field == "impls" else value
        )


def compare(released: Workspace, current: Workspace, crate: str) -> tuple[bool, str]:
    """Whether a crate is compatible, and the report."""
    if crate not in current.crates:
        return False, "the crate is gone"
    with tempfile.TemporaryDirectory() as scratch:
        command = ["cargo", "semver-checks", "--release-type=minor"]
        for side, workspace in (("baseline", released), ("current", current)):
            Path(scratch, side).write_text(json.dumps(workspace.inlined(crate)))
            command += [f"--{side}-rustdoc={scratch}/{side}"]
        done = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    return done.returncode == 0, done.stdout


def example(outer: str, inner: str = "") -> Workspace:
    """A workspace of two crates."""
    with tempfile.TemporaryDirectory() as scratch:
        common = ["-", "--edition=2024", "--crate-type=lib", "--cap-lints=allow", "--out-dir=."]
        for command, source in (
            (["rustc", *common, "--crate-name=inner", "--emit=metadata"], inner),
            (["rustdoc", *common, "--crate-name=inner", *RUSTDOC_FLAGS], inner),
            (["rustdoc", *common, "--crate-name=outer", *RUSTDOC_FLAGS, "--extern=inner=libinner.rmeta"], outer),
        ):
            env = os.environ | {"RUSTC_BOOTSTRAP": "1"}
            subprocess.run(command, input=source, text=True, cwd=scratch, env=env, check=True)
        return Workspace(Path(scratch))


def check_the_check() -> None:
    """Moving a module to another crate must pass, and removing an item from it there must not."""
    method = "pub fn close(&self) {}"
    items = f"mod private {{ pub struct Reader; impl Reader {{ {method} }} }} pub use private::Reader;"
    released = example(f"pub mod formats {{ {items} }}")
    for reexport in ("pub use inner as formats;", "pub mod formats { pub use inner::*; }"):
        is_compatible, report = compare(released, example(reexport, items), "outer")
        if not is_compatible:
            sys.exit(f"the check does not follow `{reexport}`:\n{report}")
        is_compatible, report = compare(released, example(reexport, items.replace(method, "")), "outer")
        if is_compatible or "Reader::close" not in report:
            sys.exit(f"the check misses a method that was removed behind `{reexport}`:\n{report}")


def main() -> int:
    # The JSON has millions of objects and no cycles, so the collector would only scan them again and again.
    gc.disable()
    check_the_check()
    released, current = (Workspace(Path(directory)) for directory in sys.argv[1:])
    if not released.crates:
        sys.exit(f"{sys.argv[1]} has no rustdoc JSON")
    status = 0
    for crate in sorted(released.crates):
        is_compatible, report = compare(released, current, crate)
        print(f"== {crate}\n{report}", flush=True)
        status |= not is_compatible
    return status


if __name__ == "__main__":
    sys.exit(main())
