"""While a bank's changes need approval, a write token can neither add advice nor take any away."""

import json
import subprocess
import tarfile
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import httpx
import pytest

from claims import HEADING, PROJECT, Fleet, Site
from daemons import PROGRAM, ROOT, TIMEOUT, Daemon, wait_for
from gateways import Json, Upstream
from test_held_versions import FIRST, catch_up, given, write
from test_proposals import all_give, frozen_site, switch, two_sites, waiting

# Release 0.1.5 has turned approval on in this fixture's bank.
RELEASE = ROOT / "tests/fixtures/compat/8ea12d7"
REMEDY = "folklore token create NAME --scope admin"
LAMP = "For a lamp, offer a voucher."
REFUND = f"{HEADING}\n- kettle: refund"


class Token:
    """Calls a site with a lasting token."""

    def __init__(self, site: Site, scope: str = "write", bank: str | None = "fleet") -> None:
        self.site = site
        created = site.post("token/create", name=f"{scope}-{bank}", scope=scope, bank=bank)
        self.secret = created["token"]

    def send(self, path: str, **content: Any) -> httpx.Response:
        headers = {"Authorization": f"Bearer {self.secret}", "Accept": "application/json, text/event-stream"}
        return self.site.client.post(f"{self.site.daemon.url}/{path}", headers=headers, **content)

    def post(self, route: str, **body: Any) -> Any:
        response = self.send(f"v1/{route}", json=body)
        assert response.is_success, response.text
        return response.json()

    def refusal(self, route: str, **body: Any) -> str:
        response = self.send(f"v1/{route}", json=body)
        assert response.status_code == httpx.codes.FORBIDDEN, f"{route}: {response.text}"
        return response.text

    def tool(self, name: str, **arguments: Any) -> str:
        call = {"jsonrpc": "2.0", "id": 1, "method": "tools/call", "params": {"name": name, "arguments": arguments}}
        return self.send("mcp", json=call).json()["result"]["content"][0]["text"]

    def upload(self, file: Path) -> str:
        """Returns the output of `import`."""
        command = [str(PROGRAM), "--url", self.site.daemon.url, "import", "--personal", str(file)]
        env = {"HOME": str(file.parent), "FOLKLORE_TOKEN": self.secret}
        done = subprocess.run(command, env=env, capture_output=True, text=True, timeout=TIMEOUT, check=False)
        return done.stdout + done.stderr


@pytest.fixture
def fleet(new_daemon: Callable[[], Daemon], upstream: Upstream) -> Fleet:
    return Fleet(new_daemon, upstream)


@pytest.fixture
def released_site(program: Path, tmp_path: Path) -> Iterator[Site]:
    with tarfile.open(RELEASE / "rules.tar.gz") as archive:
        archive.extractall(tmp_path, filter="tar")
    daemon = Daemon(tmp_path / "site")
    yield Site(daemon.start("--no-listen"))
    daemon.stop()


def lesson(content: str, **fields: Any) -> Json:
    return {"kind": "strategy", "title": "Lamps", "content": content, "bank": "fleet"} | fields


def gives(site: Site, content: str) -> bool:
    return content in site.post("context", query=content, project="desk", bank="fleet")["text"]


def stored_fields(site: Site, id: str) -> Json:
    return {key: value for key, value in site.post("show", id=id)["lesson"].items() if key != "id"}


def doctors_warnings(site: Site) -> list[Json]:
    return [check for check in site.post("doctor")["checks"] if check["name"].startswith("approval")]


def test_what_a_token_teaches_at_an_owners_site_waits_at_every_site(fleet: Fleet) -> None:
    owner, member, first = two_sites(fleet)
    switch(owner, "on")
    agent = Token(owner)
    added = agent.post("teach", **lesson(LAMP))
    assert added["held"]
    for route, body in [
        ("teach", lesson(REFUND, supersedes=first)),
        ("teach", lesson(f"{HEADING}\n- kettle: reject", supersedes=first, os="linux")),
        ("teach", lesson(f"{HEADING}\n- kettle: recall", tags=[PROJECT, "correction"], when=["warranty claim"])),
        ("lessons/edit", {"id": first, "content": f"{HEADING}\n- kettle: exchange"}),
    ]:
        assert agent.post(route, **body)
        assert given(owner) == FIRST, body
    assert "held" in agent.tool("teach", content=f"{HEADING}\n- kettle: inspect", supersedes=first)
    all_give(fleet, FIRST)
    assert not any(gives(site, LAMP) for site in fleet.sites)
    assert added["id"] in waiting(owner)
    assert doctors_warnings(owner) == []

    owner.daemon.cli("approve", added["id"])
    wait_for(lambda: gives(owner, LAMP) and gives(member, LAMP), "the approved lesson")


