"""Writes mdBook's source folder from the manual, whose pages are written to be read in the repository."""

import posixpath
import re
import shutil
from pathlib import Path

INDEX = "docs/README.md"
# The pages whose path in the book is not their path below docs/.
MOVED = {
    INDEX: "index.md",
    "CHANGELOG.md": "changelog.md",
    "CONTRIBUTING.md": "contributing.md",
    "SECURITY.md": "security-policy.md",
}
ASSET_SUFFIXES = (".png", ".svg", ".json")

HEADING = re.compile(r"(#{2,3}) (.+)")
# A list item or a table's row that begins with a link to a page.
ENTRY = re.compile(r"[-|] \[(.+?)\]\(([\w./-]+\.md)\)")
# Code is matched too, so that what looks like a link in it is left alone.
CODE_OR_LINK = re.compile(r"^ *```.*?^ *```|`[^`\n]*`|\]\((?P<target>[^)\s]+)\)", re.DOTALL | re.MULTILINE)


def contents(index: str) -> dict[str, dict[str, str]]:
    """For each section of the index that lists pages, their paths in the repository and their titles."""
    sections: dict[str, dict[str, str]] = {}
    part = section = ""
    for line in index.splitlines():
        if heading := HEADING.fullmatch(line):
            if heading[1] == "##":
                part = section = heading[2]
            else:
                section = f"{part}: {heading[2]}"
        elif entry := ENTRY.match(line):
            sections.setdefault(section, {})[posixpath.normpath(f"docs/{entry[2]}")] = entry[1]
    return sections


def book_path(path: str) -> str:
    return MOVED.get(path, path.removeprefix("docs/"))


def relink(text: str, page: str, included: set[str], source_url: str) -> str:
    """Point a page's links at the book's copy of an included file, and at the repository's copy of any other."""

    def replace(found: re.Match[str]) -> str:
        target = found["target"]
        if not target or target.startswith("#") or "://" in target:
            return found[0]
        file, mark, anchor = target.partition("#")
        path = posixpath.normpath(posixpath.join(posixpath.dirname(page), file))
        if path not in included:
            return f"]({source_url}/{path}{mark}{anchor})"
        relative = posixpath.relpath(book_path(path), posixpath.dirname(book_path(page)) or ".")
        return f"]({relative}{mark}{anchor})"

    return CODE_OR_LINK.sub(replace, text)


def summary(sections: dict[str, dict[str, str]], generated: dict[str, str]) -> str:
    """mdBook's SUMMARY.md, which becomes the sidebar."""
    lines = ["# Summary", "", f"[Overview]({book_path(INDEX)})"]
    for section, pages in sections.items():
        lines += ["", f"# {section}", ""]
        lines += [f"- [{title}]({book_path(path)})" for path, title in pages.items()]
    lines += ["", "# API reference", ""]
    for path, text in generated.items():
        title = text.splitlines()[0].removeprefix("# ")
        lines.append(f"- [{title}]({path})")
    return "\n".join(lines) + "\n"


def write(root: Path, folder: Path, generated: dict[str, str], source_url: str) -> None:
    """Write the pages that the index lists, their pictures, the generated pages and the sidebar."""
    sections = contents((root / INDEX).read_text(encoding="utf-8"))
    pages = {INDEX}.union(*sections.values())
    assets = {file.relative_to(root).as_posix() for file in root.glob("docs/**/*") if file.suffix in ASSET_SUFFIXES}
    included = pages | assets
    for path in included:
        copy = folder / book_path(path)
        copy.parent.mkdir(parents=True, exist_ok=True)
        if path in pages:
            text = (root / path).read_text(encoding="utf-8")
            copy.write_text(relink(text, path, included, source_url), encoding="utf-8")
        else:
            shutil.copy(root / path, copy)
    for path, text in (generated | {"SUMMARY.md": summary(sections, generated)}).items():
        (folder / path).write_text(text, encoding="utf-8")
