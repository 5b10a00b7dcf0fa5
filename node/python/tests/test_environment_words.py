"""The words, labels and addresses of an agent's environment need no review, and customers' and secret ones still do."""

import json
from collections.abc import Callable, Iterator, Sequence

import pytest

from boatyard import SUBJECTS, Agent, Call, Turn, Yard, lesson, writes, yard_at
from claims import Fleet
from daemons import Daemon
from gateways import Upstream

CLERK = Agent("You do the chores of a boatyard with your tools.", ("look_around", "fetch", "sign_in", "browser_click"))
PLAIN = "Nothing needs to be read back."
START = Call("look_around", {}, "All is quiet.")
REFUSED = Call("fetch", {"url": "https://mail.example/v1/messages"}, "Error 401: the token has expired")
SHEET = Call("fetch", {"url": "https://tables.example/v4/spreadsheets/7"}, '{"tabs": ["stock"]}')


@pytest.fixture
def fleet(new_daemon: Callable[[], Daemon], upstream: Upstream) -> Fleet:
    return Fleet(new_daemon, upstream)


@pytest.fixture
def yard(fleet: Fleet) -> Iterator[Yard]:
    with yard_at(fleet.add_site(speedup=1)) as yard:
        yield yard


def play(yard: Yard, usual: Sequence[Call], once: Sequence[Call] = (), wish: str = "") -> None:
    """Has the writer read three unlike tasks that make the `usual` calls. The last makes further ones."""
    for subject in SUBJECTS[:3]:
        turns: list[Turn] = [[call] for call in [START, *usual, *(once if subject == SUBJECTS[2] else [])]]
        yard.work(f"See to the {subject}. {wish}", turns, CLERK)
    yard.site.read_held_runs()


def given(fleet: Fleet, yard: Yard, lines: list[str], usual: Sequence[Call], once: Sequence[Call] = ()) -> list[str]:
    """Those of the lines that agents get, if the writer clears all their words."""
    fleet.write = writes(lesson(PLAIN, *lines, quote="look_around"), terms=lines)
    play(yard, usual, once)
    briefing = yard.briefing(CLERK)
    assert PLAIN in briefing
    return [line for line in lines if line in briefing]


def searching(word: str, host: str = "mail.example") -> Call:
    return Call("fetch", {"url": f"https://{host}/v1/messages", "params": {"q": word}}, '{"messages": []}')


def test_a_word_of_shared_addresses_is_no_secret_after_a_failed_login(fleet: Fleet, yard: Yard) -> None:
    lines = ["One call returns all rows of a spreadsheet.", "Read https://tables.example/v4/spreadsheets/<id> first."]
    assert given(fleet, yard, lines, [SHEET], [REFUSED, searching("spreadsheet")]) == lines


@pytest.mark.parametrize("number", [1987, 4821])
def test_a_number_after_a_failed_login_may_be_a_pin_even_if_it_looks_like_a_year(
    fleet: Fleet, yard: Yard, number: int
) -> None:
    fleet.write = writes(lesson(PLAIN, f"The costs are in the tab named {number}.", quote="look_around"))
    play(yard, [SHEET], [REFUSED, Call("encode", {"text": f"To: the yard\nSubject: {number} budget"}, "Done.")])
    briefing = yard.briefing(CLERK)
    assert PLAIN in briefing
    assert str(number) not in briefing


def test_a_failed_login_makes_no_secret_of_a_search_at_another_host(fleet: Fleet, yard: Yard) -> None:
    lines = ["Search for tarpaulin to find the covers."]
    assert given(fleet, yard, lines, [SHEET], [REFUSED, searching("tarpaulin", "stock.example")]) == lines


