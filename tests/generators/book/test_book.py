"""The book's sidebar, its rewritten links and their check. None of these tests needs mdBook."""

from pathlib import Path

import pytest

from . import http_api, links, sources

INDEX = """
## First week

| 1 | [Not an entry](guides/a.md) |

## Guides

### Start

- [A](guides/a.md): with [another link](guides/b.md)

## Project

| [Changes](../CHANGELOG.md) | a row |
"""


def test_the_sidebar_follows_the_index() -> None:
    sidebar = sources.summary(sources.contents(INDEX), {"routes.md": "# Routes\n\nText."})
    assert [line for line in sidebar.splitlines() if line] == [
        "# Summary",
        "[Overview](index.md)",
        "# Guides: Start",
        "- [A](guides/a.md)",
        "# Project",
        "- [Changes](changelog.md)",
        "# API reference",
        "- [Routes](routes.md)",
    ]


@pytest.mark.parametrize(
    ("page", "written", "built"),
    [
        ("docs/guides/a.md", "[x](../README.md#guides)", "[x](../index.md#guides)"),
        ("docs/guides/a.md", "[`x`](../../CHANGELOG.md)", "[`x`](../changelog.md)"),
        ("docs/guides/a.md", "[x](../../node/agent.py)", "[x](https://example.com/main/node/agent.py)"),
        ("CHANGELOG.md", "[x](docs/guides/a.md#b)", "[x](guides/a.md#b)"),
    ],
)
def test_a_link_leads_into_the_book_or_to_the_repository(page: str, written: str, built: str) -> None:
    included = {"docs/README.md", "docs/guides/a.md", "CHANGELOG.md"}
    assert sources.relink(written, page, included, "https://example.com/main") == built


@pytest.mark.parametrize("text", ["[x](#here)", "[x](https://example.org)", "`f[0](x)`", "```py\nf[0](x)\n```"])
def test_code_and_links_that_need_no_change_stay(text: str) -> None:
    assert sources.relink(text, "docs/a.md", set(), "https://example.com/main") == text


def test_a_missing_page_anchor_or_picture_is_noticed(tmp_path: Path) -> None:
    (tmp_path / "other.html").write_text('<h2 id="there">There</h2>')
    valid = ["other.html#there", "#here", "https://example.com/gone"]
    missing = ["gone.html", "other.html#gone", "#gone", (tmp_path / "gone.py").as_uri()]
    page = tmp_path / "page.html"
    page.write_text('<img id="here" src="gone.svg">' + "".join(f'<a href="{it}">x</a>' for it in valid + missing))
    assert [link for _, link in links.broken([page])] == ["gone.svg", *missing]


def test_a_type_lists_its_fields_and_links_to_their_types() -> None:
    steps = {"type": ["array", "null"], "items": {"$ref": "#/components/schemas/Step"}, "description": "One\nor | two."}
    page = http_api.types_page({"components": {"schemas": {"Run": {"properties": {"steps": steps}}}}})
    assert r"| `steps` | array of [Step](http-types.md#step) or null |  | One or \| two. |" in page
