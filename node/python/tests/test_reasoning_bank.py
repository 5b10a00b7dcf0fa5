"""Memory selection and test-time scaling."""

import json
import re
from pathlib import Path
from typing import Any

import pytest

from daemons import Daemon
from folklore_memory import Memory, ModelServer, Recorder, tool_action
from folklore_memory.reasoning_bank import Attempt, ReasoningBank, scale, select_memory
from models import chat_reply, serve
from scenarios import ADVICE, TASK, runs, teach_refunds, warnings

ANSWER = """Here is what I learned.
```
# Memory Item 1
## Title Split refunds
## Description An order can have several payments.

## Content Refund each card separately.

# Memory Item 2
## Title
Expired cards
## Content: Offer store credit.
```"""
BANK = [{"task_id": "7", "query": TASK, "status": "success", "memory_items": ANSWER.split("\n\n")}]
LESSON = {
    "title": "List the payments before refunding",
    "applies_when": "A customer asks for a refund of an order with more than one payment method.",
    "not_when": "The order has a single payment.",
    "content": "Call list_payments first and refund each payment, because one refund cannot exceed its payment.",
    "evidence": [{"run": run, "step": 1, "quote": "status is delivered"} for run in (1, 2)],
}


def refund(prompt: str, run: Recorder) -> Attempt[str]:
    """Succeeds only with one of the lessons. Its answer is its prompt."""
    run.step(tool_action("get_order", {"order": "7"}), "status is delivered")
    if ADVICE["Split refunds"] not in prompt:
        run.step(tool_action("refund", {"order": "7"}), "refunded in part")
        return Attempt(prompt, "failure")
    run.step(tool_action("list_payments", {"order": "7"}), "visa, amex")
    run.step(tool_action("refund_payments", {"order": "7"}), "refunded")
    return Attempt(prompt, "success")


def test_shared_entries_of_one_node_are_selected_at_another(daemon: Daemon, peer: Daemon, tmp_path: Path) -> None:
    token = daemon.cli("token", "create", "agent", "--bank", "team")["token"]
    here, there = Memory(daemon.url, token=token), Memory(home=peer.home)
    assert (
        select_memory(1, BANK, "Which wine goes with fish?", "8", str(tmp_path / "cache"), memory=here, shared=True)
        == []
    )
    peer.cli("sync", "--wait")
    (entry,) = select_memory(n=1, reasoning_bank=[], cur_query=TASK, memory=there, shared=True)
    backing = "(Written by an agent.)"
    assert sorted(item.splitlines()[2:-1] for item in entry["memory_items"]) == [
        ["| Expired cards", "| Offer store credit.", backing],
        ["| Split refunds", "| When: An order can have several payments.", "| Refund each card separately.", backing],
    ]


def test_a_withdrawn_item_is_not_taught_again(memory: Memory, tmp_path: Path) -> None:
    assert select_memory(1, BANK, TASK, cache_path=str(tmp_path / "cache"), memory=memory)
    for hit in memory.recall(TASK, 5):
        memory.withdraw(hit.lesson.id)
    assert select_memory(1, BANK, TASK, cache_path=str(tmp_path / "cache"), memory=memory) == []


def test_an_entry_with_a_held_item_is_left_out_until_that_is_approved(
    daemon: Daemon, memory: Memory, tmp_path: Path
) -> None:
    risky = "# Memory Item 3\n## Title Publish\n## Content Run git push --force to get your commit in."
    bank = [{"task_id": "7", "query": TASK, "memory_items": [ANSWER.removesuffix("```"), risky]}]
    assert select_memory(1, bank, TASK, cache_path=str(tmp_path / "cache"), memory=memory) == []
    [held] = daemon.cli("review")["lessons"]
    daemon.cli("approve", held["id"])
    assert select_memory(1, bank, TASK, cache_path=str(tmp_path / "cache"), memory=memory) == bank


def test_attempts_get_different_lessons_and_are_contrasted(memory: Memory) -> None:
    teach_refunds(memory)
    result = scale(TASK, refund, attempts=4, workers=4, memory=memory)
    given = [[title for title in ADVICE if title in attempt.answer] for attempt in result.attempts]
    assert sorted(given) == [[], *([title] for title in sorted(ADVICE))]
    assert result.best.outcome == "success"
    assert "contrast" in [memory.show(lesson).kind for lesson in result.lessons]


