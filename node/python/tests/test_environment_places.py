"""The parts of tools and hosts reach every agent of their environment, and production's reach every environment."""

import json
from collections.abc import Callable, Iterator

import pytest

from boatyard import CLERK, SUBJECTS, Agent, Call, Yard, counting, lesson, writes, yard_at
from claims import Fleet, Site, lessons_in
from daemons import Daemon, wait_for
from gateways import Json, Upstream
from test_places import (
    AUDITOR,
    BROWSER,
    BUYER,
    CARRIER,
    PITFALL,
    SHOP,
    first_request_with,
    learn,
    learn_two_sites,
    part,
    stored,
    visiting,
)

BANNER = "Close the test banner before anything else."
SLOW = "`run_query` takes a minute on its first call."
STAGING = "project:gateway [env:staging]"


@pytest.fixture
def fleet(new_daemon: Callable[[], Daemon], upstream: Upstream) -> Fleet:
    return Fleet(new_daemon, upstream)


@pytest.fixture
def yard(fleet: Fleet) -> Iterator[Yard]:
    with yard_at(fleet.add_site(speedup=1)) as yard:
        yield yard


def staging(yard: Yard, **labels: str) -> Yard:
    return yard.labelled(environment="staging", **labels)


def texts_by_environment(site: Site) -> list[list[str]]:
    """Production's, and staging's."""
    lessons = stored(site)
    return [sorted(it["content"] for it in lessons if (STAGING in it["tags"]) == wanted) for wanted in (False, True)]


def at_shop(yard: Yard, *texts: str) -> list[bool]:
    request = yard.work("Look.", visiting("shop.example"), BUYER).requests[-1]
    return [text in request for text in texts]


def test_staging_gets_productions_parts_and_its_own_reach_no_other_environment(fleet: Fleet, yard: Yard) -> None:
    learn_two_sites(fleet, yard)
    learn(fleet, staging(yard), ["shop.example", "files.example"], part(BANNER, "host shop.example"))
    for writer, text in [(yard, PITFALL), (staging(yard), SLOW)]:
        fleet.write = writes(lesson(text, title="Queries", place="tools run_query"))
        writer.count()
        yard.site.read_held_runs()
    fleet.write = lambda _: []
    assert texts_by_environment(yard.site) == [sorted([SHOP, CARRIER, PITFALL]), sorted([BANNER, SLOW])]

    for project in ("gateway", "purchasing"):
        for environment in ("production", "staging", "ci"):
            reader = yard.labelled(project=project, environment=environment, agent="buyer")
            assert at_shop(reader, SHOP, BANNER, CARRIER) == [True, environment == "staging", False]
            briefing = reader.labelled(agent="auditor").briefing(AUDITOR)
            assert [PITFALL in briefing, SLOW in briefing] == [True, environment == "staging"]
    assert first_request_with(SHOP, staging(yard), "Look.", visiting("test.shop.example"), BUYER) == 1


def test_each_writer_rewrites_only_its_own_environments_parts(fleet: Fleet, yard: Yard) -> None:
    learn_two_sites(fleet, yard.labelled(project="chores", agent="browser"))
    learn(fleet, staging(yard), ["shop.example", "files.example"], part(BANNER, "host shop.example"))
    assert f"(production's):\n> Only on shop.example: {SHOP}" in yard.site.prompts[-1]
    assert CARRIER not in yard.site.prompts[-1]

    def rewrite_all(prompt: str) -> list[Json]:
        return [
            part(f"{text}Then reload.", "host shop.example") | {"action": "replace", "id": label}
            for label, text in lessons_in(prompt).items()
        ]

    fleet.write = rewrite_all
    staging(yard).work("Do a chore.", visiting("shop.example"), BROWSER)
    yard.site.read_held_runs()
    own = f"{BANNER}\nThen reload."
    assert texts_by_environment(yard.site) == [sorted([SHOP, CARRIER]), [own]]

    yard.work("Do a chore.", visiting("shop.example"), BROWSER)
    yard.site.read_held_runs()
    assert BANNER not in yard.site.prompts[-1]
    assert texts_by_environment(yard.site) == [sorted([f"{SHOP}\nThen reload.", CARRIER]), [own]]


def test_a_place_has_its_whole_room_in_each_environment(fleet: Fleet, yard: Yard) -> None:
    def long_part(word: str, number: int) -> Json:
        lines = [f"{word * number}{'again ' * line}needs the second button, and not the first." for line in range(20)]
        return part("\n".join(lines), "host shop.example", f"{word}{number}")

    for writer, word in [(staging(yard), "Test "), (yard, "Step "), (yard.labelled(environment="ci"), "Pass ")]:
        learn(fleet, writer, ["shop.example", "files.example"], *(long_part(word, number) for number in (1, 2, 3)))
    assert len(stored(yard.site)) == 9


