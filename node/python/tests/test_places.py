"""A part of a playbook belongs to its agent, to tools or to a host, and comes to the runs that are there."""

import json
from collections.abc import Callable, Iterator
from dataclasses import dataclass

import pytest

from boatyard import CLERK, PROJECT, Agent, Call, Turn, Yard, counting, lesson, writes, yard_at
from claims import Fleet, Site, is_about_playbook, lessons_in
from daemons import Daemon, wait_for
from folklore_memory import Memory
from gateways import Json, Upstream

BROWSER = Agent("You do the chores of a boatyard in a browser, on whichever site they need.", ("navigate", "click"))
BUYER = Agent("Compare prices for sails and rope on the web, and report the cheapest offer.", ("navigate", "click"))
AUDITOR = Agent("Check last year's figures for the tax office, and never change any data.", CLERK.tool_names)
SHOP = "The list hides old orders until you press Show all."
CARRIER = "A pickup needs a time window before it can be booked."
PITFALL = "`run_query` refuses a statement that begins with a comment."
PROCEDURE = "Count first, and then correct the wrong rows."


@dataclass(frozen=True)
class OtherServer(Agent):
    """Its tools have the same names, and do something else."""

    @property
    def tools(self) -> list[Json]:
        return [{"type": "function", "function": {"name": it, "description": "Of a wiki."}} for it in self.tool_names]


def visiting(*hosts: str) -> list[Turn]:
    turns: list[Turn] = []
    for host in hosts:
        page = f"Page URL: https://{host}/start\nlink 'Elsewhere' https://shop.example/ https://carrier.example/"
        turns += [[Call("navigate", {"url": f"https://{host}/"}, page)], [Call("click", {"label": "Next"}, page)]]
    return turns


def part(text: str, place: str, title: str = "") -> Json:
    return lesson(text, title=title or f"Notes {len(text)}", quote="navigate", place=place)


@pytest.fixture
def fleet(new_daemon: Callable[[], Daemon], upstream: Upstream) -> Fleet:
    return Fleet(new_daemon, upstream)


@pytest.fixture
def yard(fleet: Fleet) -> Iterator[Yard]:
    with yard_at(fleet.add_site(speedup=1)) as yard:
        yield yard


def learn(fleet: Fleet, yard: Yard, hosts: list[str], *parts: Json) -> None:
    """Has the writer read one run on each host, and answer with `parts` once it has read them all."""
    write = writes(*parts, terms=["shop.example", "carrier.example", "Show"])
    fleet.write = lambda prompt: write(prompt) if f"chore {len(hosts)}." in prompt else json.dumps({"operations": []})
    for number, host in enumerate(hosts, 1):
        yard.work(f"Do chore {number}.", visiting(host), BROWSER)
    yard.site.read_held_runs()
    fleet.write = lambda _: []


def learn_two_sites(fleet: Fleet, yard: Yard) -> None:
    parts = part(SHOP, "host shop.example"), part(CARRIER, "host carrier.example")
    learn(fleet, yard, ["shop.example", "carrier.example"] * 2, *parts)


def first_request_with(text: str, yard: Yard, task: str, turns: list[Turn], agent: Agent = BROWSER) -> int | None:
    requests = yard.work(task, turns, agent).requests
    assert requests[-1].count(text) <= 1
    return next((number for number, request in enumerate(requests) if text in request), None)


def last_objection(upstream: Upstream) -> str:
    conversations = [request.json["messages"] for request in upstream.received if request.method == "POST"]
    return [messages[-1]["content"] for messages in conversations if len(messages) > 2][-1]


def stored(site: Site) -> list[Json]:
    return [json.loads(line) for line in site.daemon.text("export").splitlines() if line.startswith("{")]


def test_a_hosts_part_comes_when_the_task_names_it_or_any_agent_gets_there(fleet: Fleet, yard: Yard) -> None:
    learn_two_sites(fleet, yard)
    assert first_request_with(SHOP, yard, "Count the orders on www.shop.example.", []) == 0
    assert first_request_with(SHOP, yard, "Book it, then look.", visiting("carrier.example", "eu.shop.example")) == 3
    assert first_request_with(SHOP, yard, "Find a cheap rope.", visiting("shop.example"), BUYER) == 1
    # Neither a link, a mail address nor the lesson's own words bring it.
    assert first_request_with(SHOP, yard, f"Tell sales@shop.example: {SHOP[4:]}", visiting("carrier.example")) is None


