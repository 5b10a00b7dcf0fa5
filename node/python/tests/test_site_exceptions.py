"""A site's exception to a shared rule outlasts that rule's versions, and changes nothing for the other site."""

import json
import re
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from itertools import count

import pytest

from claims import PROJECT, SYSTEM, Fleet, Site, lessons_in, rule
from daemons import Daemon, wait_for
from gateways import Handler, Json, Received, Upstream, chat, gateway, serving
from test_restore import moment, restore, restore_project

KETTLE = "Decide this warranty claim. Part: kettle."
PARCEL = "How do we send oversized parcels?"
SHIPPING = "Send oversized parcels by freight, on a pallet."
OWN_RULE = "This site's own rule"
ANSWERS = f"{SYSTEM} The words are: repair; replace; refund."
NUMBERS = count()


def limit(days: int) -> str:
    return f"Repair a kettle that is over {days} days old. Otherwise replace it."


class Shop:
    """A site whose agent calls its model through the gateway, and always answers `replace`."""

    def __init__(self, fleet: Fleet, site: Site, model: Upstream, url: str) -> None:
        self.fleet = fleet
        self.site = site
        self.cli = site.daemon.cli
        self.model = model
        self.url = url
        self.run = ""

    def told(self, task: str = KETTLE) -> str:
        """Begins a run, and returns what its model reads."""
        self.run = f"claim-{next(NUMBERS)}"
        messages = [{"role": "system", "content": ANSWERS}, {"role": "user", "content": task}]
        self.send("/v1/chat/completions", model="agent", messages=messages)
        return "\n".join(message["content"] for message in self.model.received[-1].json["messages"])

    def limits(self, task: str = KETTLE) -> list[int]:
        told = self.told(task)
        assert "conflict" not in told.lower(), told
        return sorted(int(days) for days in re.findall(r"over (\d+) days", told))

    def grade(self, task: str = KETTLE, **grade: str) -> Json:
        self.told(task)
        return self.send("/folklore/end", **({"outcome": "failure"} | grade))

    def send(self, path: str, **body: object) -> Json:
        headers = {"Folklore-Run": self.run, "Folklore-Project": "desk"}
        response = self.site.client.post(self.url + path, json=body, headers=headers)
        assert response.is_success, response.text
        return response.json()

    def write(self, writer: Callable[[str], list[Json]], task: str = KETTLE) -> None:
        """Has the site's writer give this answer after a failed run."""
        self.fleet.write = writer
        self.grade(task, expected="repair")
        self.read_grades()
        self.fleet.write = lambda prompt: []

    def read_grades(self) -> None:
        self.site.post("jobs/retry", id="attempts")
        self.site.settle()

    def shared(self) -> list[str]:
        return sorted(lesson["id"] for lesson in self.site.post("list", bank="fleet")["lessons"])

    def make_exception(self, days: int, *old: str) -> str:
        return self.cli("teach", "--personal", "--supersedes", ",".join(old or self.shared()), limit(days))["id"]

    def review(self) -> list[Json]:
        return self.cli("review")["lessons"]

    def notes(self, lesson: str) -> str:
        return " ".join(self.cli("show", lesson)["trail"]["notes"])


Shops = tuple[Shop, Shop]


def add(days: int, phrase: str = "kettle") -> Callable[[str], list[Json]]:
    return lambda prompt: [rule(limit(days), when=[phrase])]


def add_shipping(prompt: str) -> list[Json]:
    return [rule(SHIPPING, title="Freight", when=["oversized parcels"])]


def rewrite(days: int, phrase: str = "kettle") -> Callable[[str], list[Json]]:
    """Replaces all rules about kettles by one."""

    def operations(prompt: str) -> list[Json]:
        first, *others = (label for label, text in lessons_in(prompt).items() if "kettle" in text)
        return [rule(limit(days), when=[phrase], action="replace", id=first, merges=others)]

    return operations


def sync(shops: Shops) -> list[str]:
    """Returns the shared rules, once both sites have the same."""

    def is_equal() -> bool:
        shops[0].fleet.sync()
        return shops[0].shared() == shops[1].shared()

    wait_for(is_equal, "equal rules")
    return shops[0].shared()


