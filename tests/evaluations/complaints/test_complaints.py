import json
import os
import re
from pathlib import Path

from ..common.chat import Json, text_of
from .conversations import read_tau_bench
from .labelling import read_labels, write_dump
from .report import report
from .trial import find_complaints

REPLIES = ["No, the other kettle.", "I asked for a repair.", "No, that is all.", "Thank you."]


def trajectory(order: int, reply: str) -> list[Json]:
    call = {"function": {"name": "refund", "arguments": json.dumps({"order": order})}}
    return [
        {"role": "system", "content": "You are the support agent of a shop."},
        {"role": "user", "content": f"The kettle of order {order} leaks."},
        {"role": "assistant", "content": None, "tool_calls": [call]},
        {"role": "tool", "content": "{}"},
        {"role": "assistant", "content": "It is refunded."},
        {"role": "user", "content": f"{reply} ###STOP###"},
    ]


def flags_each_no(request: Json) -> Json:
    numbers = re.findall(r"(?m)^(\d+)\n> agent: .*\n> user: No,", text_of(request["messages"][1]))
    return {"role": "assistant", "content": json.dumps({"complaints": list(map(int, numbers))})}


def test_the_report_counts_a_miss_and_a_false_alarm(tmp_path: Path) -> None:
    runs = [{"traj": trajectory(order, reply)} for order, reply in enumerate(REPLIES)]
    (tmp_path / "shop.json").write_text(json.dumps(runs))
    conversations = read_tau_bench(tmp_path)
    write_dump(conversations, tmp_path)
    assert "CUSTOMER 2: I asked for a repair.\n" in (tmp_path / "part-01.txt").read_text()
    labels = tmp_path / "labels.json"
    labels.write_text(json.dumps({"tau-shop-1": [2], "tau-shop-2": [2], "tau-shop-3": [], "tau-shop-4": []}))

    result = find_complaints(os.environ["FOLKLORE_PROGRAM"], conversations, flags_each_no)
    text = report(conversations, read_labels(labels, conversations), result)

    assert "were found | 1 | 2 | 50.0 %" in text
    assert "were flagged | 1 | 2 | 50.0 %" in text
    assert text.endswith("Calls: 1\n\nMissed: tau-shop-2\n\nFlagged without a label: tau-shop-3\n")
