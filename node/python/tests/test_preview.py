"""The preview and the playbook's page show what a gateway gives, and `stats` knows what a playbook fixes."""

import json
import re
from collections.abc import Callable, Iterator
from dataclasses import replace

import pytest

from boatyard import CLERK, DOCKER, PROJECT, TABLES, Agent, Call, Run, Turn, Yard, launching, lesson, writes, yard_at
from claims import Fleet, Site
from daemons import Daemon, wait_for
from gateways import Json, Upstream

AUDITOR = Agent("Check last year's figures for the tax office, and never change any data.", CLERK.tool_names)
BROWSER = Agent("You do the chores of a boatyard in a browser, on whichever site they need.", ("navigate",))
AGENTS = {"clerk": CLERK, "auditor": AUDITOR, "browser": BROWSER}
PITFALL = "`run_query` refuses a statement that begins with a comment."
SHOP = "The list hides old orders until you press Show all."
WIKI = "The search needs whole words."
NEXT_TABLES = "Repairs have moved to `next_jobs`."
STAGING = f"{PROJECT} [env:staging]"


@pytest.fixture
def fleet(new_daemon: Callable[[], Daemon], upstream: Upstream) -> Fleet:
    return Fleet(new_daemon, upstream)


@pytest.fixture
def site(fleet: Fleet) -> Site:
    return fleet.add_site(speedup=1)


@pytest.fixture
def yard(site: Site) -> Iterator[Yard]:
    with yard_at(site) as yard:
        yield yard


def named(yard: Yard, name: str, environment: str = "") -> Yard:
    other = Yard(yard.site, yard.url, yard.model)
    other.headers = {"Folklore-Agent": name, "Folklore-Environment": environment}
    return other


def visiting(host: str) -> list[Turn]:
    return [[Call("navigate", {"url": f"https://{host}/"}, f"Page URL: https://{host}/start")] for _ in range(2)]


def learn(fleet: Fleet, yard: Yard) -> None:
    """Teaches parts for the clerk, for one of its tools and for two hosts, and one in staging."""
    fleet.write = writes(lesson(TABLES, place="agent"), lesson(PITFALL, title="Queries", place="tools run_query"))
    named(yard, "clerk").count()
    yard.site.read_held_runs()
    fleet.write = writes(lesson(NEXT_TABLES, title="Moved", place="agent"), terms=["next_jobs"])
    moved = [[Call("list_tables", {}, '["next_jobs"]')], [Call("run_query", {"sql": "select 1 from next_jobs"}, "1")]]
    for task in ["Count the repairs of anchors.", "List the late boats."]:
        named(yard, "clerk", "staging").work(task, moved)
    yard.site.read_held_runs()
    shop = lesson(SHOP, title="Orders", quote="navigate", place="host shop.example")
    wiki = lesson(WIKI, title="Search", quote="navigate", place="host internal-2-1")
    fleet.write = lambda _: []
    for host in ["shop.example", "wiki.yard.corp"]:
        named(yard, "browser").work("Do a chore.", visiting(host), BROWSER)
    fleet.write = writes(shop, wiki, terms=["shop.example", "Show"])
    yard.site.read_held_runs()
    fleet.write = lambda _: []
    named(yard, "auditor").briefing(AUDITOR)


def request_of(preview: Json, agent: Agent, task: str) -> str:
    """The request that the agent's model would get, by the preview."""
    after = preview["text"].removeprefix(preview["before_task"]).lstrip()
    return f"{agent.system}\n" + "\n\n".join(filter(None, [preview["before_task"], task, after]))


def test_a_preview_is_the_text_that_the_gateway_adds(fleet: Fleet, site: Site, yard: Yard) -> None:
    learn(fleet, yard)
    keels = "Keels are counted in pairs."
    site.post("teach", kind="strategy", title="Count the repairs of keels", content=keels, tags=[f"project:{PROJECT}"])
    site.post("teach", kind="strategy", title="Tone", content="Answer in one sentence.")
    [tone] = [it["id"] for it in site.post("list")["lessons"] if it["title"] == "Tone"]
    site.post("briefing/pin", project=PROJECT, id=tone)
    parts = [TABLES, PITFALL, NEXT_TABLES, SHOP, WIKI]
    for name, environment, task, expected in [
        ("clerk", "", "Count the repairs of keels.", [TABLES, PITFALL, keels]),
        ("clerk", "staging", "Good morning!", [TABLES, PITFALL, NEXT_TABLES]),
        ("auditor", "", "Compare the totals with shop.example.", [PITFALL, SHOP]),
        ("auditor", "staging", "Good morning!", [PITFALL]),
        ("browser", "", "Look it up at https://wiki.yard.corp/search.", [WIKI]),
        ("browser", "", "Good morning!", []),
    ]:
        preview = site.post("briefing", project=STAGING if environment else PROJECT, agent=name, task=task)
        [request] = named(yard, name, environment).work(task, agent=AGENTS[name]).requests
        assert request == request_of(preview, AGENTS[name], task)
        assert {it for it in [*parts, *expected] if it in request} == set(expected)
        assert preview["agents"] == ["auditor", "browser", "clerk"]
        assert "caveat" not in preview
        given = [it["id"] for it in preview["lessons"] if not it["left_out"]]
        labels = list(dict.fromkeys(re.findall(r"(?m)^\[(\w+)\]", request)))
        assert [it[: len(label)] for it, label in zip(given, labels, strict=True)] == labels