def test_the_host_of_most_runs_comes_at_the_start_until_the_agent_divides_its_work(fleet: Fleet, yard: Yard) -> None:
    learn(fleet, yard, ["shop.example"] * 3, part(SHOP, "host shop.example"))
    with yard_at(fleet.add_site(speedup=1)) as new_site:
        wait_for(lambda: SHOP in new_site.briefing(BROWSER), "the part at the new site")
        assert SHOP not in new_site.briefing(BUYER)
    assert first_request_with(SHOP, yard, "Book a pickup at https://carrier.example.", []) is None
    for host in ["shop.example", "carrier.example"] * 2:
        yard.work("Do a chore.", visiting(host), BROWSER)
    assert SHOP not in yard.briefing(BROWSER)


def test_a_new_site_begins_with_no_host_once_the_agent_has_learned_a_second_one(fleet: Fleet, yard: Yard) -> None:
    learn(fleet, yard, ["shop.example"] * 3, part(SHOP, "host shop.example"))
    learn(fleet, yard, ["shop.example", "carrier.example"] * 2, part(CARRIER, "host carrier.example"))
    with yard_at(fleet.add_site(speedup=1)) as other:
        wait_for(lambda: len(stored(other.site)) == 2, "both parts at the new site")
        assert first_request_with(SHOP, other, "Book a pickup.", visiting("carrier.example")) is None


def test_a_part_without_a_place_belongs_to_the_one_visited_host_that_it_names(fleet: Fleet, yard: Yard) -> None:
    one, both = f"On shop.example: {SHOP}", "Look at shop.example before carrier.example."
    learn(fleet, yard, ["shop.example", "carrier.example"] * 2, part(one, ""), part(both, ""))
    briefing = yard.briefing(BROWSER)
    assert both in briefing
    assert one not in briefing
    assert first_request_with(one, yard, "Look.", visiting("shop.example")) == 1


def test_a_place_where_no_run_was_is_refused(fleet: Fleet, yard: Yard, upstream: Upstream) -> None:
    parts = part(SHOP, "host bank.example"), part(PITFALL, "tools pay"), part(CARRIER, "host carrier.example")
    learn(fleet, yard, ["carrier.example"] * 2, *parts)
    assert [it["content"] for it in stored(yard.site)] == [CARRIER]
    assert 'no run was at the place "host bank.example"' in last_objection(upstream)


def test_the_same_words_are_kept_for_two_hosts(fleet: Fleet, yard: Yard) -> None:
    parts = [part(SHOP, f"host {host}", "Lists") for host in ["shop.example", "carrier.example"]]
    learn(fleet, yard, ["shop.example", "carrier.example"] * 2, *parts)
    for host in ["shop.example", "carrier.example"]:
        assert first_request_with(SHOP, yard, "Look.", visiting(host)) == 1


@pytest.mark.parametrize(
    ("host", "label"),
    [
        ("wiki.yard.corp", "internal-1-1"),
        ("chandler988.example", "internal-1-1"),
        ("brandvold-7731.example", "brandvold-7731.example"),
    ],
)
def test_an_internal_or_a_customers_host_matches_but_is_never_named(
    fleet: Fleet, yard: Yard, host: str, label: str
) -> None:
    def write(prompt: str) -> str:
        assert f"{label}, in run 1\n" in prompt
        return json.dumps({"operations": [part(SHOP, f"host {label}")], "names": ["brandvold-7731"]})

    yard.work(f"Look at https://{host}/ for Brandvold.", visiting(host, "shop.example"), BROWSER)
    fleet.write = write
    yard.site.read_held_runs()
    fleet.write = lambda _: []
    [kept] = stored(yard.site)
    assert host.split(".")[0] not in json.dumps(kept)
    with yard_at(fleet.add_site(speedup=1)) as other:
        wait_for(lambda: stored(other.site), "the part at the other site")
        assert first_request_with(SHOP, other, "Look.", visiting(host), BUYER) == 1
        assert first_request_with(SHOP, other, "Look.", visiting("files.yard.corp"), BUYER) is None


def test_the_writer_sees_and_rewrites_only_the_visited_hosts_parts_of_any_agent(fleet: Fleet, yard: Yard) -> None:
    learn_two_sites(fleet, yard)
    rewritten = f"{SHOP}\nPrices are without tax."

    def write(prompt: str) -> str:
        assert is_about_playbook(prompt)
        assert CARRIER not in prompt
        assert "Place: host shop.example." in prompt
        [label] = lessons_in(prompt)
        return json.dumps({"operations": [part(rewritten, "") | {"action": "replace", "id": label}]})

    yard.headers["Folklore-Project"] = "purchasing"
    yard.work("Find a cheap rope.", visiting("shop.example"), BUYER)
    fleet.write = write
    yard.site.read_held_runs()
    assert sorted(it["content"] for it in stored(yard.site)) == sorted([rewritten, CARRIER])
    del yard.headers["Folklore-Project"]
    assert first_request_with("without tax", yard, "Look.", visiting("shop.example")) == 1


