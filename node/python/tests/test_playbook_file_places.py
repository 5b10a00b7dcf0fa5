"""A playbook's folder keeps each part's place, and a file can name another."""

from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from boatyard import Yard, yard_at
from claims import Fleet
from daemons import Daemon
from gateways import Upstream
from test_places import BROWSER, BUYER, CARRIER, SHOP, first_request_with, learn, part, stored, visiting
from test_playbook_files import Folder

CLICK = "`click` takes a label."
OWN = "Report what was done in one line."


@pytest.fixture
def yard(new_daemon: Callable[[], Daemon], upstream: Upstream) -> Iterator[Yard]:
    fleet = Fleet(new_daemon, upstream)
    with yard_at(fleet.add_site(speedup=1)) as yard:
        parts = [
            part(SHOP, "host shop.example", "Shop"),
            part(CARRIER, "host carrier.example", "Carrier"),
            part(CLICK, "tools click", "Clicks"),
            part(OWN, "agent", "Tables"),
        ]
        learn(fleet, yard, ["shop.example", "carrier.example"] * 2, *parts)
        yield yard


@pytest.fixture
def folder(yard: Yard, tmp_path: Path) -> Folder:
    folder = Folder(yard.site, tmp_path / "playbook")
    assert folder.export()["lessons"] == 4
    return folder


def arrives_at(text: str, yard: Yard, host: str) -> bool:
    """Whether another agent gets the text with its visit to this host, and not with that to another one before."""
    return first_request_with(text, yard, "Look.", visiting("sails.example", host), BUYER) == 3


def test_a_file_names_its_place_and_an_edit_keeps_it(yard: Yard, folder: Folder) -> None:
    assert 'place: "host shop.example"' in folder.file("shop.md").read_text()
    assert 'place: "tools click"' in folder.file("clicks.md").read_text()
    assert "place:" not in folder.file("tables.md").read_text()
    assert folder.load() == []
    folder.edit("shop.md", "Show all", "Show more")
    folder.edit("clicks.md", "a label", "a whole label")
    folder.file("carrier.md").write_text("# Carrier\n\nA pickup needs two days' notice.\n")
    assert folder.load() == [("replace", "carrier.md"), ("replace", "clicks.md"), ("replace", "shop.md")]
    assert arrives_at("Show more", yard, "shop.example")
    assert arrives_at("two days' notice", yard, "carrier.example")
    assert "a whole label" in yard.briefing(BUYER)
    assert 'place: "host carrier.example"' in folder.file("carrier.md").read_text()


def test_a_changed_place_moves_the_part(yard: Yard, folder: Folder) -> None:
    folder.edit("shop.md", "host shop.example", "host store.example")
    folder.edit("clicks.md", '"tools click"', "agent")
    checkout = folder.copy()
    assert "place: host [-shop-]{+store+}.example" in folder.output("--dry-run")
    assert folder.load() == [("replace", "clicks.md"), ("replace", "shop.md")]
    assert arrives_at(SHOP, yard, "store.example")
    assert not arrives_at(SHOP, yard, "shop.example")
    assert CLICK in yard.briefing(BROWSER)
    assert CLICK not in yard.briefing(BUYER)
    assert folder.load() == checkout.load() == []


def test_a_new_file_names_a_host_or_known_tools(yard: Yard, folder: Folder) -> None:
    folder.add("store.md", f"---\nplace: host store.example\n---\n# Shop\n\n{SHOP}\n")
    folder.add("wiki.md", "---\nplace: host wiki.yard.corp\n---\n# Wiki\n\nThe search needs three letters.\n")
    folder.add("twice.md", "---\nplace: tools click\n---\n# Twice\n\nA second `click` closes a menu.\n")
    checkout = folder.copy()
    assert folder.load() == [("add", "store.md"), ("add", "twice.md"), ("add", "wiki.md")]
    assert arrives_at(SHOP, yard, "store.example")
    assert arrives_at("three letters", yard, "wiki.yard.corp")
    assert "closes a menu" in yard.briefing(BUYER)
    assert "yard.corp" not in str(stored(yard.site)) + folder.file("wiki.md").read_text()
    assert folder.load() == checkout.load() == []

    for place, refusal in [("tools pay", "their definitions are unknown"), ("the moon", "is not a scope")]:
        folder.add("other.md", f"---\nplace: {place}\n---\n# Other\n\nPay in the morning.\n")
        assert refusal in folder.output("--yes")


def test_the_size_is_checked_for_each_place(folder: Folder) -> None:
    def add(number: int, place: str) -> None:
        folder.add(f"{number}.md", f"---\nplace: {place}\n---\n# Part {number}\n\n" + "Mind the tide. " * 450)

    for number, place in enumerate(["agent", "tools click", "host shop.example", "host carrier.example"] * 3):
        add(number, place)
    assert "an agent gets at most" not in folder.output("--dry-run")
    add(12, "tools click")
    said = folder.output("--dry-run")
    assert said.count("an agent gets at most") == 1
    assert "the playbook for the tool `click` would have" in said
