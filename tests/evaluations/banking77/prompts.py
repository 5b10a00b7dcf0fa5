"""What the agent is asked, and how its answer is graded."""

import json
import re

from ..common.completions import Message
from .data import Task, words

ANSWER_LINE = re.compile(r"^\| Answer: (.*)$", re.MULTILINE)


def messages(labels: list[str], prompt: str) -> list[Message]:
    system = "You route a bank's support messages. Reply with only one of these queues:\n" + ", ".join(labels)
    return [{"role": "system", "content": system}, {"role": "user", "content": prompt}]


def grammar(labels: list[str]) -> str:
    """Limits a reply of llama-server to one label."""
    return "root ::= " + " | ".join(map(json.dumps, labels))


def baseline_block(task: Task, examples: list[Task]) -> str:
    """The text that the BM25 arm appends to a task. It has no markers and no safety wording."""
    if not examples:
        return ""
    header = "Similar earlier tasks, with the answers that the grader accepted:"
    quoted = "\n\n".join(f"| Task: {example.text}\n| Answer: {example.label}" for example in examples)
    return f"\n\n{header}\n\n{quoted}\n\nTask: {task.text}\nAnswer:"


def shown_answers(block: str) -> list[str]:
    """The answers in Folklore's block or the baseline's, the nearest last."""
    return ANSWER_LINE.findall(block)


def nearest_answer(block: str) -> str:
    answers = shown_answers(block)
    return answers[-1] if answers else "unknown"


def is_right(task: Task, answer: str) -> bool:
    """Ignores letter case and punctuation, which a model without the grammar may change."""
    return words(answer) == words(task.label)