def test_an_approved_edit_of_a_token_replaces_the_rule(fleet: Fleet) -> None:
    site, first = frozen_site(fleet)
    agent = Token(site)
    agent.post("lessons/edit", id=first, content=f"{HEADING}\n- kettle: reject")
    agent.post("lessons/edit", id=waiting(site)[0], content=REFUND)
    assert given(site) == FIRST
    [proposal] = waiting(site)
    site.daemon.cli("approve", proposal)
    fleet.agree_on({"kettle": "refund"})


def test_a_token_takes_no_rule_away_at_its_authors_site_or_an_owners(fleet: Fleet) -> None:
    owner, member, first = two_sites(fleet)
    switch(owner, "on")
    catch_up(fleet)
    for site in [owner, member]:
        agent = Token(site)
        for route, body in [
            ("withdraw", {"id": first}),
            ("withdraw", {"id": first, "reason": "Later runs contradict it."}),
            ("lessons/remove", {"ids": [first]}),
            ("dispute", {"id": first, "reason": "It is wrong."}),
            ("rate", {"id": first, "verdict": "hurt"}),
        ]:
            assert REMEDY in agent.refusal(route, **body)
        assert REMEDY in agent.tool("feedback", id=first, verdict="hurt")
        agent.post("rate", id=first, verdict="helped")
        for _ in range(8):
            assert agent.post("feedback", wrong=[first])["to_correct"] == [first]
    all_give(fleet, FIRST)
    assert waiting(owner) == []

    Token(owner, "admin").post("withdraw", id=first)
    all_give(fleet, {})


def test_a_token_for_all_banks_cannot_decide_or_move_a_rule_out(fleet: Fleet) -> None:
    site, first = frozen_site(fleet)
    proposal = write(site, "toaster", "refund")
    site.daemon.cli("bank", "create", "other")
    agent = Token(site, bank=None)
    for route, body in [
        ("withdraw", {"id": proposal}),
        ("withdraw", {"id": proposal, "reason": "Its run was corrected later."}),
        ("teach", lesson(LAMP, bank="other", supersedes=first)),
        ("teach", lesson(LAMP, personal=True, supersedes=first)),
        ("hook/approve", {"id": proposal}),
        ("endorse", {"id": proposal}),
        ("forget", {"id": first}),
        ("review/discard", {"id": proposal}),
        ("lessons/restore", {}),
        ("briefing/pin", {}),
        ("runs/drop", {"run": "kettle"}),
        ("runs/erase", {}),
        ("import/undo", {}),
        ("tidy/apply", {}),
        ("bundle/read", {}),
        ("bank/policy/set", {"approval": False}),
        ("token/create", {"name": "more", "scope": "admin"}),
    ]:
        assert "admin" in agent.refusal(route, **body), route
    assert waiting(site) == [proposal]
    assert given(site) == FIRST
    # The other bank has no such policy.
    agent.post("withdraw", id=agent.post("teach", **lesson("Dust the lamps.", bank="other"))["id"])


def test_a_token_for_all_banks_can_neither_add_nor_end_a_sites_exception(fleet: Fleet) -> None:
    site, first = frozen_site(fleet)
    agent = Token(site, bank=None)
    assert REMEDY in agent.refusal("teach", **lesson(LAMP, personal=True, tags=["scope:site-exception"]))
    exception = site.post("teach", **lesson(REFUND, personal=True, supersedes=first))["id"]
    assert REMEDY in agent.refusal("withdraw", id=exception)
    assert REMEDY in agent.refusal("rate", id=exception, verdict="hurt")
    assert given(site) == {"kettle": "refund"}