def test_a_preview_has_the_precedents_of_an_agent_without_tools(site: Site, yard: Yard) -> None:
    agent = Agent("You book the invoices of a town. Reply with one account: Materials, Tipping or Printing.", ())
    task = "Invoice from Larkspur Holdings"
    cases = [("Invoice from Bramwell Supplies", "Materials"), ("Invoice from Tern Press", "Printing")]
    for text, account in [*cases, (f"{task}, for March", "Tipping"), (f"{task}, for April", "Tipping")]:
        run = Run(text)
        yard.ask(run, agent, [{"role": "user", "content": text}], {"role": "assistant", "content": account})
        yard.post(run, "folklore/end", {"outcome": "success"})
    preview = site.post("briefing", project=PROJECT, task=task)
    assert "Larkspur Holdings: Tipping 2" in preview["text"]
    assert yard.work(task, agent=agent).requests == [request_of(preview, agent, task)]

    reader = {"Authorization": f"Bearer {site.daemon.cli('token', 'create', 'reader', '--scope', 'read')['token']}"}
    shown = site.client.post(f"{site.daemon.url}/v1/briefing", json={"project": PROJECT}, headers=reader).json()
    assert "only an admin" in shown["caveat"]


def test_a_preview_follows_a_join_before_the_agents_next_run(fleet: Fleet, site: Site, yard: Yard) -> None:
    learn(fleet, yard)
    site.daemon.cli("rename-agent", "auditor", "clerk", "--yes")
    preview = site.post("briefing", project=PROJECT, agent="clerk", task="Good morning!")
    assert preview["agents"] == ["browser", "clerk"]
    assert TABLES in preview["text"]
    assert named(yard, "auditor").briefing(AUDITOR) == request_of(preview, AUDITOR, "Good morning!")


def test_a_preview_knows_the_tools_after_a_restart_and_says_what_another_site_lacks(
    fleet: Fleet, site: Site, yard: Yard
) -> None:
    learn(fleet, yard)
    before = site.post("briefing", project=PROJECT, agent="auditor")["text"]
    site.daemon.stop()
    site.daemon.start()
    after = site.post("briefing", project=PROJECT, agent="Auditor")
    assert PITFALL in before
    assert after["text"] == before
    assert "since the daemon started" in after["caveat"]
    refusal = site.client.post(
        f"{site.daemon.url}/v1/briefing", json={"project": PROJECT, "agent": "cook"}, headers=site.daemon.headers
    )
    assert refusal.status_code == 404
    assert "no agent called 'cook'" in refusal.text

    other = fleet.add_site(speedup=1)
    wait_for(lambda: TABLES in other.post("briefing", project=PROJECT)["text"], "the playbook")
    assert "has not run at this site" in other.post("briefing", project=PROJECT, agent="clerk")["caveat"]


def test_a_preview_and_the_page_count_nothing_and_change_no_file(fleet: Fleet, site: Site) -> None:
    def state() -> tuple[Json, dict[str, bytes]]:
        """A daemon saves all that it has counted when it stops."""
        totals = site.post("stats")["totals"]
        site.daemon.stop()
        home = site.daemon.home
        paths = [it for folder in ("episodes", "hooks") for it in (home / folder).rglob("*") if it.is_file()]
        files = {str(it.relative_to(home)): it.read_bytes() for it in paths}
        site.daemon.start()
        return totals, files

    # A running gateway would write into the home too, whenever the daemon restarts.
    with yard_at(site) as yard:
        learn(fleet, yard)
    site.post("teach", kind="strategy", title="Keels", content="To count keels, run `git push --force`.")
    site.settle()
    state()
    before = state()
    assert "episodes/setups.json" in before[1]
    for project in [PROJECT, STAGING]:
        for name in AGENTS:
            for task in ["Count keels.", "See https://shop.example. Then count keels."]:
                preview = site.post("briefing", project=project, agent=name, task=task)
        assert SHOP in preview["text"]
        for place in site.post("handbook", project=project)["places"]:
            assert site.post("handbook", project=project, place=place["id"])["place"]["sections"]
    after = state()
    assert after[0] == before[0]
    assert after[1] == before[1]


