"""All sites list the same mistakes with the same counts, whatever the cuts and crashes between them.

`MISTAKE_SEEDS="$(seq 20)"` runs more seeds.
"""

import json
import os
import random
import re
import uuid
from collections import Counter
from collections.abc import Callable

import pytest

from claims import PROJECT, Fleet, Site, lessons_in, rule
from daemons import Daemon, wait_for
from gateways import Handler, Json, Received, Upstream, chat

SEEDS = [int(seed) for seed in os.environ.get("MISTAKE_SEEDS", "1").split()]
SYSTEM = "You handle the returns of a shop for kitchen goods. A refund never exceeds what is still owed."
REQUEST = "The kettle leaks, and I would like my money back."
STEPS = [
    ('get_order {"item": "kettle"}', '{"total": 80, "paid_with": "card"}'),
    ('refund_payment {"amount": 40, "method": "card"}', '{"refunded": true}'),
    ("respond: It is refunded.", ""),
]
FAULTY = "Refunds a faulty item"
BROKEN = "Pays for a broken item"
RECEIPT = "Forgets the receipt"
REPLACE = "Before a refund, see whether the item is faulty, and replace it if so."


class Shops:
    """Sites whose writer names each corrected run's mistake as the test says."""

    def __init__(self, new_daemon: Callable[[], Daemon], upstream: Upstream, sites: int) -> None:
        self.fleet = Fleet(new_daemon, upstream)
        # The prompts that have asked which names are one mistake.
        self.comparisons: list[str] = []
        upstream.respond = self.respond
        self.sites = [self.fleet.add_site() for _ in range(sites)]
        self.fleet.write = lambda _: [
            rule("Look the order up first.", "get_order", title="Procedure", when=[], runs=[])
        ]
        self.play(self.sites[0])
        self.sites[0].read_held_runs()
        self.fleet.write = lambda _: []
        wait_for(self.have_same_lessons, "the playbook")

    def have_same_lessons(self) -> bool:
        self.fleet.sync()
        return all(site.ids() == self.sites[0].ids() for site in self.sites)

    def respond(self, handler: Handler, request: Received) -> None:
        prompt = request.json["messages"][1]["content"] if request.method == "POST" else ""
        if not prompt.startswith("NAMES OF MISTAKES"):
            return self.fleet.respond(handler, request)
        self.comparisons.append(prompt)
        same = [int(number) for number in re.findall(rf'(\d+)\. "(?:{FAULTY}|{BROKEN})"', prompt)]
        return handler.reply(json.dumps(chat("id", None, json.dumps({"same": [same]}))[0]).encode())

    def play(self, site: Site, environment: str = "production", **grade: str) -> str:
        begun = {"name": f"return-{uuid.uuid4().hex[:8]}", "task": REQUEST, "tags": [PROJECT], "system_prompt": SYSTEM}
        run = site.post("begin", environment=environment, **begun)["run"]
        site.post("context", query=REQUEST, run=run, environment=environment)
        for number, (action, observation) in enumerate(STEPS, 1):
            site.post("step", run=run, n=number, action=action, observation=observation)
        digest: str = site.post("end", run=run, environment=environment, **grade)["digest"]
        return digest

    def name(self, mistake: str, fix: str = "") -> None:
        """Has the writer give this name to the mistake of each run with new feedback."""

        def write(prompt: str) -> str:
            listed = re.search(r"These runs have new feedback: (.*)\.", prompt)
            if listed is None:
                return json.dumps({"operations": []})
            runs = [int(number) for number in listed[1].split(", ")]
            finding = {"runs": runs, "cause": "It overlooked something.", "mistake": mistake}
            if not fix:
                return json.dumps({"findings": [finding], "operations": []})
            check = rule(f"- Be brief.\n- {fix}", "refund_payment", title="Returns", kind="check", when=[], runs=[])
            return json.dumps({"findings": [finding | {"fixed_by": ["O1"], "line": fix}], "operations": [check]})

        self.fleet.write = write

    def fail(self, site: Site, mistake: str, fix: str = "", environment: str = "production") -> str:
        self.name(mistake, fix)
        run = self.play(site, environment, outcome="failure", correction="A leaking kettle is replaced.")
        site.read_held_runs()
        return run

    def agree(self, is_right: Callable[[dict[str, Json]], bool], what: str) -> dict[str, Json]:
        """Waits until all sites report the same mistakes, and returns them by name."""
        reports: list[dict[str, Json]] = []

        def is_agreed() -> bool:
            self.fleet.sync()
            reports[:] = [shared_part(site.post("mistakes")) for site in self.sites]
            return all(report == reports[0] for report in reports) and is_right(reports[0])

        try:
            wait_for(is_agreed, what)
        except AssertionError as error:
            raise AssertionError("\n".join([str(error), *map(json.dumps, reports)])) from None
        return reports[0]


