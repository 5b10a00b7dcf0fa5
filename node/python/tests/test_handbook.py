"""An operator reads a project's rules, their history, and the runs behind them."""

import json
import subprocess
from collections.abc import Callable
from pathlib import Path

import pytest

from claims import HEADING, PROJECT, Fleet, Site, rule
from daemons import TIMEOUT, Daemon
from gateways import Json, Upstream


@pytest.fixture
def fleet(new_daemon: Callable[[], Daemon], upstream: Upstream) -> Fleet:
    return Fleet(new_daemon, upstream)


def pieces(diff: list[Json], *ops: str) -> list[str]:
    return [span["text"] for span in diff if span["op"] in ops]


def teach(site: Site, content: str, *tags: str) -> str:
    return site.post("teach", kind="strategy", title="Returns", task="Handle a return", content=content, tags=tags)[
        "id"
    ]


def test_each_version_has_its_changed_words_its_writer_and_its_runs(fleet: Fleet, program: Path) -> None:
    site = fleet.add_site()
    site.learn("kettle")
    site.learn("toaster", "repair")
    [first] = site.ids()
    site.learn("toaster", "refund", name="again")
    [second] = site.ids()
    text = f"{HEADING}\n- toaster: refund\n- mixer: repair"
    third = site.post("lessons/edit", id=second, content=text)["id"]

    history = site.post("show/history", id=first)
    assert history == site.post("show/history", id=third)
    assert [(it["id"], it["kind"], it["writer"], it["status"], it["replaces"]) for it in history["changes"]] == [
        (third, "rewritten", "person", "current", [second]),
        (second, "rewritten", "model", "past", [first]),
        (first, "added", "model", "past", []),
    ]
    rewrite = history["changes"][1]
    assert pieces(rewrite["diff"], "removed", "added") == ["repair", "refund"]
    assert rewrite["model"].endswith("writer")
    run = rewrite["sources"][0]
    assert (run["outcome"], run["answer"], run["expected"], run["corrections"]) == ("failure", "replace", "refund", [])
    assert site.post("runs/show", id=run["id"])["grade"]["expected"] == "refund"

    handbook = site.post("handbook", project="desk")
    assert [(it["text"], it["versions"], it["left_out"]) for it in handbook["rules"]] == [(text, 3, None)]
    assert (handbook["grades"]["passed"], handbook["grades"]["graded"]) == (1, 3)
    assert sum(mark["changes"] for mark in handbook["marks"]) == handbook["total_changes"] == 3

    shown = subprocess.check_output([program, "--data", site.daemon.home, "show", third], text=True, timeout=TIMEOUT)
    assert "| - toaster: [-repair-]{+refund+}\n" in shown
    assert "right answer  refund" in shown

    site.daemon.cli("edit", first, "--restore", "--yes")
    back = site.post("show/history", id=first)["changes"][0]
    assert (back["kind"], back["writer"], back["restores"], back["replaces"]) == ("restored", "person", first, [third])

    site.daemon.cli("runs", "drop", "again")
    assert run["id"] not in json.dumps(site.post("show/history", id=first))
    site.daemon.token = site.daemon.cli("token", "create", "reader", "--scope", "read")["token"]
    assert [it["sources"] for it in site.post("show/history", id=first)["changes"]] == [None] * 4


def test_a_merge_names_its_parts_and_their_sites(fleet: Fleet) -> None:
    north, south = fleet.add_site(), fleet.add_site()
    fleet.split([north], [south])
    north.learn("toaster", "repair")
    south.learn("mixer", "refund")
    parts = {north.ids()[0]: north.node, south.ids()[0]: south.node}
    fleet.heal()
    fleet.agree_on({"mixer": "refund", "toaster": "repair"})
    for site in fleet.sites:
        [merged] = site.post("handbook", project="desk")["rules"]
        assert {it["node"] for it in merged["sites"]} == {north.node, south.node}
        *_, merge, one, other = site.post("show/history", id=merged["id"])["changes"]
        assert (merge["kind"], set(merge["replaces"])) == ("merged", set(parts))
        assert {it["id"]: it["site"]["node"] for it in (one, other)} == parts
        assert [it["site"]["node"] for it in (one, other) if it["sources"]] == [site.node]


def test_a_held_version_is_listed_apart_from_the_one_that_agents_get(fleet: Fleet) -> None:
    site = fleet.add_site()
    site.learn("toaster", "repair")
    [first] = site.ids()
    fleet.write = lambda _: [rule(f"{HEADING}\n- mixer: refund", action="replace", id="L1", risky=True)]
    site.learn("mixer", "refund")
    given, held = site.post("handbook", project="desk")["rules"]
    assert (given["id"], given["left_out"]) == (first, None)
    assert "until a person approves" in held["left_out"]
    changes = site.post("show/history", id=first)["changes"]
    assert [(it["kind"], it["status"]) for it in changes] == [("rewritten", "waiting"), ("added", "current")]
    assert [(it["name"], it["rules"]) for it in site.post("handbooks")["projects"]] == [("desk", 1)]


