"""An example is what was accepted in its whole situation, and the better evidence decides among answers."""

import json
import secrets
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

import pytest

from daemons import Daemon
from example_sites import BANK, KILN, NewDaemon, Site, agree, answers_in, join, start
from gateway_agents import CHAT, HTTP
from gateways import Json, Upstream, chat, gateway

ROUTER = "You route each message to one desk of the pottery shop, and reply with its name only."
CORRECTION = "A cold kiln goes to the electricians."


@dataclass
class Agent:
    url: str
    model: Upstream
    system: str = ROUTER
    run: str = ""

    def ask(self, prompt: str | list[Json], reply: str = "unknown", *later: Json) -> list[str]:
        """Begins a run, and returns the answers of the examples that its last turn gets."""
        self.run = secrets.token_hex(4)
        self.model.respond = lambda handler, _: handler.reply(json.dumps(chat("id", None, reply)[0]).encode())
        messages = [{"role": "system", "content": self.system}, {"role": "user", "content": prompt}, *later]
        HTTP.post(self.url + CHAT, json={"messages": messages}, headers={"Folklore-Run": self.run})
        sent = self.model.received[-1].json["messages"][-1]["content"]
        return answers_in(sent if isinstance(sent, str) else sent[-1].get("text", ""))

    def passes(self, prompt: str | list[Json], reply: str, *later: Json) -> str:
        """Returns the reply to the grade."""
        self.ask(prompt, reply, *later)
        headers = {"Folklore-Run": self.run, "Folklore-Outcome": "success"}
        return HTTP.post(f"{self.url}/folklore/end", headers=headers).raise_for_status().text


@pytest.fixture
def owner(new_daemon: NewDaemon) -> Site:
    return start(new_daemon)


@pytest.fixture
def agent(owner: Site, upstream: Upstream) -> Iterator[Agent]:
    with gateway(owner.daemon, upstream.url, "--bank", BANK) as url:
        yield Agent(url, upstream)


def called(tool: str, arguments: Json, result: str) -> list[Json]:
    call = {"id": secrets.token_hex(), "function": {"name": tool, "arguments": json.dumps(arguments)}}
    return [
        {"role": "assistant", "tool_calls": [call]},
        {"role": "tool", "tool_call_id": call["id"], "content": result},
    ]


def import_table(daemon: Daemon, folder: Path, answer: str) -> None:
    table = folder / f"{answer}.csv"
    table.write_text(f"input,answer\n{KILN},{answer}\n")
    daemon.cli("import", str(table), "--bank", BANK)


def test_an_answer_arrives_whole_or_the_grader_is_told(agent: Agent) -> None:
    for reply, reason in [("3d5b8f02-61ac-4e97-b7d4-92c0ae15f368", "redaction"), ("mi\u200cravam", "U+200C")]:
        assert reason in agent.passes(KILN, reply)
        assert agent.ask(KILN) == []
    agent.passes(KILN, "<think>Otter? No.</think>\nheron")
    assert agent.ask(KILN) == ["heron"]
    agent.passes("Who won the match?", " ibis", {"role": "assistant", "content": "The winner is"})
    assert agent.ask("Who won the match?") == ["The winner is ibis"]


def test_a_password_of_the_system_prompt_is_in_no_example(agent: Agent, owner: Site) -> None:
    agent.system = 'You fetch statements. Sign in with the password "plum kettle moss".'
    steps = [*called("enter", {"box": "second", "words": "plum kettle moss"}, "ok"), *called("download", {}, "ok")]
    assert "redaction" in agent.passes("Fetch the statement.", "Done.", *steps)
    assert owner.daemon.cli("list", "--examples")["total"] > 0
    assert not owner.daemon.has_on_disk(b"kettle")


def test_an_answer_holds_for_its_own_picture_and_its_own_agent(agent: Agent) -> None:
    def receipt(name: str) -> list[Json]:
        return [{"type": "text", "text": "What is the total?"}, {"type": "image_url", "image_url": {"url": name}}]

    for name, total in [("one", "41.20"), ("two", "7.05")]:
        agent.passes(receipt(name), total)
    assert [agent.ask(receipt(name)) for name in ["one", "two", "three"]] == [["41.20"], ["7.05"], []]
    agent.passes(KILN, "heron")
    moods = Agent(agent.url, agent.model, "Rate the mood of the writer as calm or angry, using a single word.")
    moods.passes(KILN, "calm")
    assert (agent.ask(KILN), moods.ask(KILN)) == (["heron"], ["calm"])


def test_a_step_follows_its_own_result_until_another_shows_that_it_does_not_matter(agent: Agent) -> None:
    def after(status: str) -> set[str]:
        return set(agent.ask(KILN, "unknown", *called("warranty", {}, status)))

    agent.passes(KILN, "We will repair it.", *called("warranty", {}, "valid until May"))
    agent.passes(KILN, "Here is a quote.", *called("warranty", {}, "none"))
    assert (after("none"), after("valid until July")) == ({"Here is a quote."}, set())
    agent.passes(KILN, "We will repair it.", *called("warranty", {}, "valid until June"))
    assert (after("none"), after("valid until July")) == ({"Here is a quote."}, {"We will repair it."})


