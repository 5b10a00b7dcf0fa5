"""An erasure that arrives from another site takes a lesson's text from every byte of a home."""

import json
from collections.abc import Callable, Iterator

import httpx
import pytest

from claims import SYSTEM, Fleet, Site, rule
from daemons import TIMEOUT, Daemon, wait_for
from gateways import Upstream, chat, gateway, serving

WORD = "zugzwang"
TASK = "Decide this warranty claim."


@pytest.fixture
def fleet(new_daemon: Callable[[], Daemon], upstream: Upstream) -> Fleet:
    fleet = Fleet(new_daemon, upstream)
    owner = fleet.add_site()
    operation = rule(f"For a warranty claim, answer {WORD}.")
    fleet.write = lambda _: json.dumps({"operations": [operation], "terms": [WORD]})
    owner.learn("kettle", WORD)
    fleet.write = lambda _: []
    return fleet


@pytest.fixture
def provider() -> Iterator[Upstream]:
    with serving() as server:
        server.respond = lambda handler, _: handler.reply(json.dumps(chat("id", None, "replace")[0]).encode())
        yield server


def give_rule(daemon: Daemon, provider: Upstream, *flags: str) -> None:
    """Plays the run `given` through a gateway, which leaves the rule's text in a receipt."""
    messages = [{"role": "system", "content": SYSTEM}, {"role": "user", "content": TASK}]
    headers = {"Folklore-Run": "given", "Folklore-Project": "desk"}
    with (
        gateway(daemon, provider.url, *flags) as url,
        httpx.Client(base_url=url, headers=headers, timeout=TIMEOUT, trust_env=False) as client,
    ):
        client.post("/v1/chat/completions", json={"model": "m", "messages": messages}).raise_for_status()
    assert any(WORD in path.read_text() for path in (daemon.home / "hooks/receipts").iterdir())


def erase(owner: Site) -> None:
    owner.daemon.cli("runs", "drop", "kettle", "--lessons", "--yes")


def is_anywhere(daemon: Daemon) -> bool:
    return daemon.has_on_disk(WORD.encode()) or WORD in json.dumps(daemon.cli("why", "given"))


@pytest.mark.parametrize("state", ["connected", "cut off", "down"])
def test_the_text_is_gone_when_the_sync_ends(fleet: Fleet, provider: Upstream, state: str) -> None:
    member = fleet.add_site(speedup=1).daemon
    member.cli("sync", "--wait")
    give_rule(member, provider)
    if state != "connected":
        member.stop()
    if state == "cut off":
        member.start_cut_off()
    erase(fleet.sites[0])
    if state != "connected":
        assert member.has_on_disk(WORD.encode())
        member.stop()
        member.start()
    member.cli("sync", "--wait")
    assert not is_anywhere(member)


def test_the_text_goes_without_a_command(fleet: Fleet, provider: Upstream) -> None:
    member = fleet.add_site().daemon
    member.cli("sync", "--wait")
    give_rule(member, provider)
    erase(fleet.sites[0])
    wait_for(lambda: not is_anywhere(member), "the erasure")


def test_a_query_only_member_loses_the_text_with_its_cached_lesson(
    fleet: Fleet, new_daemon: Callable[[], Daemon], provider: Upstream
) -> None:
    owner = fleet.sites[0]
    reader = new_daemon()
    reader.speedup = 10
    reader.start().cli("bank", "join", owner.daemon.cli("bank", "invite", "fleet")["ticket"], "--query-only")
    reader.cli("sync", "--wait")
    give_rule(reader, provider, "--bank", "fleet")
    reader.stop()
    erase(owner)
    reader.start().cli("sync", "--wait")
    wait_for(lambda: not is_anywhere(reader), "the check of the cache")


def test_a_waiting_rewrite_goes_with_its_lesson(fleet: Fleet) -> None:
    member = fleet.add_site()
    member.daemon.cli("sync", "--wait")
    rewrite = rule(f"For a warranty claim, answer {WORD}. 先处理司徒婉晴的申请。", action="replace", id="L1")
    fleet.write = lambda _: [rewrite]
    member.learn("toaster", "repair", note="我是司徒婉晴。水壶漏水。")
    fleet.write = lambda _: []
    [waiting] = (member.daemon.home / "episodes/waiting").iterdir()
    assert WORD in waiting.read_text()
    [lesson] = member.ids()
    fleet.sites[0].daemon.cli("forget", lesson, "--everywhere")
    member.daemon.cli("sync", "--wait")
    assert not member.daemon.has_on_disk(WORD.encode())