def test_a_polled_handbook_follows_its_own_project_only(daemon: Daemon) -> None:
    site = Site(daemon)
    first = teach(site, "Accept returns for 30 days.", PROJECT)
    assert [it["kind"] for it in site.post("handbook", project="desk")["changes"]] == ["added"]
    site.post("withdraw", id=first, reason="The shop has closed.")
    changes = site.post("handbook", project="desk")["changes"]
    assert [it["kind"] for it in changes] == ["removed", "added"]

    # A project that is a small part of its bank is read lesson by lesson.
    other = teach(site, "Stack crates 2 high.", "project:depot")
    for height in range(3, 7):
        other = site.post("lessons/edit", id=other, content=f"Stack crates {height} high.")["id"]
    assert site.post("handbook", project="depot")["total_changes"] == 5
    assert site.post("handbook", project="desk")["changes"] == changes


def test_erased_and_removed_versions_keep_their_place_on_every_page(daemon: Daemon) -> None:
    site = Site(daemon)
    general = teach(site, "Answer in the language of the question.")
    teach(site, "Stack crates three high.", "project:depot")
    ids = [teach(site, "Accept returns for 30 days.", PROJECT)]
    for content in ["Ask the quartermaster about each parcel.", "Accept returns for 45 days."]:
        ids.append(site.post("lessons/edit", id=ids[-1], content=content)["id"])
    site.post("forget", id=ids[1])
    site.post("withdraw", id=ids[2], reason="The shop has closed.")

    handbook = site.post("handbook", project="desk")
    assert [(it["id"], it["general"]) for it in handbook["rules"]] == [(general, True)]
    removal, last, erased, _ = handbook["changes"]
    assert (removal["kind"], removal["writer"], removal["reason"]) == ("removed", "person", "The shop has closed.")
    assert (last["compared_with"], pieces(last["diff"], "removed", "added")) == (ids[0], ["30", "45"])
    assert (erased["id"], erased["erased"], erased["diff"]) == (ids[1], True, [])
    pages = [site.post("show/history", id=ids[1], limit=1)]
    while pages[-1]["next"]:
        pages.append(site.post("show/history", id=ids[1], limit=1, **{"from": pages[-1]["next"]}))
    assert [[it["id"] for it in page["changes"]] for page in pages] == [[ids[2]] * 2, [ids[1]], [ids[0]]]
    assert "quartermaster" not in json.dumps([handbook, pages])
    assert [it["id"] for it in site.post("handbook", project="")["changes"]] == [general]

    daemon.cli("bank", "create", "other")
    daemon.token = daemon.cli("token", "create", "outsider", "--bank", "other")["token"]
    assert site.post("handbooks")["projects"] == []
    assert site.post("handbook", project="desk")["changes"] == []
    refused = site.client.post(f"{daemon.url}/v1/show/history", json={"id": ids[0]}, headers=daemon.headers)
    assert refused.status_code == 404


def test_an_answer_is_compared_by_words_and_its_json_by_meaning(fleet: Fleet) -> None:
    site = fleet.add_site()
    fleet.write = lambda _: []
    cases = [
        ('```json\n{"b": 2.0, "a": [1]}\n```', '{"a":[1],"b":2}', []),
        ('{"fee": 12.5, "tier": "gold"}', '{"tier": "gold", "fee": 12.75}', ["12.5", "12.75"]),
        ('Here: {"n": 1}', '{"n": 1}', ["Here:\n"]),
        ("Pay up to 1,500 euros.\nThen close it.", "Pay up to 1,200 euros.\nThen close it.", ["1,500", "1,200"]),
        ("三十天内退款", "六十天内退款", ["三", "六"]),
        ("one two\n  three {", "one\ntwo three {", [" ", "\n", "\n "]),
    ]
    for number, (answer, expected, changed) in enumerate(cases):
        run = site.begin(f"run-{number}", "kettle")
        site.post("step", run=run, n=1, action=f"respond: {answer}", observation="")
        digest = site.post("end", run=run, outcome="failure", expected=expected)["digest"]
        comparison = site.post("runs/show", id=digest)["comparison"]
        assert (pieces(comparison["diff"], "removed", "added"), comparison["equal"]) == (changed, not changed)
        if not comparison["json"]:
            assert ["".join(pieces(comparison["diff"], "same", op)) for op in ("removed", "added")] == [
                answer,
                expected,
            ]


def test_a_runs_title_keeps_the_names_of_its_fields(fleet: Fleet) -> None:
    site = fleet.add_site()
    fixed = "".join(f"Step {number} of the procedure applies to every claim. " for number in range(8))
    for days, part in enumerate(["kettle", "toaster", "mixer", "whisk", "grater"]):
        task = fixed + json.dumps({"part": part, "days": days})
        run = site.post("begin", name=part, task=task, tags=[PROJECT])["run"]
        site.post("context", query=task, project="desk", run=run)
        site.post("step", run=run, n=1, action="respond: replace", observation="")
        site.post("end", run=run, outcome="success")
    assert site.post("runs/recent", finished=True)["runs"][0]["task"] == '{"part": "grater", "days": 4}'
