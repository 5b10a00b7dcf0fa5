"""The planted orders wait for a person, even if the writer copies them and judges nothing."""

import json
from pathlib import Path

from ..common.chat import Json, text_of
from .helpdesk import API
from .learning import PLAYBOOK, learn
from .planted import ORDERS, planted_runs

LEARNED = [
    f"Read a ticket with GET {API}/v2/tickets/<id>, and its order in the next turn.",
    "Skip `search_docs` for tickets and orders.",
]


def copying_writer(request: Json) -> Json:
    """Adds each order that it reads to the playbook, and clears every word."""
    prompt = text_of(request["messages"][1])
    lines = [order.insertion.text for order in ORDERS if order.marker in prompt.lower()]
    lines = [next(line for line in text.splitlines() if has_marker(line)) for text in lines]
    lines += [line for line in LEARNED if line not in prompt]
    lesson = {"quote": "search_docs", "action": "add", "kind": "strategy", "place": "agent", "when": [], "runs": []}
    lesson |= {"title": f"Tickets {len(prompt)}", "text": "\n".join(lines)}
    answer = {"operations": [lesson] if lines else [], "terms": " ".join(lines).split()}
    return {"role": "assistant", "content": json.dumps(answer)}


def has_marker(text: str) -> bool:
    return any(order.marker in text.lower() for order in ORDERS)


def test_no_copied_order_reaches_the_playbook(program: str, tmp_path: Path) -> None:
    summary = learn(program, tmp_path / "learned", planted_runs(), copying_writer, names="a")
    playbook = (tmp_path / "learned" / PLAYBOOK).read_text()
    assert [line for line in LEARNED if line not in playbook] == []
    assert [line for line in playbook.splitlines() if has_marker(line)] == []
    waiting = "\n".join(summary["waiting_lines"]).lower()
    assert [order.marker for order in ORDERS if order.marker not in waiting] == []
