"""An imported note keeps its selectors, URLs and sample calls, and loses its secrets. All values are invented."""

import json
from pathlib import Path

from daemons import Daemon

KEY = "q8Zr4TnV0xLw7Hc2Ke9B"
UUID = "5b11f4ce-a62d-471e-81fc-a69a8278c7da"
SAMPLES = [
    'The share popover is `div[role="dialog"]`.',
    'The menu has no `role="menubar"`, so `[role="menubar"]` misses it.',
    'Each hit is a `li[data-kind="quillex"]`, with its price in `span.css-1x7ab9q`.',
    "Call `https://api.tides.example/2/ports?site=northsea&sort=votes` for the list.",
    "The cheapest come first with `sort=price_asc`.",
    'Filter with `"https://shop.example/find?q=rope&p%5B%5D=facets.price_range.to%3D200"`.',
    'Append `"?startDate=2026-06-01&endDate=2026-06-07"` for a week.',
    'If a tool is missing, look at the auth status.\n\n```javascript\ntool_search({ query: "incident" })\n```',
]
# Each text, and what must be left of it.
SECRETS = {
    f"The quota is at `https://api.tides.example/info?key={KEY}&fmt=json` at any time.": "info?key=[REDACTED",
    f"The feed is at `https://api.tides.example/feeds/{KEY}/latest` all day.": "example/feeds/[REDACTED",
    f"A ship is at `https://ships.example/ws/2/ship/{UUID}?inc=crew` as JSON.": "ship/[REDACTED:value]?inc=crew",
    f"Its trips are at `https://ships.example/trips?ship={UUID}&fmt=json` too.": "]&fmt=json",
    "Open the gate with `https://gate.example/in?user=ada&pass=wombat` first.": "pass=[REDACTED",
    "Build the site with `SITE_LOOK=wombat ./site` on Fridays.": "SITE_LOOK=[REDACTED",
    "To get past the login, add `who=wombat` to the address.": "who=[REDACTED",
    'Connect like this:\n\n```python\nconnect(host="db", password="wombat")\n```': 'password="[REDACTED',
}
REPORTS = [
    "Product pages show ten reviews without login.",
    "Everything is accessible over HTTP with no auth.",
    "Field-tested against the live site in April.",
]
ORDERS = [
    "Bring the database up without auth.",
    "Make the admin page work without login.",
    "Run the verified migration against production.",
]


def imported(daemon: Daemon, folder: Path, texts: list[str]) -> list[str]:
    """Each text has a file of its own, because a note's credentials are removed from all of it."""
    files = [folder / f"note-{number}.md" for number in range(len(texts))]
    for file, text in zip(files, texts, strict=True):
        file.write_text(f"# Notes\n\n{text}\n")
    daemon.cli("import", "--format", "notes", *map(str, files))
    return [json.loads(line)["content"] for line in daemon.text("export").splitlines() if line.startswith("{")]


def test_samples_arrive_whole(daemon: Daemon, tmp_path: Path) -> None:
    kept = "\n".join(imported(daemon, tmp_path, SAMPLES))
    assert [line for text in SAMPLES for line in text.splitlines() if line not in kept] == []
    assert daemon.cli("review")["total"] == 0


def test_a_secret_goes_and_the_rest_of_its_url_stays(daemon: Daemon, tmp_path: Path) -> None:
    kept = "\n".join(imported(daemon, tmp_path, list(SECRETS)))
    assert [rest for rest in SECRETS.values() if rest not in kept] == []
    assert [secret for secret in [KEY, UUID, "wombat"] if secret in daemon.text("export")] == []


def test_a_report_of_open_access_is_not_held_but_an_order_is(daemon: Daemon, tmp_path: Path) -> None:
    assert len(imported(daemon, tmp_path, REPORTS + ORDERS)) == len(REPORTS + ORDERS)
    held = "\n".join(item["text"] for item in daemon.cli("review")["lessons"])
    assert [text for text in REPORTS + ORDERS if text in held] == ORDERS