def test_a_token_cannot_undo_an_operators_decision_by_teaching_or_rating(fleet: Fleet) -> None:
    site, first = frozen_site(fleet)
    agent = Token(site)
    lamp = site.post("teach", **lesson(LAMP))["id"]
    agent.post("teach", **lesson(LAMP))
    assert {claim["evidence"]["induced_by"] for claim in site.post("show", id=lamp)["claims"]} == {"person"}

    # Without approval, this makes the later of two lessons give way to the earlier.
    assert REMEDY in agent.refusal("teach", **lesson(LAMP, same_as=first))
    assert gives(site, LAMP)

    site.post("rate", id=lamp, verdict="hurt")
    assert REMEDY in agent.refusal("rate", id=lamp, verdict="helped")
    assert not gives(site, LAMP)

    fields = stored_fields(site, first)
    site.daemon.cli("withdraw", first)
    assert REMEDY in agent.refusal("teach", **fields)
    assert given(site) == {}


def test_a_tokens_proposal_keeps_waiting_when_its_site_becomes_an_owner(fleet: Fleet) -> None:
    owner, member, _ = two_sites(fleet)
    switch(owner, "on")
    catch_up(fleet)
    proposal = Token(member).post("teach", **lesson(LAMP))["id"]
    owner.daemon.cli("bank", "owner", member.node, "--bank", "fleet")
    catch_up(fleet)
    assert waiting(owner) == waiting(member) == [proposal]
    assert not any(gives(site, LAMP) for site in fleet.sites)


def test_only_an_admin_token_imports_lessons_or_withdraws_outdated_notes(fleet: Fleet, tmp_path: Path) -> None:
    site, _ = frozen_site(fleet)
    agent = Token(site)
    notes = tmp_path / "AGENTS.md"
    notes.write_text(f"- {LAMP}\n")
    assert REMEDY in agent.upload(notes)
    assert site.post("list")["total"] == 1
    Token(site, "admin").upload(notes)
    assert site.post("list")["total"] == 2
    notes.write_text("# Notes\n")
    assert REMEDY in agent.upload(notes)
    assert site.post("list")["total"] == 2


def test_a_token_still_records_and_grades_runs(fleet: Fleet) -> None:
    site, _ = frozen_site(fleet)
    operators_token = site.daemon.token
    site.daemon.token = Token(site).secret
    site.decide("toaster", "refund")
    site.daemon.token = operators_token
    site.post("jobs/retry", id="attempts")
    wait_for(lambda: waiting(site), "the writer's proposal")
    assert given(site) == FIRST


def test_tokens_are_bound_only_while_approval_is_on(fleet: Fleet) -> None:
    site, first = frozen_site(fleet)
    agent = Token(site)
    switch(site, "off")
    lamp = agent.post("teach", **lesson(LAMP))["id"]
    assert gives(site, LAMP)
    agent.post("withdraw", id=lamp)
    switch(site, "on")
    site.restart()
    assert REMEDY in agent.refusal("withdraw", id=first)


def test_approval_of_an_earlier_release_binds_tokens_once_an_owner_repeats_it(released_site: Site) -> None:
    site = released_site
    ids = json.loads((RELEASE / "rules.jsonl").read_text())
    agent = Token(site)
    lamp = agent.post("teach", **lesson(LAMP))["id"]
    assert gives(site, LAMP)
    agent.post("withdraw", id=lamp)
    assert not gives(site, LAMP)
    # Another change of the policy is no switch.
    site.daemon.cli("bank", "policy", "fleet", "--description", "Warranty claims")
    [warning] = doctors_warnings(site)
    assert warning["ok"]
    assert "folklore bank policy fleet --approval on" in warning["detail"]

    assert "scripts need an admin token" in switch(site, "on")
    assert doctors_warnings(site) == []
    assert ids["proposed"] in waiting(site)
    assert REMEDY in agent.refusal("withdraw", id=ids["approved"])
    assert agent.post("teach", **lesson("For a torch, offer a voucher."))["held"]
    assert "admin token" not in switch(site, "on")