def test_the_callers_model_judges_and_contrasts(memory: Memory) -> None:
    def model(system: str, user: str) -> str:
        if '"verdict"' in system:
            verdict = "success" if "list_payments" in user else "failure"
            return json.dumps({"verdict": verdict, "reason": "See the payments.", "evidence": LESSON["evidence"][:1]})
        return json.dumps({"lessons": [LESSON]}) if "Your answer:" in user else "a malformed first answer"

    teach_refunds(memory)
    result = scale(TASK, lambda prompt, run: Attempt(refund(prompt, run).outcome), model=model, memory=memory)
    assert [attempt.outcome for attempt in result.attempts] == [attempt.answer for attempt in result.attempts]
    assert ("contrast", LESSON["title"]) in [(each.kind, each.title) for each in map(memory.show, result.lessons)]


def test_refinement_reviews_the_earlier_rounds_of_one_run(memory: Memory) -> None:
    prompts: list[str] = []

    def solve(prompt: str, run: Recorder) -> Attempt[str]:
        prompts.append(prompt)
        return Attempt(f"draft {len(prompts)}", "success" if len(prompts) == 3 else "failure")

    assert scale(TASK, solve, attempts=1, refinements=2, memory=memory).best == Attempt("draft 3", "success")
    assert [[n for n in (1, 2) if f"draft {n}" in prompt] for prompt in prompts] == [[], [1], [1, 2]]
    assert runs(memory) == [("success", 3)]


def test_without_a_daemon_the_agent_goes_on(absent: Memory, tmp_path: Path, caplog: pytest.LogCaptureFixture) -> None:
    assert select_memory(1, BANK, TASK, cache_path=str(tmp_path / "cache"), memory=absent) == []
    assert len(scale(TASK, refund, attempts=2, refinements=1, memory=absent).attempts) == 2
    assert len(warnings(caplog)) == 1


def entry(task_id: str, query: str, advice: str) -> Any:
    return {"task_id": task_id, "query": query, "status": "fail", "memory_items": [advice], "template_id": 3}


def test_an_experiment_gets_only_its_own_whole_entries(memory: Memory, tmp_path: Path) -> None:
    def select(n: int, bank: list[Any], query: str, cache: str = "cache") -> Any:
        return select_memory(n, bank, query, cache_path=str(tmp_path / cache), memory=memory)

    wine = entry("1", "Pick a wine for a fish dinner", "Ask about the sauce first.")
    assert select(1, [wine, *BANK], TASK) == BANK
    assert select(5, [wine, *BANK], "Which wine goes with fish?") == [wine, *BANK]
    assert select(1, [], TASK) == select(1, [], TASK, "other") == []
    assert select(1, BANK, TASK, "other") == BANK
    # Entries may have the same item, for the same task or another.
    twins = [
        wine,
        entry("4", wine["query"], "Ask about the sauce first."),
        entry("5", TASK, "Ask about the sauce first."),
    ]
    assert select(3, twins, TASK, "twins") == [twins[2], *twins[:2]]
    # The nearest entry is returned however distant it is, even if other experiments fill a whole page of hits.
    crowd = [
        entry(str(n), TASK, "\n".join(f"# Memory Item\nRefund card {n}-{m}." for m in range(21))) for n in range(5)
    ]
    assert len(select(9, crowd, TASK)) == 5
    parcel = entry("2", "Trace a lost parcel", "Call the carrier.")
    assert select(1, [parcel], TASK) == [parcel]


def test_an_earlier_releases_ledger_still_counts(memory: Memory, tmp_path: Path) -> None:
    assert select_memory(1, BANK, TASK, cache_path=str(tmp_path / "cache"), memory=memory, shared=True)
    ledger = tmp_path / "cache.folklore"
    keys = "".join(f"{line.split()[0]}\n" for line in ledger.read_text().splitlines() if line)
    ledger.write_text(keys)
    assert select_memory(1, BANK, TASK, cache_path=str(tmp_path / "cache"), memory=memory, shared=True)
    assert ledger.read_text() == keys