@pytest.mark.parametrize(
    "retry",
    [
        searching("tarpaulin"),
        Call("sign_in", {"with": "tarpaulin"}, "Done."),
        Call("fetch", {"url": "https://gate.example/login", "with": "tarpaulin"}, "Done."),
        Call("fetch", {"password": "tarpaulin"}, '{"tarpaulin": {"valid": true}}'),
    ],
    ids=["same call", "other tool", "other host's login", "key of a map"],
)
def test_a_word_that_may_have_answered_a_failed_login_stays_out(fleet: Fleet, yard: Yard, retry: Call) -> None:
    given(fleet, yard, ["If it refuses, try tarpaulin next."], [SHEET], [REFUSED, retry])
    assert "tarpaulin" not in yard.briefing(CLERK) + yard.site.daemon.text("export")


def test_a_shared_label_passes_but_no_customer_on_the_same_page(fleet: Fleet, yard: Yard) -> None:
    labels = '- button "Ask AI"\n- button "Tell Quillex"\n- link "Maud Wenlock"\ncustomer_name: Maud Wenlock'
    lines = ["The button Ask AI opens a panel.", "The button Tell Quillex files a report."]
    page = Call("browser_click", {"label": "Home"}, labels)
    assert given(fleet, yard, [*lines, "Look under Maud Wenlock."], [page]) == lines


def test_an_address_passes_with_its_port_but_not_with_an_orders_id(fleet: Fleet, yard: Yard) -> None:
    site = "http://shop.example:28731"
    calls = [Call("fetch", {"url": f"{site}/sales/{path}"}, "Open.") for path in ["find?q=rope", "order/W7730418"]]
    line = f"Go straight to {site}/sales/find?q=<word>."
    assert given(fleet, yard, [line, f"One order is at {site}/sales/order/W7730418."], calls) == [line]


def test_a_constant_passes_wherever_it_stands_in_a_list_of_ids(fleet: Fleet, yard: Yard) -> None:
    record = {"label_ids": ["INBOX", "UNREAD", "Q3-FOLLOWUP"], "customer_ids": ["HARBOUR_ONE", "WINTER_GARDEN"]}
    message = Call("fetch", {"url": "https://mail.example/v1/messages/7"}, json.dumps(record))
    line = "Take UNREAD off a message that is done."
    assert given(fleet, yard, [line, "Bill it to WINTER_GARDEN."], [message]) == [line]


def test_a_page_that_a_click_has_reached_counts_as_used_but_not_its_links(fleet: Fleet, yard: Yard) -> None:
    page = "Page URL: https://shop.example/orders/open\nlink https://shop.example/orders/old"
    line = "Go straight to https://shop.example/orders/open."
    lines = [line, "Go straight to https://shop.example/orders/old."]
    assert given(fleet, yard, lines, [Call("browser_click", {"label": "Orders"}, page)]) == [line]


@pytest.mark.parametrize(
    ("host", "wish", "cleared", "is_named"),
    [
        ("api.quillex.example", "", [], True),
        ("quillex.example", "Use quillex.example.", ["quillex.example"], True),
        ("quillex.example", "Use quillex.example.", [], False),
        ("brandvold.desk.example", "", [], False),
        ("summit.desk.example", "It is for our client Summit today.", [], False),
    ],
    ids=["shared", "named and cleared", "named", "tenant", "tenant with an everyday name"],
)
def test_a_part_names_a_public_host_and_hides_a_customers(
    fleet: Fleet, yard: Yard, host: str, wish: str, cleared: list[str], is_named: bool
) -> None:
    fleet.write = writes(lesson(PLAIN, quote="look_around", place=f"host {host}"))
    fleet.general_words = cleared
    play(yard, [Call("fetch", {"url": f"https://{host}/"}, "Welcome.")], wish=wish)
    [listed] = yard.site.daemon.cli("list")["lessons"]
    [tag] = [it for it in yard.site.daemon.cli("show", listed["id"])["lesson"]["tags"] if it.startswith("scope:host:")]
    assert tag.startswith(f"scope:host:{host}" if is_named else "scope:host:#")
