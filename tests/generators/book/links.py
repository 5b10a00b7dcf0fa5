"""Checks the links of the built book. mdBook's anchors can differ from those that work in the repository."""

from functools import cache
from html.parser import HTMLParser
from pathlib import Path
from urllib.parse import unquote, urlsplit


class Page(HTMLParser):
    """The anchors and links of an HTML file."""

    def __init__(self, file: Path) -> None:
        super().__init__()
        self.anchors: set[str] = set()
        self.links: list[str] = []
        self.feed(file.read_text(encoding="utf-8"))

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        for name, value in attrs:
            if value and name == "id":
                self.anchors.add(value)
            elif value and name in ("href", "src") and tag != "base":
                self.links.append(value)


def broken(files: list[Path]) -> list[tuple[Path, str]]:
    """Each link to a missing file or anchor, with the file that has it. No other host is contacted."""
    read = cache(Page)

    def resolves(file: Path, link: str) -> bool:
        url = urlsplit(link)
        if url.scheme not in ("", "file"):
            return True
        target = (file.parent / unquote(url.path)).resolve() if url.path else file
        if not target.exists():
            return False
        return not url.fragment or target.suffix != ".html" or unquote(url.fragment) in read(target).anchors

    return [(file, link) for file in files for link in read(file).links if not resolves(file, link)]