def test_a_reviewer_outranks_a_table_and_a_table_passes(owner: Site, new_daemon: NewDaemon, tmp_path: Path) -> None:
    member = join(owner, new_daemon)
    for answer in ["heron", "heron", "otter"]:
        owner.work(KILN, answer)
    agree([owner, member], KILN, ["heron"])
    import_table(member.daemon, tmp_path, "ibis")
    agree([owner, member], KILN, ["ibis"])
    owner.work(KILN, "ibis", expected="stoat")
    agree([owner, member], KILN, ["stoat"])
    for site in [owner, member]:
        import_table(site.daemon, tmp_path, "ibis")
        site.work(KILN, "heron")
        assert site.answers(KILN) == ["stoat"]
    assert owner.daemon.cli("review")["total"] == 0


def test_failures_at_all_sites_withdraw_an_answer_until_a_reviewer_names_it(owner: Site, new_daemon: NewDaemon) -> None:
    member = join(owner, new_daemon)
    owner.work(KILN, "heron")
    for site in [member, owner]:
        agree([owner, member], KILN, ["heron"])
        site.fail(KILN, "heron")
    agree([owner, member], KILN, [])
    for _ in range(5):
        member.fail(KILN, "heron")
    member.work(KILN, "otter", expected="heron")
    agree([owner, member], KILN, ["heron"])


def test_a_correction_in_words_withdraws_an_answer_at_every_site(owner: Site, new_daemon: NewDaemon) -> None:
    member = join(owner, new_daemon)
    sites = [owner, member]
    owner.work(KILN, "otter", expected="heron")
    agree(sites, KILN, ["heron"])
    run = member.work(KILN, "heron")
    member.daemon.cli("end", run, "--outcome", "partial", "--correction", CORRECTION)
    agree(sites, KILN, [])
    member.daemon.cli("end", run, "--outcome", "failure")
    member.work(KILN, "heron")
    assert member.answers(KILN) == []
    member.daemon.cli("end", run, "--outcome", "success")
    agree(sites, KILN, ["heron"])

    member.daemon.cli("end", run, "--outcome", "failure", "--correction", CORRECTION)
    agree(sites, KILN, [])
    owner.work(KILN, "otter", expected="heron")
    agree(sites, KILN, ["heron"])
    member.daemon.cli("end", run, "--outcome", "success")
    member.daemon.cli("end", member.work(KILN, "heron"), "--outcome", "success", "--correction", CORRECTION)
    agree(sites, KILN, [])


def test_a_correction_in_words_withdraws_the_last_call_with_its_report(agent: Agent, owner: Site) -> None:
    steps = [*called("warranty", {}, "valid"), *called("refund", {}, "ok")]
    agent.passes(KILN, "It is refunded.", *steps)
    assert owner.daemon.cli("list", "--examples")["total"] == 3
    agent.ask(KILN, "It is refunded.", *steps)
    grade = {"correction": CORRECTION}
    HTTP.post(f"{agent.url}/folklore/end", headers={"Folklore-Run": agent.run}, json=grade).raise_for_status()
    assert owner.daemon.cli("list", "--examples")["total"] == 1
    assert agent.ask(KILN) == ["warranty {}"]


def test_reviewers_who_disagreed_while_apart_are_shown_in_review(owner: Site, new_daemon: NewDaemon) -> None:
    member = join(owner, new_daemon)
    member.daemon.stop()
    member.daemon.start_cut_off()
    owner.work(KILN, "otter", expected="heron")
    member.work(KILN, "otter", expected="ibis")
    member.daemon.stop()
    member.daemon.start().cli("sync", "--wait")
    agree([owner], KILN, member.answers(KILN))
    queue = member.daemon.cli("review")["lessons"]
    assert "heron" in json.dumps(queue)
    assert "ibis" in json.dumps(queue)
    owner.daemon.cli("remove", queue[0]["id"])
    assert owner.daemon.cli("review")["total"] == 0
    assert len(owner.answers(KILN)) == 1


def test_an_undo_takes_back_only_its_own_support(owner: Site, new_daemon: NewDaemon, tmp_path: Path) -> None:
    sites = [owner, join(owner, new_daemon)]
    owner.work(KILN, "heron")
    import_table(owner.daemon, tmp_path, "heron")
    owner.daemon.cli("import", "--undo")
    for site in sites:
        import_table(site.daemon, tmp_path, "otter")
    for site in sites:
        sites[1].daemon.cli("sync", "--wait")
        agree(sites, KILN, ["otter"])
        site.daemon.cli("import", "--undo")
    agree(sites, KILN, ["heron"])