def reply(handler: Handler, request: Received) -> None:
    handler.reply(json.dumps(chat(f"id-{next(NUMBERS)}", None, "replace")[0]).encode())


@pytest.fixture
def shops(new_daemon: Callable[[], Daemon], upstream: Upstream) -> Iterator[Shops]:
    """Both sites have the first one's rule, with a limit of 50 days."""
    fleet = Fleet(new_daemon, upstream)
    fleet.write = lambda prompt: []
    with ExitStack() as stack:
        model = stack.enter_context(serving())
        model.respond = reply
        a, b = (
            Shop(fleet, site, model, stack.enter_context(gateway(site.daemon, model.url)))
            for site in (fleet.add_site(), fleet.add_site())
        )
        a.cli("bank", "policy", "fleet", "--trials", "off")
        a.write(add(50))
        assert len(sync((a, b))) == 1
        yield a, b


def restart(shop: Shop) -> None:
    shop.site.daemon.stop()
    shop.site.daemon.start()
    wait_for(lambda: shop.limits(), "the gateway to find its daemon")


def test_an_exception_outlasts_rewrites_and_a_restart_until_it_is_removed(shops: Shops) -> None:
    a, b = shops
    exception = b.make_exception(700)
    assert b.review() == []
    for days in (60, 70, 80, 90):
        a.write(rewrite(days))
        [shared] = sync(shops)
        assert (a.limits(), b.limits()) == ([days], [700])
    restart(b)
    assert b.limits() == [700]
    assert OWN_RULE in b.told()

    [item] = b.review()
    assert (item["id"], item["finding"]) == (exception, "exception")
    assert f"changed to {shared[:16]}" in item["reason"]
    assert f"changed to {shared[:16]}" in b.notes(exception)
    assert b.cli("show", shared)["replaced_by"] == exception
    assert a.review() == []

    b.cli("remove", exception)
    assert b.limits() == [90]
    assert b.review() == []
    assert not a.site.daemon.has_on_disk(b"700 days")


def test_teaching_it_again_or_editing_it_leaves_one_exception(shops: Shops) -> None:
    a, b = shops
    b.make_exception(700)
    # More rounds than a lesson has room for tags.
    for days in range(60, 72):
        [shared] = a.shared()
        a.cli("edit", shared, limit(days))
        sync(shops)
        assert len(b.review()) == 1
        exception = b.make_exception(700)
        assert b.review() == []
    b.cli("edit", exception, limit(800))
    a.cli("edit", a.shared()[0], limit(99))
    sync(shops)
    assert (a.limits(), b.limits()) == ([99], [800])
    b.cli("remove", b.review()[0]["id"])
    assert b.limits() == [99]


def test_it_comes_for_a_phrase_that_only_a_later_version_has(shops: Shops) -> None:
    a, b = shops
    b.make_exception(700)
    a.write(rewrite(60, "samovar"), f"{KETTLE} It is a samovar.")
    a.write(add_shipping, PARCEL)
    sync(shops)
    assert b.limits("My samovar leaks.") == [700]
    assert "no learning model reads its runs" in b.site.daemon._run("why", b.run).stdout
    calls = len(b.site.prompts)
    b.send("/folklore/end", outcome="failure", expected="refund")
    b.read_grades()
    assert len(b.site.prompts) == calls


def test_it_outlasts_a_merge_and_rollbacks(shops: Shops) -> None:
    a, b = shops
    [first] = b.shared()
    b.make_exception(700)
    a.write(add_shipping, PARCEL)
    before_merge = moment()

    def merge(prompt: str) -> list[Json]:
        one, other = lessons_in(prompt)
        return [rule(limit(60), when=["kettle"], action="replace", id=one, merges=[other])]

    a.write(merge)
    assert len(sync(shops)) == 1
    assert (a.limits(), b.limits()) == ([60], [700])

    restore_project(a.site, before_merge)
    assert len(sync(shops)) == 2
    assert (a.limits(), b.limits()) == ([50], [700])
    assert SHIPPING in b.told(PARCEL)
    assert b.review() == []

    a.write(rewrite(70))
    sync(shops)
    restore(b.site, first)
    sync(shops)
    assert (a.limits(), b.limits()) == ([50], [700])


