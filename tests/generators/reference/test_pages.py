"""The generated pages say what the code says, and the index names every page."""

import re
from pathlib import Path

import pytest

from . import commands, limits
from .__main__ import PAGE, PAGES
from .program import ROOT, Program, default_path


@pytest.fixture
def program(tmp_path: Path) -> Program:
    return Program(default_path(), tmp_path)


@pytest.mark.parametrize("page", PAGES)
def test_the_committed_page_is_up_to_date(program: Program, page: str) -> None:
    committed = (ROOT / page).read_text(encoding="utf-8")
    generated = PAGES[page](program)
    assert committed.splitlines() == generated.splitlines(), (
        f"{page} is out of date: run python3 -m tests.generators.reference"
    )


def test_every_command_with_a_man_page_has_a_section(program: Program, tmp_path: Path) -> None:
    program.output("man", "--out", str(tmp_path / "man"))
    man_pages = {file.stem for file in (tmp_path / "man").glob("folklore-*.1")}
    page = (ROOT / PAGE).read_text(encoding="utf-8")
    sections = {heading.replace(" ", "-") for heading in re.findall(r"^#+ (folklore .*)$", page, re.MULTILINE)}
    assert "folklore-bank-join" in sections
    assert sections == man_pages


@pytest.mark.parametrize(
    "options",
    [
        "  -o, --out <PATH>  The file\n                    to write\n      --force       Replace it\n",
        "  -o, --out <PATH>\n          The file\n\n          to write\n\n      --force\n          Replace it\n",
    ],
    ids=["beside the names", "below the names"],
)
def test_descriptions_are_read_in_both_layouts(options: str) -> None:
    ending = "Global options:\n      --json  Print JSON\n\nExamples:\n  folklore write\n"
    parsed = commands.parse(f"Write\n\nUsage: other.exe write\n\nOptions:\n{options}\n{ending}")
    assert parsed.usage == "folklore write"
    assert parsed.lists == {
        "Options": {"-o, --out <PATH>": "The file to write", "--force": "Replace it"},
        "Global options": {"--json": "Print JSON"},
    }
    assert parsed.remarks.strip() == "Examples:\n  folklore write"


def test_equal_options_link_to_the_table_that_describes_them() -> None:
    tables = commands.ParameterTables()
    shared = {"--a": "First", "--b": "Second", "--c": "Third"}
    (table,) = tables.blocks("fleet init", shared | {"--name": "The new name"})
    assert "First" in table

    table, reference = tables.blocks("fleet join", shared | {"--name": "The local name"})
    assert "The local name" in table
    assert "First" not in table
    assert reference == "These options are as in [`fleet init`](#folklore-fleet-init): `--a`, `--b`, `--c`."
    assert list(tables.blocks("fleet set", shared)) == [reference]

    (table,) = tables.blocks("list", {"--a": "First"})
    assert "First" in table


def test_options_from_two_tables_link_to_both() -> None:
    tables = commands.ParameterTables()
    fleet = {"--a": "First", "--b": "Second", "--c": "Third"}
    daemon = {"--x": "Fourth", "--y": "Fifth", "--z": "Sixth"}
    list(tables.blocks("fleet init", fleet))
    list(tables.blocks("up", daemon))
    assert list(tables.blocks("service install", fleet | daemon)) == [
        "These options are as in [`fleet init`](#folklore-fleet-init): `--a`, `--b`, `--c`.",
        "These options are as in [`up`](#folklore-up): `--x`, `--y`, `--z`.",
    ]


@pytest.mark.parametrize(
    ("usage", "is_repeated"),
    [("folklore edit [OPTIONS] <ID> [TEXT]...", True), ("folklore edit [OPTIONS] <ID> [-- <TEXT>...]", False)],
)
def test_a_usage_is_shown_only_if_it_adds_to_the_table(usage: str, is_repeated: bool) -> None:
    described = commands.Help("Reword", usage, {"Arguments": {"<ID>": "The lesson", "[TEXT]...": "The wording"}})
    assert commands.repeats_table(described, "edit") == is_repeated


@pytest.mark.parametrize(
    ("expression", "text"),
    [
        ("MAX_RULES - 1", "1,023"),
        ("MAX_BYTES", "16 MiB"),
        ("QUOTE_BYTES", "1,500 bytes"),
        ("HOLD_MS", "3 days"),
        ("DEADLINE + GRACE", "1.7 s"),
        ("LIMITS.chars", "1,400"),
    ],
)
def test_a_limit_is_written_in_its_constants_unit(expression: str, text: str) -> None:
    source = """
pub(crate) const MAX_RULES: usize = 1_024;
const MAX_BYTES: usize = 16 * 1024 * 1024;
const QUOTE_BYTES: usize = 1500;
const DAY_MS: u64 = 24 * 3600 * 1000;
const HOLD_MS: u64 = 3 * DAY_MS;
const DEADLINE: Duration = Duration::from_millis(700);
const GRACE: Duration = Duration::from_secs(1);
const LIMITS: Limits = Limits { words: 120, chars: 1_400 };
"""
    assert limits.Constants(source).text(expression) == text


@pytest.mark.parametrize("placeholder", ["{api/mod: NO_SUCH_LIMIT}", "{api/gone: MAX_K}"])
def test_a_limit_that_the_code_has_lost_is_an_error(placeholder: str) -> None:
    with pytest.raises(LookupError, match="correct it in"):
        limits.PLACEHOLDER.sub(limits.fill, placeholder)


def test_the_index_links_to_every_page() -> None:
    docs = ROOT / "docs"
    pages = {page.relative_to(docs).as_posix() for page in docs.glob("*/*.md")}
    linked = set(re.findall(r"\]\((\w+/[\w-]+\.md)\)", (docs / "README.md").read_text(encoding="utf-8")))
    assert "guides/install.md" in pages
    assert linked == pages
