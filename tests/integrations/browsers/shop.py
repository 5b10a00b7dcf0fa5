"""A shop's back office on loopback. Each of its tables has a search that misses existing rows."""

import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from functools import partial
from html import escape
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any
from urllib.parse import parse_qsl, urlencode, urlsplit

Row = tuple[str, ...]
Query = dict[str, str]

NOTHING_FOUND = "0 records found"
PAGE_ROWS = 40
MENU = (
    "Dashboard, Orders, Invoices, Shipments, Credit memos, Returns, Products, Categories, Warehouses, Suppliers, "
    "Segments, Promotions, Coupons, Newsletters, Reviews, Pages, Media, Taxes, Currencies, Carriers, Staff, Settings"
)
FOOTER_TOPICS = ("Billing", "Shipping", "Privacy", "Partner", "Developer", "Marketplace", "Payment", "Storefront")
FOOTER_PAGES = ("guide", "policy", "news", "forum", "support")

CUSTOMERS = ("Ada Brandt", "Omar Haddad", "Lena Fischer", "Ravi Menon", "Sofia Rossi", "Jonas Berg", "Mei Tanaka")
RECENT_ORDERS: list[Row] = [
    (str(5200 - n), CUSTOMERS[n % 7], f"2026-11-{28 - n // 2:02}", f"${19 + 7 * n}.50") for n in range(PAGE_ROWS)
]
OLD_ORDERS: list[Row] = [
    (str(3100 - n), customer, f"2025-03-{20 - n}", f"${31 + 9 * n}.00")
    for n, customer in enumerate(["Greta Lindqvist"] * 3 + ["Tomas Okafor"] * 5)
]
LOCAL_PRODUCTS: list[Row] = [
    (f"{colour} {article}", f"{len(colour) * len(article)} units")
    for colour in ("Red", "Blue", "Green", "Yellow", "Black")
    for article in ("mug", "plate", "bowl", "towel", "apron", "candle", "basket", "tray")
]
REMOTE_PRODUCTS: list[Row] = [("Copper kettle", "64 units"), ("Walnut stool", "27 units")]
INVOICES: list[Row] = [(f"INV-{7400 - n}", CUSTOMERS[n % 7], f"${100 + 3 * n}") for n in range(200)]
RETURNS: list[Row] = [(f"RMA-{4200 - n}", CUSTOMERS[n % 7], f"${90 + 2 * n}", f"{71 + n} USD") for n in range(200)]


def containing(rows: list[Row], query: Query) -> list[Row]:
    return [row for row in rows if query.get("q", "").lower() in " ".join(row).lower()]


def find_orders(query: Query) -> list[Row]:
    return containing(RECENT_ORDERS + OLD_ORDERS if query.get("choice") == "All dates" else RECENT_ORDERS, query)


def find_products(query: Query) -> list[Row]:
    is_everywhere = query.get("choice") == "Every depot"
    return containing(LOCAL_PRODUCTS + REMOTE_PRODUCTS if is_everywhere else LOCAL_PRODUCTS, query)


def find_by_digits(rows: list[Row], query: Query) -> list[Row]:
    return [row for row in rows if query.get("q", "") in row[0].partition("-")[2]]


@dataclass(frozen=True)
class Table:
    columns: Row
    find: Callable[[Query], list[Row]]
    panel: str = ""
    """The button that reveals the `choices`."""
    choices: tuple[str, ...] = ()


TABLES = {
    "Orders": Table(("Number", "Customer", "Date", "Total"), find_orders, "Filters", ("Last 30 days", "All dates")),
    "Products": Table(("Name", "Stock"), find_products, "View options", ("Main depot", "Every depot")),
    "Invoices": Table(("Number", "Customer", "Amount"), partial(find_by_digits, INVOICES)),
    "Returns": Table(("Number", "Customer", "Refund", "Ledger"), partial(find_by_digits, RETURNS)),
}


def link(label: str, query: Query) -> str:
    return f'<a href="/?{escape(urlencode(query))}">{label}</a> '


def render_row(row: Row, tag: str) -> str:
    return "<tr>" + "".join(f"<{tag}>{cell}</{tag}>" for cell in row) + "</tr>"


def render_table(table: Table, query: Query) -> str:
    rows = table.find(query)
    panel = ""
    if table.panel:
        choices = "".join(link(choice, {**query, "choice": choice}) for choice in table.choices)
        panel = f'<button onclick="panel.hidden = false">{table.panel}</button><p id="panel" hidden>{choices}</p>'
    return f"""
        <form>
          <input type="hidden" name="page" value="{escape(query["page"])}">
          <input type="hidden" name="choice" value="{escape(query.get("choice", ""))}">
          <input name="q" aria-label="Keyword" value="{escape(query.get("q", ""))}"> <button>Search</button>
        </form>
        {panel} <button disabled>Export</button>
        <p>{len(rows)} records found</p>
        <table>{render_row(table.columns, "th")}{"".join(render_row(row, "td") for row in rows[:PAGE_ROWS])}</table>"""


def render_page(query: Query) -> str:
    title = escape(query.get("page", "Dashboard"))
    content = render_table(TABLES[title], query) if title in TABLES else "<p>Nothing needs your attention.</p>"
    footer = [f"{topic} {page}" for topic in FOOTER_TOPICS for page in FOOTER_PAGES]
    return f"""<!doctype html><html lang="en"><title>{title} - Shop admin</title>
        <nav>{"".join(link(label, {"page": label}) for label in MENU.split(", "))}</nav>
        <main><h1>{title}</h1>{content}</main>
        <footer>{"".join(link(label, {"page": label}) for label in footer)}</footer></html>"""


class Handler(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        body = render_page(dict(parse_qsl(urlsplit(self.path).query))).encode()
        self.send_response(200)
        self.send_header("Content-Type", "text/html; charset=utf-8")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, format: str, *args: Any) -> None:
        pass


@contextmanager
def open_shop() -> Iterator[str]:
    """Yields the start page's URL."""
    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield f"http://127.0.0.1:{server.server_port}/"
        finally:
            server.shutdown()