def test_it_covers_a_rewrite_that_was_made_beside_the_version_that_it_names(shops: Shops) -> None:
    a, b = shops
    a.fleet.split([a.site], [b.site])
    a.cli("edit", a.shared()[0], limit(60))
    b.cli("edit", b.shared()[0], limit(70))
    b.make_exception(700)
    a.fleet.heal()
    assert len(sync(shops)) == 2
    assert b.limits() == [700]


@pytest.mark.parametrize("how", ["removed", "erased"])
def test_it_outranks_a_rule_that_is_learned_again_until_the_operator_names_that(shops: Shops, how: str) -> None:
    a, b = shops
    exception = b.make_exception(700)
    if how == "removed":
        a.cli("remove", *a.shared())
    else:
        a.cli("runs", "drop", a.run, "--lessons", "--yes")
    wait_for(lambda: sync(shops) == [], "the rule to go")
    assert "is gone" in b.notes(exception)
    if how == "erased":
        # Only a person can tell whether the exception repeats the erased text.
        wait_for(lambda: [item for item in b.review() if item.get("erased")], "the exception as a leftover")
        assert b.limits() == []
        b.cli("endorse", exception)
    assert (a.limits(), b.limits()) == ([], [700])

    a.write(lambda prompt: [rule("A kettle gets a repair once it is over 60 days old.", when=["kettle"])])
    [relearned] = sync(shops)
    assert b.limits() == [60, 700]
    assert OWN_RULE in b.told()
    b.grade()
    sync(shops)
    assert a.cli("show", relearned)["trail"]["sites"] == []
    [item] = b.review()
    [named] = re.findall(r"--supersedes (\S+)", item["remedy"])
    b.make_exception(700, named)
    assert (a.limits(), b.limits()) == ([60], [700])
    assert b.review() == []


def test_its_grades_reach_no_writer_record_or_trial_but_other_subjects_do(shops: Shops) -> None:
    a, b = shops
    [shared] = a.shared()
    a.write(add_shipping, PARCEL)
    a.cli("bank", "policy", "fleet", "--trials", "on")
    [shipping] = set(sync(shops)) - {shared}
    exception = b.make_exception(700, shared)
    for _ in range(6):
        b.grade(f"{KETTLE} It came in one of the oversized parcels.", expected="refund")
    b.grade(outcome="success")
    assert "exception" in json.dumps(b.grade(correction="Kettles are refunded at this shop."))
    b.read_grades()
    assert b.site.prompts == []
    sync(shops)
    assert b.cli("show", exception)["trail"]["sites"][0]["with"] == {"passed": 1, "runs": 8}
    for lesson in (shared, shipping):
        assert all(site["site"]["own"] for site in a.cli("show", lesson)["trail"]["sites"])

    b.cli("remove", exception)
    b.make_exception(710, shared)
    b.grade(PARCEL, expected="repair")
    b.read_grades()
    [prompt] = b.site.prompts
    assert "Part: kettle" not in prompt
    assert not re.search("7[01]0 days", prompt)


def test_its_sites_writer_cannot_rewrite_the_rule_from_earlier_grades(shops: Shops) -> None:
    a, b = shops
    [shared] = a.shared()
    a.write(add_shipping, PARCEL)
    rules = sync(shops)
    b.write(lambda prompt: [])
    b.make_exception(700, shared)

    def overrule(prompt: str) -> list[Json]:
        [label] = re.findall(r"(?m)^(L\d+).*:\n(?:> .*\n)*?> .*over 50 days", prompt)
        return [rule(limit(650), when=["kettle"], action="replace", id=label)]

    b.write(overrule, PARCEL)
    assert "Part: kettle" in b.site.prompts[-1]
    assert sync(shops) == rules
    assert a.limits() == [50]


