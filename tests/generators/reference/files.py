"""Lists the files of a data directory, as `folklore backup --list` describes them."""

import json

from . import markdown
from .program import Program

INTRODUCTION = """\
A node keeps these files in its [data directory](configuration.md#the-data-directory).
`folklore backup --list` prints this table, and names any other file there."""


def render(program: Program) -> str:
    rows = []
    for file in json.loads(program.output("backup", "--list", "--json"))["files"]:
        paths = ", ".join(f"`{path}`" for path in file["paths"])
        is_backed_up = "no" if file["backup"] == "left-out" else "yes"
        rows.append([paths, file["contents"], is_backed_up, file["erased_by"], file["expires"]])
    table = markdown.table(["file", "contents", "backed up", "erased by", "expires"], rows)
    return markdown.page("The files of a data directory", [INTRODUCTION, table])
