"""The figures about runs and lessons agree with what has happened, and with each other."""

import json
import re
import uuid
from collections.abc import Callable

import pytest

from boatyard import CLERK, PROJECT, SUBJECTS, TABLES, Call, Yard, counting, lesson, message_of, writes, yard_at
from claims import Fleet, Site, lessons_in
from daemons import Daemon, wait_for
from gateways import Json, Upstream

QUERIES = "`run_query` takes one statement."


@pytest.fixture
def fleet(new_daemon: Callable[[], Daemon], upstream: Upstream) -> Fleet:
    return Fleet(new_daemon, upstream)


def with_control_share(site: Site, share: float) -> Site:
    site.daemon.stop()
    site.daemon.cli("fleet", "set", "--control-share", str(share))
    site.daemon.stop()
    site.daemon.start()
    return site


def play_statuses(yard: Yard, statuses: list[int], **grade: str) -> str:
    """Plays a run whose calls the provider answers with these statuses, and returns its name."""
    headers = {"Folklore-Run": f"run-{uuid.uuid4().hex[:8]}"}
    messages: list[Json] = [{"role": "system", "content": CLERK.system}, {"role": "user", "content": "Count the oars."}]
    for status in statuses:
        reply, results = message_of([Call("list_tables", {}, "[]")])
        usage = {"prompt_tokens": 100, "completion_tokens": 9}
        answer = {"choices": [{"message": reply}], "usage": usage} if status == 200 else {"error": {"message": "Busy."}}
        body = json.dumps(answer).encode()
        yard.model.respond = lambda handler, _, body=body, status=status: handler.reply(body, status)  # type: ignore[misc]
        request = {"model": "agent", "messages": messages, "tools": CLERK.tools}
        response = yard.site.client.post(f"{yard.url}/v1/chat/completions", json=request, headers=headers)
        assert response.status_code == status
        if status == 200:
            messages += [reply, *results]
    yard.site.client.post(f"{yard.url}/folklore/end", json=grade, headers=headers).raise_for_status()
    return headers["Folklore-Run"]


def test_a_run_whose_last_call_got_no_answer_is_shown_as_such_and_is_not_compared(fleet: Fleet) -> None:
    site = with_control_share(fleet.add_site(speedup=1), 1)
    with yard_at(site) as yard:
        runs = [
            (play_statuses(yard, [503], outcome="failure"), 0, True),
            (play_statuses(yard, [429, 503]), 0, True),
            (play_statuses(yard, [200, 500]), 1, True),
            (play_statuses(yard, [503, 200, 200]), 2, False),
            (play_statuses(yard, [200, 503, 200]), 2, False),
        ]
    for _ in ["before a restart", "after it"]:
        for name, turns, is_unanswered in runs:
            cost = site.daemon.cli("why", name)["run"]["cost"]
            assert (cost["turns"], cost["input_tokens"]) == (turns, 100 * turns)
            assert cost.get("unanswered", False) == is_unanswered
            assert ("did not answer its last call" in site.daemon.text("why", name)) == is_unanswered
        stats = site.post("stats")
        group = stats["control"]["without_lessons"]
        assert (group["conversations"], group["unanswered"], group["graded"]) == (2, 3, 0)
        [agent] = stats["agents"]
        assert (agent["totals"]["runs"], agent["totals"]["turns"], agent["unanswered_runs"]) == (2, 4, 3)
        # The answered call of a run that was given up has still been paid for.
        spent = [(it["model"], it["input_tokens"]) for it in stats["models"] if it["role"] == "agent"]
        assert spent == [("agent", 500)]
        site.daemon.stop()
        site.daemon.start()
    text = site.daemon.text("stats")
    assert "did not answer their last call: 0 with lessons, 3 without." in text
    assert "Left out: 3 runs whose last call" in text


def test_a_late_grade_of_a_control_run_counts_before_the_other_group_has_any(fleet: Fleet) -> None:
    site = with_control_share(fleet.add_site(speedup=1), 1)
    with yard_at(site) as yard:
        yard.count()
    for run in site.post("runs/recent", finished=True)["runs"]:
        site.post("end", run=run["id"], outcome="success")
    assert site.post("stats")["control"]["without_lessons"]["graded"] == 2
    assert "success in % (2 outcomes)" in site.daemon.text("stats")


def learn_from(site: Site, yard: Yard, subjects: list[str]) -> None:
    calls = len(site.prompts)
    for subject in subjects:
        yard.work(f"Count the repairs of {subject}.", counting(subject))
    site.read_held_runs()
    wait_for(lambda: len(site.prompts) > calls, "the writer's call")
    site.settle()


def remarks_in(briefing: str) -> list[str]:
    return sorted(re.findall(r"(?m)^\((From .*)\)$", briefing))


def test_each_part_says_how_many_runs_it_rests_on_and_a_merge_counts_none_twice(fleet: Fleet) -> None:
    fleet.write = writes(lesson(TABLES), lesson(QUERIES, title="Queries", quote="run_query"))
    site = fleet.add_site(speedup=1)
    with yard_at(site) as yard:
        learn_from(site, yard, list(SUBJECTS[:2]))
        assert remarks_in(yard.briefing()) == ["From 2 runs.", "From 2 runs."]

        def merge(prompt: str) -> str:
            first, *others = lessons_in(prompt)
            merged = lesson(TABLES, QUERIES, action="replace", id=first, merges=others, runs=[3])
            return json.dumps({"operations": [merged]})

        fleet.write = merge
        learn_from(site, yard, list(SUBJECTS[2:3]))
        assert remarks_in(yard.briefing()) == ["From 3 runs."]


def test_a_playbooks_size_and_its_parts_use_are_those_of_real_requests(fleet: Fleet) -> None:
    fleet.write = writes(lesson(TABLES))
    site = fleet.add_site(speedup=1)
    site.daemon.cli("bank", "policy", "fleet", "--trials", "on")
    with yard_at(site) as yard:
        learn_from(site, yard, list(SUBJECTS[:2]))
        requests = [yard.work("Good morning!", outcome="success").requests[0] for _ in range(3)]
    added = "\n".join(re.findall(r"(?s)BEGIN FOLKLORE.*?END FOLKLORE", requests[0]))
    [playbook] = site.post("handbook", project=PROJECT)["playbooks"]
    assert playbook["tokens"] == pytest.approx(len(added) / 4, abs=1)

    [part] = site.post("lessons")["lessons"]
    trail = site.daemon.cli("show", part["id"])["trail"]
    assert trail["given"] == part["given"] == len(requests)
    assert (trail["trial"]["on"], trail["trial"]["exempt"], trail["trial"]["withheld_share"]) == (True, True, 0)
    text = " ".join(site.daemon.text("show", part["id"]).split())
    assert "It is never withheld, because it is a playbook entry." in text
    assert "At this site, 3 ended runs got it: 3 passed, 0 failed, and 0 had no grade." in text