def test_its_cases_count_at_its_site_and_are_not_pooled(shops: Shops) -> None:
    a, b = shops
    [shared] = a.shared()
    a.write(add_shipping, PARCEL)
    a.cli("bank", "policy", "fleet", "--pool-cases", "on")
    sync(shops)
    b.make_exception(700, shared)
    b.grade(f"{KETTLE} Maker: Larkspur.", expected="refund")
    b.grade(f"{PARCEL} Carrier: Bramwell.", expected="repair")
    for shop in shops:
        shop.cli("fleet", "set", "--pool-cases", "on")
        restart(shop)

    def is_pooled() -> bool:
        sync(shops)
        return "Bramwell: repair 1" in a.told("Bramwell")

    wait_for(is_pooled, "the case on another subject")
    assert "Larkspur: refund 1" in b.told("Larkspur")
    assert not a.site.daemon.has_on_disk(b"Larkspur")


def test_a_gateway_gets_it_but_no_other_personal_lesson(shops: Shops) -> None:
    a, b = shops
    b.make_exception(700)
    b.cli("teach", "--personal", "--bank", "fleet", "--project", "desk", "--when", "kettle", "I prefer green tea.")
    a.write(rewrite(60))
    sync(shops)
    assert b.limits() == [700]
    assert "green tea" not in b.told()
    token = b.cli("token", "create", "agents", "--bank", "fleet")["token"]
    flags = (f"--url={b.site.daemon.url}", "--bank=fleet")
    with gateway(b.site.daemon, b.model.url, *flags, FOLKLORE_TOKEN=token) as b.url:
        assert b.limits() == [700]
        assert "green tea" not in b.told()


def test_a_fleets_agents_get_nothing_of_the_nodes_other_banks(shops: Shops) -> None:
    b = shops[1]
    b.cli("bank", "create", "deals")
    for bank, word in [("deals", "ninety"), ("hooks-local", "Larkspur"), ("fleet", "receipt")]:
        b.cli("teach", "--bank", bank, "--project", "desk", f"Mention {word} in each answer.")
        b.cli("teach", "--bank", bank, "--project", "desk", "--when", "kettle", f"A kettle needs {word}.")
    b.cli("teach", "--personal", "--bank", "fleet", "--all-projects", "I prefer green tea.")
    request = {"query": KETTLE, "project": "desk", "bank": "fleet"}
    upcoming = {"key": "later", "begin": {"task": KETTLE, "bank": "fleet"}}
    for told in [
        b.told(),
        b.site.post("context", **request)["text"],
        b.site.post("context", explicit=True, **request)["text"],
        b.site.post("context", upcoming_run=upcoming, other_banks="own", **request)["text"],
    ]:
        assert "receipt" in told
        assert not re.search("ninety|Larkspur|green tea", told), told


def test_a_recorded_run_gets_it_unless_other_sites_can_read_its_steps(shops: Shops) -> None:
    b = shops[1]
    b.make_exception(700)

    def begin(name: str, **options: str) -> tuple[str, str]:
        run = b.site.post("begin", name=name, task=KETTLE, tags=[PROJECT], system_prompt=ANSWERS, **options)["run"]
        return run, b.site.post("context", run=run, query=KETTLE)["text"]

    assert "over 700" not in begin("shared", bank="fleet")[1]
    run, told = begin("unshared")
    assert "over 700" in told
    assert "over 50" not in told
    b.site.post("step", run=run, n=1, action="respond: replace", observation="")
    b.site.post("end", run=run, outcome="success")
    b.cli("end", "unshared", "--outcome", "failure", "--expected", "refund")
    ended = b.cli("end", "unshared", "--outcome", "failure", "--correction", "Kettles are refunded at this shop.")
    assert "exception" in json.dumps(ended)
    b.read_grades()
    assert b.site.prompts == []


def test_its_site_still_ends_its_rewrite_of_a_removed_rule(shops: Shops) -> None:
    a, b = shops
    [first] = a.shared()
    a.fleet.split([a.site], [b.site])
    b.write(rewrite(60))
    assert b.limits() == [60]
    b.make_exception(700)
    a.cli("remove", first)
    a.fleet.heal()
    wait_for(lambda: sync(shops) == [], "the rewrite to end")
    assert (a.limits(), b.limits()) == ([], [700])
