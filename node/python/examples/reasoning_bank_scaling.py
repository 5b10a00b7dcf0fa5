"""Selects from a ReasoningBank memory file, then attempts a task twice with one review each."""

from folklore_memory import Recorder, tool_action
from folklore_memory.reasoning_bank import Attempt, scale, select_memory

TASK = "Find the date of my first purchase"
ITEM = "# Memory Item 1\n## Title Order history has pages\n## Content The oldest order is on the last page."

bank = [{"task_id": "1", "query": "Find the date of my earliest purchase", "status": "success", "memory_items": [ITEM]}]
for entry in select_memory(1, bank, TASK):
    print(*entry["memory_items"], sep="\n")


def solve(prompt: str, run: Recorder) -> Attempt[str]:
    """Stands in for your agent and its evaluator."""
    page, date = (4, "2019-03-02") if "last page" in prompt else (1, "2024-11-30")
    run.step(tool_action("list_orders", {"page": page}), f"page {page} of 4, oldest order: {date}")
    return Attempt(date, "success" if page == 4 else "failure")


print(scale(TASK, solve, attempts=2, refinements=1).best)
