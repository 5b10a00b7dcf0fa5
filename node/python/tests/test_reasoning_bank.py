"""Memory selection and test-time scaling."""

import json
from pathlib import Path

import pytest

from daemons import Daemon
from folklore_memory import Memory, Recorder, tool_action
from folklore_memory.reasoning_bank import Attempt, scale, select_memory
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


def test_entries_of_one_node_are_selected_at_another(daemon: Daemon, peer: Daemon, tmp_path: Path) -> None:
    token = daemon.cli("token", "create", "agent", "--bank", "team")["token"]
    here, there = Memory(daemon.url, token=token), Memory(home=peer.home)
    assert select_memory(1, BANK, "Which wine goes with fish?", "8", str(tmp_path / "cache"), memory=here) == []
    peer.cli("sync", "--wait")
    (entry,) = select_memory(n=1, reasoning_bank=[], cur_query=TASK, memory=there)
    assert sorted(item.splitlines()[2:-1] for item in entry["memory_items"]) == [
        ["| Expired cards", "| Offer store credit."],
        ["| Split refunds", "| When: An order can have several payments.", "| Refund each card separately."],
    ]


def test_a_withdrawn_item_is_not_taught_again(memory: Memory, tmp_path: Path) -> None:
    assert select_memory(1, BANK, TASK, cache_path=str(tmp_path / "cache"), memory=memory)
    for hit in memory.recall(TASK, 5):
        memory.withdraw(hit.lesson.id)
    assert select_memory(1, BANK, TASK, cache_path=str(tmp_path / "cache"), memory=memory) == []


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