def shared_part(report: Json) -> dict[str, Json]:
    """A report's mistakes, without what depends on the site that was asked."""
    mistakes = {}
    for mistake in report["mistakes"]:
        sites = {it["site"]["node"]: it | {"site": None} for it in mistake["sites"]}
        mistakes[mistake["name"]] = mistake | {"runs": [], "first_site": mistake["first_site"]["node"], "sites": sites}
    return mistakes


def times(mistakes: dict[str, Json]) -> dict[str, int]:
    return {name: mistake["times"] for name, mistake in mistakes.items()}


def test_an_old_run_that_is_corrected_after_the_fix_is_no_recurrence(
    new_daemon: Callable[[], Daemon], upstream: Upstream
) -> None:
    shops = Shops(new_daemon, upstream, 1)
    [site] = shops.sites
    old = shops.play(site)
    shops.fail(site, FAULTY, REPLACE)
    shops.name(FAULTY)
    site.post("end", run=old, outcome="failure", correction="This kettle leaked too.")
    site.read_held_runs()
    mistake = shops.agree(lambda it: times(it) == {FAULTY: 2}, "both runs")[FAULTY]
    assert (mistake["state"], mistake["came_back_without_fix"]) == ("not-seen-since", 0)


def test_a_mistake_is_followed_across_a_cut_until_its_runs_are_erased(
    new_daemon: Callable[[], Daemon], upstream: Upstream
) -> None:
    shops = Shops(new_daemon, upstream, 2)
    north, south = shops.sites
    assert "No mistake is known" in south.daemon.text("mistakes")

    shops.fleet.split([north], [south])
    first = shops.fail(north, FAULTY, REPLACE)
    second = shops.fail(south, BROKEN)
    shops.fail(south, RECEIPT, environment="staging")
    wait_for(lambda: "have not reported lately" in south.daemon.text("mistakes"), "the notice of the cut")
    assert "It has no fix." in south.daemon.text("mistakes")

    shops.fleet.heal()
    joined = shops.agree(lambda it: times(it) == {FAULTY: 2} and len(it[FAULTY]["sites"]) == 2, "the join")[FAULTY]
    assert (joined["other_names"], joined["first_site"]) == ([BROKEN], north.node)
    assert (joined["state"], joined["fixes"][0]["lines"]) == ("came-back-without-fix", [REPLACE])
    assert RECEIPT not in "".join(shops.comparisons)
    assert list(shared_part(north.daemon.cli("mistakes", "--environment", "staging"))) == [RECEIPT]

    shops.fleet.write = lambda _: []
    shops.play(south)
    shops.play(south, outcome="success")
    shops.agree(lambda it: (it[FAULTY]["runs_with_fix"], it[FAULTY]["reviewed_with_fix"]) == (2, 1), "the counts")
    listed = north.daemon.text("mistakes")
    for words in [
        f'Fix: "{REPLACE}"',
        "reached 2 of 2 sites",
        "with the fix: 2, of which 1 reviewed",
        "1 open question",
    ]:
        assert words in listed
    assert first[:32] in north.daemon.text("mistakes", "1")
    assert first[:32] not in south.daemon.text("mistakes", "broken")
    assert "no mistake matches" in north.daemon.text("mistakes", "2", may_fail=True)
    metrics = north.client.get(f"{north.daemon.url}/metrics", headers=north.daemon.headers).text
    assert re.search(r'^folklore_mistake_runs\{bank="fleet[^"]*",kind="with-fix"\} 2$', metrics, re.MULTILINE)

    north.daemon.cli("runs", "drop", first, "--yes")
    shops.agree(lambda it: times(it) == {BROKEN: 1} and not it[BROKEN]["other_names"], "the erased run's name to go")
    assert FAULTY.encode() not in (north.daemon.home / "hooks" / "mistakes.jsonl").read_bytes()
    south.post("end", run=second, outcome="success", replace_corrections=True)
    shops.agree(lambda it: not it, "the regraded run's mistake to go")
    # The second site asks only if the first one has stalled for its whole turn. An erasure causes no call.
    assert len(shops.comparisons) <= len(shops.sites)


