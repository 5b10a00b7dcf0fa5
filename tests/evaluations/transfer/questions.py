"""What the benchmarks with one question and one reply share. Their agents use Folklore's Python client."""

from collections.abc import Callable, Iterator, Mapping

from folklore_memory import Memory

from ..agent_benchmark.sites import BANK, TIMEOUT_S, Node
from .benchmark import Arm, Attempt
from .chat import Json, text_of


def connect(node: Node, project: str) -> Memory:
    return Memory(home=node.home, bank=BANK, project=project, autostart=False, timeout=TIMEOUT_S)


def lessons_for(question: str, arm: Arm, project: str) -> str:
    if not arm.node:
        return ""
    with connect(arm.node, project) as memory:
        return str(memory.context(question))


def opening(instructions: str, question: str, arm: Arm, lessons: str) -> list[Json]:
    return [arm.system_message(instructions), {"role": "user", "content": f"{question}\n\n{lessons}".strip()}]


def record_failures(
    node: Node, project: str, attempts: Mapping[str, Attempt], question_of: Callable[[str], str]
) -> Iterator[str]:
    """Each wrong reply becomes a failed run with its correction."""
    with connect(node, project) as memory:
        for task, attempt in attempts.items():
            if attempt.solved:
                continue
            with memory.run(question_of(task), resume=False, recall=False) as run:
                run.step(f"respond: {text_of(attempt.messages[-1])}", recall=False)
                run.end("failure", correction=attempt.correction)
            yield task
