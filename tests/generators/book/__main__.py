"""Builds the book in FOLDER/html, and fails if one of its links leads nowhere."""

import argparse
import json
import shutil
import subprocess
import sys
from pathlib import Path

from . import http_api, links, sources

ROOT = Path(__file__).resolve().parents[3]


def main() -> None:
    parser = argparse.ArgumentParser(prog=".ci/book", description=__doc__)
    parser.add_argument("--out", type=Path, required=True, metavar="FOLDER", help="its src and html are replaced")
    parser.add_argument(
        "--source-url",
        default=ROOT.as_uri(),
        metavar="URL",
        help="where links to the repository's other files lead (default: this checkout)",
    )
    arguments = parser.parse_args()

    api = json.loads((ROOT / "docs/openapi.json").read_text(encoding="utf-8"))
    generated = {"http-routes.md": http_api.routes_page(api), "http-types.md": http_api.types_page(api)}

    source = arguments.out / "src"
    html = arguments.out / "html"
    shutil.rmtree(source, ignore_errors=True)
    sources.write(ROOT, source, generated, arguments.source_url)
    shutil.copy(ROOT / "docs/book.toml", arguments.out)
    built = subprocess.run(["mdbook", "build", arguments.out], stderr=subprocess.PIPE, text=True)
    # mdBook only warns of text that it drops, such as a `<word>` outside backticks.
    if built.returncode != 0 or "WARN" in built.stderr:
        sys.exit(built.stderr)

    pages = sorted(html.rglob("*.html"))
    if broken := links.broken(pages):
        sys.exit("\n".join(f"{page.relative_to(html)}: broken link {link}" for page, link in broken))
    print(f"the book's links are valid: {html / 'index.html'}")


main()