@pytest.mark.parametrize("action", ["replace", "retire"])
def test_a_merge_drops_no_fix(new_daemon: Callable[[], Daemon], upstream: Upstream, action: str) -> None:
    shops = Shops(new_daemon, upstream, 2)
    north, south = shops.sites
    fixes = {FAULTY: [REPLACE], RECEIPT: ["Before the final reply, mention the receipt."]}
    shops.fleet.split([north], [south])
    for site, (mistake, [line]) in zip(shops.sites, fixes.items(), strict=True):
        shops.fail(site, mistake, line)

    def merge(prompt: str) -> list[Json]:
        checks = [label for label, text in lessons_in(prompt).items() if "Be brief" in text]
        merged = rule("- Be brief.", "Be brief", title="Returns", when=[], runs=[], action=action)
        if action == "retire":
            # A site can retire only its own.
            return [merged | {"id": label} for label in checks]
        return [merged | {"id": checks[0], "merges": checks[1:]}]

    shops.fleet.write = merge
    shops.fleet.heal()
    wait_for(lambda: any(b"keep all of its lines" in it.body for it in upstream.received), "the objection")
    for site in shops.sites:
        site.settle()
    mistakes = shops.agree(lambda it: times(it) == {FAULTY: 1, RECEIPT: 1}, "both mistakes")
    assert {name: [line for fix in it["fixes"] for line in fix["lines"]] for name, it in mistakes.items()} == fixes


@pytest.mark.parametrize("seed", SEEDS)
def test_counts_agree_after_cuts_and_crashes(new_daemon: Callable[[], Daemon], upstream: Upstream, seed: int) -> None:
    dice = random.Random(seed)
    shops = Shops(new_daemon, upstream, 3)
    # By run, its site and its mistake.
    made: dict[str, tuple[Site, str]] = {}
    for step in range(9):
        if step % 3 == 0:
            cut = dice.sample(shops.sites, len(shops.sites))
            shops.fleet.split(cut[:1], cut[1:])
        site = dice.choice(shops.sites)
        mistake = dice.choice([RECEIPT, "Skips the greeting", "Uses the wrong currency"])
        shops.name(dice.choice([mistake, f"{mistake.lower()}."]))
        run = shops.play(site, outcome="failure", correction="A leaking kettle is replaced.")
        made[run] = (site, mistake.lower())
        crash = dice.choice(["before the writer", "before publishing", "never"])
        if crash == "before the writer":
            site.restart()
        site.read_held_runs()
        if step % 4 == 3:
            erased = dice.choice(list(made))
            site, _ = made.pop(erased)
            site.daemon.cli("runs", "drop", erased, "--yes")
        if crash == "before publishing":
            site.restart()

    shops.fleet.heal()
    expected = Counter((site.node, mistake) for site, mistake in made.values())

    def is_right(mistakes: dict[str, Json]) -> bool:
        found = {
            (node, name.lower().rstrip(".")): it["times"]
            for name, mistake in mistakes.items()
            for node, it in mistake["sites"].items()
        }
        return found == expected

    shops.agree(is_right, f"the counts {expected}")

    # A site that loses its journal takes nothing back.
    site, _ = next(iter(made.values()))
    site.daemon.kill()
    journal = site.daemon.home / "hooks" / "mistakes.jsonl"
    journal.write_bytes(journal.read_bytes().replace(b"{", b"["))
    site.daemon.start()
    assert "mistakes.jsonl" in site.daemon.text("doctor", "--verify", may_fail=True)
    shops.agree(is_right, "the same counts after the damage")