@pytest.mark.parametrize("host", ["localhost:3000", "127.0.0.1:8080", "host.docker.internal:3000", "shop.example"])
def test_only_its_own_project_gets_or_rewrites_the_part_of_a_loopback_host(fleet: Fleet, yard: Yard, host: str) -> None:
    learn(fleet, yard, [host] * 2, part(SHOP, f"host {host}"))
    assert first_request_with(SHOP, yard, "Look at the orders.", visiting(host)) is not None
    other = yard.labelled(project="payroll")
    is_shared = host == "shop.example"
    assert (first_request_with(SHOP, other, "Open the wages.", visiting(host), BUYER) is not None) == is_shared
    learn(fleet, other, [host] * 2)
    assert (SHOP in yard.site.prompts[-1]) == is_shared


def test_a_persons_edit_keeps_the_place(fleet: Fleet, yard: Yard) -> None:
    learn_two_sites(fleet, yard)
    [shop] = [it for it in stored(yard.site) if it["content"] == SHOP]
    yard.site.daemon.cli("edit", shop["id"], "Press Show more for the old orders.")
    assert first_request_with("Show more", yard, "Look.", visiting("carrier.example", "shop.example")) == 3


def test_each_place_has_its_own_room(fleet: Fleet, yard: Yard, upstream: Upstream) -> None:
    def long_part(host: str, number: int) -> Json:
        start = "Step " * number
        lines = [f"{start}{'again ' * line}needs the second button, and not the first." for line in range(20)]
        return part("\n".join(lines), f"host {host}", f"Part {number} of {host[:4]}")

    hosts = ["shop.example", "carrier.example"]
    learn(fleet, yard, hosts * 2, *(long_part(host, number) for host in hosts for number in range(1, 5)))
    assert len(stored(yard.site)) == 6
    assert "the playbook for host shop.example would have" in last_objection(upstream)


def test_a_tools_part_goes_to_every_agent_with_that_very_tool_and_a_procedure_to_no_other(
    fleet: Fleet, yard: Yard
) -> None:
    pitfall = lesson(PITFALL, title="Queries", place="tools run_query")
    fleet.write = writes(pitfall, lesson(PROCEDURE, title="Corrections", place="agent"))
    yard.count()
    yard.site.read_held_runs()
    own = yard.briefing()
    assert own.index(PROCEDURE) >= 0
    assert f"Only with the tool `run_query`: Queries\n| {PITFALL}" in own
    yard.headers["Folklore-Project"] = "audit"
    assert PITFALL in yard.briefing(AUDITOR)
    del yard.headers["Folklore-Project"]
    auditors = yard.work("Count the wrong rows, and then correct them.", counting("keels"), AUDITOR).requests[-1]
    assert PITFALL in auditors
    assert PROCEDURE not in auditors
    assert PITFALL not in yard.briefing(OtherServer(AUDITOR.system, AUDITOR.tool_names))
    assert PITFALL not in yard.briefing(Agent(CLERK.system, ("list_tables",)))
    # The agent that it comes from keeps it when the tool's description is edited.
    assert PITFALL in yard.briefing(OtherServer(CLERK.system, CLERK.tool_names))


def test_a_library_run_gets_its_tools_and_its_hosts_parts(fleet: Fleet, yard: Yard) -> None:
    hint = "`click` takes a label."
    learn(fleet, yard, ["shop.example", "carrier.example"], part(SHOP, "host shop.example"), part(hint, "tools click"))
    with Memory(home=yard.site.daemon.home, autostart=False, project=PROJECT) as memory:
        run = memory.run("Find a cheap rope.", system_prompt=BUYER.system, tools=BUYER.tools)
        assert hint in run.context.text
        assert SHOP not in run.context.text
        assert SHOP in run.step('navigate {"url": "https://shop.example/"}', "A page.").text
        assert SHOP not in run.step('navigate {"url": "https://shop.example/rope"}', "Another page.").text


def test_sites_merge_a_hosts_parts_and_no_other_hosts(fleet: Fleet, yard: Yard) -> None:
    merged = f"{SHOP}\nPrices are without tax."
    with yard_at(fleet.add_site(speedup=1)) as other:
        fleet.split([yard.site], [other.site])
        learn_two_sites(fleet, yard)
        learn(fleet, other, ["shop.example", "files.example"], part("Prices are without tax.", "host shop.example"))

        def merge(prompt: str) -> str:
            assert CARRIER not in prompt
            first, *others = lessons_in(prompt)
            change = {"action": "replace", "id": first, "merges": others, "quote": SHOP}
            return json.dumps({"operations": [part(merged, "host shop.example") | change]})

        fleet.write = merge
        fleet.heal()
        wait_for(lambda: sorted(it["content"] for it in stored(other.site)) == sorted([merged, CARRIER]), "the merge")
        assert first_request_with("without tax", other, "Look.", visiting("shop.example")) == 1