def test_sites_merge_a_hosts_parts_within_each_environment(fleet: Fleet, yard: Yard) -> None:
    tax = "Prices are without tax."
    hosts = ["shop.example", "files.example"]

    def merge(prompt: str) -> str:
        texts = lessons_in(prompt)
        first, *others = texts
        change = {"action": "replace", "id": first, "merges": others, "quote": texts[first].strip()}
        return json.dumps({"operations": [part("".join(sorted(texts.values())), "host shop.example") | change]})

    with yard_at(fleet.add_site(speedup=1)) as other:
        fleet.split([yard.site], [other.site])
        learn(fleet, yard, hosts, part(SHOP, "host shop.example"))
        learn(fleet, staging(yard), hosts, part(BANNER, "host shop.example"))
        learn(fleet, staging(other), hosts, part(tax, "host shop.example"))
        calls = fleet.calls()
        fleet.write = merge
        fleet.heal()
        for site in fleet.sites:
            wait_for(lambda site=site: texts_by_environment(site) == [[SHOP], [f"{BANNER}\n{tax}"]], "the merge")
            site.settle()
        assert fleet.calls() == calls + 1


def test_stagings_runs_do_not_change_productions_usual_hosts(fleet: Fleet, yard: Yard) -> None:
    yard = yard.labelled(agent="browser")
    learn(fleet, yard, ["shop.example"] * 4, part(SHOP, "host shop.example"))
    assert SHOP in staging(yard).briefing(BROWSER), "until staging has runs of its own"
    learn(fleet, staging(yard), ["carrier.example"] * 5, part(CARRIER, "host carrier.example"))
    for reader, expected in [(yard, [True, False]), (staging(yard), [False, True])]:
        briefing = reader.briefing(BUYER)
        assert [SHOP in briefing, CARRIER in briefing] == expected
    assert "FOLKLORE" not in yard.labelled(agent="buyer").briefing(BROWSER)


def test_many_environments_take_no_place_of_productions_parts(fleet: Fleet, yard: Yard) -> None:
    learn_two_sites(fleet, yard)
    [shop] = [it for it in stored(yard.site) if it["content"] == SHOP]
    place = [tag for tag in shop["tags"] if tag.startswith("scope:")]
    for number in range(140):
        fields = {"kind": "strategy", "title": "Preview", "content": f"Preview {number} is slow.", "tags": place}
        yard.site.post("teach", **fields, project="gateway", environment=f"preview-{number}")
    assert at_shop(yard, SHOP, "Preview") == [True, False]
    assert at_shop(yard.labelled(environment="preview-0"), SHOP, "Preview 0 ", "Preview 1") == [True, True, False]


def test_the_same_text_waits_for_each_environment_and_is_approved_into_its_own(fleet: Fleet, yard: Yard) -> None:
    doubtful = "Bill the work to account 44718820."
    lookup = Call("click", {"account_number": "44718820"}, '{"account_number": "44718820"}')
    fleet.write = writes(part(doubtful, "host shop.example"), terms=["44718820"])
    for writer in (yard, staging(yard)):
        writer.work("Do a chore.", [*visiting("shop.example"), [lookup]], BROWSER)
        yard.site.read_held_runs()
    fleet.write = lambda _: []
    items = {it["project"]: it["id"] for it in yard.site.daemon.cli("review")["lessons"] if it["waiting"]}
    assert sorted(items) == ["gateway", "gateway [env:staging]"]
    yard.site.daemon.cli("approve", items["gateway [env:staging]"])
    assert [at_shop(reader, doubtful) for reader in (yard, staging(yard))] == [[False], [True]]


def test_a_person_moves_a_hosts_part_to_production(fleet: Fleet, yard: Yard) -> None:
    learn(fleet, staging(yard), ["shop.example", "files.example"], part(BANNER, "host shop.example"))
    yard.site.daemon.cli("teach", BANNER, "--project", "gateway", "--supersedes", *yard.site.ids())
    assert texts_by_environment(yard.site) == [[BANNER], []]
    assert first_request_with(BANNER, yard, "Look.", visiting("files.example", "shop.example"), BUYER) == 3


@pytest.mark.parametrize("place", ["agent", "tools run_query, list_tables"])
def test_a_merged_part_of_a_renamed_agent_in_staging_has_room_for_its_tags(
    fleet: Fleet, yard: Yard, place: str
) -> None:
    clerk = staging(yard, agent="clerk", project="https://example.com/yard/office.git")
    lines = [f"Call `run_query` {word} `list_tables`." for word in ("after", "without", "beside", "before")]
    fleet.write = writes(*(lesson(line, title=line.split()[2], place=place) for line in lines))
    clerk.count()
    yard.site.read_held_runs()
    for old, new in [("clerk", "office"), ("office", "desk")]:
        yard.site.daemon.cli("rename-agent", old, new)

    def merge(prompt: str) -> list[Json]:
        first, *others = lessons_in(prompt)
        return [lesson(*lines, action="replace", id=first, merges=others, place=place, temporary=True)]

    fleet.write = merge
    for subject, job in zip(SUBJECTS[2:4], ("Sell rope and paint to", "Answer the calls and letters of"), strict=True):
        agent = Agent(f"{job} {'each and every one of ' * 3}{job.lower()} us.", CLERK.tool_names)
        clerk.work(f"Count the repairs of {subject}.", counting(subject), agent)
    yard.site.read_held_runs()
    assert [it["content"] for it in stored(yard.site)] == ["\n".join(lines)]
    assert all(line in clerk.briefing() for line in lines)