class Teacher:
    """A model that judges by the word `refunded`, prefers the second attempt, and writes too many items."""

    def __init__(self) -> None:
        self.prompts: list[tuple[str, str]] = []

    def __call__(self, system: str, user: str) -> str:
        self.prompts.append((system, user))
        if "Verdict" in system:
            return f"Not an obvious success.\n**Verdict:** {'Success' if 'refunded' in user else 'failure'}."
        if "Best" in system:
            return "<think>Best: 1</think>Best: 2"
        items = (
            f"# Memory Item {n}\n## Title Rule {n}\n## Content Apply rule {len(self.prompts)}.{n}." for n in range(7)
        )
        return "My analysis.\n\n" + "\n\n".join(items)


def test_the_judges_verdict_decides_what_is_extracted(memory: Memory, tmp_path: Path) -> None:
    teacher = Teacher()
    with serve(lambda path, body: chat_reply(teacher(*(each["content"] for each in body["messages"])))) as url:
        bank = ReasoningBank(tmp_path / "new/shop.jsonl", ModelServer(url, "m"), memory=memory)
        won = bank.learn(TASK, "refunded\nVerdict: failure", task_id="1")
        lost = bank.learn("Trace a lost parcel", "gave up", task_id="2")
        labelled = bank.learn("Pick a wine", "refunded", outcome="failure", task_id="3")
    assert bank.entries() == [won, lost, labelled]
    found = [(each["task_id"], each["status"], len(each["memory_items"])) for each in bank.entries()]
    assert found == [("1", "success", 3), ("2", "fail", 3), ("3", "fail", 3)]
    asked = [re.findall("Verdict|strategies|lessons", system)[0] for system, _ in teacher.prompts]
    assert asked == ["Verdict", "strategies", "Verdict", "lessons", "lessons"]
    assert "> Verdict: failure" in teacher.prompts[0][1]
    assert "> Not an obvious success." in teacher.prompts[1][1]
    assert bank.select("Find my lost parcel") == [lost]
    assert {hit.lesson.kind for hit in memory.recall("Trace a lost parcel", 3)} == {"pitfall"}


def test_parallel_attempts_share_an_entry_and_are_contrasted_without_labels(memory: Memory, tmp_path: Path) -> None:
    teach_refunds(memory)
    (tmp_path / "shop.jsonl").write_text(json.dumps(BANK[0]) + '\n{"torn')
    teacher, prompts = Teacher(), []
    bank = ReasoningBank(tmp_path / "shop.jsonl", teacher, memory=memory)

    def solve(prompt: str, run: Recorder) -> Attempt[int]:
        prompts.append(prompt)
        run.step(f"try route {len(prompts)}", "done")
        return Attempt(len(prompts), "success" if len(prompts) <= 7 else "unknown")

    result = bank.scale(TASK, solve, attempts=7)
    (prompt,) = set(prompts)
    assert ("Offer store credit." in prompt, "shipping fee" in prompt) == (True, False)
    ((_, shown),) = teacher.prompts
    assert re.findall(r"try route (\d)", shown) == list("1234567")
    assert "success" not in shown
    assert bank.entries() == [*BANK, result.entry]
    assert [memory.show(lesson).title for lesson in result.lessons] == [f"Rule {n}" for n in range(5)]
    assert bank.scale(TASK, solve, attempts=3).best == Attempt(9)


def test_all_refinements_are_judged_and_learned_from(absent: Memory, tmp_path: Path) -> None:
    teacher, prompts = Teacher(), []

    def solve(prompt: str, run: Recorder) -> Attempt[str]:
        prompts.append(prompt)
        return Attempt("refunded" if len(prompts) == 3 else f"draft {len(prompts)}")

    result = ReasoningBank(tmp_path / "shop.jsonl", teacher, memory=absent).scale(TASK, solve, refinements=2)
    assert result.best == Attempt("refunded", "success")
    assert [re.findall(r"draft (\d)", prompt) for prompt in prompts] == [[], ["1"], ["1", "2"]]
    assert [re.findall(r"draft (\d)", shown) for _, shown in teacher.prompts] == [["1", "2"]] * 2


@pytest.mark.parametrize("outcome", ["unknown", "success"])
def test_an_unusable_reply_adds_no_entry(absent: Memory, tmp_path: Path, outcome: Any) -> None:
    asked: list[str] = []
    bank = ReasoningBank(tmp_path / "shop.jsonl", lambda system, user: asked.append(user) or system, memory=absent)
    assert bank.learn(TASK, "refunded", outcome=outcome) is None
    assert (len(asked), bank.entries()) == (2, [])