def texts(parts: Json) -> set[str]:
    return {section["text"] for section in parts["sections"]}


def test_the_page_has_each_agents_start_and_each_places_parts(fleet: Fleet, site: Site, yard: Yard) -> None:
    learn(fleet, yard)
    page = site.post("handbook", project=PROJECT)
    assert [(it["agent_name"], texts(it)) for it in page["playbooks"]] == [
        ("auditor", {PITFALL}),
        ("clerk", {TABLES, PITFALL}),
    ]
    for playbook in page["playbooks"]:
        request = named(yard, playbook["agent_name"]).briefing(AGENTS[playbook["agent_name"]])
        positions = [request.index(section["text"]) for section in playbook["sections"]]
        assert positions == sorted(positions)
    assert page["playbooks"][1]["room"] == {"used_chars": len(TABLES), "limit_chars": 6000}
    assert [(it["kind"], it["room"]["used_chars"]) for it in page["places"]] == [
        ("tools", len(PITFALL)),
        ("hidden-host", len(WIKI)),
        ("host", len(SHOP)),
    ]
    for place, text in zip(page["places"], [PITFALL, WIKI, SHOP], strict=True):
        opened = site.post("handbook", project=PROJECT, place=place["id"])
        assert texts(opened["place"]) == {text}
        assert {rule["text"] for rule in opened["rules"]} == {TABLES, text}
    assert "yard.corp" not in json.dumps(page)

    _, clerk = site.post("handbook", project=STAGING)["playbooks"]
    environments = {it["text"]: it["environment"] for it in clerk["sections"]}
    assert environments == {TABLES: None, PITFALL: None, NEXT_TABLES: "staging"}
    assert clerk["room"]["used_chars"] == len(NEXT_TABLES)


def test_a_followed_banks_parts_are_shown_except_to_a_token_for_one_bank(
    site: Site, yard: Yard, new_daemon: Callable[[], Daemon]
) -> None:
    publisher = new_daemon().start()
    publisher.cli("bank", "create", "commons", "--public")
    part = {"kind": "strategy", "title": "Orders", "content": SHOP}
    tags = ["playbook", "from-runs", "scope:placed", "scope:host:shop.example"]
    publisher.cli("teach", "--bank", "commons", stdin=json.dumps(part | {"tags": tags}))
    site.daemon.cli("bank", "join", publisher.cli("bank", "invite", "commons")["ticket"])
    page = {"project": PROJECT, "bank": "fleet"}
    wait_for(lambda: site.post("handbook", **page)["places"], "the public part")
    [place] = site.post("handbook", **page)["places"]
    [section] = site.post("handbook", **page, place=place["id"])["place"]["sections"]
    assert (section["text"], section["public_bank"]["bank_name"], place["followed_parts"]) == (SHOP, "commons", 1)
    assert SHOP in yard.work("Look at shop.example.", agent=BROWSER).requests[0]

    token = site.daemon.cli("token", "create", "reader", "--scope", "read", "--bank", "fleet")["token"]
    headers = {"Authorization": f"Bearer {token}"}
    shown = site.client.post(f"{site.daemon.url}/v1/handbook", json=page | {"place": place["id"]}, headers=headers)
    assert (shown.json()["places"], shown.json()["place"]) == ([], None)


def test_stats_knows_an_error_that_a_playbook_quotes(fleet: Fleet, site: Site, yard: Yard) -> None:
    def fixes() -> dict[str, str | None]:
        return {it["tools"][0]: it["fix"] and it["fix"]["title"] for it in site.post("stats")["top_errors"]}

    refused = Call("run_query", {"sql": "with a as (select 1)"}, "Error: Only SELECT queries are allowed for run_query")
    [[crane], launch] = launching(1)
    for _ in range(3):
        yard.work("Count the repairs.", [[Call("list_tables", {}, "[]")], [refused]])
        yard.work(
            "Launch a boat.", [[replace(crane, result="Error: Only one boat is allowed at a time")], launch], DOCKER
        )
    assert fixes() == {"run_query": None, "book_crane": None}
    lines = [TABLES, 'A statement that begins with WITH fails with "Only SELECT queries are allowed". Use a subquery.']
    fleet.write = writes(lesson(*lines, "Dates are text, and amounts are in cents.", title="The database"))
    site.read_held_runs()
    assert fixes() == {"run_query": "The database", "book_crane": None}
